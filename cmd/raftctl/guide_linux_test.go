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
	"github.com/raft/raft/internal/testing/released"
	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/internal/testing/tty"
)

// pages is absolute, because some tests change their directory.
var pages = must(filepath.Abs("../../docs/operate"))

// standIns take the place of programs that the guide needs. A machine is a directory below $MACHINES,
// which is also its home. A file in its place is a dead server.
var standIns = map[string]string{
	"go": `[ "$1" = install ] && shift && mkdir -p "$GOBIN" && for p; do cp "$BUILT/$(basename "$p" @main)" "$GOBIN"; done`,
	"ssh": `[ "$1" != -t ] || shift; export HOME=$MACHINES/$1; unset RAFTCTL_URL RAFTCTL_CA RAFTCTL_TOKEN_FILE
[ -d "$HOME" ] || mkdir "$HOME" && cd && exec sh -c "$2"`,
	"scp":      `for to; do :; done; while [ $# -gt 1 ]; do cp "$1" "$MACHINES/${to%%:*}/${to#*:}/" || exit; shift; done`,
	"loginctl": `[ "$*" = enable-linger ]`,
	// This one starts the program as the unit says.
	"systemctl": `set -e
setting() { sed -n "s|%h|$HOME|g; s/^$1=//p" "$HOME/unit"; }
case $* in *backup.*) exit;; esac
case $2 in enable) exec cp "$3" "$HOME/unit";; is-active) exec test -e "$HOME/pid";; esac
case $2 in stop|restart) [ ! -e "$HOME/pid" ] || kill "$(cat "$HOME/pid")"; while [ -e "$HOME/pid" ]; do sleep 0.02; done;; esac
case $2 in start|restart)
	[ ! -e "$HOME/pid" ] || exit 0
	set -a; . "$(setting EnvironmentFile)"; cd "$(setting WorkingDirectory)"
	(eval "exec $(setting ExecStart)" & echo $! >"$HOME/pid"; wait; rm "$HOME/pid") >>"$HOME/log" 2>&1 </dev/null &
	until [ -s "$HOME/pid" ]; do sleep 0.02; done;;
esac`,
}

const guideFunctions = `
# visits adds to the counter on a machine, and checks the result.
visits() { [ "$(curl -fsS -m 20 --cacert certs/ca.crt -H "Authorization: Bearer $(cat client-token)" -X POST "https://$1:$HTTP_PORT/visits?by=$2")" = "$3" ]; }
crash() { kill -9 "$(cat "$MACHINES/$1/pid")"; while [ -e "$MACHINES/$1/pid" ]; do sleep 0.02; done; }
lose() { crash $1; rm -r "$MACHINES/$1/counters"; }
# die makes a server unreachable, and boot brings it back with its disk.
die() { [ ! -e "$MACHINES/$1/pid" ] || crash $1; mv "$MACHINES/$1" "$MACHINES/dead-$1"; touch "$MACHINES/$1"; }
boot() { rm "$MACHINES/$1"; mv "$MACHINES/dead-$1" "$MACHINES/$1"; [ ! -e "$MACHINES/$1/counters" ] || unit $1 start; }
# hosts edits the saved lines.
hosts() { sed -i "s/^HOSTS=.*/HOSTS='$*'/" cluster.sh; }
# hourly runs the service of the timer.
hourly() { (unset RAFTCTL_URL RAFTCTL_CA RAFTCTL_TOKEN_FILE; eval "$(sed -n 's/^ExecStart=//p' backup.service)"); }
# refused pastes a block of the guide, with short waits, and checks that it fails.
refused() { if (export IMPATIENT=1; . "$BUILT/blocks/$1"); then false; fi; }
voters() { raftctl status --wait 1m; [ "$(raftctl members | grep -cE ' (leader|follower) +up ')" = "$1" ]; }
`

// The blocks with the same first line are told apart by their second.
const (
	stopBlock    = "host=10.0.0.1\nraftctl ok-to-stop"
	logBlock     = "host=10.0.0.1\nssh"
	replaceBlock = "host=10.0.0.2\nset_aside"
	rejectBlock  = "host=10.0.0.2\nraftctl ok-to-replace"
	recoverBlock = "survivor=10.0.0.1\n. "
	rejoinBlock  = "survivor=10.0.0.1\nfailed="
	upgradeBlock = "(for host in $HOSTS"
)

// guideSteps has, for each block of the guide, how it begins, and what happens or must hold after it.
var guideSteps = []struct{ begins, then string }{
	{"HOSTS=", `cp "$BUILT/blocks/HOSTS=" cluster.sh`},
	{"go install", `visits 10.0.0.3 1 3; voters 3; [ -z "$(find "$MACHINES" -name ca.key)" ]`},
	{stopBlock, `[ ! -e "$MACHINES/10.0.0.1/pid" ]; unit 10.0.0.1 start; await 10.0.0.1`},
	{"raftctl verify", ""},
	{"raftctl status", ""},
	{"raftctl backup", "visits 10.0.0.2 10 13"},
	{"cat > backup.service", `hourly; raftctl backup --check hourly/*.backup`},
	{"raftctl restore", `visits 10.0.0.1 1 4; grep '"visits":13' before-restore-*.backup`},
	{"correct=", "visits 10.0.0.1 0 4"},
	{logBlock, `visits 10.0.0.1 0 4; [ -L "$MACHINES/10.0.0.1/counters/data/log" ]; raftctl members --json >before`},
	{rejectBlock, `voters 3; raftctl members remove 10.0.0.2:$PORT; while [ -e "$MACHINES/10.0.0.2/pid" ]; do sleep 0.1; done`},
	{"removed=", "voters 3"},
	{replaceBlock, `voters 3; visits 10.0.0.2 1 5; [ "$(raftctl members --json | cat - before | grep '"id"' | sort -u | wc -l)" = 4 ]
		lose 10.0.0.3; cp "$MACHINES/10.0.0.2/pid" before; refused ` + quote(replaceBlock) + `; cmp before "$MACHINES/10.0.0.2/pid"
		visits 10.0.0.2 0 5; hosts 10.0.0.1 10.0.0.2 10.0.0.4`},
	{"old=", `voters 3; visits 10.0.0.4 1 6; cmp before "$MACHINES/10.0.0.2/pid"; cat "$MACHINES"/*/pid >before`},
	{upgradeBlock, `voters 3; visits 10.0.0.1 1 7; cat "$MACHINES"/*/pid >pids; [ "$(sort -u before pids | wc -l)" = 6 ]`},
	{"spread()", `cmp certs/members/tls.crt "$MACHINES/10.0.0.4/counters/tls/tls.crt"; cp certs/ca.crt former.crt`},
	{"raftctl certs rotate", "raftctl status --ca former.crt --wait 1m"},
	{"raftctl certs renew", `cat "$MACHINES"/*/pid | cmp - pids
		if raftctl status --ca former.crt; then false; fi
		deploy 10.0.0.2; await 10.0.0.2
		visits 10.0.0.1 1 8; die 10.0.0.2; lose 10.0.0.4; refused survivors=
		refused ` + quote(rejoinBlock) + `; [ ! -e "$MACHINES/10.0.0.4/pid" ]
		refused ` + quote(recoverBlock) + `; unit 10.0.0.1 stop; boot 10.0.0.2; unit 10.0.0.2 stop`},
	{"survivors=", `raftctl inspect $logs/* | grep best; die 10.0.0.2
		scp $logs/* 10.0.0.1:counters; remote 10.0.0.1 inspect data 10.0.0.1.json 10.0.0.2.json | grep best`},
	{recoverBlock, `cp -a hourly lost; refused ` + quote(rejoinBlock) + `
		until raftctl members | grep "^10.0.0.4:$PORT .* follower  *up "; do sleep 0.1; done
		visits 10.0.0.4 1 9; cp "$MACHINES/10.0.0.4/pid" before; boot 10.0.0.2; unit 10.0.0.2 stop`},
	{rejoinBlock, `voters 3; cmp before "$MACHINES/10.0.0.4/pid"; hourly; cmp lost/* hourly/$(ls lost)
		refused ` + quote(recoverBlock) + `; voters 3; visits 10.0.0.4 1 10; raftctl verify
		cat "$MACHINES"/10.0.0.[124]/pid >before; hosts 10.0.0.1 10.0.0.2 10.0.0.4 10.0.0.5`},
	{"new=", `voters 4; visits 10.0.0.5 1 11; raftctl members --json | grep '"id"' | sort >ids
		crash 10.0.0.5; mv "$MACHINES/10.0.0.5" "$MACHINES/10.0.0.6"; hosts 10.0.0.1 10.0.0.2 10.0.0.4 10.0.0.6`},
	{"from=", `voters 4; visits 10.0.0.6 1 12; raftctl members --json | grep '"id"' | sort | cmp - ids
		cat "$MACHINES"/10.0.0.[124]/pid | cmp - before`},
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

// guideScript joins all blocks, in the order of guideSteps.
func guideScript(t *testing.T) (script string) {
	blocks := guideBlocks()
	for _, step := range guideSteps {
		i := findBlock(t, blocks, step.begins)
		script += pasted(blocks[i]) + step.then + "\n"
		blocks = slices.Delete(blocks, i, i+1)
	}
	require.Empty(t, blocks, "these blocks need an element in guideSteps")
	return script
}

// guideSite has the example program, and the guide's blocks in $BUILT/blocks. The example is built from the tree at root.
func guideSite(t *testing.T, root string) *site {
	if _, err := exec.LookPath("curl"); err != nil {
		ci.Missing(t, err)
	}
	s := newSite(t)
	s.build(root, "./examples/counters", "counters")
	require.NoError(t, os.Mkdir(filepath.Join(s.built, "blocks"), 0o700))
	for _, step := range guideSteps {
		save(t, filepath.Join(s.built, "blocks", s.localize(step.begins)), s.localize(guideBlock(t, step.begins)))
	}
	return s
}

// The test runs all commands of the guide in one shell, with real members at loopback addresses.
func TestGuide(t *testing.T) {
	tier.Long(t)
	t.Run("present members", func(t *testing.T) { guideSite(t, "../..").run(guideScript(t)) })
	t.Run("members of the last release", func(t *testing.T) {
		guideSite(t, released.Source(t, released.Last().Commit)).run(guideScript(t))
	})
}

// The servers 2 and 3 come back with their disks after a recovery. Only the operator can choose between the clusters.
func TestGuideForTwoClusters(t *testing.T) {
	tier.Long(t)
	s := guideSite(t, "../..")
	block := func(begins string, oldNew ...string) string {
		return pasted(strings.NewReplacer(oldNew...).Replace(guideBlock(t, begins)))
	}
	s.run(`cp "$BUILT/blocks/HOSTS=" cluster.sh; . ./cluster.sh
		` + block("go install") + `visits 10.0.0.1 0 2; die 10.0.0.2; die 10.0.0.3; unit 10.0.0.1 stop
		hosts 10.0.0.1 10.0.0.4 10.0.0.5
		` + block(recoverBlock) + block(rejoinBlock) + `visits 10.0.0.4 100 102
		boot 10.0.0.2; boot 10.0.0.3
		until raftctl status --url $(urls 10.0.0.1) | grep 'Two clusters exist'; do sleep 0.1; done
		until raftctl status --url $(urls 10.0.0.2) | grep 'refuses reads and commands'; do sleep 0.1; done

		hosts 10.0.0.1 10.0.0.2 10.0.0.3 10.0.0.4 10.0.0.5; . ./cluster.sh
		refused ` + quote(rejoinBlock) + `; refused ` + quote(replaceBlock) + `
		[ -z "$(find "$MACHINES" -name '*.aside-*')" ]; visits 10.0.0.4 0 102

		for host in 10.0.0.1 10.0.0.4 10.0.0.5; do unit $host stop; done
		if IMPATIENT=1 set_aside 10.0.0.1; then false; fi; [ ! -e "$MACHINES/10.0.0.1/pid" ]
		raftctl members remove 10.0.0.1:$PORT
		` + block(rejoinBlock, "10.0.0.1", "10.0.0.2") + "voters 5; visits 10.0.0.1 0 2; visits 10.0.0.4 0 2; visits 10.0.0.5 0 2")
}

// The operator overlooks that HOSTS must include the survivor. Three empty servers that list only each other would not find it.
func TestGuideRejoinsServersThatLackTheSurvivor(t *testing.T) {
	tier.Long(t)
	block := func(begins string) string { return pasted(guideBlock(t, begins)) }
	guideSite(t, "../..").run(`cp "$BUILT/blocks/HOSTS=" cluster.sh; . ./cluster.sh
		` + block("go install") + `visits 10.0.0.1 40 42; die 10.0.0.2; die 10.0.0.3; unit 10.0.0.1 stop
		hosts 10.0.0.4 10.0.0.5 10.0.0.6
		` + block(recoverBlock) + block(rejoinBlock) + "visits 10.0.0.4 0 42")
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
	// A busy machine may cause a warning that passes. A later --wait overrides an earlier one.
	s.install("raftctl", fmt.Sprintf(`case $* in status) set -- status --wait 1m;; *--wait*) [ -z "$IMPATIENT" ] || set -- "$@" --wait 1ms;; esac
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

// The tests use other ports than the guide, so that no block can rely on those.
const httpPort = "8100"

// localize replaces the addresses, the ports and the mount point of the guide.
func (s *site) localize(script string) string {
	return strings.NewReplacer("10.0.0.", s.subnet, "PORT=7000", "PORT=7100", "PORT=8000", "PORT="+httpPort, "/mnt/log", s.machines).Replace(script)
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
	shell.Stdin = tty.Typing(s.t, strings.Repeat("yes\n", 10))
	shell.Env = []string{"PATH=" + s.built + ":" + os.Getenv("PATH"), "BUILT=" + s.built, "MACHINES=" + s.machines, "GORACE=atexit_sleep_ms=0"}
	shell.Cancel = func() error { return syscall.Kill(-shell.Process.Pid, syscall.SIGKILL) }
	err := shell.Run()
	s.t.Logf("the shell:\n%s", must(os.ReadFile(output.Name())))
	require.NoError(s.t, err)
}
