package main

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io/fs"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/examples/internal/processes"
	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/replica/admin"
)

// unit has the parts of a systemd unit that decide where a member keeps its data.
type unit struct {
	before string // the script of ExecStartPre
	dir    string // the value of -dir
}

var earlierUnit = unit{dir: "${STATE_DIRECTORY}"}

func shippedUnit(t *testing.T) unit {
	text, err := os.ReadFile(filepath.Join("deploy", "locks.service"))
	require.NoError(t, err)
	joined := strings.ReplaceAll(string(text), "\\\n", " ")
	parts := regexp.MustCompile(`(?m)^ExecStartPre=/bin/sh -ec '([^'\\%\n]*)'\nExecStart=.* -dir (\S+)`).FindStringSubmatch(joined)
	require.NotNil(t, parts)
	require.NotContains(t, strings.ReplaceAll(parts[1], "$$", ""), "$", "systemd may expand it")
	return unit{before: strings.ReplaceAll(parts[1], "$$", "$"), dir: parts[2]}
}

// servers stands in for systemd on the servers of a cluster.
type servers struct {
	*processes.Cluster
	t     *testing.T
	root  string
	size  int
	units map[int]unit
	token string // of the lock "held"
}

// newServers starts a cluster that holds a lock and has snapshots.
func newServers(t *testing.T, size int, u unit) *servers {
	tier.Slow(t)
	s := &servers{t: t, root: t.TempDir(), size: size, units: map[int]unit{}}
	s.Cluster = processes.New(t, s.args)
	for id := 1; id <= size; id++ {
		require.NoError(t, os.MkdirAll(s.path(id), 0o700))
		s.start(u, id)
	}
	s.Await(t.Context(), 1, "raft/ready")
	s.token = s.Must(t.Context(), http.MethodPost, 1, "locks/held/acquire?ttl=1h")
	for id := 1; id <= size; id++ {
		s.serves(id)
		s.Change(t.Context(), id, "snapshot", admin.Change{})
		require.DirExists(t, filepath.Join(s.dir(id), "snapshots"))
	}
	return s
}

// path returns a path in the state directory of a server.
func (s *servers) path(id int, below ...string) string {
	return filepath.Join(s.root, fmt.Sprint(id), "locks", filepath.Join(below...))
}

func (s *servers) dir(id int) string {
	return strings.ReplaceAll(s.units[id].dir, "${STATE_DIRECTORY}", s.path(id))
}

func (s *servers) address(id int) string { return fmt.Sprintf("127.0.0.1:%d", s.Port()+1000+id) }

func (s *servers) args(id int) []string {
	var peers []string
	for peer := 1; peer <= s.size; peer++ {
		peers = append(peers, s.address(peer))
	}
	return []string{"-address", s.address(id), "-peers", strings.Join(peers, ","), "-dir", s.dir(id)}
}

// prepare runs ExecStartPre, after the given shell commands.
func (s *servers) prepare(u unit, id int, standIns string) (string, error) {
	cmd := exec.Command("/bin/sh", "-ec", standIns+"\n"+u.before)
	cmd.Dir, cmd.Env = s.root, append(os.Environ(), "STATE_DIRECTORY="+s.path(id))
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func (s *servers) start(u unit, ids ...int) {
	for _, id := range ids {
		out, err := s.prepare(u, id, "")
		require.NoError(s.t, err, out)
		s.units[id] = u
		s.Start(id)
	}
}

func (s *servers) serves(ids ...int) {
	for _, id := range ids {
		s.Await(s.t.Context(), id, "raft/ready")
		s.Await(s.t.Context(), id, "locks/held")
		require.Equal(s.t, s.token, s.Must(s.t.Context(), http.MethodGet, id, "locks/held"))
	}
}

// earlierUnitRefuses checks that no member starts in the state directory itself.
func (s *servers) earlierUnitRefuses(id int) {
	s.t.Helper()
	s.units[id] = earlierUnit
	var out bytes.Buffer
	cmd := processes.Command(s.t, s.args(id)...)
	cmd.Stderr = &out
	require.NoError(s.t, cmd.Start())
	defer time.AfterFunc(time.Minute, func() { _ = cmd.Process.Kill() }).Stop()
	require.EqualError(s.t, cmd.Wait(), "exit status 1", "%s", &out)
	require.Contains(s.t, out.String(), "Dir: ")
}

// settleLog opens and closes the log of a stopped member. Close appends a last record, unless it comes before the first
// spare file is ready. Without this call, a member that refuses to start might append that record.
func (s *servers) settleLog(id int) {
	log, err := raftlog.Open(filepath.Join(s.dir(id), "log"), raftlog.Options{OnDamage: func(*raftlog.Group) {}})
	require.NoError(s.t, err)
	require.NoError(s.t, log.Close())
}

func (s *servers) memberID(id int) uint64 {
	text, err := os.ReadFile(filepath.Join(s.dir(id), "identity.json"))
	require.NoError(s.t, err)
	var identity struct{ ID uint64 }
	require.NoError(s.t, json.Unmarshal(text, &identity))
	return identity.ID
}

// shell runs commands in the state directory of the first server.
func (s *servers) shell(commands string) {
	out, err := s.prepare(unit{}, 1, `cd "$STATE_DIRECTORY"; `+commands)
	require.NoError(s.t, err, out)
}

// filesIn returns the contents of a member's files. It follows the link to a log.
func filesIn(t *testing.T, dir string) map[string]string {
	files := map[string]string{}
	for _, pattern := range []string{"identity.*", "replica.*", "log/*.log", "snapshots/*/*"} {
		names, _ := fs.Glob(os.DirFS(dir), pattern)
		for _, name := range names {
			content, err := os.ReadFile(filepath.Join(dir, name))
			require.NoError(t, err)
			files[name] = fmt.Sprintf("%x", sha256.Sum256(content))
		}
	}
	return files
}

func TestUnitKeepsMembersAndLetsRaftctlWork(t *testing.T) {
	program, shipped := buildRaftctl(t), shippedUnit(t)
	for name, tc := range map[string]struct {
		first    unit
		restarts [][]int
	}{
		"new members": {shipped, [][]int{{1, 2, 3}}},
		"one by one":  {earlierUnit, [][]int{{1}, {2}, {3}}},
		"all at once": {earlierUnit, [][]int{{1, 2, 3}}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newServers(t, 3, tc.first)
			raftctl := func(args ...string) {
				out, err := exec.Command(program, args...).CombinedOutput()
				require.NoError(t, err, "%s", out)
			}
			ids := []uint64{s.memberID(1), s.memberID(2), s.memberID(3)}
			for _, together := range tc.restarts {
				for _, id := range together {
					s.Stop(id)
				}
				s.start(shipped, together...)
				s.serves(together...)
			}
			require.Equal(t, ids, []uint64{s.memberID(1), s.memberID(2), s.memberID(3)})

			s.Stop(3)
			raftctl("set-aside", s.dir(3), "--url", s.address(1), "--wait", "1m")
			s.earlierUnitRefuses(3)
			s.start(shipped, 3)
			s.serves(3)
			assert.NotEqual(t, ids[2], s.memberID(3))

			s.Kill(1)
			s.Kill(2)
			s.Kill(3)
			raftctl("recover", s.dir(1), "--copy", "--yes")
			s.start(shipped, 1)
			s.serves(1)
			written, _ := fs.Glob(os.DirFS(s.root), "*/*")
			assert.Equal(t, []string{"1/locks", "2/locks", "3/locks"}, written, "the user may write nowhere else")
		})
	}
}

// interrupted notes each command of the script in the file "calls", and runs $FAULT in place of call number $AT.
const interrupted = `calls=$PWD/calls; : >"$calls"
call() { n=$((n+1)); if [ $n = $AT ]; then $FAULT; return; fi; printf '%s;' "$*" >>"$calls"; command "$@"; }
for c in ls rmdir mkdir ln mv flock sync echo; do eval "$c() { call $c \"\$@\"; }"; done
`

var logLayouts = map[string]struct{ before, standIns string }{
	"plain":         {before: ":"},
	"absolute link": {before: `mv log ../disk; ln -s "$PWD/../disk" log`},
	"relative link": {before: `mv log ../disk; ln -s ../disk log`},
	"mount point":   {before: `mkdir log/lost+found`, standIns: `mountpoint() { [ "$2" = log ]; }`},
}

func TestUnitContinuesAnInterruptedMove(t *testing.T) {
	for name, layout := range logLayouts {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s, shipped := newServers(t, 1, earlierUnit), shippedUnit(t)
			s.Stop(1)
			s.settleLog(1)
			s.shell(layout.before + "; mkdir lost+found; touch notes replica.compared; cp -a .. ../../saved")
			id, whole := s.memberID(1), filesIn(t, s.path(1))
			for _, fault := range []string{"kill -9 $$", "false"} {
				for at, failed := 1, true; failed; at++ {
					s.shell("cd ../..; rm -r 1; cp -a saved 1")
					_, err := s.prepare(shipped, 1, fmt.Sprintf("AT=%d FAULT=\"%s\"\n%s%s", at, fault, interrupted, layout.standIns))
					if failed = err != nil; !failed {
						require.Greater(t, at, 10)
						checkSyncs(t, filepath.Join(s.root, "calls"), at-1)
					}
					if !maps.Equal(whole, filesIn(t, s.path(1))) {
						s.earlierUnitRefuses(1)
					}
					out, err := s.prepare(shipped, 1, layout.standIns)
					require.NoError(t, err, "after %s at call %d: %s", fault, at, out)
					require.Equal(t, whole, filesIn(t, s.path(1, "data")), "after %s at call %d", fault, at)
				}
			}
			assert.DirExists(t, s.path(1, "lost+found"))
			assert.FileExists(t, s.path(1, "notes"))
			if name != "plain" {
				assert.DirExists(t, s.path(1, "log")+"/", "the log must stay on its disk")
			}
			s.start(shipped, 1)
			s.serves(1)
			assert.Equal(t, id, s.memberID(1))

			s.Stop(1)
			s.shell("mv data data.aside")
			s.earlierUnitRefuses(1)
			out, err := s.prepare(shipped, 1, layout.standIns)
			require.NoError(t, err, out)
			assert.NoDirExists(t, s.path(1, "data"), "a replacement must start empty")
		})
	}
}

// checkSyncs checks that each change is durable before the next one. Then a power failure leaves what a kill leaves.
func checkSyncs(t *testing.T, file string, count int) {
	calls, err := os.ReadFile(file)
	require.NoError(t, err)
	require.Equal(t, count, bytes.Count(calls, []byte(";")), "the script has ignored a failure")
	assert.Regexp(t, `^ls [^;]+;mkdir data;sync \.;(ln|flock) [^;]+;flock -n 9;sync data;(echo [^;]+;)?sync \.;(mv [^;]+;sync data \.;)+$`, string(calls))
}

func TestUnitRefusesToMove(t *testing.T) {
	s, shipped := newServers(t, 1, earlierUnit), shippedUnit(t)
	s.Stop(1)
	s.shell("cp -a .. ../../saved")
	const copied = "cp -a ../../saved/locks data; "
	for _, tc := range []struct{ before, locked, why string }{
		{before: copied, why: "both have a log"},
		{before: copied + "rm identity.json", why: "both have a log"},
		{before: copied + "rm -r log; touch log", why: "both have identity.json"},
		{before: copied + "rm -r data/log", why: "plain, empty directory"},
		{before: "mkdir ../disk; ln -s ../disk data", why: "plain, empty directory"},
		{before: "rm -r log; ln -s ../disk log", why: "not mounted"},
		{before: "rm -r log; mkdir log", why: "not mounted"},
		{locked: "log", why: "in use"},
		{before: "mv log ../disk; ln -s ../disk log; mkdir data; ln -s ../log data", locked: "log", why: "in use"},
		{before: "mkdir data; mv log data", locked: "data/log", why: "in use"},
	} {
		s.shell("cd ../..; rm -r 1; cp -a saved 1; cd 1/locks; " + tc.before)
		if tc.locked != "" {
			lock, err := os.Open(s.path(1, tc.locked, "LOCK"))
			require.NoError(t, err)
			defer lock.Close()
			require.NoError(t, syscall.Flock(int(lock.Fd()), syscall.LOCK_SH))
		}
		above, below := filesIn(t, s.path(1)), filesIn(t, s.path(1, "data"))
		out, err := s.prepare(shipped, 1, "")
		assert.Error(t, err, tc)
		assert.Contains(t, out, tc.why, tc)
		assert.Equal(t, above, filesIn(t, s.path(1)), tc)
		assert.Equal(t, below, filesIn(t, s.path(1, "data")), tc)
	}
}

// The member must report the loss, as it did under the earlier unit.
func TestUnitMovesAMemberWithoutItsIdentity(t *testing.T) {
	s := newServers(t, 1, earlierUnit)
	s.Stop(1)
	s.shell("rm identity.json")
	s.start(shippedUnit(t), 1)
	assert.DirExists(t, s.path(1, "data", "snapshots"))
	assert.Equal(t, 1, s.Exited(1))
}
