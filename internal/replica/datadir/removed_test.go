package datadir

import (
	"errors"
	"log/slog"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftlog/memfs"
	"github.com/raft/raft/raftpb"
)

func TestRanges(t *testing.T) {
	var r ranges
	added := map[uint64]bool{}
	for _, n := range rand.New(rand.NewPCG(1, 1)).Perm(100) {
		if n%10 == 3 {
			continue
		}
		r = r.with(uint64(n)).with(uint64(n))
		added[uint64(n)] = true
		for m := range uint64(110) {
			require.Equal(t, added[m], r.has(m), "%d in %v", m, r)
		}
	}
	require.Len(t, r, 11, "one range between two gaps: %v", r)
}

// A host must remember all removed groups after a restart, and write little for each removal, even
// if the numbers of these groups have gaps. Gaps are usual: a database gives each group a new
// number, and places only some of the groups on this host.
func TestRemovedGroupsWithGaps(t *testing.T) {
	fs := memfs.New()
	open := func() *Placement {
		log, err := raftlog.Open("log", raftlog.Options{FS: fs, Synchronous: true})
		require.NoError(t, err)
		p, err := OpenPlacement(log, fs, ".")
		require.NoError(t, err)
		return p
	}
	p := open()
	numbers := rand.New(rand.NewPCG(1, 1)).Perm(3000)
	for i, n := range numbers {
		if i%700 == 699 {
			fs.Kill()
			p = open()
		}
		require.NoError(t, p.Remove(uint64(3*n), &RefusedBatches{}, func(b *raftlog.Batch) error {
			require.Less(t, b.Size(), 10_000)
			return p.log.Write(b)
		}))
	}
	for range 2 {
		for n := range uint64(3000) {
			require.True(t, p.removed.all.has(3*n))
			require.False(t, p.removed.all.has(3*n+1))
		}
		fs.Kill()
		p = open()
	}
	_, err := p.Claim(firstPageID)
	require.ErrorIs(t, err, base.ErrConfig)
}

// If its list of removed groups is damaged, a host still runs its groups, but refuses new ones.
// Without the list, the host cannot tell a new group from a removed one. And it must not rejoin a
// removed group, because it has forgotten its votes in that group.
func TestDamagedListOfRemovedGroups(t *testing.T) {
	fs := memfs.New()
	open := func() *Placement {
		log, err := raftlog.Open("log", raftlog.Options{
			FS: fs, Synchronous: true, Logger: slog.New(slog.DiscardHandler), OnDamage: func(*raftlog.Group) {},
		})
		require.NoError(t, err)
		p, err := OpenPlacement(log, fs, ".")
		require.NoError(t, err)
		return p
	}
	p := open()
	write := func(b *raftlog.Batch) error { return p.log.Write(b) }
	require.NoError(t, p.Remove(1, &RefusedBatches{}, write))
	var b raftlog.Batch
	require.NoError(t, b.Save(p.log.Group(2), nil, nil, &raftpb.HardState{Term: 1}))
	require.NoError(t, write(&b))
	require.NoError(t, p.CheckKnown(3))
	require.NoError(t, p.log.Close())
	fs.Flip("log/0000000001.log", 4096+30, 1)
	for range 2 {
		p = open()
		require.NoError(t, p.CheckKnown(2))
		require.ErrorIs(t, p.log.Group(1).Err(), raft.ErrDataLoss, "its removal was in the same write")
		require.ErrorIs(t, p.CheckKnown(3), raft.ErrDataLoss)
		require.NoError(t, p.Remove(4, &RefusedBatches{}, write))
		require.NoError(t, p.log.Close())
	}
	p = open()
	require.True(t, p.removed.all.has(4))

	// Damage to the log can bring back the data of a group that is already in the list of removed
	// groups. Removing the group again must delete that data.
	b.Reset()
	require.NoError(t, b.Save(p.log.Group(4), nil, nil, &raftpb.HardState{Term: 1}))
	require.NoError(t, write(&b))
	require.NoError(t, p.Remove(4, &RefusedBatches{}, write))
	require.False(t, p.log.Has(4))
}

func TestMalformedListOfRemovedGroupsIsRefused(t *testing.T) {
	log, err := raftlog.Open("log", raftlog.Options{FS: memfs.New(), Synchronous: true})
	require.NoError(t, err)
	var b raftlog.Batch
	require.NoError(t, errors.Join(b.SetNote(log.Group(lastPageID), []byte("[[1]]")), log.Write(&b)))
	_, err = readRemoved(log)
	require.ErrorContains(t, err, "has a malformed row")
}
