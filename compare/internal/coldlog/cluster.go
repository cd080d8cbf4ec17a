package coldlog

import (
	"context"
	"encoding/binary"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/raft/raft/compare/internal/measure"
)

// member is a Node of either library, with its storage.
type member interface {
	Tick()
	Campaign(ctx context.Context) error
	Stop()
	// propose returns nil also if the proposal is dropped.
	propose(ctx context.Context, command []byte) error
	step(ctx context.Context, message any)
	term() uint64
	// handleReadys returns when ctx is done, or the member stops.
	handleReadys(ctx context.Context) error
}

// starter starts a member whose log holds an empty snapshot at index 1, and then the commands. All
// have term 1, and are applied.
type starter func(c *cluster, id uint64, commands [][]byte) (member, error)

// lagging is the member that has missed the backlog.
const lagging = 3

// cluster is three members, a network without delay, and one client.
type cluster struct {
	speed   speed
	backlog [][]byte
	members []member
	inboxes [3]chan any
	leader  atomic.Uint64 // the member that was elected last

	// connected is set when the lagging member returns. Reads are slow only from then on, so that
	// the members start quickly.
	connected atomic.Bool
	coldReads atomic.Int64 // in entries

	// caughtUp is set when the lagging member has applied the backlog, and caughtUpWork describes that work.
	caughtUp     atomic.Bool
	caughtUpWork measure.Work

	// The client waits for the command with the number awaited. applied wakes it.
	written uint64
	awaited atomic.Uint64
	applied chan struct{}

	goroutines *errgroup.Group
	ctx        context.Context
	cancel     context.CancelFunc
}

func newCluster(s speed, backlog [][]byte) *cluster {
	c := &cluster{speed: s, backlog: backlog, applied: make(chan struct{}, 1)}
	for i := range c.inboxes {
		c.inboxes[i] = make(chan any, 4096)
	}
	return c
}

// lastMissed returns the index of the backlog's last entry.
func (c *cluster) lastMissed() uint64 { return 1 + uint64(len(c.backlog)) }

// start returns when there is a leader. Call stop even if it fails.
func (c *cluster) start(ctx context.Context, start starter) error {
	ctx, c.cancel = context.WithCancel(ctx)
	c.goroutines, c.ctx = errgroup.WithContext(ctx)
	for i, commands := range [][][]byte{c.backlog, c.backlog, nil} {
		m, err := start(c, uint64(i+1), commands)
		if err != nil {
			return err
		}
		c.members = append(c.members, m)
	}
	for i, m := range c.members {
		c.goroutines.Go(func() error { return m.handleReadys(c.ctx) })
		c.goroutines.Go(func() error { return c.feed(m, c.inboxes[i]) })
	}
	if err := c.members[0].Campaign(c.ctx); err != nil {
		return err
	}
	for c.leader.Load() == 0 && c.ctx.Err() == nil {
		time.Sleep(time.Millisecond)
	}
	return c.ctx.Err()
}

func (c *cluster) stop() error {
	c.cancel()
	for _, m := range c.members {
		m.Stop()
	}
	return c.goroutines.Wait()
}

// feed passes ticks and messages to a member. A message that waits for the member delays no tick.
func (c *cluster) feed(m member, inbox <-chan any) error {
	c.goroutines.Go(func() error { return receive(c.ctx, time.Tick(tick), func(time.Time) { m.Tick() }) })
	return receive(c.ctx, inbox, func(message any) { m.step(c.ctx, message) })
}

func receive[T any](ctx context.Context, from <-chan T, handle func(T)) error {
	for {
		select {
		case v := <-from:
			handle(v)
		case <-ctx.Done():
			return nil
		}
	}
}

func (c *cluster) send(from, to uint64, message any) {
	if (from == lagging || to == lagging) && !c.connected.Load() {
		return
	}
	select {
	case c.inboxes[to-1] <- message:
	default: // Raft tolerates lost messages
	}
}

// apply is the state machine of all members.
func (c *cluster) apply(id, index uint64, command []byte) {
	switch {
	case id == lagging && index <= c.lastMissed():
		c.caughtUpWork.Add(command)
		c.caughtUp.Store(index == c.lastMissed())
	case len(command) > 0 && c.awaited.CompareAndSwap(binary.BigEndian.Uint64(command), 0):
		c.applied <- struct{}{}
	}
}

// term returns the highest term of any member.
func (c *cluster) term() (term uint64) {
	for _, m := range c.members {
		term = max(term, m.term())
	}
	return term
}

// writeUntil writes one command after another, at least one, and returns how long each took.
func (c *cluster) writeUntil(done func(writes int) bool) (times []time.Duration, _ error) {
	for {
		began := time.Now()
		if err := c.write(); err != nil {
			return nil, err
		}
		times = append(times, time.Since(began))
		if done(len(times)) {
			return times, nil
		}
		time.Sleep(writePause)
	}
}

// write returns when a member has applied a new command. It repeats the proposal at each tick,
// because a change of leader may lose it.
func (c *cluster) write() error {
	c.written++
	command := make([]byte, 256)
	binary.BigEndian.PutUint64(command, c.written)
	c.awaited.Store(c.written)
	for {
		if err := c.members[c.leader.Load()-1].propose(c.ctx, command); err != nil {
			return err
		}
		select {
		case <-c.applied:
			return nil
		case <-time.After(tick):
		case <-c.ctx.Done():
			return c.ctx.Err()
		}
	}
}
