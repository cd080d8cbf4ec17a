//go:build slow

package replica_test

import (
	"bytes"
	"errors"
	"io"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replica/sim/calltable"
	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
)

// tape is a Persistent machine that appends its commands, and asserts the table of calls.
type tape struct {
	tapeOptions
	calls      *calltable.Checker
	connection chan struct{}
	data       []byte
	// pending counts the bytes since the last Commit. largest is the most that a Commit has stored.
	pending int
	largest atomic.Int64
}

type tapeOptions struct {
	// locks: Snapshot and Digest keep a connection until their function has run. Apply, Commit, Sync and Restore need it.
	locks bool
	// A function of Snapshot or Digest, Sync and Commit take this long.
	writing, syncing, committing time.Duration
	// panicsIn names a method that panics once the tape has data. Applied panics at once.
	panicsIn calltable.Call
	// failure is returned by Snapshot, together with its function.
	failure error
}

type tapeMember = replica.Member[*tape, []byte, int]

func (o tapeOptions) new(t *testing.T) *tape {
	return &tape{tapeOptions: o, connection: make(chan struct{}, 1), calls: calltable.New(true, func(err error) { t.Error(err) })}
}

func (o tapeOptions) cluster(t *testing.T, n int, configure ...func(*replica.Config)) *rafttest.Cluster[*tape, []byte, int] {
	return rafttest.NewCluster(t, n, func(string) *tape { return o.new(t) }, configure...)
}

// Close checks that all calls are over. rafttest.Cluster calls it.
func (m *tape) Close() error { m.calls.Close(); return nil }

func (m *tape) connect() (release func()) {
	if !m.locks {
		return func() {}
	}
	m.connection <- struct{}{}
	return func() { <-m.connection }
}

var errTape = errors.New("the tape is torn")

func (m *tape) do(call calltable.Call, f func()) error {
	if call == m.panicsIn && (call == calltable.Applied || len(m.data) > 0) {
		panic(errTape)
	}
	return m.calls.Do(call, func() error {
		defer m.connect()()
		f()
		return nil
	})
}

func (m *tape) Applied() (uint64, error) { return 0, m.do(calltable.Applied, func() {}) }

func (m *tape) At(replica.Position) { _ = m.do(calltable.At, func() {}) }

func (m *tape) Apply(b []byte) int {
	_ = m.do(calltable.Apply, func() { m.data, m.pending = append(m.data, b...), m.pending+len(b) })
	return len(m.data)
}

func (m *tape) Commit(index uint64) error {
	return m.do(calltable.CommitOf(index), func() {
		m.largest.Store(max(m.largest.Load(), int64(m.pending)))
		m.pending = 0
		time.Sleep(m.committing)
	})
}

func (m *tape) Sync() error { return m.do(calltable.Sync, func() { time.Sleep(m.syncing) }) }

func (m *tape) Restore(r io.Reader) (err error) {
	return errors.Join(m.do(calltable.Restore, func() { m.data, err = io.ReadAll(r) }), err)
}

// Snapshot returns a function that ignores the errors of its writer.
func (m *tape) Snapshot() (func(io.Writer) error, error) {
	return m.calls.Take(func() (func(io.Writer) error, error) {
		release, data := m.connect(), m.data
		return func(w io.Writer) error {
			defer release()
			time.Sleep(m.writing)
			_, _ = w.Write(data)
			return nil
		}, m.failure
	})
}

// restoreTape replaces the state of a cluster by this many bytes.
func restoreTape(t *testing.T, m *tapeMember, size int) error {
	scratch := tapeOptions{}.new(t)
	_, _ = scratch.Applied()
	return m.RestoreRaw(within(t, time.Minute), strings.NewReader(strings.Repeat("b", size)), scratch)
}

func record(t *testing.T, m *tapeMember, size int) {
	t.Helper()
	_, err := m.Do(within(t, time.Minute), bytes.Repeat([]byte("a"), size))
	require.NoError(t, err)
}

func requireLength(t *testing.T, m *tapeMember, want int) {
	t.Helper()
	require.NoError(t, m.Read(within(t, time.Minute), func(m *tape) { assert.Equal(t, want, len(m.data)) }))
}

func inBackground(f func() error) <-chan error {
	ended := make(chan error, 1)
	go func() { ended <- f() }()
	return ended
}

func TestMachineIsRestoredAlone(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		call  func(*testing.T, *tapeMember) error
		fails string
	}{
		"Snapshot": {call: func(t *testing.T, m *tapeMember) error { return m.Snapshot(within(t, time.Minute)) }},
		"Verify":   {call: func(t *testing.T, m *tapeMember) error { return m.Verify(within(t, time.Minute)) }},
		"Backup":   {call: func(t *testing.T, m *tapeMember) error { return m.Backup(within(t, time.Minute), io.Discard) }, fails: "take another one"},
	} {
		for suffix, locks := range map[string]bool{"": false, " with a lock": true} {
			runInBubble(t, name+suffix, func(t *testing.T) {
				var log logText
				c := tapeOptions{locks: locks, writing: 5 * time.Second, syncing: 5 * time.Second}.cluster(t, 3, log.collects)
				record(t, c.Member(1), 100)
				ended := inBackground(func() error { return tt.call(t, c.Member(1)) })
				time.Sleep(time.Second)
				require.NoError(t, restoreTape(t, c.Member(2), 7))
				if err := <-ended; tt.fails != "" {
					assert.ErrorContains(t, err, tt.fails)
				} else {
					assert.NoError(t, err)
				}
				requireLength(t, c.Member(1), 7)
				assert.NotContains(t, log.String(), "level=ERROR")
			})
		}
	}
}

// stalledWriter blocks until it is closed.
type stalledWriter chan struct{}

func (w stalledWriter) Write(b []byte) (int, error) { <-w; return len(b), nil }

func TestBackupThatStallsGivesWayToARestore(t *testing.T) {
	tier.LongWithRace(t)
	t.Parallel()
	for name, tt := range map[string]struct {
		locks bool
		via   uint64
		size  int
	}{
		"without a lock":                   {via: 2, size: 7},
		"with a lock":                      {locks: true, via: 2, size: 7},
		"with a lock, and a large restore": {locks: true, via: 2, size: 6 << 20},
		"with a lock, on the same member":  {locks: true, via: 1, size: 7},
	} {
		runInBubble(t, name, func(t *testing.T) {
			c := tapeOptions{locks: tt.locks}.cluster(t, 3)
			record(t, c.Member(1), 1<<20)
			w := make(stalledWriter)
			ended := inBackground(func() error { return c.Member(1).Backup(t.Context(), w) })
			time.Sleep(time.Second)
			record(t, c.Member(2), 1) // with a lock, member 1 hangs in At
			assert.NoError(t, restoreTape(t, c.Member(tt.via), tt.size))
			requireLength(t, c.Member(1), tt.size)
			close(w)
			assert.ErrorContains(t, <-ended, "is being replaced")
		})
	}
}

func TestBackupGivesWayToASnapshotFromTheLeader(t *testing.T) {
	t.Parallel()
	runInBubble(t, "", func(t *testing.T) {
		c := tapeOptions{}.cluster(t, 3)
		leader := c.Member(c.Leader())
		id := c.Leader()%3 + 1
		record(t, leader, 1<<20)
		w := make(stalledWriter)
		ended := inBackground(func() error { return c.Member(id).Backup(t.Context(), w) })
		time.Sleep(time.Second)
		c.CutOff(id)
		for range 3 { // the log is cut
			record(t, leader, 3<<20) // more than can be under way to the follower
			time.Sleep(10 * time.Second)
			require.NoError(t, leader.Snapshot(within(t, time.Minute)))
		}
		c.Heal()
		requireLength(t, c.Member(id), 10<<20)
		close(w)
		assert.ErrorContains(t, <-ended, "is being replaced")
	})
}

func TestSnapshotForANewMemberMayHoldALock(t *testing.T) {
	runInBubble(t, "", func(t *testing.T) {
		c := tapeOptions{locks: true, writing: 100 * time.Millisecond}.cluster(t, 1)
		for range 3 { // the log is cut
			record(t, c.Member(1), 1)
			require.NoError(t, c.Member(1).Snapshot(within(t, time.Minute)))
		}
		c.Start(2)
		require.NoError(t, c.Member(1).Add(within(t, time.Minute), 2, c.Address(2)))
		requireLength(t, c.Member(2), 3)
	})
}

func TestSnapshotThatIsPacedGivesWayToARestore(t *testing.T) {
	runInBubble(t, "", func(t *testing.T) {
		c := newCluster(t, 1, func(cfg *replica.Config) { cfg.SnapshotRate = 1 << 20 })
		m := c.Member(1)
		_, err := m.Do(within(t, time.Minute), Add{Key: strings.Repeat("a", 7<<20), By: 1})
		require.NoError(t, err)
		ended := inBackground(func() error { return m.Snapshot(within(t, time.Minute)) })
		time.Sleep(time.Second)
		require.NoError(t, m.RestoreRaw(within(t, time.Second), strings.NewReader("{}"), Counters{}))
		assert.NoError(t, <-ended, "the restored state is a newer snapshot")
	})
}

func TestSnapshotFunctionIsCalledAfterAnError(t *testing.T) {
	runInBubble(t, "", func(t *testing.T) {
		m := tapeOptions{locks: true, failure: errTape}.cluster(t, 1).Member(1)
		require.ErrorIs(t, m.Backup(within(t, time.Minute), io.Discard), errTape)
		record(t, m, 1)
	})
}

func TestMachinePanicNamesItsMethod(t *testing.T) {
	for _, method := range []calltable.Call{calltable.At, calltable.Apply, calltable.Commit, calltable.Sync, calltable.Applied} {
		runInBubble(t, string(method), func(t *testing.T) {
			host := rafttest.NewNetwork(t, 1).StartHost(1)
			m, err := replica.Start(t.Context(), host, replica.Group{ID: 1}, tapeOptions{panicsIn: method}.new(t))
			if err == nil {
				for range 2 {
					_, _ = m.Do(within(t, time.Minute), []byte("a"))
				}
				err = errors.Join(m.Snapshot(within(t, time.Minute)), m.Close())
			}
			require.ErrorIs(t, err, errTape)
			_, blamed := errors.AsType[*replica.ApplyError](err)
			if assert.Equal(t, method == calltable.Apply, blamed); !blamed {
				assert.ErrorContains(t, err, string(method)+" panicked")
			}
		})
	}
}
