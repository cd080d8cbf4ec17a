package repotests

import (
	"fmt"
	"io/fs"
	"maps"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/tier"
)

const guide = "docs/core/start.md"

func blockWith(t *testing.T, text string, replacements ...string) string {
	return blockOf(t, guide, text, replacements...)
}

// blockOf returns the shell block of a file that contains a text, after it has replaced pairs of texts in it.
func blockOf(t *testing.T, file, text string, replacements ...string) string {
	page, err := os.ReadFile(filepath.Join(root, file))
	require.NoError(t, err)
	for _, rest := range strings.Split(string(page), "```sh\n")[1:] {
		block, _, _ := strings.Cut(rest, "```")
		if !strings.Contains(block, text) {
			continue
		}
		for i := 0; i < len(replacements); i += 2 {
			require.Contains(t, block, replacements[i])
		}
		return strings.NewReplacer(replacements...).Replace(block)
	}
	require.FailNow(t, file+" has no block with "+text)
	return ""
}

// paste runs a block as an operator does, without -e. stubs has scripts that replace commands.
func paste(t *testing.T, dir, block string, stubs map[string]string) (ok bool) {
	bin := t.TempDir()
	for name, script := range stubs {
		require.NoError(t, os.WriteFile(filepath.Join(bin, name), []byte("#!/bin/sh\n"+script+"\n"), 0o700))
	}
	cmd := exec.Command("sh", "-c", block)
	cmd.Dir = dir
	cmd.Env = append(cmd.Environ(), "PATH="+bin+":"+os.Getenv("PATH"))
	output, err := cmd.CombinedOutput()
	t.Logf("%s", output)
	return err == nil
}

// failing returns stubs of which one fails. cp copies everything first, so that only its status shows the failure.
// sync does nothing otherwise, because it would wait for the files of all other tests.
func failing(command string) map[string]string {
	stubs := map[string]string{"sync": ""}
	switch command {
	case "":
	case "cp":
		stubs[command] = `command -p cp "$@"; exit 1`
	default:
		stubs[command] = "exit 1"
	}
	return stubs
}

func contentOf(t *testing.T, dir string) map[string]string {
	files := map[string]string{}
	require.NoError(t, filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		content, err := os.ReadFile(path)
		files[path] = string(content)
		return err
	}))
	return files
}

func TestInstallationOverwritesNothing(t *testing.T) {
	library, err := filepath.Abs(root)
	require.NoError(t, err)
	dir, block := t.TempDir(), blockWith(t, "go mod init")
	stubs := map[string]string{"go": fmt.Sprintf("echo '%s'", library)}
	require.True(t, paste(t, dir, block, stubs))
	state := filepath.Join(dir, "service", "state.go")
	require.FileExists(t, state)
	require.NoError(t, os.WriteFile(state, []byte("edited"), 0o600))
	for _, from := range []string{dir, filepath.Dir(state)} {
		paste(t, from, block, stubs)
		require.Equal(t, "edited", contentOf(t, dir)[state])
	}
}

func TestBackupAndRestoreOfTheGuide(t *testing.T) {
	tier.Long(t)
	program := build(t, root)
	old := newService(t, 0, t.TempDir())
	old.chooseClusterID(program)
	old.bootstrap(program)
	for i := range 25 {
		old.insist(1, "/write", fmt.Sprint("counter=", i))
	}
	old.insist(3, "/read", "counter")
	backup := backUpUnderFaults(old)
	saved := contentOf(t, backup)
	old.start(program, 3)
	old.insist(3, "/write", "counter=25")

	restore := func(s *service, fails string) bool {
		block := blockWith(t, "-force", "/backups/service-20270102-120000", backup, "/var/lib/restored", s.dir, "new:7301", s.address(11))
		return paste(t, filepath.Dir(program), block, failing(fails))
	}
	for _, command := range []string{"mkdir", "cp", "sync"} {
		s := newService(t, 4712, filepath.Join(t.TempDir(), "restored"))
		require.False(t, restore(s, command))
		require.Error(t, s.command(program, 11).Run(), "a start after a failed %s", command)
	}
	require.False(t, restore(newService(t, 4712, old.dir), ""), "the directory of the old members")
	require.NoDirExists(t, filepath.Join(old.dir, "11"))

	s := newService(t, 4712, filepath.Join(t.TempDir(), "restored"))
	require.True(t, restore(s, ""))
	s.start(program, 11)
	require.Equal(t, "24", s.insist(11, "/write", "counter=1000"), "the counter has gone back, so the operator moves it on")
	s.add(program, 12)
	_, port, err := net.SplitHostPort(s.address(13))
	require.NoError(t, err)
	s.addresses[13] = "localhost:" + port
	s.add(program, 13, "-listen", "127.0.0.1:"+port)

	s.kill(11)
	require.False(t, restore(s, ""), "a second run")
	require.Error(t, s.command(program, 11, "-force").Run())
	require.Equal(t, "1000", s.insist(12, "/read", "counter"))
	s.start(program, 11)
	s.kill(12)
	require.Equal(t, "1000", s.insist(11, "/read", "counter"))
	require.Equal(t, "25", old.insist(1, "/read", "counter"))
	require.True(t, maps.Equal(saved, contentOf(t, backup)), "the backup was changed")
}

// backUpUnderFaults stops member 3, and returns its only complete backup.
func backUpUnderFaults(s *service) (backup string) {
	t, backups := s.T, s.TempDir()
	block := blockWith(t, "flock", "/var/lib/service", s.dir, "/backups", backups)
	run := func(date, fails string) bool {
		stubs := failing(fails)
		stubs["date"] = "echo " + date
		return paste(t, backups, block, stubs)
	}
	require.False(t, run("running", ""))
	s.kill(3)
	require.True(t, run("good", ""))
	backup = filepath.Join(backups, "service-good")
	saved := contentOf(t, backup)
	require.False(t, run("good", ""), "a second run in the same second")
	for _, command := range []string{"mkdir", "flock", "cp", "sync", "mv"} {
		require.False(t, run(command, command))
	}
	names, err := filepath.Glob(filepath.Join(backups, "*"))
	require.NoError(t, err)
	require.Equal(t, []string{backup}, slices.DeleteFunc(names, func(name string) bool { return filepath.Ext(name) == ".partial" }))
	require.True(t, maps.Equal(saved, contentOf(t, backup)), "the backup was changed")
	return backup
}
