//go:build slow

package replica_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/replica"
)

var joining = replica.Group{ID: 1, Join: true}

// renew removes the data of group 1 from a host, and starts a new member there.
func (h *hosts) renew(id uint64) {
	_ = h.members[id][1].Close() // it may have ended with an error
	require.NoError(h.t, h.hosts[id].Remove(1, replica.Force))
	h.startOn(id, joining)
}

func TestReturnAgainAndAgainLosesNothing(t *testing.T) {
	t.Parallel()
	for seed, snapshotBytes := range []int64{0, 1 << 10} {
		runInBubble(t, fmt.Sprint(seed), func(t *testing.T) {
			r := rand.New(rand.NewPCG(uint64(seed), 0))
			h := newHosts(t, 4, func(cfg *replica.Config) { cfg.SnapshotBytes, cfg.Quiesce = snapshotBytes, seed == 1 })
			h.start(1, 1, 2, 3)
			h.startOn(4, joining)
			ids, visits := []uint64{1, 2, 3, 4}, 0 // the last one has no member
			for range tier.Size(6, 200) {
				r.Shuffle(3, func(i, k int) { ids[i], ids[k] = ids[k], ids[i] })
				stays, from, to := h.members[ids[0]][1], ids[2], ids[3]
				moved := make(chan error, 1)
				go func() { moved <- stays.Replace(within(t, time.Minute), from, to, h.Address(to)) }()
				for i, crashAt := 0, r.IntN(10); i < 8; i++ {
					visits++
					add(t, stays, visits)
					if time.Sleep(time.Duration(r.IntN(3)) * tick); i == crashAt {
						id := ids[1+r.IntN(3)]
						h.Crash(id)
						h.open(id)
						h.startOn(id, joining)
					}
				}
				require.NoError(t, <-moved)
				visits++
				h.add(to, 1, visits)
				require.ErrorIs(t, ended(t, h.members[from][1]), replica.ErrRemoved)
				h.renew(from)
				slices.Reverse(ids[2:])
			}
		})
	}
}

func TestReturnWaitsForANewMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHosts(t, 3)
		h.start(1, 1, 2, 3)
		h.add(3, 1, 1)
		h.CutOff(3)
		require.NoError(t, h.members[1][1].Remove(t.Context(), 3))
		require.ErrorIs(t, h.members[1][1].Add(within(t, time.Second), 3, h.Address(3)), replica.ErrUnknownOutcome)
		h.Heal()
		require.ErrorIs(t, ended(t, h.members[3][1]), replica.ErrRemoved)
		h.renew(3)
		require.NoError(t, h.members[1][1].Add(within(t, time.Minute), 3, h.Address(3)))
		h.add(3, 1, 2)
	})
}

func TestReturnNeedsARemovalFromTheGroup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHosts(t, 3)
		h.start(1, 1, 2, 3)
		for i, options := range [][]replica.ChangeOption{nil, {replica.NonVoter}, nil} {
			h.add(3, 1, i+1)
			h.renew(3)
			time.Sleep(time.Second)
			require.Contains(t, statusOf(h.members[3][1]).Waiting, "still lists the member")
			require.NoError(t, h.members[1][1].Remove(t.Context(), 3))
			require.NoError(t, h.members[1][1].Add(within(t, time.Minute), 3, h.Address(3), options...))
		}
	})
}

func TestReturnedMemberLeadsOneThatKnowsOnlyItsRemoval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHosts(t, 4)
		h.start(1, 1, 2, 3, 4)
		h.add(3, 1, 1)
		require.NoError(t, h.members[2][1].Remove(t.Context(), 3))
		time.Sleep(time.Second) // until members 1 and 4 know of the removal, they are no majority
		h.CutOff(2)
		h.renew(3)
		require.NoError(t, h.members[1][1].Add(within(t, time.Minute), 3, h.Address(3)))
		require.NoError(t, h.members[1][1].Lead(within(t, time.Minute), 3))
		h.Heal()
		h.add(2, 1, 2)
		time.Sleep(time.Second)
		h.add(3, 1, 3)
	})
}

func TestReturnAfterARecovery(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHosts(t, 3)
		h.startEach(2, 1, 2, 3)
		for id := uint64(1); id <= 3; id++ {
			h.addEach(2, id, int(id))
			require.NoError(t, h.members[id][1].Lead(t.Context(), id))
			index := poison(t, h.members[id][1])
			h.close(id)
			require.ErrorIs(t, replica.RecoverBefore(h.Dir(id), index), replica.ErrConfig)
			require.NoError(t, replica.RecoverGroupBefore(h.Dir(id), 1, index))
			h.open(id)
			h.startEach(2, id)
			for _, other := range []uint64{id%3 + 1, (id+1)%3 + 1} {
				h.renew(other)
				require.NoError(t, h.members[id][1].Add(within(t, time.Minute), other, h.Address(other)))
			}
		}
	})
}

// Members of the former cluster still run, and know other stays and removals.
func TestReturnBesideAFormerCluster(t *testing.T) {
	t.Parallel()
	for name, steps := range map[string]string{
		"a former survivor expels nobody": "2-1 n1 2+1 r1 n2 n3 1+2 1+3 r2 n3 2+3",
		"a spare begins no old stay":      "1~2 1-3 n3 1~3 1-3 n3 r1 1+3",
		"a stale member is not followed":  "c3 r1 n2 1+2 1+4 4-1 n1 4-2 o3 n2 4+2",
	} {
		runInBubble(t, name, func(t *testing.T) {
			h := newHosts(t, 4)
			h.start(1, 1, 2, 3)
			h.startOn(4, joining)
			h.add(3, 1, 1)
			var id uint64
			for step := range strings.FieldsSeq(steps) {
				id = uint64(step[len(step)-1] - '0')
				switch by := h.members[uint64(step[0]-'0')][1]; step[len(step)-2] {
				case '+':
					require.NoError(t, by.Add(within(t, time.Minute), id, h.Address(id)), step)
				case '~':
					require.NoError(t, by.Add(within(t, time.Minute), id, h.Address(id), replica.NonVoter), step)
				case '-':
					require.NoError(t, by.Remove(within(t, time.Minute), id), step)
				case 'n':
					h.renew(id)
				case 'c':
					h.Crash(id)
				case 'r':
					h.SlowDisk(id, time.Millisecond) // so that the former members answer first
					h.close(id)
					_, err := replica.RecoverGroups(h.Dir(id), 1)
					require.NoError(t, err)
					fallthrough
				case 'o':
					h.open(id)
					h.startOn(id, joining)
				}
				time.Sleep(time.Second)
			}
			h.add(id, 1, 2)
		})
	}
}
