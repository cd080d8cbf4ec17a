package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/ci"
	"github.com/raft/raft/internal/testing/tier"
)

// pages is absolute, because some tests change their directory.
var pages = must(filepath.Abs("../../docs/operate"))

// standIns take the place of programs that the guide needs. A machine is a directory below $MACHINES,
// which is also its home. A file in its place is a dead server.
var standIns = map[string]string{
	"go":       `[ "$1" = install ] && shift && mkdir -p "$GOBIN" && for p; do cp "$BUILT/$(basename "$p" @main)" "$GOBIN"; done`,
	"ssh":      `[ "$1" != -t ] || shift; export HOME=$MACHINES/$1; [ -d "$HOME" ] || mkdir "$HOME" && cd && exec sh -c "$2"`,
	"scp":      `for to; do :; done; while [ $# -gt 1 ]; do cp "$1" "$MACHINES/${to%%:*}/${to#*:}/" || exit; shift; done`,
	"loginctl": `[ "$*" = enable-linger ]`,
	// This one starts the program as the unit says.
	"systemctl": `set -e
setting() { sed -n "s|%h|$HOME|g; s/^$1=//p" "$HOME/unit"; }
case $* in *backup.*) exit;; esac
case $2 in enable) exec cp "$3" "$HOME/unit";; esac
case $2 in stop|restart) [ ! -e "$HOME/pid" ] || kill "$(cat "$HOME/pid")"; while [ -e "$HOME/pid" ]; do sleep 0.02; done;; esac
case $2 in start|restart)
	set -a; . "$(setting EnvironmentFile)"; cd "$(setting WorkingDirectory)"
	(eval "exec $(setting ExecStart)" & echo $! >"$HOME/pid"; wait; rm "$HOME/pid") >>"$HOME/log" 2>&1 &
	until [ -s "$HOME/pid" ]; do sleep 0.02; done;;
esac`,
}

const guideFunctions = `
# visits adds to the counter on a machine, and checks the result.
visits() { [ "$(curl -fsS -m 20 --cacert certs/ca.crt -X POST "https://$1:8000/visits?by=$2")" = "$3" ]; }
crash() { kill -9 "$(cat "$MACHINES/$1/pid")"; while [ -e "$MACHINES/$1/pid" ]; do sleep 0.02; done; }
lose() { crash $1; rm -r "$MACHINES/$1/counters"; }
# hourly runs the service of the timer.
hourly() { (unset RAFTCTL_URL; export $(sed -n 's/^Environment=//p' backup.service); eval "$(sed -n 's/^ExecStart=//p' backup.service)"); }
# refused pastes a block of the guide, with short waits, and checks that it fails.
refused() { if eval "$(sed 's/--wait 10m/--wait 1ms/' "$BUILT/blocks/$1")"; then false; fi; }
voters() { raftctl status --wait 1m; [ "$(raftctl members | grep -cE ' (leader|follower) +up ')" = "$1" ]; }
`

// guideSteps has, for each block of the guide, how it begins, and what happens or must hold after it.
var guideSteps = []struct{ begins, then string }{
	{"HOSTS=", ""},
	{"go install", `visits 10.0.0.3 1 3; voters 3; [ -z "$(find "$MACHINES" -name ca.key)" ]`},
	{"raftctl ok-to-stop", "ssh 10.0.0.1 'systemctl --user restart counters'; raftctl status --url https://10.0.0.1:8000/raft/ --wait 1m"},
	{"raftctl verify", ""},
	{"raftctl status", ""},
	{"raftctl backup", "visits 10.0.0.2 10 13"},
	{"cat > backup.service", `hourly; raftctl backup --check hourly/*/hour-[0-2][0-9].backup`},
	{"kept=", "visits 10.0.0.1 1 4"},
	{"repair=", "visits 10.0.0.1 0 4"},
	{"url=", `visits 10.0.0.1 0 4; [ -L "$MACHINES/10.0.0.1/counters/data/log" ]; raftctl members --json >before`},
	{"ssh 10.0.0.2", `voters 3; visits 10.0.0.2 1 5; [ "$(raftctl members --json | cat - before | grep '"id"' | sort -u | wc -l)" = 4 ]
		lose 10.0.0.3; refused "ssh 10.0.0.2"; until visits 10.0.0.2 0 5; do sleep 0.1; done`},
	{"raftctl members remove", `voters 3; visits 10.0.0.4 1 6; grep 10.0.0.4 urls; cat "$MACHINES"/*/pid >before`},
	{"for host in $HOSTS", `voters 3; visits 10.0.0.1 1 7; cat "$MACHINES"/*/pid >pids; [ "$(sort -u before pids | wc -l)" = 6 ]`},
	{"spread()", `cmp certs/members/tls.crt "$MACHINES/10.0.0.4/counters/tls/tls.crt"; cp certs/ca.crt former.crt`},
	{"raftctl certs rotate", "raftctl status --ca former.crt --wait 1m"},
	{"raftctl certs renew", `cat "$MACHINES"/*/pid | cmp - pids
		if raftctl status --ca former.crt; then false; fi
		deploy 10.0.0.2; raftctl status --url https://10.0.0.2:8000/raft/ --wait 1m
		visits 10.0.0.1 1 8; lose 10.0.0.2; lose 10.0.0.4
		until raftctl status --wait 1ms | grep ^critical; do sleep 0.1; done`},
	{"ssh 10.0.0.1", `cp -a hourly lost; mv "$MACHINES/10.0.0.2" "$MACHINES/dead"; touch "$MACHINES/10.0.0.2"
		refused "for host in 10.0.0.2"; rm "$MACHINES/10.0.0.2"
		until raftctl members | grep '^10.0.0.4:7000 .* follower  *up '; do sleep 0.1; done
		visits 10.0.0.4 1 9; cp "$MACHINES/10.0.0.4/pid" before`},
	{"for host in 10.0.0.2", `voters 3; cmp before "$MACHINES/10.0.0.4/pid"; hourly; diff -r lost/* hourly/$(ls lost)
		refused "ssh 10.0.0.1"; ssh 10.0.0.1 'systemctl --user start counters'
		voters 3; visits 10.0.0.4 1 10; raftctl verify`},
}

// guideBlocks returns the shell blocks of the pages for operators.
func guideBlocks() (blocks []string) {
	for _, page := range must(filepath.Glob(pages + "/*.md")) {
		if filepath.Base(page) == "kubernetes.md" {
			continue // internal/testing/kubetrial runs these
		}
		if strings.HasPrefix(filepath.Base(page), "sql-") {
			continue // these are for the command raftsql
		}
		blocks = append(blocks, shellBlocks(page)...)
	}
	return blocks
}

func shellBlocks(page string) (blocks []string) {
	for _, match := range regexp.MustCompile("(?s)```sh\n(.*?)```").FindAllStringSubmatch(string(must(os.ReadFile(page))), -1) {
		blocks = append(blocks, match[1])
	}
	return blocks
}

func findBlock(t *testing.T, blocks []string, begins string) int {
	i := slices.IndexFunc(blocks, func(block string) bool { return strings.HasPrefix(block, begins) })
	require.NotEqual(t, -1, i, "no block begins with %q", begins)
	return i
}

// guideBlock returns the first block that begins in this way.
func guideBlock(t *testing.T, begins string) string {
	blocks := guideBlocks()
	return blocks[findBlock(t, blocks, begins)]
}

// pasted runs a block as an operator's shell does, which goes on after a failure. Its last command must succeed.
func pasted(block string) string {
	return "set +e\n" + block + "status=$?; set -e; [ $status = 0 ]\n"
}

// guideScript joins all blocks, in the order of guideSteps. It also saves them in $BUILT/blocks.
func (s *site) guideScript() (script string) {
	blocks := guideBlocks()
	require.NoError(s.t, os.Mkdir(filepath.Join(s.built, "blocks"), 0o700))
	for _, step := range guideSteps {
		i := findBlock(s.t, blocks, step.begins)
		save(s.t, filepath.Join(s.built, "blocks", s.localize(step.begins)), s.localize(blocks[i]))
		script += pasted(blocks[i]) + step.then + "\n"
		blocks = slices.Delete(blocks, i, i+1)
	}
	require.Empty(s.t, blocks, "these blocks need an element in guideSteps")
	return script
}

// The test runs all commands of the guide in one shell, with real members at loopback addresses.
func TestGuide(t *testing.T) {
	tier.Long(t)
	if _, err := exec.LookPath("curl"); err != nil {
		ci.Missing(t, err)
	}
	s := newSite(t)
	s.build("../..", "./examples/counters", "counters")
	s.run(s.guideScript())
}

// The recovered cluster runs on the servers 1, 4 and 5, and the operator keeps the former one.
func TestGuideForTwoClusters(t *testing.T) {
	tier.Long(t)
	if _, err := exec.LookPath("curl"); err != nil {
		ci.Missing(t, err)
	}
	s := newSite(t)
	s.build("../..", "./examples/counters", "counters")
	block := func(begins string, oldNew ...string) string {
		return pasted(strings.NewReplacer(oldNew...).Replace(guideBlock(t, begins)))
	}
	hosts := func(list string) string { return block("HOSTS=", "10.0.0.1 10.0.0.2 10.0.0.3", list) }
	s.run(block("HOSTS=") + block("go install") +
		"crash 10.0.0.2; crash 10.0.0.3; raftctl certs issue 10.0.0.4 10.0.0.5\n" +
		hosts("10.0.0.1 10.0.0.4 10.0.0.5") + block("ssh 10.0.0.1") + block("for host in 10.0.0.2", "10.0.0.2", "10.0.0.5") +
		`visits 10.0.0.4 100 102
		for host in 10.0.0.2 10.0.0.3; do ssh $host 'systemctl --user start counters'; done
		until raftctl status --url https://10.0.0.2:8000/raft/ | grep 'Two clusters exist'; do sleep 0.1; done
		visits 10.0.0.2 1 3
		for host in $HOSTS; do ssh $host 'systemctl --user stop counters'; done
		` + hosts("10.0.0.1 10.0.0.2 10.0.0.3 10.0.0.4 10.0.0.5") + "raftctl members remove 10.0.0.1:7000\n" +
		block("for host in 10.0.0.2", "in 10.0.0.2", "in 10.0.0.1 10.0.0.5", "10.0.0.1", "10.0.0.2", "10.0.0.2", "10.0.0.5") +
		"visits 10.0.0.1 0 3; visits 10.0.0.4 0 3; visits 10.0.0.5 0 3")
}

// site stands in for the operator's computer and the servers of the guide.
type site struct {
	t *testing.T
	// dir is the operator's directory. built and machines are $BUILT and $MACHINES.
	dir, built, machines string
	// subnet replaces the "10.0.0." of the guide.
	subnet string
}

func newSite(t *testing.T) *site {
	s := &site{t: t, dir: t.TempDir(), built: t.TempDir(), machines: t.TempDir()}
	s.subnet = fmt.Sprintf("127.%d.%d.", 1+rand.IntN(250), rand.IntN(250))
	for name, text := range standIns {
		s.install(name, text)
	}
	// There is no terminal to confirm on, and a busy machine may cause a warning that passes.
	s.install("raftctl", fmt.Sprintf(`case $* in restore*|recover*) set -- "$@" --yes;; status) set -- status --wait 1m;; esac
%s=1 exec '%s' "$@"`, asProgram, must(os.Executable())))
	t.Cleanup(s.close)
	return s
}

// install puts a shell script into the PATH.
func (s *site) install(name, text string) {
	require.NoError(s.t, os.WriteFile(filepath.Join(s.built, name), []byte("#!/bin/sh\n"+text+"\n"), 0o700))
}

// close kills the members, and shows their logs.
func (s *site) close() {
	for _, file := range must(filepath.Glob(s.machines + "/*/pid")) {
		text, _ := os.ReadFile(file) // the member may just have ended
		if pid, err := strconv.Atoi(strings.TrimSpace(string(text))); err == nil {
			_ = syscall.Kill(pid, syscall.SIGKILL)
		}
	}
	for _, log := range must(filepath.Glob(s.machines + "/*/log")) {
		s.t.Logf("%s:\n%s", log, must(os.ReadFile(log)))
	}
}

// build compiles a package of the source tree at root, as $BUILT/name.
func (s *site) build(root, pkg, name string) {
	out, err := exec.Command("go", "-C", root, "build", "-buildvcs=false", "-trimpath", "-o", filepath.Join(s.built, name), pkg).CombinedOutput()
	require.NoError(s.t, err, string(out))
}

// localize replaces the addresses and the mount point of the guide.
func (s *site) localize(script string) string {
	return strings.NewReplacer("10.0.0.", s.subnet, "/mnt/log", s.machines).Replace(script)
}

// run runs a script in a new shell. The members that it starts outlast it.
func (s *site) run(script string) {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), 3*time.Minute)
	defer cancel()
	output := must(os.Create(filepath.Join(s.machines, "log")))
	defer output.Close()
	shell := exec.CommandContext(ctx, "bash", "-c", "set -ex"+guideFunctions+s.localize(script))
	shell.Dir, shell.Stdout, shell.Stderr, shell.SysProcAttr = s.dir, output, output, &syscall.SysProcAttr{Setpgid: true}
	shell.Env = []string{"PATH=" + s.built + ":" + os.Getenv("PATH"), "BUILT=" + s.built, "MACHINES=" + s.machines, "GORACE=atexit_sleep_ms=0"}
	shell.Cancel = func() error { return syscall.Kill(-shell.Process.Pid, syscall.SIGKILL) }
	err := shell.Run()
	s.t.Logf("the shell:\n%s", must(os.ReadFile(output.Name())))
	require.NoError(s.t, err)
}
