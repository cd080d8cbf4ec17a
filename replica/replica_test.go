package replica_test

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/replica"
)

// Add adds to a counter.
type Add struct {
	Key string
	By  int
}

// Counters is the state machine of most tests.
type Counters map[string]int

func (c Counters) Apply(a Add) int {
	if a.Key == "panic" {
		panic("as asked")
	}
	c[a.Key] += a.By
	return c[a.Key]
}

func (c Counters) Snapshot() (func(io.Writer) error, error) {
	now := maps.Clone(c)
	return func(w io.Writer) error { return json.NewEncoder(w).Encode(now) }, nil
}

func (c Counters) Restore(r io.Reader) error {
	clear(c)
	return json.NewDecoder(r).Decode(&c)
}

type counterMember = replica.Member[Counters, Add, int]

// configs returns the Configs of members 1 to n.
func configs(t testing.TB, n int, change ...func(*replica.Config)) map[uint64]replica.Config {
	addresses, configs := map[uint64]string{}, map[uint64]replica.Config{}
	for id := uint64(1); id <= uint64(n); id++ {
		addresses[id] = freeAddress(t)
	}
	for id := range addresses {
		cfg := replica.Config{
			ID: id, Dir: t.TempDir(), Members: addresses, Tick: 10 * time.Millisecond,
			Logger: slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelDebug})),
		}
		for _, f := range change {
			f(&cfg)
		}
		configs[id] = cfg
	}
	return configs
}

// slowTick is for tests that an unplanned election would disturb. With the tick of the other tests,
// a pause of 100 ms on a busy machine causes one.
func slowTick(cfg *replica.Config) { cfg.Tick = 100 * time.Millisecond }

// cluster holds the members in this process, by id.
type cluster struct {
	t       *testing.T
	members map[uint64]*counterMember
	configs map[uint64]replica.Config
}

func newCluster(t *testing.T, n int, change ...func(*replica.Config)) *cluster {
	c := planCluster(t, n, change...)
	for id := range c.configs {
		c.start(id)
	}
	return c
}

// planCluster is like newCluster, but starts no member.
func planCluster(t *testing.T, n int, change ...func(*replica.Config)) *cluster {
	c := &cluster{t: t, members: map[uint64]*counterMember{}, configs: configs(t, n, change...)}
	t.Cleanup(func() {
		for id := range c.members {
			c.stop(id)
		}
	})
	return c
}

// join starts a member that is not a founder of the cluster.
func (c *cluster) join(id uint64, change ...func(*replica.Config)) (address string) {
	cfg := c.configs[1]
	cfg.ID, cfg.Dir, cfg.Members = id, c.t.TempDir(), maps.Clone(cfg.Members)
	cfg.Members[id] = freeAddress(c.t)
	for _, f := range change {
		f(&cfg)
	}
	c.configs[id] = cfg
	c.start(id)
	return cfg.Members[id]
}

func (c *cluster) start(id uint64) {
	m, err := replica.Open(c.t.Context(), c.configs[id], Counters{})
	require.NoError(c.t, err)
	c.members[id] = m
}

func (c *cluster) stop(id uint64) {
	assert.NoError(c.t, c.members[id].Close())
	delete(c.members, id)
}

// ended waits until a member has ended by itself, and returns why.
func (c *cluster) ended(id uint64) error {
	m := c.members[id]
	<-m.Done()
	delete(c.members, id)
	return m.Err()
}

// add adds 1 to the counter through a member.
func (c *cluster) add(id uint64, want int) {
	c.t.Helper()
	got, err := c.members[id].Do(within(c.t, 30*time.Second), Add{"visits", 1})
	require.NoError(c.t, err)
	require.Equal(c.t, want, got)
}

var lastPort atomic.Uint32

func init() { lastPort.Store(rand.Uint32N(1 << 31)) }

// freeAddress returns an unused loopback address, a different one each time. The port stays free
// while a member restarts: outgoing connections get higher ports, and the tests of other packages
// use ports below 24,000.
func freeAddress(t testing.TB) string {
	for range 8000 {
		l, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", 24_000+lastPort.Add(1)%8000))
		if err != nil {
			continue
		}
		defer l.Close()
		return l.Addr().String()
	}
	t.Fatal("no port is free")
	return ""
}

func within(t *testing.T, d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), d)
	t.Cleanup(cancel)
	return ctx
}

// No command is lost while the members are restarted in turn. Each member gets some of the commands.
func TestRestart(t *testing.T) {
	t.Parallel()
	for _, interval := range []int64{0, 400} { // 400: a snapshot every few commands
		t.Run(fmt.Sprint(interval), func(t *testing.T) {
			c := newCluster(t, 3, func(cfg *replica.Config) { cfg.SnapshotBytes = interval })
			for i := range 100 {
				id := uint64(i%3) + 1
				if i%10 == 9 {
					c.stop(id)
					c.start(id)
				}
				c.add(id, i+1)
			}
			ctx := within(t, 10*time.Second)
			for _, m := range c.members {
				require.NoError(t, m.Read(ctx, func(c Counters) { assert.Equal(t, 100, c["visits"]) }))
			}
		})
	}
}

// If a receiver reports that the leader's snapshot is damaged, the leader must offer another one.
func TestSnapshotDamagedOnLeader(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, func(cfg *replica.Config) { cfg.SnapshotBytes = 1000 })
	c.add(1, 1)
	c.stop(3)
	for i := range 200 {
		c.add(1, i+2)
	}
	for id := range c.members {
		var files []string
		require.Eventually(t, func() bool {
			files, _ = filepath.Glob(filepath.Join(c.configs[id].Dir, "snapshots", "0", "*"))
			return len(files) == 2 && filepath.Ext(files[1]) == ".snap"
		}, 10*time.Second, time.Millisecond)
		data, err := os.ReadFile(files[1])
		require.NoError(t, err)
		data[len(data)-20] ^= 1
		require.NoError(t, os.WriteFile(files[1], data, 0o644))
	}
	c.start(3)
	ctx := within(t, 20*time.Second)
	require.NoError(t, c.members[3].Read(ctx, func(c Counters) { require.Equal(t, 201, c["visits"]) }))
	c.add(3, 202)
}

func TestCommandPanicStopsMember(t *testing.T) {
	c := newCluster(t, 1)
	_, err := c.members[1].Do(within(t, 10*time.Second), Add{"panic", 1})
	require.ErrorIs(t, err, replica.ErrUnknownOutcome)
	var failed *replica.ApplyError
	require.ErrorAs(t, err, &failed)
	assert.JSONEq(t, `{"Key":"panic","By":1}`, string(failed.Command))
	assert.Equal(t, "as asked", failed.Reason)
	assert.Equal(t, error(failed), c.ended(1))
}

func TestMembershipRefusesMemberWithoutItsData(t *testing.T) {
	c := newCluster(t, 3)
	c.add(3, 1)
	c.stop(3)
	require.NoError(t, os.RemoveAll(c.configs[3].Dir))
	c.start(3)
	_, err := c.members[3].Do(within(t, 10*time.Second), Add{"visits", 1})
	require.ErrorIs(t, err, replica.ErrNoEffect)
	require.ErrorIs(t, err, replica.ErrIdentity)
	require.ErrorContains(t, err, "if that was only moved, move it back; otherwise replace this member")
	require.ErrorIs(t, c.ended(3), replica.ErrIdentity)
}

// A new member must also store the directory id of a member that was down during the join. Here members
// 4 and 5 join while member 3 is down. Without the directory id of member 3, they would accept
// member 3 even after it has lost its data.
func TestMembersStoreTheDirectoryOfEachOther(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	ctx := within(t, 30*time.Second)
	c.add(1, 1)
	c.stop(3)
	for _, id := range []uint64{4, 5} {
		require.NoError(t, c.members[1].Add(ctx, id, c.join(id)))
	}
	c.start(3)
	for _, id := range []uint64{4, 5} {
		require.Eventually(t, func() bool {
			data, err := os.ReadFile(filepath.Join(c.configs[id].Dir, "identity.json"))
			return err == nil && regexp.MustCompile(`"3": "\w+"`).Match(data)
		}, 10*time.Second, 10*time.Millisecond)
	}
}

func TestMemberWithoutItsLogIsRefused(t *testing.T) {
	c := newCluster(t, 1)
	c.stop(1)
	log := filepath.Join(c.configs[1].Dir, "log")
	require.NoError(t, os.RemoveAll(log))
	for range 2 {
		_, err := replica.Recover(c.configs[1].Dir) // must not make a new log
		require.ErrorContains(t, err, "is gone")
		_, err = replica.Open(t.Context(), c.configs[1], Counters{})
		require.ErrorIs(t, err, replica.ErrConfig)
		require.ErrorContains(t, err, "is gone")
		require.NoError(t, os.MkdirAll(filepath.Join(log, "lost+found"), 0o755)) // a new file system
	}
}

func TestMemberWithoutItsIdentityIsRefused(t *testing.T) {
	c := newCluster(t, 1)
	c.add(1, 1)
	c.stop(1)
	require.NoError(t, os.Remove(filepath.Join(c.configs[1].Dir, "identity.json")))
	_, err := replica.Open(t.Context(), c.configs[1], Counters{})
	require.ErrorIs(t, err, replica.ErrConfig)
	require.ErrorContains(t, err, "move it back")
}

func TestMembershipReplaceAndRemove(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, func(cfg *replica.Config) { cfg.SnapshotBytes = 400 })
	ctx := within(t, 30*time.Second)
	for i := range 100 {
		c.add(uint64(i%3)+1, i+1)
	}
	address := c.join(4)
	require.NoError(t, c.members[2].Add(ctx, 4, address))
	require.NoError(t, c.members[2].Add(ctx, 4, address), "a call may be repeated")
	c.add(4, 101)

	// The new member replaces one that is running.
	address = c.join(5)
	require.NoError(t, c.members[4].Replace(ctx, 1, 5, address))
	require.NoError(t, c.members[4].Replace(ctx, 1, 5, address), "a call may be repeated")
	require.ErrorIs(t, c.ended(1), replica.ErrRemoved)
	c.add(5, 102)

	// This member is down when it is removed. It learns of its removal after its restart.
	c.stop(2)
	require.NoError(t, c.members[3].Remove(ctx, 2))
	c.start(2)
	_, err := c.members[2].Do(ctx, Add{"visits", 1})
	require.ErrorIs(t, err, replica.ErrRemoved)
	require.ErrorIs(t, c.ended(2), replica.ErrRemoved)
	c.add(3, 103)

	err = c.members[3].Add(ctx, 2, address)
	require.ErrorIs(t, err, replica.ErrNoEffect)
	require.ErrorContains(t, err, "never used again")
	for _, m := range c.members[3].Status().Members {
		assert.True(t, m.Voter)
		assert.Contains(t, []uint64{3, 4, 5}, m.ID)
	}
}

// A new member whose Config names only one other member learns the remaining members from that one.
func TestMembershipAddWithOneKnownMember(t *testing.T) {
	c := newCluster(t, 3)
	c.add(1, 1)
	address := c.join(4, func(cfg *replica.Config) { delete(cfg.Members, 1); delete(cfg.Members, 3) })
	require.NoError(t, c.members[1].Add(within(t, 20*time.Second), 4, address))
	c.add(4, 2)
}

// Replace must work on a member that has just started, and has not read its log yet.
func TestMembershipReplaceRightAfterOpen(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	ctx := within(t, 10*time.Second)
	require.ErrorContains(t, c.members[1].Replace(ctx, 7, 2, "127.0.0.1:1"), "there is no such member")
	c.stop(1)
	c.start(1)
	require.NoError(t, c.members[1].Replace(ctx, 1, 2, c.join(2)))
	require.ErrorIs(t, c.ended(1), replica.ErrRemoved)
}

// If the new member is in the cluster already, Replace only removes the former one.
func TestMembershipReplaceByExistingMember(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	ctx := within(t, 20*time.Second)
	address := c.join(4)
	require.NoError(t, c.members[1].Add(ctx, 4, address))
	require.NoError(t, c.members[1].Replace(ctx, 3, 4, address))
	require.ErrorIs(t, c.ended(3), replica.ErrRemoved)
	require.Len(t, c.members[1].Status().Members, 3)
}

func TestMembershipNeedsUsableAddresses(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	ctx := within(t, 10*time.Second)
	for address, want := range map[string]string{"nonsense": "missing port", "": "missing port", "127.0.0.1": "missing port", "127.0.0.1:70000": "invalid port", "127.0.0.1:0": "choose a port"} {
		for name, err := range map[string]error{
			"Add": c.members[1].Add(ctx, 2, address), "Replace": c.members[1].Replace(ctx, 1, 2, address), "Move": c.members[1].Move(ctx, 1, address),
		} {
			require.ErrorIs(t, err, replica.ErrNoEffect, name)
			require.ErrorContains(t, err, want, name)
		}
	}
	require.ErrorContains(t, c.members[1].Add(ctx, 0, "127.0.0.1:1"), "0 is the id of no member")
	require.ErrorContains(t, c.members[1].Replace(ctx, 1, 1, "127.0.0.1:1"), "cannot replace itself")
	require.ErrorContains(t, c.members[1].Add(ctx, 2, c.configs[1].Members[1]), "another member has this address; Replace puts the new member in its place")
	require.ErrorContains(t, c.members[1].Remove(ctx, 1), "this is the last voter of the cluster")
	require.ErrorContains(t, c.members[1].Add(within(t, 3*time.Second), 2, freeAddress(t)), "nothing answers there")
}

// If several members start at once in the same new directory, only one of them may run. That member
// must be able to open the directory again later.
func TestConfigDirIsUsedByOneMember(t *testing.T) {
	for range 5 {
		dir := t.TempDir()
		opened := make(chan *counterMember, 4)
		for id := range uint64(cap(opened)) {
			cfg := replica.Config{ID: id + 1, Dir: dir, Members: map[uint64]string{id + 1: "127.0.0.1:0"}, Logger: slog.New(slog.DiscardHandler)}
			go func() {
				m, _ := replica.Open(t.Context(), cfg, Counters{}) // nil if another member runs there
				opened <- m
			}()
		}
		var running *counterMember
		for range cap(opened) {
			if m := <-opened; m != nil {
				require.Nil(t, running)
				running = m
			}
		}
		id := running.Status().ID
		require.NoError(t, running.Close())
		m, err := replica.Open(t.Context(), replica.Config{ID: id, Dir: dir, Members: map[uint64]string{id: "127.0.0.1:0"}}, Counters{})
		require.NoError(t, err)
		require.NoError(t, m.Close())
	}
}

func TestLeaderTransfer(t *testing.T) {
	c := newCluster(t, 3)
	ctx := within(t, 10*time.Second)
	for i := range 6 {
		c.add(1, i+1)
		id := uint64(i%3) + 1
		require.NoError(t, c.members[uint64(i/3)+1].Lead(ctx, id))
		require.Equal(t, id, c.members[uint64(i/3)+1].Status().Leader)
	}
}

func TestMembershipChangeKeepsMajority(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	ctx := within(t, 20*time.Second)
	require.NoError(t, c.members[1].Lead(ctx, 1))
	c.stop(3)
	require.Eventually(t, func() bool { return !c.members[1].Status().Members[2].Active }, 5*time.Second, time.Millisecond)
	for _, from := range []uint64{1, 2} {
		err := c.members[from].Remove(ctx, 2) // would leave members 1 and 3, and 3 is down
		require.ErrorIs(t, err, replica.ErrNoEffect)
		require.ErrorContains(t, err, "majority")
	}
	require.NoError(t, c.members[2].Remove(ctx, 3))
	c.stop(2)
	require.Error(t, c.members[1].Remove(within(t, time.Second), 2), "member 2 is down, and its removal needs its acknowledgement")
}

func TestReadStale(t *testing.T) {
	c := newCluster(t, 3)
	read := func(maxAge time.Duration) (n int, err error) {
		err = c.members[3].ReadStale(within(t, 200*time.Millisecond), maxAge, func(c Counters) { n = c["visits"] })
		return n, err
	}
	c.add(1, 1)
	require.NoError(t, c.members[3].Read(within(t, 10*time.Second), func(Counters) {}))
	c.stop(1)
	c.stop(2)
	n, err := read(time.Hour)
	require.NoError(t, err, "a stale read needs no majority")
	assert.Equal(t, 1, n)
	_, err = read(time.Nanosecond)
	require.ErrorIs(t, err, context.DeadlineExceeded)
}

func TestCommandSizeLimit(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, func(cfg *replica.Config) { cfg.Tick = 100 * time.Millisecond }) // for slow disks
	ctx := within(t, time.Minute)
	_, err := c.members[2].Do(ctx, Add{strings.Repeat("x", 4<<20), 1})
	require.NoError(t, err)
	_, err = c.members[2].Do(ctx, Add{strings.Repeat("x", 16<<20), 1})
	require.ErrorIs(t, err, replica.ErrNoEffect)
}

// A leader that is closed hands over, so that no member must wait for an election timeout.
func TestLeaderHandsOverWhenClosed(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, func(cfg *replica.Config) { cfg.Tick = 200 * time.Millisecond })
	c.add(1, 1)
	require.NoError(t, c.members[1].Lead(within(t, 30*time.Second), 1))
	c.stop(1)
	start := time.Now()
	c.add(2, 2)
	assert.Less(t, time.Since(start), time.Second, "an election timeout takes at least two seconds")
}

func TestLeaderHandsOverBeforeItsRemoval(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, slowTick)
	ctx := within(t, 30*time.Second)
	require.NoError(t, c.members[2].Lead(ctx, 1))
	require.NoError(t, c.members[2].Remove(ctx, 1))
	assert.Contains(t, []uint64{2, 3}, c.members[2].Status().Leader, "not the removed one, and without an election")
}

func TestLeaderHasHighestPriority(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, func(cfg *replica.Config) { cfg.Priority = int(cfg.ID) })
	c.add(1, 1)
	leads := func(id uint64) {
		require.Eventually(t, func() bool { return c.members[1].Status().Leader == id }, 10*time.Second, time.Millisecond)
	}
	leads(3)
	c.stop(3)
	leads(2)
	c.start(3)
	leads(3)
}

// sleeper is a state machine whose commands take long on some members.
type sleeper struct {
	last
	pause atomic.Int64
}

func (s *sleeper) Apply(command []byte) int {
	time.Sleep(time.Duration(s.pause.Load()))
	return s.last.Apply(command)
}

// A slow command delays later commands, but not heartbeats.
func TestSlowCommandsCauseNoElection(t *testing.T) {
	t.Parallel()
	members := openThree(t, func() *sleeper { return &sleeper{} })
	ctx := within(t, 30*time.Second)
	_, err := members[1].Do(ctx, nil)
	require.NoError(t, err)
	before := members[1].Status()
	leader := members[before.Leader]
	require.NoError(t, leader.Read(ctx, func(m *sleeper) { m.pause.Store(int64(3 * time.Second)) }))
	for range 2 {
		_, err = leader.Do(ctx, nil)
		require.NoError(t, err)
	}
	assert.Equal(t, before.Term, members[1].Status().Term)
}

// Two callers can add the same member at the same time.
func TestMembershipConcurrentAdd(t *testing.T) {
	c := newCluster(t, 1)
	c.add(1, 1)
	address := c.join(2)
	var running sync.WaitGroup
	for range 2 {
		running.Go(func() { assert.NoError(t, c.members[1].Add(within(t, 10*time.Second), 2, address)) })
	}
	running.Wait()
}

// If Remove removes a member that is being added, the caller of Add gets an error.
func TestMembershipAddEndsWithRemove(t *testing.T) {
	c := newCluster(t, 1)
	ctx := within(t, 20*time.Second)
	c.add(1, 1)
	ended := make(chan error, 1)
	adding, cancel := context.WithCancel(t.Context())
	defer cancel()
	go func() { ended <- c.members[1].Add(adding, 2, freeAddress(t)) }()
	require.Eventually(t, func() bool { return len(c.members[1].Status().Members) == 2 }, 5*time.Second, time.Millisecond)
	require.NoError(t, c.members[1].Remove(ctx, 2))
	select {
	case err := <-ended:
		require.ErrorIs(t, err, replica.ErrNoEffect)
	case <-ctx.Done():
		t.Error("Add still waits for a member that was removed")
	}
}

// halved is a state machine that panics in the middle of a command.
type halved struct {
	last
	begun            bool
	halfway, proceed chan struct{}
}

func (h *halved) Apply([]byte) int {
	h.begun = true
	close(h.halfway)
	<-h.proceed
	panic("as asked")
}

// If a command panics halfway, a read that has waited for it must not see the half-changed state.
func TestReadAfterPanic(t *testing.T) {
	h := &halved{halfway: make(chan struct{}), proceed: make(chan struct{})}
	m, err := replica.Open(t.Context(), configs(t, 1)[1], h)
	require.NoError(t, err)
	defer m.Close()
	ctx := within(t, 10*time.Second)
	require.NoError(t, m.Read(ctx, func(*halved) {}))
	go m.Do(ctx, nil)
	<-h.halfway
	read := make(chan error, 1)
	begun := false
	go func() { read <- m.ReadStale(ctx, time.Hour, func(h *halved) { begun = h.begun }) }()
	time.Sleep(50 * time.Millisecond)
	close(h.proceed)
	if err := <-read; err == nil {
		assert.False(t, begun, "the read sees half of a command")
	}
}

func TestMembershipRemoveSelf(t *testing.T) {
	t.Parallel()
	for _, id := range []uint64{2, 1} {
		c := newCluster(t, 3, slowTick)
		ctx := within(t, 20*time.Second)
		require.NoError(t, c.members[2].Lead(ctx, 1))
		require.NoError(t, c.members[id].Remove(ctx, id))
		require.ErrorIs(t, c.ended(id), replica.ErrRemoved)
	}
}

// The user may close the state machine as soon as the member has ended. So a member must not end
// while a read uses the machine, and must allow no read after it has ended.
func TestReadEndsBeforeMember(t *testing.T) {
	c := newCluster(t, 1)
	m := c.members[1]
	reading, proceed, read := make(chan struct{}), make(chan struct{}), false
	go func() {
		_ = m.Read(t.Context(), func(Counters) { close(reading); <-proceed; read = true })
	}()
	<-reading
	go func() { _ = m.Close() }()
	select {
	case <-m.Done():
		t.Error("the member has ended, and a read still uses its machine")
	case <-time.After(100 * time.Millisecond):
	}
	close(proceed)
	<-m.Done()
	require.True(t, read)
	require.Error(t, m.ReadStale(t.Context(), time.Hour, func(Counters) {}))
}

// endless is a state machine with a state that takes for ever to write.
type endless struct {
	last
	begun chan struct{}
}

func (e *endless) Snapshot() (func(io.Writer) error, error) {
	return func(w io.Writer) (err error) {
		close(e.begun)
		for ; err == nil; time.Sleep(time.Millisecond) {
			_, err = w.Write(make([]byte, 64<<10))
		}
		return err
	}, nil
}

func TestSnapshotEndsWithMember(t *testing.T) {
	machine := &endless{begun: make(chan struct{})}
	cfg := replica.Config{ID: 1, Dir: t.TempDir(), Members: map[uint64]string{1: freeAddress(t)}, SnapshotBytes: 1}
	m, err := replica.Open(t.Context(), cfg, machine)
	require.NoError(t, err)
	_, err = m.Do(within(t, 20*time.Second), []byte("command"))
	require.NoError(t, err)
	<-machine.begun
	closed := make(chan error, 1)
	go func() { closed <- m.Close() }()
	select {
	case err := <-closed:
		require.NoError(t, err)
	case <-time.After(10 * time.Second):
		t.Fatal("Close waits for a snapshot that is no longer needed")
	}
}

// A read on a follower must not wait for the next heartbeat. The risk is that the read needs the
// latest commit index, and the leader may skip messages that only announce that index.
func TestReadOnFollowerNeedsNoHeartbeat(t *testing.T) {
	t.Parallel()
	const tick = 300 * time.Millisecond
	c := newCluster(t, 3, func(cfg *replica.Config) { cfg.Tick = tick })
	_, err := c.members[1].Do(t.Context(), Add{"reads", 1})
	require.NoError(t, err)
	leader := c.members[1].Status().Leader
	var took []time.Duration
	for range 10 {
		for id, m := range c.members {
			want, err := c.members[leader].Do(t.Context(), Add{"reads", 1})
			require.NoError(t, err)
			start := time.Now()
			require.NoError(t, m.Read(t.Context(), func(c Counters) { assert.Equal(t, want, c["reads"]) }))
			if id != leader {
				took = append(took, time.Since(start))
			}
		}
	}
	slices.Sort(took)
	require.Less(t, took[len(took)*3/4], tick/3, "%v", took)
}

// Lead must work even if a new leader has not heard from the target yet.
func TestLeadSoonAfterAnElection(t *testing.T) {
	t.Parallel()
	const tick = 100 * time.Millisecond
	c := newCluster(t, 3, func(cfg *replica.Config) { cfg.Tick = tick })
	_, err := c.members[1].Do(t.Context(), Add{"leaders", 1})
	require.NoError(t, err)
	for range 2 {
		time.Sleep(11 * tick)
		leader := c.members[1].Status().Leader
		require.NoError(t, c.members[leader].Lead(t.Context(), leader%3+1))
		start := time.Now()
		require.NoError(t, c.members[leader].Lead(t.Context(), (leader+1)%3+1))
		require.Less(t, time.Since(start), 7*tick)
	}
}
