// Package nodesim runs a cluster of real raft.Nodes under random faults, in virtual time. The
// simulator of rafttest drives RawNodes, so it never runs the rules that only a Node has: its clock,
// its shared reads, and the tie-break between pre-votes.
//
// A seed decides the options and the faults, but not the order of goroutines. So a failing seed may
// need several runs to fail again. Each check must hold in every order.
package nodesim

import (
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raft/raft"
)

const (
	tick            = 100 * time.Millisecond
	electionTimeout = 10 * tick
	// A healthy link and a sync take at most so long.
	maxLatency = 2 * time.Millisecond
	maxSync    = 2 * time.Millisecond
	// minVoters lets each configuration survive the loss of one member.
	minVoters = 3
)

// Options describe one run.
type Options struct {
	Seed   uint64
	Faults int
	// MaxPendingReads, if not 0, is a limit that the readers reach. Otherwise no read may be refused.
	MaxPendingReads int
}

// Run fails t if the cluster breaks a rule.
func Run(t *testing.T, o Options) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, o)
		clients := c.startClients()
		defer clients.stop()
		for range o.Faults {
			c.injectFault()
			time.Sleep(upTo(c.random, 2*electionTimeout))
		}
		c.checkCommitsBesideDeafMember()
		c.heal()
		clients.checkAllReturn()
		c.awaitCalm()
		c.checkReadsAreQuick()
		c.history.checkLinearizable()
		c.checkCrossingPreVotes()
	})
}

type cluster struct {
	t *testing.T
	// random belongs to the goroutine of Run. Others get their own source from fork.
	random  *rand.Rand
	options raft.Config
	// plainTicks is set if the members have no Config.CurrentTick.
	plainTicks bool
	members    []*member
	network    *network
	history    *history
	// frozenAt, if set, is the time at which all clocks have stopped.
	frozenAt atomic.Pointer[time.Time]
	// calls counts the goroutines of goCall.
	calls sync.WaitGroup
}

func newCluster(t *testing.T, o Options) *cluster {
	random := rand.New(rand.NewPCG(o.Seed, 0))
	c := &cluster{t: t, random: random, history: newHistory(t)}
	c.options = raft.Config{
		LeaseReads:      random.IntN(2) == 0,
		BackgroundFetch: random.IntN(2) == 0,
		FollowerCommit:  random.IntN(4) == 0,
		MaxInflightMsgs: pick(random, []int{40, 256}),
		MaxPendingReads: o.MaxPendingReads,
	}
	c.plainTicks = !c.options.LeaseReads && random.IntN(2) == 0
	var voters []uint64
	for id := range uint64(minVoters + random.IntN(3)) {
		voters = append(voters, id+1)
	}
	for _, id := range voters {
		c.members = append(c.members, newMember(c, id, voters))
	}
	c.network = newNetwork(t.Context(), c.fork(), c.members)
	c.heal()
	t.Logf("%d members, leases: %t, plain ticks: %t, BackgroundFetch: %t, FollowerCommit: %t",
		len(voters), c.options.LeaseReads, c.plainTicks, c.options.BackgroundFetch, c.options.FollowerCommit)
	return c
}

func (c *cluster) stop() {
	for _, m := range c.members {
		m.crash()
	}
	c.calls.Wait()
}

func (c *cluster) fork() *rand.Rand { return rand.New(rand.NewPCG(c.random.Uint64(), 0)) }

// leader returns the member that was elected last, or else the first one.
func (c *cluster) leader() *member { return c.members[max(c.history.lastLeader(), 1)-1] }

func pick[T any](random *rand.Rand, from []T) T { return from[random.IntN(len(from))] }

func upTo(random *rand.Rand, d time.Duration) time.Duration {
	return time.Duration(random.Int64N(int64(d)))
}
