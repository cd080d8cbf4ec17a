package nodes

import (
	"context"
	"sync"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/raft/raft/internal/sys/notify"
)

// batchTime is short beside the long round trip, and makes fewer batches in it than the window holds.
const batchTime = 500 * time.Microsecond

// batchingMember is etcd's Node behind a caller that batches. It proposes at most once in batchTime. It has one read
// in flight, and all calls that arrive meanwhile share the next one.
type batchingMember struct {
	member
	wanted, proposed chan struct{}

	mu      sync.Mutex
	next    *sharedRead // nil if no call waits
	entries []*raftpb.Entry
}

type sharedRead struct {
	done  chan struct{}
	index uint64
	err   error
}

func startEtcdBatched(c *cluster, id uint64, commands [][]byte) (member, error) {
	plain, err := ourLimits.startEtcd(c, id, commands)
	if err != nil {
		return nil, err
	}
	m := &batchingMember{member: plain, wanted: make(chan struct{}, 1), proposed: make(chan struct{}, 1)}
	c.goroutines.Go(func() error {
		for {
			select {
			case <-m.wanted:
				m.readForAll(c.ctx)
			case <-m.proposed:
				m.proposeAll(c.ctx, id)
				time.Sleep(batchTime)
			case <-c.ctx.Done():
				return nil
			}
		}
	})
	return m, nil
}

func (m *batchingMember) propose(_ context.Context, command []byte) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.entries) == 0 {
		notify.Send(m.proposed)
	}
	m.entries = append(m.entries, &raftpb.Entry{Data: command})
	return nil
}

func (m *batchingMember) proposeAll(ctx context.Context, id uint64) {
	m.mu.Lock()
	entries := m.entries
	m.entries = nil
	m.mu.Unlock()
	m.step(ctx, &raftpb.Message{Type: raftpb.MsgProp.Enum(), From: &id, Entries: entries})
}

func (m *batchingMember) readForAll(ctx context.Context) {
	m.mu.Lock()
	read := m.next
	m.next = nil
	m.mu.Unlock()
	read.index, read.err = m.member.readIndex(ctx)
	close(read.done)
}

func (m *batchingMember) readIndex(ctx context.Context) (uint64, error) {
	m.mu.Lock()
	if m.next == nil {
		m.next = &sharedRead{done: make(chan struct{})}
		notify.Send(m.wanted)
	}
	read := m.next
	m.mu.Unlock()
	select {
	case <-read.done:
		return read.index, read.err
	case <-ctx.Done():
		return 0, ctx.Err()
	}
}
