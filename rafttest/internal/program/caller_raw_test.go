package program_test

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/raft/raft"
	"github.com/raft/raft/raftpb"
)

// node is a raft.Node or a rawNode.
type node interface {
	Tick()
	Ready() <-chan raft.Ready
	Advance()
	AckAppend(mark uint64)
	AckApply(index uint64)
	Step(context.Context, *raftpb.Message) error
	ReportSnapshot(uint64, raft.SnapshotStatus)
	Propose(context.Context, []byte) error
	ProposeConfChange(context.Context, raftpb.ConfChangeI) error
	ApplyConfChange(raftpb.ConfChangeI) (*raftpb.ConfState, error)
	ReadIndex(context.Context) (uint64, error)
	WaitApplied(context.Context, uint64) error
	Status() raft.Status
	Stop()
}

// rawNode is a RawNode behind a mutex, which does its own fetches. It serves no reads, and needs Advance.
type rawNode struct {
	node   // nil: the quirks of a rawNode need no other methods
	caller *caller
	ready  chan raft.Ready

	mu sync.Mutex
	rn *raft.RawNode
	// handling is set from a Ready until Advance.
	handling, stopped bool
	results           int
}

func startRawNode(c *caller, cfg *raft.Config, peers []raft.Peer) (*rawNode, error) {
	rn, err := raft.NewRawNode(cfg)
	if err == nil && peers != nil {
		err = rn.Bootstrap(peers)
	}
	return &rawNode{caller: c, ready: make(chan raft.Ready, 1), rn: rn}, err
}

// input makes a call, and starts the work that follows from it.
func (n *rawNode) input(call func() error) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.stopped {
		return raft.ErrStopped
	}
	if n.caller.has("expects fetches at once") {
		for _, f := range n.rn.TakeFetches() { // the last input has taken all that it caused
			if f.For != raft.None {
				n.caller.Fail(errors.New("a fetch was held back"))
			}
			n.fetch(f)
		}
	}
	result := call()
	if !n.caller.has("no TakeFetches") {
		for _, f := range n.rn.TakeFetches() {
			n.fetch(f)
		}
	}
	if !n.handling && n.rn.HasReady() {
		rd, err := n.rn.Ready()
		n.caller.Fail(err)
		if n.caller.has("sends acks before the write") {
			rd.Messages = append(rd.Messages, n.rn.TakeAcks()...)
		}
		n.handling = true
		n.ready <- rd
	}
	return result
}

func (n *rawNode) notify(call func()) {
	_ = n.input(func() error { // it fails only after Stop
		call()
		return nil
	})
}

func (n *rawNode) fetch(f raft.Fetch) {
	c := n.caller
	if c.has("reads under its mutex") {
		n.finish(f.Do(c.log))
		return
	}
	dawdle := func() {
		if c.has("answers late") {
			time.Sleep(rand.N(300 * time.Millisecond))
		}
	}
	c.running.Go(func() {
		dawdle()
		res := f.Do(c.log)
		dawdle()
		n.notify(func() { n.finish(res) })
	})
}

func (n *rawNode) finish(res raft.FetchResult) {
	n.results++
	isOld := res.Fetch.Term < n.rn.BasicStatus().Term
	switch c := n.caller; {
	case c.has("drops some results") && n.results%3 == 0:
	case c.has("drops failed results") && res.Err != nil:
	case c.has("drops results of earlier terms") && isOld:
	case c.has("drops only needless results") && isOld && res.Fetch.For != raft.None:
	default:
		c.Fail(n.rn.Fetched(res))
	}
}

func (n *rawNode) Tick()                    { n.notify(n.rn.Tick) }
func (n *rawNode) Ready() <-chan raft.Ready { return n.ready }

func (n *rawNode) Advance() {
	n.notify(func() {
		n.rn.Advance()
		n.handling = false
	})
}

func (n *rawNode) Step(_ context.Context, m *raftpb.Message) error {
	n.notify(func() { _ = n.rn.Step(m) }) // a fatal error comes again from Ready
	return nil
}

func (n *rawNode) ReportSnapshot(id uint64, status raft.SnapshotStatus) {
	n.notify(func() { n.rn.ReportSnapshot(id, status) })
}

func (n *rawNode) Propose(_ context.Context, data []byte) error {
	return n.input(func() error { return n.rn.Propose(data) })
}

func (n *rawNode) ProposeConfChange(_ context.Context, change raftpb.ConfChangeI) error {
	return n.input(func() error { return n.rn.ProposeConfChange(change) })
}

func (n *rawNode) ApplyConfChange(change raftpb.ConfChangeI) (conf *raftpb.ConfState, err error) {
	err = n.input(func() (err error) {
		conf, err = n.rn.ApplyConfChange(change)
		return err
	})
	return conf, err
}

func (n *rawNode) Stop() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.stopped = true
	close(n.ready)
}
