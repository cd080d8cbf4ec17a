package mixed

import (
	"crypto/rand"
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/raftpb"
)

// ourTimeout is the election timeout of our member in a contest, in ticks. That of etcd's members is 10.
const ourTimeout = 13

type fixedTimeout struct{}

func (fixedTimeout) IntN(int) int { return ourTimeout - 10 }

// rivalry describes three voters without a leader. Member 2 is a raft.Node. The others run etcd's raft.
type rivalry struct {
	// rival campaigns at the same time as member 2. The third voter never campaigns.
	rival uint64
	// longer has one more entry than the others, and deaf receives nothing. Each may be raft.None.
	longer, deaf uint64
}

// contest runs a rivalry. Messages arrive in the order in which they were sent.
type contest struct {
	rivalry
	t      *testing.T
	ours   *raft.Node
	disk   *raft.MemoryStorage
	theirs map[uint64]*host
	queue  []*raftpb.Message
}

func newContest(t *testing.T, r rivalry) *contest {
	before := rand.Reader
	t.Cleanup(func() { rand.Reader = before })
	rand.Reader = zeros{}

	c := &contest{rivalry: r, t: t, disk: raft.NewMemoryStorage(), theirs: map[uint64]*host{}}
	for _, id := range []uint64{1, 3} {
		h, err := newTheirs(id, nil, c)
		require.NoError(t, err)
		c.prepare(id, h.disk)
		require.NoError(t, h.restart())
		c.theirs[id] = h
	}
	c.prepare(2, c.disk)
	var err error
	c.ours, err = raft.RestartNode(&raft.Config{ID: 2, Storage: c.disk, Applied: firstIndex, Rand: fixedTimeout{}})
	require.NoError(t, err)
	t.Cleanup(c.ours.Stop)
	return c
}

func (c *contest) prepare(id uint64, d disk) {
	snap := &raftpb.Snapshot{Data: state{index: firstIndex}.encode(), Metadata: &raftpb.SnapshotMetadata{
		Index: firstIndex, Term: 1, ConfState: &raftpb.ConfState{Voters: []uint64{1, 2, 3}},
	}}
	var entries []*raftpb.Entry
	if id == c.longer {
		entries = append(entries, &raftpb.Entry{Index: firstIndex + 1, Term: 1})
	}
	require.NoError(c.t, d.Save(snap, entries, &raftpb.HardState{Term: 1, Commit: firstIndex}))
}

func (c *contest) send(e envelope)                           { c.queue = append(c.queue, e.message()) }
func (*contest) applied(uint64, state)                       {}
func (*contest) configured(_, _ uint64, _ *raftpb.ConfState) {}
func (*contest) answered(_, _, _ uint64)                     {}

// work handles the Readys of all members.
func (c *contest) work() {
	require.NoError(c.t, c.theirs[1].work(noCrash))
	require.NoError(c.t, c.theirs[3].work(noCrash))
	for {
		synctest.Wait()
		select {
		case rd := <-c.ours.Ready():
			require.NoError(c.t, c.ours.Err())
			require.NoError(c.t, c.disk.Save(rd.Snapshot, rd.Entries, rd.HardState))
			c.queue = append(c.queue, rd.Messages...)
			c.ours.Advance()
		default:
			return
		}
	}
}

// settle delivers messages until none is left.
func (c *contest) settle() {
	for c.work(); len(c.queue) > 0; c.work() {
		m := c.queue[0]
		c.queue = c.queue[1:]
		switch m.To {
		case c.deaf:
		case 2:
			require.NoError(c.t, c.ours.Step(c.t.Context(), m))
		default:
			require.NoError(c.t, c.theirs[m.To].node.Step(m))
		}
	}
}

// cross lets one election timeout of our member pass. The rival campaigns before our requests arrive.
func (c *contest) cross() {
	for range ourTimeout {
		require.Empty(c.t, c.queue)
		c.ours.Tick()
		c.work()
	}
	require.NotEmpty(c.t, c.queue)
	require.Equal(c.t, raftpb.MsgPreVote, c.queue[0].Type)
	require.NoError(c.t, c.theirs[c.rival].node.(*theirNode).Campaign())
	c.settle()
}

func (c *contest) requireLeader(id, term uint64) {
	s := c.ours.Status()
	require.Equal(c.t, id, s.Lead, "the leader")
	require.Equal(c.t, term, s.Term, "the term")
	require.Greater(c.t, s.Commit, uint64(firstIndex))
}

func TestCrossingPreVotesElectALeader(t *testing.T) {
	for _, tt := range []struct {
		rivalry
		leader uint64
		split  bool
	}{
		{rivalry: rivalry{rival: 1}, leader: 1},
		{rivalry: rivalry{rival: 1, longer: 1}, leader: 1},
		{rivalry: rivalry{rival: 1, longer: 2}, leader: 2},
		{rivalry: rivalry{rival: 3}, leader: 2},
		{rivalry: rivalry{rival: 3, longer: 3}, leader: 3},
		{rivalry: rivalry{rival: 3, longer: 2}, leader: 2},

		// The third voter has failed.
		{rivalry: rivalry{rival: 1, deaf: 3}, leader: 1},
		{rivalry: rivalry{rival: 1, deaf: 3, longer: 1}, leader: 1},
		{rivalry: rivalry{rival: 1, deaf: 3, longer: 2}, leader: 2},
		{rivalry: rivalry{rival: 3, deaf: 1}, leader: 3, split: true}, // etcd's raft does not yield
		{rivalry: rivalry{rival: 3, deaf: 1, longer: 3}, leader: 3},
		{rivalry: rivalry{rival: 3, deaf: 1, longer: 2}, leader: 2},
	} {
		t.Run(fmt.Sprintf("%+v", tt.rivalry), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newContest(t, tt.rivalry)
				c.cross()
				if !tt.split {
					c.requireLeader(tt.leader, 2)
					return
				}
				for range ourTimeout {
					c.ours.Tick()
					c.theirs[tt.rival].node.Tick()
					c.settle()
				}
				c.requireLeader(tt.leader, 3)
			})
		})
	}
}

func TestDeafRivalCostsAtMostOneTimeout(t *testing.T) {
	for name, tt := range map[string]struct {
		rivalry
		campaigns int
	}{
		"lower id":    {rivalry{rival: 1, deaf: 1}, 2},
		"longer log":  {rivalry{rival: 3, deaf: 3, longer: 3}, 2},
		"higher id":   {rivalry{rival: 3, deaf: 3}, 1},
		"shorter log": {rivalry{rival: 1, deaf: 1, longer: 2}, 1},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newContest(t, tt.rivalry)
				for range tt.campaigns {
					c.cross()
				}
				c.requireLeader(2, 2)
			})
		})
	}
}
