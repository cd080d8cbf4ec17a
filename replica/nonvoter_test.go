package replica_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/replica"
)

// roles returns the voters and the non-voters that a member knows after a read.
func roles(t *testing.T, m *counterMember) [2][]uint64 {
	t.Helper()
	require.NoError(t, m.Read(within(t, 20*time.Second), func(Counters) {}))
	var ids [2][]uint64
	for _, member := range statusOf(m).Members {
		require.NotEqual(t, member.Voter, member.NonVoter, "member %d", member.ID)
		if member.Voter {
			ids[0] = append(ids[0], member.ID)
		} else {
			ids[1] = append(ids[1], member.ID)
		}
	}
	return ids
}

func smallSnapshots(cfg *replica.Config) { cfg.SnapshotBytes = 100 }

func TestNonVoterServesCallsAndCountsInNoMajority(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, ctx := newCluster(t, 1, smallSnapshots), within(t, time.Minute)
		for _, id := range []uint64{2, 3} {
			require.NoError(t, c.Member(1).Add(ctx, id, c.join(id, joins), replica.NonVoter))
		}
		waited := make(chan error)
		go func() { waited <- c.Member(3).Wait(ctx, func(c Counters) bool { return c["visits"] == 1 }) }()
		c.add(2, 1)
		require.NoError(t, <-waited)
		began := time.Now()
		assert.ErrorContains(t, c.Member(1).Lead(ctx, 2), "it is a non-voter")
		assert.Less(t, time.Since(began), tick)

		c.stop(2)
		c.stop(3)
		require.NoError(t, c.Member(1).Add(ctx, 4, c.join(4, joins), replica.NonVoter), "the only voter admits it")
		for i := range 50 {
			c.addAndSettle(1, i+2)
		}
		c.stop(1)
		c.Start(2, joins)
		c.Start(3, joins)
		term := statusOf(c.Member(4)).Term
		time.Sleep(200 * tick)
		for _, id := range []uint64{2, 3, 4} {
			assert.LessOrEqual(t, statusOf(c.Member(id)).Term, term, "no non-voter campaigns")
		}
		c.Start(1)
		c.add(2, 52)
		assert.Equal(t, [2][]uint64{{1}, {2, 3, 4}}, roles(t, c.Member(2)))
	})
}

func TestNonVoterIsDemotedAndPromoted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, ctx := newCluster(t, 3), within(t, time.Minute)
		for i := range uint64(6) {
			time.Sleep(30 * tick) // a leader does not hand over twice in a short time
			leader := c.Leader()
			began := time.Now()
			require.NoError(t, c.Member(i%3+1).Add(ctx, leader, c.Address(leader), replica.NonVoter))
			c.add(leader, int(i)+1)
			assert.Less(t, time.Since(began), 10*tick, "the leader hands over")
			assert.Equal(t, []uint64{leader}, roles(t, c.Member(leader))[1])
			require.NoError(t, c.Member((i+1)%3+1).Add(ctx, leader, c.Address(leader)))
			require.NoError(t, c.Member((i+2)%3+1).Lead(ctx, leader))
		}

		c.stop(3)
		time.Sleep(50 * tick)
		err := c.Member(1).Add(ctx, 2, c.Address(2), replica.NonVoter)
		assert.ErrorIs(t, err, replica.ErrNoEffect)
		assert.ErrorContains(t, err, "majority")
		assert.ErrorContains(t, c.Member(1).Add(ctx, 3, nowhere, replica.NonVoter), "Move changes its address")
		for _, id := range []uint64{3, 2, 2} {
			require.NoError(t, c.Member(1).Add(ctx, id, c.Address(id), replica.NonVoter))
		}
		assert.ErrorContains(t, c.Member(2).Add(ctx, 1, c.Address(1), replica.NonVoter, replica.Force), "last voter")
		assert.ErrorContains(t, c.Member(2).Replace(ctx, 1, 4, c.Address(4), replica.NonVoter), "last voter")
		assert.Equal(t, [2][]uint64{{1}, {2, 3}}, roles(t, c.Member(2)))
	})
}

func TestNonVoterReplacement(t *testing.T) {
	nonVoter := []replica.ChangeOption{replica.NonVoter}
	for name, tt := range map[string]struct {
		former, id uint64
		options    []replica.ChangeOption
		want       [2][]uint64
	}{
		"keeps the role":              {3, 4, nil, [2][]uint64{{1, 2}, {4}}},
		"of a voter":                  {2, 4, nil, [2][]uint64{{1, 4}, {3}}},
		"of a voter, with NonVoter":   {2, 4, nonVoter, [2][]uint64{{1}, {3, 4}}},
		"of a voter by a non-voter":   {2, 3, nil, [2][]uint64{{1, 3}, nil}},
		"of a non-voter by a voter":   {3, 2, nil, [2][]uint64{{1, 2}, nil}},
		"of a voter, keeping no vote": {2, 3, nonVoter, [2][]uint64{{1}, {3}}},
	} {
		runInBubble(t, name, func(t *testing.T) {
			c, ctx := newCluster(t, 3), within(t, time.Minute)
			require.NoError(t, c.Member(1).Add(ctx, 3, c.Address(3), replica.NonVoter))
			c.Start(4, joins)
			for range 2 { // a repeated call changes nothing
				require.NoError(t, c.Member(1).Replace(ctx, tt.former, tt.id, c.Address(tt.id), tt.options...))
				assert.Equal(t, tt.want, roles(t, c.Member(1)))
			}
			assert.ErrorIs(t, c.ended(tt.former), replica.ErrRemoved)
		})
	}
}

func TestNonVoterDoesNotReplaceTheLastVoter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, ctx := newCluster(t, 2), within(t, time.Minute)
		replaced := make(chan error)
		go func() { replaced <- c.Member(1).Replace(ctx, 1, 3, c.Address(3), replica.NonVoter) }()
		time.Sleep(time.Second)
		require.NoError(t, c.Member(1).Add(ctx, 2, c.Address(2), replica.NonVoter))
		c.Start(3, joins)
		assert.ErrorContains(t, <-replaced, "last voter")
		assert.Equal(t, [2][]uint64{{1}, {2, 3}}, roles(t, c.Member(3)))
	})
}

// The role is in the snapshots, also while the member is being added.
func TestNonVoterStartsLate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1, smallSnapshots)
		require.ErrorIs(t, c.Member(1).Add(within(t, time.Second), 2, c.Address(2), replica.NonVoter), replica.ErrUnknownOutcome)
		added := statusOf(c.Member(1)).LastIndex
		for i := range 50 {
			c.addAndSettle(1, i+1)
		}
		require.Greater(t, statusOf(c.Member(1)).FirstIndex, added)
		c.stop(1)
		c.Start(1)
		c.Start(2, joins)
		time.Sleep(100 * tick)
		assert.Equal(t, [2][]uint64{{1}, {2}}, roles(t, c.Member(2)))
	})
}

func TestNonVoterIsRecovered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 2)
		require.NoError(t, c.Member(1).Add(within(t, time.Minute), 3, c.join(3, joins), replica.NonVoter))
		c.add(3, 1)
		for id := range c.running {
			c.stop(id)
		}
		_, err := replica.Recover(c.Dir(3))
		require.NoError(t, err)
		c.Start(3, joins)
		c.add(3, 2)
		assert.Equal(t, [2][]uint64{{3}, nil}, roles(t, c.Member(3)))
	})
}

func TestNonVoterLetsItsGroupRestAndCompact(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"host down", "stopped", "never started", "host never started"} {
		runInBubble(t, name, func(t *testing.T) {
			h := newHosts(t, 3, rests, smallSnapshots)
			h.start(1, 1, 2)
			h.start(2, 1, 2, 3)
			id := uint64(3)
			start := func() { h.startOn(id, replica.Group{ID: 1, Join: true, Members: map[uint64]string{id: h.Address(id)}}) }
			add := func() error {
				return h.members[1][1].Add(within(t, 5*time.Second), id, h.Address(id), replica.NonVoter)
			}
			switch name {
			case "host never started":
				id = 4
				fallthrough
			case "never started":
				require.ErrorIs(t, add(), replica.ErrUnknownOutcome)
			default:
				start()
				require.NoError(t, add())
				h.untilResting(1, 2, 3)
				if name == "stopped" {
					require.NoError(t, h.members[3][1].Close())
				} else {
					h.close(3)
				}
			}
			h.untilResting(1, 2)
			before := statusOf(h.members[1][1]).LastIndex
			for i := range 50 {
				h.add(1, 1, i+1)
				synctest.Wait()
			}
			h.untilResting(1, 2)
			for _, voter := range []uint64{1, 2} {
				assert.Greater(t, statusOf(h.members[voter][1]).FirstIndex, before+1)
			}

			if h.hosts[id] == nil {
				h.open(id, rests)
			}
			if name == "host down" {
				h.startOn(3, replica.Group{ID: 2, Members: map[uint64]string{3: h.Address(3)}})
			}
			start()
			require.Eventually(t, func() bool { return h.members[id][1].Status().Applied >= before+50 }, 200*tick, tick, "it catches up without a call")
			require.NoError(t, add())
			h.untilResting(1, 2, id)
			assert.Equal(t, [2][]uint64{{1, 2}, {id}}, roles(t, h.members[id][1]))
		})
	}
}

func TestNonVoterKeepsItsRoleOnAnotherHost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, ctx := newHosts(t, 3), within(t, time.Minute)
		h.startEach(2, 1, 2, 3)
		require.NoError(t, h.members[1][2].Add(ctx, 3, h.Address(3), replica.NonVoter))
		h.close(3)
		h.open(4)
		for _, group := range []uint64{1, 2} {
			h.startOn(4, replica.Group{ID: group, Join: true, Members: map[uint64]string{4: h.Address(4)}})
		}
		require.NoError(t, h.hosts[1].Replace(ctx, 3, 4, h.Address(4)))
		assert.Equal(t, [2][]uint64{{1, 2, 4}, nil}, roles(t, h.members[4][1]))
		assert.Equal(t, [2][]uint64{{1, 2}, {4}}, roles(t, h.members[4][2]))
	})
}
