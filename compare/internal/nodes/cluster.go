package nodes

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/raft/raft/internal/sys/notify"
)

// member is a Node of either library, with its storage.
type member interface {
	Tick()
	Campaign(ctx context.Context) error
	Stop()
	// propose returns nil also if the proposal is dropped.
	propose(ctx context.Context, command []byte) error
	readIndex(ctx context.Context) (uint64, error)
	step(ctx context.Context, message any)
	term() uint64
	// handleReadys returns when ctx is done, or the member stops.
	handleReadys(ctx context.Context) error
}

// starter starts a member whose log holds an empty snapshot at index 1, and then the commands. All
// have term 1, and are applied.
type starter func(c *cluster, id uint64, commands [][]byte) (member, error)

const (
	voters      = 3
	commandSize = 256
	// patience limits the life of a cluster.
	patience = 2 * time.Minute
)

// cluster is three members and their links. Set the first group of fields before it starts.
type cluster struct {
	network
	tick, syncTime time.Duration
	logs           [voters][][]byte // the commands with which each member starts
	// onApply is the state machine, and onRead delays a read of n entries from index lo on. Both may be nil.
	onApply func(id, index uint64, command []byte)
	onRead  func(id, lo uint64, n int)

	members []member
	links   [voters][voters]link
	cut     atomic.Uint64 // the member that is cut off from the others, or 0
	sent    atomic.Int64  // in messages
	leader  atomic.Uint64 // the member that was elected last
	// applied has the last index that each member has applied since its start. progress reports a change.
	applied  [voters]atomic.Uint64
	progress chan struct{}

	goroutines *errgroup.Group
	ctx        context.Context
	cancel     context.CancelFunc
}

// run starts the cluster, does the work, and stops the cluster.
func (c *cluster) run(start starter, work func() error) error {
	defer c.stopMembers()
	err := c.start(start)
	if err == nil {
		err = work()
	}
	return errors.Join(err, c.halt())
}

// start returns when all connected members have applied a leader's first entry. Call halt and stopMembers even if it fails.
func (c *cluster) start(start starter) error {
	c.ctx, c.cancel = context.WithTimeout(context.Background(), patience)
	c.goroutines, c.ctx = errgroup.WithContext(c.ctx)
	c.progress = make(chan struct{}, 1)
	for i, commands := range c.logs {
		m, err := start(c, uint64(i+1), commands)
		if err != nil {
			return err
		}
		c.members = append(c.members, m)
	}
	c.connect()
	for _, m := range c.members {
		c.goroutines.Go(func() error { return m.handleReadys(c.ctx) })
	}
	if err := c.members[0].Campaign(c.ctx); err != nil {
		return err
	}
	for _, m := range c.members {
		c.goroutines.Go(func() error { return c.keepTicking(m) })
	}
	started := func(id uint64) bool { return id == c.cut.Load() || c.applied[id-1].Load() > 0 }
	return c.until(func() bool { return started(1) && started(2) && started(3) })
}

// halt ends all goroutines but those of the Nodes.
func (c *cluster) halt() error {
	c.cancel()
	return c.goroutines.Wait()
}

func (c *cluster) stopMembers() {
	for _, m := range c.members {
		m.Stop()
	}
	c.members = nil
}

func (c *cluster) keepTicking(m member) error {
	time.Sleep(rand.N(c.tick)) // real servers do not tick in step
	return receive(c.ctx, time.Tick(c.tick), func(time.Time) error {
		m.Tick()
		return nil
	})
}

// receive handles values until that fails, the channel is closed, or ctx is done.
func receive[T any](ctx context.Context, from <-chan T, handle func(T) error) error {
	for {
		select {
		case v, open := <-from:
			if !open {
				return nil
			}
			if err := handle(v); err != nil {
				return err
			}
		case <-ctx.Done():
			return nil
		}
	}
}

func (c *cluster) apply(id, index uint64, command []byte) {
	if c.onApply != nil {
		c.onApply(id, index, command)
	}
	c.applied[id-1].Store(index)
	notify.Send(c.progress)
}

func (c *cluster) appliedByLeader() uint64 { return c.applied[c.leader.Load()-1].Load() }

// until waits for a condition that changes only when a member applies an entry.
func (c *cluster) until(holds func() bool) error {
	for !holds() {
		select {
		case <-c.progress:
		case <-c.ctx.Done():
			return c.ctx.Err()
		}
	}
	return nil
}

// disk is that of one member.
type disk struct {
	cluster *cluster
	id      uint64
}

func (d disk) read(lo uint64, n int) {
	if d.cluster.onRead != nil {
		d.cluster.onRead(d.id, lo, n)
	}
}

// term returns the highest term of any member.
func (c *cluster) term() (term uint64) {
	for _, m := range c.members {
		term = max(term, m.term())
	}
	return term
}
