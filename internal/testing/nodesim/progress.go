package nodesim

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
)

// recoveryLimit allows for more split votes in a row than chance ever brings.
const recoveryLimit = 100 * electionTimeout

// quickRead is enough for four messages, each of which waits for two syncs, and for two syncs more.
// It is less than half a tick, so it is too short for a read that waits for a tick or a heartbeat.
const quickRead = 4*(maxLatency+2*maxSync) + 2*maxSync

// eventually requires that a condition holds within recoveryLimit. All members must be up.
func (c *cluster) eventually(what string, holds func() bool) {
	for began := time.Now(); !holds(); time.Sleep(tick) {
		if time.Since(began) > recoveryLimit {
			for _, m := range c.members {
				c.t.Logf("%+v", m.status())
			}
			c.t.Fatalf("waited for %v in vain until %s", recoveryLimit, what)
		}
	}
}

func (m *member) status() raft.Status { return m.process.Load().node.Status() }

// checkCommitsBesideDeafMember heals all faults, but lets one member receive nothing. That member
// keeps asking for pre-votes.
func (c *cluster) checkCommitsBesideDeafMember() {
	c.heal()
	deaf := pick(c.random, []*member{c.leader(), pick(c.random, c.members)})
	c.t.Logf("%s heal, but deafen member %d", timestamp(), deaf.id)
	c.deafen(deaf)
	time.Sleep(electionTimeout) // until the messages to it have arrived
	before := c.history.highest.Load()
	c.eventually("the others commit", func() bool { return c.history.highest.Load() > before })
}

// awaitCalm waits until all members follow one leader, and have applied its whole log. That must
// stay so for longer than any pause or transfer lasts.
func (c *cluster) awaitCalm() {
	c.calls.Wait()
	var last raft.Status
	var calm time.Duration
	c.eventually("all members agree", func() bool {
		calm += tick // not the time since, because a paused member delays its status
		leader := c.leader()
		s := leader.status()
		if isJoint(s) {
			leader.awake().try(tick, (*process).leaveJoint)
		}
		if isJoint(s) || s.Term != last.Term || s.LastIndex != last.LastIndex || !c.allFollow(s) {
			last, calm = s, 0
		}
		return calm > maxPause+electionTimeout
	})
}

func (c *cluster) allFollow(leader raft.Status) bool {
	return !slices.ContainsFunc(c.members, func(m *member) bool {
		s := m.status()
		return s.Lead != leader.ID || s.Term != leader.Term || s.Applied != leader.LastIndex
	})
}

// checkReadsAreQuick checks that no read waits without cause in a calm cluster, whether other
// callers read again at once or give up.
func (c *cluster) checkReadsAreQuick() {
	for _, m := range c.members {
		p := m.process.Load()
		var readers sync.WaitGroup
		for range 1 + c.random.IntN(8) {
			random := c.fork()
			readers.Go(func() {
				for range 4 {
					time.Sleep(pick(random, []time.Duration{0, upTo(random, maxLatency)}))
					p.checkReadIsQuick(pick(random, []time.Duration{0, upTo(random, maxLatency), electionTimeout, electionTimeout}))
				}
			})
		}
		readers.Wait()
		if c.options.MaxPendingReads > 0 {
			time.Sleep(quickRead) // reads whose callers gave up still count at the leader until their round ends
		}
	}
}

func (p *process) checkReadIsQuick(timeout time.Duration) {
	began := time.Now()
	p.try(timeout, func(p *process, ctx context.Context) error {
		index, err := p.readIndex(ctx)
		if err != nil {
			return err
		}
		return p.node.WaitApplied(ctx, index)
	})
	assert.LessOrEqual(p.c.t, time.Since(began), min(timeout, quickRead), "a read on member %d waits without cause", p.id)
}

// checkCrossingPreVotes lets rivals campaign at the same instant, in a calm cluster that has lost
// its leader. Only a bare majority can hear each other, so each vote is needed. The clocks stand
// still, so no random timeout can resolve a tie, or cause one.
func (c *cluster) checkCrossingPreVotes() {
	voters := slices.Clone(c.leader().status().Config.Voters)
	c.random.Shuffle(len(voters), func(i, j int) { voters[i], voters[j] = voters[j], voters[i] })
	majority, deaf := voters[:len(voters)/2+1], voters[len(voters)-1]

	c.network.cutOnly(func(link) bool { return true })
	time.Sleep(4 * electionTimeout)
	c.frozenAt.Store(new(time.Now()))
	time.Sleep(tick)
	c.network.cutOnly(func(l link) bool { return !slices.Contains(majority, l.to) })

	// A member may yield to a deaf rival, but only once.
	rivals, rounds := []uint64{majority[0], deaf}, 2
	if c.random.IntN(3) > 0 {
		rivals, rounds = majority[:2+c.random.IntN(len(majority)-1)], 1
	}
	for range rounds {
		for _, id := range rivals {
			require.NoError(c.t, c.members[id-1].process.Load().node.Campaign(c.t.Context()))
		}
		time.Sleep(tick)
		if c.members[majority[0]-1].status().Lead != raft.None {
			return
		}
	}
	c.t.Errorf("%v elect no leader in %d rounds, if %v campaign at once", majority, rounds, rivals)
}
