package nodesim

import (
	"context"
	"errors"
	"time"

	"github.com/raft/raft"
	"github.com/raft/raft/raftpb"
)

// faults take the member that they affect. A fault of the links replaces the last such fault.
var faults = []struct {
	name   string
	inject func(*cluster, *member)
}{
	{"pause", (*cluster).pause},
	{"pause at the clock", (*cluster).pauseAtClock},
	{"deafen", (*cluster).deafen},
	{"isolate", (*cluster).isolate},
	{"cut random links", (*cluster).cutRandomLinks},
	{"slow down the links", func(c *cluster, _ *member) { c.network.setDelay(upTo(c.random, tick)) }},
	{"crash", func(_ *cluster, m *member) { m.crash() }},
	{"restart", (*cluster).restart},
	{"transfer", (*cluster).transfer},
	{"change the voters", (*cluster).changeVoters},
	{"burst", (*cluster).burst},
}

// injectFault affects the leader about half of the time. Often, it first ends the earlier faults.
func (c *cluster) injectFault() {
	if c.random.IntN(2) == 0 {
		c.t.Logf("%s heal", timestamp())
		c.heal()
	}
	fault := pick(c.random, faults)
	m := pick(c.random, []*member{c.leader(), pick(c.random, c.members)})
	c.t.Logf("%s %s: member %d", timestamp(), fault.name, m.id)
	fault.inject(c, m)
}

func timestamp() string { return time.Now().Format("04:05.000") }

// heal restores the links and starts all members. Pauses end by themselves.
func (c *cluster) heal() {
	c.network.cutOnly(func(link) bool { return false })
	c.network.setDelay(0)
	for _, m := range c.members {
		m.start()
	}
}

// maxPause is long enough for the others to elect a leader.
const maxPause = 4 * electionTimeout

func (c *cluster) pause(m *member) {
	d := upTo(c.random, maxPause)
	if p := m.process.Load(); p != nil {
		p.pause(d)
	}
}

func (c *cluster) pauseAtClock(m *member) {
	d := upTo(c.random, maxPause)
	if p := m.process.Load(); p != nil {
		p.pauseAtClock.Store(int64(d))
	}
}

func (c *cluster) deafen(m *member) {
	c.network.cutOnly(func(l link) bool { return l.to == m.id })
}

func (c *cluster) isolate(m *member) {
	c.network.cutOnly(func(l link) bool { return l.to == m.id || l.from == m.id })
}

func (c *cluster) cutRandomLinks(*member) {
	down := map[link]bool{}
	for range 2 * len(c.members) {
		down[link{from: pick(c.random, c.members).id, to: pick(c.random, c.members).id}] = true
	}
	c.network.cutOnly(func(l link) bool { return down[l] })
}

func (c *cluster) restart(m *member) {
	m.crash()
	m.start()
}

func (c *cluster) transfer(m *member) {
	target := pick(c.random, c.members).id
	c.goCall(m, func(p *process, ctx context.Context) error {
		return except(raft.ErrTransferFailed, p.node.TransferLeadership(ctx, target))
	})
}

// changeVoters names the role of each member, so the result does not depend on earlier changes.
func (c *cluster) changeVoters(m *member) {
	cc := &raftpb.ConfChangeV2{Transition: pick(c.random, []raftpb.ConfChangeTransition{
		raftpb.ConfChangeTransitionJointImplicit, raftpb.ConfChangeTransitionJointExplicit,
	})}
	voters := minVoters + c.random.IntN(len(c.members)-minVoters+1)
	for rank, i := range c.random.Perm(len(c.members)) {
		change := &raftpb.ConfChangeSingle{Type: raftpb.ConfChangeAddNode, NodeId: c.members[i].id}
		if rank >= voters {
			change.Type = raftpb.ConfChangeAddLearnerNode
		}
		cc.Changes = append(cc.Changes, change)
	}
	c.goCall(m, func(p *process, ctx context.Context) error {
		if isJoint(p.node.Status()) {
			return p.leaveJoint(ctx)
		}
		return p.proposeChange(ctx, cc)
	})
}

func isJoint(s raft.Status) bool { return len(s.Config.VotersOutgoing) > 0 }

func (p *process) leaveJoint(ctx context.Context) error {
	return p.proposeChange(ctx, &raftpb.ConfChangeV2{})
}

func (p *process) proposeChange(ctx context.Context, cc *raftpb.ConfChangeV2) error {
	err := p.node.ProposeConfChange(ctx, cc)
	return except(raft.ErrProposalDropped, except(raft.ErrConfChangeRefused, err))
}

// burst has more writes within a round trip than the smaller window has places, and many reads.
func (c *cluster) burst(m *member) {
	for range 100 {
		c.goCall(m, (*process).write)
		c.goCall(m, func(p *process, ctx context.Context) error {
			_, err := p.readIndex(ctx)
			return err
		})
		time.Sleep(upTo(c.random, maxLatency/20))
	}
}

// goCall makes a call in the background, unless the member is down.
func (c *cluster) goCall(m *member, call func(*process, context.Context) error) {
	timeout := upTo(c.random, electionTimeout)
	c.calls.Go(func() {
		if p := m.awake(); p != nil {
			p.try(timeout, call)
		}
	})
}

// except returns err, unless it matches the expected error.
func except(expected, err error) error {
	if errors.Is(err, expected) {
		return nil
	}
	return err
}
