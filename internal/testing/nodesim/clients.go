package nodesim

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/raft/raft"

	"github.com/raft/raft/internal/sys/notify"
)

const readersPerMember = 3

// clients read and write on each member. They are part of its process, and so pause with it.
type clients struct {
	c *cluster
	// quit ends the clients after their present calls.
	quit    context.CancelFunc
	running sync.WaitGroup
	left    atomic.Int64
}

func (c *cluster) startClients() *clients {
	ctx, quit := context.WithCancel(c.t.Context())
	cs := &clients{c: c, quit: quit}
	for i, m := range c.members {
		cs.start(ctx, m, (*process).write)
		for k := range readersPerMember {
			cs.start(ctx, m, func(p *process, ctx context.Context) error { return p.read(ctx, i*readersPerMember+k) })
		}
	}
	return cs
}

// start starts a client. Half of its calls follow the last one at once.
func (cs *clients) start(ctx context.Context, m *member, call func(*process, context.Context) error) {
	random := cs.c.fork()
	cs.left.Add(1)
	cs.running.Go(func() {
		defer cs.left.Add(-1)
		for notify.Sleep(ctx, pick(random, []time.Duration{0, upTo(random, 8*tick)})) == nil {
			if p := m.awake(); p != nil {
				p.try(drawPatience(random), call)
			}
		}
	})
}

// drawPatience returns a timeout that ends before the call, during it, during an election, or never.
func drawPatience(random *rand.Rand) time.Duration {
	return pick(random, []time.Duration{0, upTo(random, 4*maxLatency), upTo(random, electionTimeout), upTo(random, electionTimeout), time.Hour})
}

// errAtLimit is the result of a read that was refused with cause.
var errAtLimit = errors.New("refused at MaxPendingReads")

// try makes a call, which may fail only because of its timeout, a crash, or the limit of reads.
func (p *process) try(timeout time.Duration, call func(*process, context.Context) error) {
	ctx, cancel := context.WithTimeout(p.ctx, timeout)
	defer cancel()
	err := call(p, ctx)
	crashed := p.ctx.Err() != nil && errors.Is(err, raft.ErrStopped)
	if !crashed && !errors.Is(err, ctx.Err()) && !errors.Is(err, errAtLimit) {
		assert.NoError(p.c.t, err, "a call on member %d", p.id)
	}
}

func (p *process) write(ctx context.Context) error {
	call := p.c.history.now()
	err := p.node.Propose(ctx, encode(uint64(call)))
	if errors.Is(err, raft.ErrProposalDropped) || errors.Is(err, raft.ErrStopped) {
		p.c.history.refused(call)
		return nil
	}
	return err
}

func (p *process) read(ctx context.Context, client int) error {
	h := p.c.history
	call := h.now()
	index, err := p.readIndex(ctx)
	if err != nil {
		return err
	}
	if err := p.node.WaitApplied(ctx, index); err != nil {
		return err
	}
	h.read(client, call, p.writes.Load())
	return nil
}

// readIndex also notices a stale index if the member has applied more by chance.
func (p *process) readIndex(ctx context.Context) (uint64, error) {
	floor := p.c.history.highest.Load()
	endedBefore := p.readsEnded.Load()
	p.readsBegun.Add(1)
	defer p.readsEnded.Add(1)
	index, err := p.node.ReadIndex(ctx)
	concurrent := p.readsBegun.Load() - endedBefore - 1
	if limit := int64(p.c.options.MaxPendingReads); errors.Is(err, raft.ErrReadDropped) && limit > 0 && concurrent >= limit {
		return 0, errAtLimit
	}
	if err == nil && index < floor {
		return 0, fmt.Errorf("stale read: the index is %d, but entry %d was applied before the call", index, floor)
	}
	return index, err
}

// checkAllReturn ends the clients. In a healed cluster, even calls without a timeout must return.
func (cs *clients) checkAllReturn() {
	cs.quit()
	cs.c.eventually("all calls return", func() bool { return cs.left.Load() == 0 })
}

// stop also stops the cluster, which ends the calls that still wait.
func (cs *clients) stop() {
	cs.quit()
	cs.c.stop()
	cs.running.Wait()
}
