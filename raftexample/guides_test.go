//go:build unix

package main

import (
	"fmt"
	"log/slog"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/ci"
	"github.com/raft/raft/internal/testing/ports"
	"github.com/raft/raft/raftexample/httpapi"
	"github.com/raft/raft/raftexample/internal/certs"
	"github.com/raft/raft/raftexample/internal/must"
)

// shellWith returns a function that prepares a shell script to run in dir. The script can call this
// program as raftexample. It can also call the programs in the map others, which has the shell code
// for each program name.
func shellWith(t *testing.T, dir string, others map[string]string) func(script string) *exec.Cmd {
	t.Helper()
	programs := map[string]string{"raftexample": fmt.Sprintf("exec '%s' \"$@\"", must.Do(os.Executable()))}
	maps.Copy(programs, others)
	bin := t.TempDir()
	for name, script := range programs {
		require.NoError(t, os.WriteFile(filepath.Join(bin, name), []byte("#!/bin/sh\n"+script+"\n"), 0o700))
	}
	return func(script string) *exec.Cmd {
		cmd := exec.Command("sh", "-c", script)
		cmd.Dir = dir
		cmd.Env = append(os.Environ(), "PATH="+bin+":"+os.Getenv("PATH"), asProgram+"=1")
		return cmd
	}
}

// The test runs the example from the help of the command certs, unchanged.
func TestDeployGuideCerts(t *testing.T) {
	_, example, found := strings.Cut(certsUsage, "Example, for one server:\n")
	require.True(t, found)
	setup, status, found := strings.Cut(example, "  raftexample status")
	require.True(t, found)

	shell := shellWith(t, t.TempDir(), nil)
	said := &process{}
	members := shell(setup + "wait")
	members.Stdout, members.Stderr = said, said
	members.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	require.NoError(t, members.Start())
	t.Cleanup(func() {
		_ = syscall.Kill(-members.Process.Pid, syscall.SIGKILL) // the whole process group
		_ = members.Wait()
	})
	var table string
	require.Eventually(t, func() bool {
		out, err := shell("raftexample status" + status).CombinedOutput()
		table = string(out)
		all := err == nil && strings.Count(table, "follower") == 2 && strings.Count(table, "leader") == 1
		return all || strings.Contains(said.said(), "address already in use")
	}, patience, 100*time.Millisecond)
	if strings.Contains(said.said(), "address already in use") {
		ci.Missing(t, "a default port is taken: ", said.said())
	}
	require.Contains(t, table, "https://127.0.0.1:32380")
}

// The test runs the commands of the Compose file as processes, with loopback ports in place of the containers' names.
func TestDeployComposeNeedsCertificates(t *testing.T) {
	var file composeFile
	parsed(t, "compose.yml", &file)
	dir, addrs := t.TempDir(), ports.ReserveMany(t, 6)
	local := func(service, clientAddr string) []string {
		r := strings.NewReplacer("member1:12379", addrs[3], "member2:12379", addrs[4], "member3:12379", addrs[5],
			":12380", strings.TrimPrefix(clientAddr, "127.0.0.1"), "/data", dir, "/certs", dir)
		return strings.Split(r.Replace(strings.Join(file.Services[service].Command, "\n")), "\n")
	}
	asked(t, local("certs", "")...)
	for i := range 3 {
		launch(t, local(fmt.Sprint("member", i+1), addrs[i])...)
	}
	for name, path := range file.Services["member1"].Environment {
		t.Setenv(name, strings.Replace(path, "/certs", dir, 1))
	}
	t.Setenv(endpointsVariable, strings.Join(addrs[:3], ","))
	asked(t, "put", "greeting", "hello", "--timeout", "1m")
	require.Contains(t, asked(t, "get", "greeting"), "hello")
	requireFails(t, 1, "certificate", "get", "greeting", "--cert=", "--key=", "--timeout", "1s")
}

// The test runs the guide's commands for three machines, unchanged, but with two fake programs. The
// fake "go" copies this program instead of building it. The fake "ssh" runs its command locally, in
// a separate directory for each machine.
func TestDeployGuideFilesOfEachMachine(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("the guide is for Linux")
	}
	_, section, found := strings.Cut(readGuide(), "\n## Three servers with TLS\n")
	require.True(t, found)
	blocks := regexp.MustCompile(`(?m)(^    .*\n)+`).FindAllString(section, 2)
	require.Len(t, blocks, 2)

	dir := t.TempDir()
	require.NoError(t, os.CopyFS(filepath.Join(dir, "raftexample", "deploy"), os.DirFS("deploy")))
	shell := shellWith(t, dir, map[string]string{
		"go":  `[ "$1" = build ] && cp "$(command -v raftexample)" "$3"`,
		"ssh": `mkdir -p "../$1" && cd "../$1" && sh -c "$2"`,
	})
	out, err := shell("set -e\n" + strings.Join(blocks, "")).CombinedOutput()
	require.NoError(t, err, string(out))

	for i, host := range []string{"a.example", "b.example", "c.example"} {
		store := filepath.Join(dir, "root@"+host, "store")
		file := func(name string) string { return filepath.Join(store, name) }
		pair := fmt.Sprintf("certs/member-%d.", i+1)
		must.Do(certs.OpenMember(certs.Files{Cert: file(pair + "pem"), Key: file(pair + "key"), CA: file("certs/ca.pem")},
			"production", uint64(i+1), slog.New(slog.DiscardHandler)))
		must.Do(httpapi.OpenToken(file("token"), slog.New(slog.DiscardHandler)))
		env := must.Do(os.ReadFile(file("member.env")))
		require.Contains(t, string(env), fmt.Sprintf("%d=https://%s:12379", i+1, host))
		for _, name := range []string{"raftexample", "raftexample@.service"} {
			require.FileExists(t, file(name))
		}
		require.NoFileExists(t, file("certs/ca.key"), "the key of the authority is not copied")
	}
}
