package replica_test

import (
	"archive/zip"
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/ci"
	"github.com/raft/raft/internal/race"
	"github.com/raft/raft/replica"
)

// The released commits that have package replica.
const (
	commitWithoutClusterIDs = "8806283"
	commitWithPeers         = "127d18f5"
)

// buildMembers builds the program testdata/member with the library of an earlier commit, and with this one.
func buildMembers(t *testing.T, commit string) (earlier, current string) {
	dir := t.TempDir()
	data, err := exec.Command("git", "-C", "..", "archive", "--format=zip", commit).Output()
	if err != nil {
		ci.Missing(t, "git does not have commit ", commit, ": ", err)
	}
	archive, err := zip.NewReader(bytes.NewReader(data), int64(len(data)))
	require.NoError(t, err)
	require.NoError(t, os.CopyFS(filepath.Join(dir, "source"), archive))
	require.NoError(t, os.CopyFS(filepath.Join(dir, "source", "member"), os.DirFS(filepath.Join("testdata", "member"))))
	earlier, current = filepath.Join(dir, "earlier.exe"), filepath.Join(dir, "current.exe")
	for program, source := range map[string]string{earlier: filepath.Join(dir, "source", "member"), current: filepath.Join("testdata", "member")} {
		build := exec.Command("go", "build", "-buildvcs=false", "-o", program, ".")
		build.Dir, build.Env = source, append(os.Environ(), "GOWORK=off")
		output, err := build.CombinedOutput()
		require.NoError(t, err, "%s", output)
	}
	return earlier, current
}

// processes is a cluster of the program testdata/member.
type processes struct {
	t       testing.TB
	dir     string
	members map[uint64]string
	running map[uint64]*process
	count   int
	// peers says that the members use Config.Peers. They draw their ids, so the keys above are only their numbers.
	peers bool
}

type process struct {
	cmd *exec.Cmd
	in  io.WriteCloser
	out *bufio.Scanner
}

func newProcesses(t testing.TB, programs ...string) *processes {
	return startProcesses(t, false, programs...)
}

func startProcesses(t testing.TB, peers bool, programs ...string) *processes {
	c := &processes{t: t, dir: t.TempDir(), members: map[uint64]string{}, running: map[uint64]*process{}, peers: peers}
	for i := range programs {
		c.members[uint64(i+1)] = freeAddress(t)
	}
	t.Cleanup(func() {
		for id := range c.running {
			c.stop(id)
		}
	})
	for i, program := range programs {
		c.start(uint64(i+1), program)
	}
	return c
}

func (c *processes) start(id uint64, program string) {
	members, err := json.Marshal(c.members)
	require.NoError(c.t, err)
	cmd := exec.Command(program, fmt.Sprint(id), filepath.Join(c.dir, fmt.Sprint(id)), string(members))
	if c.peers {
		cmd.Args = append(cmd.Args, "peers")
	}
	cmd.Stderr = c.t.Output()
	in, err := cmd.StdinPipe()
	require.NoError(c.t, err)
	out, err := cmd.StdoutPipe()
	require.NoError(c.t, err)
	require.NoError(c.t, cmd.Start())
	c.running[id] = &process{cmd: cmd, in: in, out: bufio.NewScanner(out)}
}

func (c *processes) stop(id uint64) {
	p := c.running[id]
	delete(c.running, id)
	require.NoError(c.t, p.in.Close())
	require.NoError(c.t, p.cmd.Wait())
}

func (c *processes) ask(id uint64, request ...any) string { return c.running[id].ask(request...) }

func (p *process) ask(request ...any) string {
	_, _ = fmt.Fprintln(p.in, request...) // if the process has ended, the answer is empty
	p.out.Scan()
	return p.out.Text()
}

// write sends a member so many commands that a member that is down needs a snapshot afterwards.
func (c *processes) write(id uint64) {
	c.t.Helper()
	for range 80 {
		c.count++
		require.Equal(c.t, fmt.Sprint(c.count), c.ask(id, "do"))
	}
}

// swap restarts a member with a program while another member writes. Then it leads for a while.
func (c *processes) swap(id uint64, program string) {
	c.t.Helper()
	other := id%3 + 1
	require.Equal(c.t, fmt.Sprint(c.count), c.ask(other, "read"))
	c.stop(id)
	c.write(other)
	c.start(id, program)
	c.write(other)
	require.Equal(c.t, fmt.Sprint(c.count), c.ask(id, "read"))
	c.lead(id)
	c.write(other)
}

func (c *processes) lead(id uint64) {
	c.t.Helper()
	require.Equal(c.t, "ok", c.ask(id, "lead", c.ask(id, "id")))
}

// rewind restores on one member the backup of another, and so takes back the commands in between.
func (c *processes) rewind(from, on uint64) {
	c.t.Helper()
	require.Equal(c.t, "ok", c.ask(from, "backup"))
	require.Equal(c.t, fmt.Sprint(c.count+1), c.ask(from, "do"))
	require.Equal(c.t, "ok", c.ask(on, "restore"))
	for id := range c.running {
		require.Equal(c.t, fmt.Sprint(c.count), c.ask(id, "read"))
	}
}

func (c *processes) add(by, id uint64, program string) {
	c.t.Helper()
	c.members[id] = freeAddress(c.t)
	c.start(id, program)
	require.Equal(c.t, "ok", c.ask(by, "add", id, c.members[id]))
	require.Equal(c.t, fmt.Sprint(c.count), c.ask(id, "read"))
}

func (c *processes) remove(by, id uint64) {
	c.t.Helper()
	require.Equal(c.t, "ok", c.ask(by, "remove", id))
	require.Contains(c.t, c.ask(id, "end"), "was removed")
	c.stop(id)
	delete(c.members, id)
}

func (c *processes) requireOneID() (id string) {
	require.Eventually(c.t, func() bool {
		ids := map[string]bool{}
		for member := range c.running {
			id = c.ask(member, "cluster")
			ids[id] = true
		}
		return len(ids) == 1 && id != ""
	}, 30*time.Second, 10*time.Millisecond)
	return id
}

func TestUpgradeFromEarlierVersion(t *testing.T) {
	race.Skip(t) // the members are other processes
	t.Parallel()
	earlier, current := buildMembers(t, commitWithoutClusterIDs)
	t.Run("one by one, and back", func(t *testing.T) {
		c := newProcesses(t, earlier, earlier, earlier)
		c.write(1)
		c.swap(1, current)
		c.swap(1, earlier)
		c.swap(1, current)
		c.swap(2, current)
		require.Empty(t, c.ask(2, "cluster"), "member 3 could not keep an id")
		c.swap(3, current)
		id := c.requireOneID()
		c.swap(1, earlier)
		c.swap(1, current)
		require.Equal(t, id, c.requireOneID())
	})
	t.Run("reads on leaders and followers of both versions", func(t *testing.T) {
		c := newProcesses(t, earlier, current, current)
		for _, leader := range []uint64{1, 2} {
			require.Equal(t, "ok", c.ask(leader, "lead", leader))
			for reader := range c.running {
				c.count++
				require.Equal(t, fmt.Sprint(c.count), c.ask(leader, "do"))
				require.Equal(t, fmt.Sprint(c.count), c.ask(reader, "read"))
			}
		}
	})
	t.Run("changes of the members meanwhile", func(t *testing.T) {
		c := newProcesses(t, earlier, current, earlier)
		c.write(1)
		for leader, programs := range [][2]string{{current, earlier}, {earlier, current}} {
			by, first := uint64(leader+1), uint64(4+2*leader)
			require.Equal(t, "ok", c.ask(by, "lead", by))
			c.add(by, first, programs[0])
			c.add(by, first+1, programs[1])
			c.remove(by, first)
			c.remove(by, first+1)
		}
		c.swap(1, current)
		c.swap(3, current)
		c.requireOneID()
	})
	t.Run("a member with Peers names the earlier one", func(t *testing.T) {
		c, own := newProcesses(t, earlier), freeAddress(t)
		c.write(1)
		m, err := replica.Open(t.Context(), replica.Config{Dir: t.TempDir(), Address: own, Peers: []string{own, c.members[1]}, Tick: tick}, Counters{})
		require.NoError(t, err)
		defer m.Close()
		require.Eventually(t, func() bool { return strings.Contains(m.Status().Waiting, "it runs an earlier version") }, 20*time.Second, tick)
		c.write(1)
	})
	t.Run("new calls work or name the earlier member", func(t *testing.T) {
		c := &processes{t: t, dir: t.TempDir(), members: map[uint64]string{1: freeAddress(t), 2: freeAddress(t)}, running: map[uint64]*process{}}
		c.start(1, earlier)
		defer c.stop(1)
		m, err := replica.Open(t.Context(), replica.Config{ID: 2, Dir: t.TempDir(), Members: c.members, Tick: 2 * tick}, Counters{})
		require.NoError(t, err)
		defer m.Close()
		ctx := within(t, time.Minute)
		require.NoError(t, m.Lead(ctx, 1))
		var futures []*replica.Future[int]
		for range 50 {
			futures = append(futures, m.Submit(ctx, Add{By: 1}))
		}
		for i, f := range futures {
			sum, err := f.Result()
			require.NoError(t, err)
			require.Equal(t, i+1, sum)
		}
		for _, err := range []error{m.Restore(ctx, bytes.NewReader(backupOf(t, m)), Counters{}), m.Verify(ctx), m.Add(ctx, 3, freeAddress(t), replica.NonVoter)} {
			require.ErrorIs(t, err, replica.ErrNoEffect)
			require.ErrorContains(t, err, "member 1 runs an earlier version")
		}
		require.Equal(t, "50", c.ask(1, "read"))
	})
	t.Run("a lone founder loses its disk", func(t *testing.T) {
		c := newProcesses(t, earlier)
		alone := map[uint64]string{1: c.members[1]}
		c.write(1)
		c.add(1, 2, earlier)
		c.add(1, 3, earlier)
		c.stop(1)
		require.NoError(t, os.RemoveAll(filepath.Join(c.dir, "1")))
		c.members = alone
		c.start(1, current)
		require.Contains(t, c.ask(1, "end"), "by the data of another directory")
	})
}

func TestUpgradeFromVersionWithPeers(t *testing.T) {
	race.Skip(t) // the members are other processes
	t.Parallel()
	earlier, current := buildMembers(t, commitWithPeers)
	for name, peers := range map[string]bool{"Members": false, "Peers": true} {
		t.Run(name+"/one by one, and back", func(t *testing.T) {
			c := startProcesses(t, peers, earlier, earlier, earlier)
			c.write(1)
			cluster, first := c.requireOneID(), c.ask(1, "id")
			c.swap(1, current)
			c.swap(1, earlier)
			c.swap(1, current)
			c.swap(2, current)
			c.swap(3, current)
			c.swap(1, earlier)
			c.swap(1, current)
			require.Equal(t, cluster, c.requireOneID())
			require.Equal(t, first, c.ask(1, "id"))
		})
		t.Run(name+"/restore and verify with leaders and callers of both versions", func(t *testing.T) {
			c := startProcesses(t, peers, earlier, current, current)
			c.write(1)
			for _, leader := range []uint64{1, 2} {
				for _, caller := range []uint64{1, 3} {
					c.lead(leader)
					c.rewind(4-caller, caller)
					c.write(caller)
					require.Equal(t, "ok", c.ask(caller, "verify"))
				}
			}
			c.swap(3, earlier)
		})
	}
}

// Members of commitWithPeers take different bytes for different states, and turn unready.
func TestUpgradeRaisesNoAlarmForOtherBytes(t *testing.T) {
	race.Skip(t) // the members are other processes
	t.Parallel()
	earlier, current := buildMembers(t, commitWithPeers)
	c := newProcesses(t, earlier, current, current)
	c.write(1)
	c.lead(1)
	c.add(1, 4, current) // its marker must not hold up the promotion
	require.Equal(t, "ok", c.ask(1, "spoil"))
	require.Contains(t, c.ask(2, "verify"), "members [1] have other bytes")
	require.Contains(t, c.ask(1, "verify"), "no states were compared")
	for id := range c.running {
		require.NotContains(t, c.ask(id, "status"), `"Diverged":true`)
	}
}
