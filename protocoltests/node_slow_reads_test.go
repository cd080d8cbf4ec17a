package protocoltests

import (
	"context"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/raftpb"
)

// The times of a coldCluster. Its election timeout is half a second, and its network takes no time.
const (
	coldTick     = 50 * time.Millisecond
	coldSync     = time.Millisecond
	coldEntries  = 200 * time.Millisecond
	coldSnapshot = time.Second
)

// coldStorage is slow to read, and notes the goroutines that read it.
type coldStorage struct {
	*raft.MemoryStorage
	readers sync.Map
}

func (s *coldStorage) read(takes time.Duration) {
	stack := make([]byte, 32)
	s.readers.Store(strings.Fields(string(stack[:runtime.Stack(stack, false)]))[1], true)
	time.Sleep(takes)
}

func (s *coldStorage) countReaders() (n int) {
	for range s.readers.Range {
		n++
	}
	return n
}

func (s *coldStorage) Entries(lo, hi, maxBytes uint64) ([]*raftpb.Entry, error) {
	s.read(coldEntries)
	return s.MemoryStorage.Entries(lo, hi, maxBytes)
}

func (s *coldStorage) Snapshot() (*raftpb.Snapshot, error) {
	s.read(coldSnapshot)
	return s.MemoryStorage.Snapshot()
}

func (s *coldStorage) Term(i uint64) (uint64, error) {
	s.read(0)
	return s.MemoryStorage.Term(i)
}

type coldMember struct {
	*raft.Node
	disk    *coldStorage
	applied atomic.Uint64
	loops   sync.WaitGroup
}

func (m *coldMember) stop(t *testing.T) {
	m.Stop()
	assert.NoError(t, m.Err())
	m.loops.Wait()
}

// coldCluster has three Nodes, of which the first one leads. It needs virtual time.
type coldCluster struct {
	t          *testing.T
	background bool
	members    [4]atomic.Pointer[coldMember]
	// cut is a member that gets no messages.
	cut atomic.Uint64
}

func newColdCluster(t *testing.T, background bool) *coldCluster {
	c := &coldCluster{t: t, background: background}
	for id := uint64(1); id <= 3; id++ {
		c.start(id, raft.NewMemoryStorage(), raft.Peer{ID: 1}, raft.Peer{ID: 2}, raft.Peer{ID: 3})
	}
	time.Sleep(coldTick)
	require.NoError(t, c.member(1).Campaign(t.Context()))
	time.Sleep(coldTick)
	return c
}

func (c *coldCluster) member(id uint64) *coldMember { return c.members[id].Load() }

func (c *coldCluster) start(id uint64, disk *raft.MemoryStorage, peers ...raft.Peer) {
	m := &coldMember{disk: &coldStorage{MemoryStorage: disk}}
	// With these limits, a backlog of 40 commands takes several reads.
	cfg := &raft.Config{ID: id, Storage: m.disk, MaxSizePerMsg: 2 << 10, MaxInflightMsgs: 8, MaxCommittedSizePerReady: 8 << 10}
	cfg.BackgroundFetch = c.background
	var err error
	if peers == nil {
		m.Node, err = raft.RestartNode(cfg)
	} else {
		m.Node, err = raft.StartNode(cfg, peers)
	}
	require.NoError(c.t, err)
	m.disk.readers.Clear() // NewRawNode has read on this goroutine
	c.members[id].Store(m)
	c.t.Cleanup(func() { m.stop(c.t) })
	m.loops.Go(func() {
		for ticks := time.Tick(coldTick); ; {
			select {
			case <-ticks:
				m.Tick()
			case <-m.Done():
				return
			}
		}
	})
	m.loops.Go(func() {
		for rd := range m.Ready() {
			c.handle(m, rd)
			m.Advance()
		}
	})
}

// handle ignores the errors of members that have stopped.
func (c *coldCluster) handle(m *coldMember, rd raft.Ready) {
	for _, msg := range rd.Messages {
		if msg.To != c.cut.Load() {
			_ = c.member(msg.To).Step(context.Background(), msg)
		}
		if msg.Type == raftpb.MsgSnap {
			m.ReportSnapshot(msg.To, raft.SnapshotFinish)
		}
	}
	assert.NoError(c.t, m.disk.Save(rd.Snapshot, rd.Entries, rd.HardState))
	if rd.MustSync {
		time.Sleep(coldSync)
	}
	if rd.Snapshot != nil {
		m.applied.Store(rd.Snapshot.Metadata.Index)
	}
	for _, e := range rd.CommittedEntries {
		assert.Equal(c.t, m.applied.Add(1), e.Index)
		if change, err := raftpb.DecodeConfChange(e); err == nil {
			_, _ = m.ApplyConfChange(change)
		}
	}
}

// write returns how long member 1 takes to apply a command. A failed write counts as two seconds.
func (c *coldCluster) write() time.Duration {
	ctx, cancel := context.WithTimeout(c.t.Context(), 2*time.Second)
	defer cancel()
	began, m := time.Now(), c.member(1)
	if m.Propose(ctx, make([]byte, 1000)) != nil || m.WaitApplied(ctx, m.Status().LastIndex) != nil {
		<-ctx.Done()
	}
	return time.Since(began)
}

// writeBacklog returns the index of its last command.
func (c *coldCluster) writeBacklog() uint64 {
	for range 40 {
		c.write()
	}
	return c.member(1).applied.Load()
}

func TestNodeServesDuringSlowReads(t *testing.T) {
	// Each case returns the index that member 3 must reach.
	cases := []struct {
		name    string
		read    time.Duration
		prepare func(*coldCluster) uint64
	}{
		{"a follower catches up", coldEntries, func(c *coldCluster) uint64 {
			c.cut.Store(3)
			defer c.cut.Store(0)
			return c.writeBacklog()
		}},
		{"a follower needs a snapshot", coldSnapshot, func(c *coldCluster) uint64 {
			c.cut.Store(3)
			defer c.cut.Store(0)
			last, disk := c.writeBacklog(), c.member(1).disk
			_, err := disk.CreateSnapshot(last, &raftpb.ConfState{Voters: []uint64{1, 2, 3}}, nil)
			require.NoError(c.t, err)
			require.NoError(c.t, disk.Compact(last))
			return last
		}},
		{"the quorum needs a member that replays", coldEntries, func(c *coldCluster) uint64 {
			last := c.writeBacklog()
			c.member(3).stop(c.t)
			c.start(3, c.member(3).disk.MemoryStorage)
			c.member(2).stop(c.t)
			return last
		}},
	}
	for _, tt := range cases {
		for mode, background := range map[string]bool{"background": true, "blocking": false} {
			t.Run(tt.name+"/"+mode, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					c := newColdCluster(t, background)
					term, usual := c.member(1).Status().Term, c.write()
					last, began := tt.prepare(c), time.Now()
					var longest time.Duration
					for c.member(3).applied.Load() < last {
						require.Less(t, time.Since(began), time.Minute, "member 3 does not catch up")
						longest = max(longest, c.write())
						time.Sleep(coldTick / 5)
					}
					assert.GreaterOrEqual(t, time.Since(began), tt.read)
					if !background {
						assert.Greater(t, longest, tt.read/2)
						assert.LessOrEqual(t, c.member(3).disk.countReaders(), 1)
						assert.LessOrEqual(t, c.member(1).disk.countReaders(), 1)
						return
					}
					assert.LessOrEqual(t, longest, 2*usual)
					assert.Equal(t, term, c.member(3).Status().Term)
					assert.Equal(t, raft.StateLeader, c.member(1).Status().RaftState)
					assert.Greater(t, max(c.member(1).disk.countReaders(), c.member(3).disk.countReaders()), 1)
				})
			})
		}
	}
}
