//go:build slow

package recipes

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
)

// Set stores a value. The empty value deletes the key.
type Set struct{ Key, Value string }

type boardMember = replica.Member[*Board, Set, bool]

// Board is a state machine that lists the keys that it changes. It keeps only the end of that list, so the
// garbage collector frees the rest behind its reader.
type Board struct {
	Values map[string]string
	end    *change // not in snapshots or digests
}

type change struct {
	key  string
	next *change
}

func (b *Board) changed(key string) {
	*b.end = change{key, new(change)}
	b.end = b.end.next
}

func newBoard(string) *Board { return &Board{Values: map[string]string{}, end: new(change)} }

func (b *Board) Apply(c Set) (changed bool) {
	switch c.Value {
	case b.Values[c.Key]:
		return false
	case "":
		delete(b.Values, c.Key)
	default:
		b.Values[c.Key] = c.Value
	}
	b.changed(c.Key)
	return true
}

func (b *Board) Snapshot() (func(io.Writer) error, error) {
	values := maps.Clone(b.Values)
	return func(w io.Writer) error { return json.NewEncoder(w).Encode(values) }, nil
}

func (b *Board) Restore(r io.Reader) error {
	b.end = new(change)
	clear(b.Values)
	return json.NewDecoder(r).Decode(&b.Values)
}

// Polls lets all long polls on one member share one call of Member.Wait.
type Polls struct {
	serving context.Context
	member  *replica.Member[*Board, Set, bool]
	mu      sync.Mutex
	waiting map[string]map[chan bool]bool
}

func startPolls(serving context.Context, member *replica.Member[*Board, Set, bool]) *Polls {
	p := &Polls{serving: serving, member: member, waiting: map[string]map[chan bool]bool{}}
	go p.run()
	return p
}

func (p *Polls) run() {
	for {
		seen := new(change)
		_ = p.member.Wait(context.Background(), func(b *Board) bool {
			p.mu.Lock()
			defer p.mu.Unlock()
			for ; seen.next != nil; seen = seen.next {
				p.wake(seen.key)
			}
			if seen != b.end { // the first call, or Restore has run
				seen = b.end
				for key := range p.waiting {
					p.wake(key)
				}
			}
			return false
		})
		select {
		case <-p.member.Done():
			return
		case <-time.After(time.Second): // an error such as ErrFull can pass
		}
	}
}

func (p *Polls) wake(key string) {
	for woken := range p.waiting[key] {
		close(woken)
	}
	delete(p.waiting, key)
}

func (p *Polls) Wait(ctx context.Context, key string, until func(*Board) bool) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(p.serving, cancel)()
	for ctx.Err() == nil {
		woken, done := make(chan bool), false
		err := p.member.Read(ctx, func(b *Board) {
			if done = until(b); !done {
				p.add(key, woken) // inside Read, so that no change is missed
			}
		})
		if done || err != nil {
			return err
		}
		select {
		case <-woken:
		case <-ctx.Done():
		case <-p.member.Done(): // the next Read fails
		}
		p.remove(key, woken)
	}
	return ctx.Err()
}

func (p *Polls) add(key string, woken chan bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.waiting[key] == nil {
		p.waiting[key] = map[chan bool]bool{}
	}
	p.waiting[key][woken] = true
}

func (p *Polls) remove(key string, woken chan bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.waiting[key], woken)
	if len(p.waiting[key]) == 0 {
		delete(p.waiting, key)
	}
}

// nextValue is a long poll. It returns the value of a key once that differs from the one that the client knows.
func nextValue(ctx context.Context, polls *Polls, key, known string) (value string, _ error) {
	err := polls.Wait(ctx, key, func(b *Board) bool {
		value = b.Values[key]
		return value != known
	})
	return value, err
}

// poll is a call of nextValue in the background.
type poll struct {
	ended chan struct{}
	value string
	err   error
}

func startPoll(ctx context.Context, polls *Polls, key, known string) *poll {
	p := &poll{ended: make(chan struct{})}
	go func() {
		defer close(p.ended)
		p.value, p.err = nextValue(ctx, polls, key, known)
	}()
	return p
}

// hasEnded gives the poll a few seconds.
func (p *poll) hasEnded() bool {
	select {
	case <-p.ended:
		return true
	case <-time.After(5 * time.Second):
		return false
	}
}

func (p *poll) requireWaits(t *testing.T) {
	t.Helper()
	require.False(t, p.hasEnded(), "the poll must wait")
}

func (p *poll) requireValue(t *testing.T, want string) {
	t.Helper()
	require.True(t, p.hasEnded(), "the poll must return %q", want)
	require.NoError(t, p.err)
	require.Equal(t, want, p.value)
}

type boardCluster = rafttest.Cluster[*Board, Set, bool]

// withPolls runs a test in virtual time. Member 1 leads, member 2 serves polls, and the key "a" has the value "1".
// The test fails if Polls.run outlives its member.
func withPolls(t *testing.T, test func(*testing.T, *boardCluster, *Polls)) {
	synctest.Test(t, func(t *testing.T) {
		c := rafttest.NewCluster(t, 3, newBoard, quiet, func(cfg *replica.Config) { cfg.SnapshotBytes = 4 << 10 })
		require.NoError(t, c.Member(1).Lead(soon(t), 1))
		do(t, c.Member(1), Set{"a", "1"})
		polls := startPolls(t.Context(), c.Member(2))
		time.Sleep(time.Second)
		test(t, c, polls)
	})
}

func (p *Polls) keys() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.waiting)
}

func TestPollReturnsAChangeOfItsKey(t *testing.T) {
	for _, tt := range []struct {
		name, key, known string
		commands         []Set
		want             string
	}{
		{"a new value", "a", "1", []Set{{"a", "2"}}, "2"},
		{"a deleted key", "a", "1", []Set{{"a", ""}}, ""},
		{"a new key", "b", "", []Set{{"b", "1"}}, "1"},
		{"among other changes", "a", "1", []Set{{"x", "1"}, {"a", "2"}, {"y", "1"}}, "2"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			withPolls(t, func(t *testing.T, c *boardCluster, polls *Polls) {
				first, second := startPoll(t.Context(), polls, tt.key, tt.known), startPoll(t.Context(), polls, tt.key, tt.known)
				do(t, c.Member(1), Set{"other", "1"})
				first.requireWaits(t)
				for _, command := range tt.commands {
					c.Member(1).Submit(soon(t), command)
				}
				first.requireValue(t, tt.want)
				second.requireValue(t, tt.want)
				startPoll(t.Context(), polls, tt.key, tt.known).requireValue(t, tt.want) // it arrives after the change
				assert.Zero(t, polls.keys())
			})
		})
	}
}

// Each write waits for the poll before it, so a single missed change stops the test.
func TestPollThatRacesWithAChangeSeesIt(t *testing.T) {
	withPolls(t, func(t *testing.T, c *boardCluster, polls *Polls) {
		for i := 1; i < 300; i++ {
			p := startPoll(t.Context(), polls, "a", fmt.Sprint(i))
			do(t, c.Member(2), Set{"a", fmt.Sprint(i + 1)})
			p.requireValue(t, fmt.Sprint(i+1))
		}
	})
}

func TestIdlePollsCostAWriteNothing(t *testing.T) {
	withPolls(t, func(t *testing.T, c *boardCluster, polls *Polls) {
		var calls atomic.Int64
		for i := range 1000 {
			go func() { _ = polls.Wait(t.Context(), fmt.Sprint(i), func(*Board) bool { calls.Add(1); return false }) }()
		}
		time.Sleep(time.Second)
		for i := range 100 {
			do(t, c.Member(1), Set{"a", fmt.Sprint(i)})
		}
		do(t, c.Member(1), Set{"7", "1"})
		time.Sleep(time.Second)
		assert.EqualValues(t, 1000+1, calls.Load())
	})
}

func TestCancelledPollLeavesNothing(t *testing.T) {
	withPolls(t, func(t *testing.T, c *boardCluster, polls *Polls) {
		ctx, cancel := context.WithCancel(t.Context())
		alone, sharing, staying := startPoll(ctx, polls, "b", ""), startPoll(ctx, polls, "a", "1"), startPoll(t.Context(), polls, "a", "1")
		staying.requireWaits(t)
		cancel()
		for _, p := range []*poll{alone, sharing} {
			require.True(t, p.hasEnded())
			assert.ErrorIs(t, p.err, context.Canceled)
		}
		assert.Equal(t, 1, polls.keys())
		do(t, c.Member(1), Set{"a", "2"})
		staying.requireValue(t, "2")
	})
}

func TestPollsEndWithTheirMember(t *testing.T) {
	for _, tt := range []struct {
		name string
		stop func(*testing.T, *boardCluster) error
		want error
	}{
		{"closed", func(_ *testing.T, c *boardCluster) error { return c.Stop(2) }, replica.ErrClosed},
		{"removed", func(t *testing.T, c *boardCluster) error { return c.Member(1).Remove(soon(t), 2) }, replica.ErrRemoved},
	} {
		t.Run(tt.name, func(t *testing.T) {
			withPolls(t, func(t *testing.T, c *boardCluster, polls *Polls) {
				early := startPoll(t.Context(), polls, "a", "1")
				early.requireWaits(t)
				require.NoError(t, tt.stop(t, c))
				require.True(t, early.hasEnded())
				assert.ErrorIs(t, early.err, tt.want)
				_, err := nextValue(soon(t), polls, "a", "1")
				assert.ErrorIs(t, err, tt.want)
				assert.Zero(t, polls.keys())
			})
		})
	}
}

// http.Server.Shutdown waits for all requests, and cancels none. The member is closed only after it.
func TestPollsEndBeforeTheirMember(t *testing.T) {
	for _, cutOff := range []bool{false, true} {
		t.Run(fmt.Sprint("inside Read: ", cutOff), func(t *testing.T) {
			withPolls(t, func(t *testing.T, c *boardCluster, other *Polls) {
				serving, stop := context.WithCancel(t.Context())
				polls := startPolls(serving, c.Member(2))
				if cutOff {
					c.CutOff(2)
				}
				early, staying := startPoll(t.Context(), polls, "a", "1"), startPoll(t.Context(), other, "a", "1")
				early.requireWaits(t)
				stop()
				for _, p := range []*poll{early, startPoll(t.Context(), polls, "a", "1")} {
					require.True(t, p.hasEnded())
					assert.ErrorIs(t, p.err, context.Canceled)
				}
				assert.Zero(t, polls.keys())
				c.Heal()
				do(t, c.Member(2), Set{"a", "2"})
				staying.requireValue(t, "2")
			})
		})
	}
}

func TestPollOnALaggingMemberReturnsNoOlderValue(t *testing.T) {
	withPolls(t, func(t *testing.T, c *boardCluster, polls *Polls) {
		c.CutOff(2)
		do(t, c.Member(1), Set{"a", "2"})
		p := startPoll(t.Context(), polls, "a", "2")
		p.requireWaits(t)
		c.Heal()
		p.requireWaits(t)
		do(t, c.Member(1), Set{"a", "3"})
		p.requireValue(t, "3")
	})
}

// In each case, member 2 misses a change and a deletion, and catches up later.
func TestPollsOutlastTrouble(t *testing.T) {
	for _, tt := range []struct {
		name   string
		during func(*testing.T, *boardCluster)
	}{
		{"no leader", func(_ *testing.T, c *boardCluster) {
			c.CutOff(3)
			time.Sleep(time.Minute)
		}},
		{"a snapshot from the leader", func(t *testing.T, c *boardCluster) {
			time.Sleep(time.Minute) // the leader stops keeping entries for member 2
			for i := range 100 {
				do(t, c.Member(1), Set{"other", strings.Repeat("x", 1000+i)})
				time.Sleep(100 * time.Millisecond)
			}
			_, err := firstCommand(t, c.Member(1), c.Member(2).Seen())
			require.ErrorIs(t, err, replica.ErrGap)
		}},
		{"a corrupt state", func(_ *testing.T, c *boardCluster) {
			c.Member(2).ReportDamage(errors.New("a wrong checksum"))
			time.Sleep(time.Minute)
		}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			withPolls(t, func(t *testing.T, c *boardCluster, polls *Polls) {
				do(t, c.Member(1), Set{"b", "1"})
				changed, deleted, same := startPoll(t.Context(), polls, "a", "1"), startPoll(t.Context(), polls, "b", "1"), startPoll(t.Context(), polls, "c", "")
				same.requireWaits(t)
				c.CutOff(2)
				do(t, c.Member(1), Set{"a", "2"})
				do(t, c.Member(1), Set{"b", ""})
				tt.during(t, c)
				c.Heal()
				time.Sleep(time.Minute)
				changed.requireValue(t, "2")
				deleted.requireValue(t, "")
				same.requireWaits(t)
				do(t, c.Member(1), Set{"c", "1"})
				same.requireValue(t, "1")
			})
		})
	}
}

func firstCommand(t *testing.T, m *boardMember, after replica.Token) (Set, error) {
	for c, err := range m.Commands(soon(t), after) {
		return c.Command, err
	}
	return Set{}, nil
}

// Member.Wait fails while a full disk keeps the member from catching up.
func TestPollsWorkAgainAfterAnErrorOfWait(t *testing.T) {
	tier.LongWithRace(t)
	synctest.Test(t, func(t *testing.T) {
		n := rafttest.NewNetwork(t, 3, quiet)
		n.Disk(2).Capacity = 16 << 20
		open := func(id uint64) *boardMember { return restart[*Board, Set, bool](t, n, id, newBoard("")) }
		leader, full, _ := open(1), open(2), open(3)
		require.NoError(t, leader.Lead(soon(t), 1))
		do(t, full, Set{"a", "1"})
		synctest.Wait()
		ballast := filepath.Join(n.Dir(2), "ballast")
		fillDisk(t, n.Disk(2), ballast)
		for i := range 100 {
			do(t, leader, Set{"other", strings.Repeat("x", 100_000+i)})
		}
		polls := startPolls(t.Context(), full)
		_, err := nextValue(soon(t), polls, "a", "1")
		require.ErrorIs(t, err, replica.ErrFull)
		time.Sleep(10 * time.Second)

		require.NoError(t, n.Disk(2).Remove(ballast))
		time.Sleep(time.Minute)
		p := startPoll(t.Context(), polls, "a", "1")
		p.requireWaits(t)
		do(t, leader, Set{"a", "2"})
		p.requireValue(t, "2")
	})
}

func fillDisk(t *testing.T, disk raftlog.FS, name string) {
	f, err := disk.Open(name, true)
	require.NoError(t, err)
	block := make([]byte, 4096)
	for offset := int64(0); err == nil; offset += int64(len(block)) {
		_, err = f.WriteAt(block, offset)
	}
	require.NoError(t, f.Close())
}

func TestPollsNoticeRestores(t *testing.T) {
	eachSetback(t, newBoard, func(t *testing.T, s *setback[*Board, Set, bool]) {
		do(t, s.Member(1), Set{"a", "saved"})
		s.save()
		do(t, s.Member(1), Set{"a", "undone"})
		do(t, s.Member(1), Set{"b", "undone"})
		polls := startPolls(t.Context(), s.Member(2))
		reverted, vanished := startPoll(t.Context(), polls, "a", "undone"), startPoll(t.Context(), polls, "b", "undone")
		reverted.requireWaits(t)

		m := s.goBack()
		if s.event != sameCluster { // the clients come back to another member
			require.True(t, reverted.hasEnded())
			require.Error(t, reverted.err)
			polls = startPolls(t.Context(), m)
			reverted, vanished = startPoll(t.Context(), polls, "a", "undone"), startPoll(t.Context(), polls, "b", "undone")
		}
		reverted.requireValue(t, "saved")
		vanished.requireValue(t, "")

		do(t, m, Set{"a", "again"}) // a revision would now equal that of "undone"
		startPoll(t.Context(), polls, "a", "undone").requireValue(t, "again")
		next := startPoll(t.Context(), polls, "a", "again")
		next.requireWaits(t)
		do(t, m, Set{"a", "last"})
		next.requireValue(t, "last")
	})
}

// The simulator compares fields that no snapshot holds, too.
func TestListOfChangesPassesTheSimulator(t *testing.T) {
	rafttest.Machine[*Board, Set, bool]{
		New:     newBoard,
		Read:    func(b *Board) any { return maps.Clone(b.Values) },
		Seeds:   2,
		Command: func(r *rand.Rand) Set { return Set{fmt.Sprint(r.IntN(5)), strings.Repeat("x", r.IntN(3))} },
	}.Run(t)
}
