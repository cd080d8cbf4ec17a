package nodesim

import (
	"context"
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/sys/notify"
	"github.com/raft/raft/raftpb"
)

// snapshotEvery is the number of entries between snapshots. Half as many stay in the log.
const snapshotEvery = 100

// member is the part of a member that survives a crash.
type member struct {
	c    *cluster
	id   uint64
	disk *raft.MemoryStorage
	// interval is the length of a tick. The clocks drift by less than Config.LeaseDriftTicks allows.
	interval time.Duration
	syncTime time.Duration
	// process is nil while the member is down.
	process atomic.Pointer[process]
}

// process runs a Node from its start to its crash. Its state machine counts the writes.
type process struct {
	*member
	node    *raft.Node
	started time.Time
	ctx     context.Context
	cancel  context.CancelFunc
	running sync.WaitGroup

	// pausedUntil is a Unix time in nanoseconds.
	pausedUntil atomic.Int64
	// pauseAtClock, if not 0, is the length of a pause that begins just after the Node reads its clock.
	pauseAtClock atomic.Int64

	// readsBegun and readsEnded count the calls of ReadIndex.
	readsBegun, readsEnded atomic.Int64

	writes atomic.Uint64
	// Only handleReadys uses the other fields.
	conf              *raftpb.ConfState
	applied, snapshot uint64
}

func newMember(c *cluster, id uint64, voters []uint64) *member {
	m := &member{
		c: c, id: id, disk: raft.NewMemoryStorage(),
		interval: tick*96/100 + upTo(c.random, tick*8/100),
		syncTime: upTo(c.random, maxSync),
	}
	first := &raftpb.Snapshot{Data: encode(0), Metadata: &raftpb.SnapshotMetadata{
		Index: 1, Term: 1, ConfState: &raftpb.ConfState{Voters: voters},
	}}
	require.NoError(c.t, m.disk.Save(first, nil, &raftpb.HardState{Term: 1, Commit: 1}))
	return m
}

func encode(n uint64) []byte { return binary.BigEndian.AppendUint64(nil, n) }
func decode(b []byte) uint64 { return binary.BigEndian.Uint64(b) }

// start starts the member from its last snapshot, unless it runs.
func (m *member) start() {
	if m.process.Load() != nil {
		return
	}
	t := m.c.t
	snap, err := m.disk.Snapshot()
	require.NoError(t, err)
	p := &process{member: m, started: time.Now().Add(-upTo(m.c.random, tick))}
	p.ctx, p.cancel = context.WithCancel(t.Context())
	p.restore(snap)

	cfg := m.c.options
	cfg.ID, cfg.Storage, cfg.Applied, cfg.Rand = m.id, m.disk, p.applied, m.c.fork()
	if !m.c.plainTicks {
		cfg.CurrentTick = p.currentTick
	}
	p.node, err = raft.RestartNode(&cfg)
	require.NoError(t, err)
	p.running.Go(p.sendTicks)
	p.running.Go(func() { assert.NoError(t, p.handleReadys(), "member %d has stopped", m.id) })
	m.process.Store(p)
}

func (m *member) crash() {
	if p := m.process.Swap(nil); p != nil {
		p.cancel()
		p.node.Stop()
		p.running.Wait()
	}
}

// awake returns the member's process as soon as it is not paused, or nil if the member is down.
func (m *member) awake() *process {
	p := m.process.Load()
	if p != nil {
		p.awaitResume()
	}
	return p
}

func (p *process) pause(d time.Duration) { p.pausedUntil.Store(time.Now().Add(d).UnixNano()) }

// awaitResume waits for the end of a pause. The goroutines of the process then wake in any order.
func (p *process) awaitResume() {
	if left := time.Until(time.Unix(0, p.pausedUntil.Load())); left > 0 {
		_ = notify.Sleep(p.ctx, left+rand.N(time.Millisecond))
	}
}

func (p *process) currentTick() uint64 {
	now := time.Now()
	if frozenAt := p.c.frozenAt.Load(); frozenAt != nil {
		now = *frozenAt
	}
	if d := p.pauseAtClock.Swap(0); d > 0 {
		p.pause(time.Duration(d))
		p.awaitResume()
	}
	return uint64(now.Sub(p.started) / p.interval)
}

// sendTicks drops the ticks of a pause, as a time.Ticker does.
func (p *process) sendTicks() {
	for notify.Sleep(p.ctx, p.interval-time.Since(p.started)%p.interval) == nil && p.c.frozenAt.Load() == nil {
		p.awaitResume()
		p.node.Tick()
	}
}

func (p *process) handleReadys() error {
	for rd := range p.node.Ready() {
		p.awaitResume()
		p.send(rd.Messages)
		if rd.MustSync && notify.Sleep(p.ctx, p.syncTime) != nil {
			break // the crash loses this write
		}
		if err := p.disk.Save(rd.Snapshot, rd.Entries, rd.HardState); err != nil {
			return err
		}
		if rd.Snapshot != nil {
			p.restore(rd.Snapshot)
		}
		for _, e := range rd.CommittedEntries {
			if err := p.apply(e); errors.Is(err, raft.ErrStopped) {
				return p.node.Err()
			} else if err != nil {
				return err
			}
		}
		p.node.Advance()
		if err := p.compact(); err != nil {
			return err
		}
	}
	return p.node.Err()
}

func (p *process) send(messages []*raftpb.Message) {
	for _, m := range messages {
		if m.Type == raftpb.MsgApp {
			p.c.history.led(p.id, m.Term)
		}
		status := raft.SnapshotFailure
		if sent := p.c.network.send(p.id, m); sent {
			status = raft.SnapshotFinish
		}
		if m.Type == raftpb.MsgSnap {
			p.node.ReportSnapshot(m.To, status)
		}
	}
}

func (p *process) restore(snap *raftpb.Snapshot) {
	p.writes.Store(decode(snap.Data))
	p.conf = snap.Metadata.ConfState
	p.applied, p.snapshot = snap.Metadata.Index, snap.Metadata.Index
}

func (p *process) apply(e *raftpb.Entry) error {
	p.c.history.applied(e)
	p.applied = e.Index
	if isWrite(e) {
		p.writes.Add(1)
	}
	if e.Type == raftpb.EntryNormal {
		return nil
	}
	cc, err := raftpb.DecodeConfChange(e)
	if err != nil {
		return err
	}
	p.conf, err = p.node.ApplyConfChange(cc)
	return err
}

func (p *process) compact() error {
	if p.applied < p.snapshot+snapshotEvery {
		return nil
	}
	p.snapshot = p.applied
	if _, err := p.disk.CreateSnapshot(p.applied, p.conf, encode(p.writes.Load())); err != nil {
		return err
	}
	return p.disk.Compact(p.applied - snapshotEvery/2)
}
