package datadir

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replica/disk"
	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/raftlog/memfs"
)

func auditorIn(t testing.TB, files *memfs.FS, own, other string) *Auditor {
	me := &Identity{fs: files, path: IdentityPath(".")}
	me.record.Store(&IdentityRecord{ID: 1, DirID: own, DirIDs: map[uint64]string{2: other}})
	w, err := OpenAuditor(me)
	require.NoError(t, err)
	return w
}

var heardOfTwo = wire.Extent{Run: 7, Synced: 100}

func savedAuditor(t testing.TB) *memfs.FS {
	files := memfs.New()
	w := auditorIn(t, files, "one", "two")
	w.Note(2, heardOfTwo)
	w.Note(2, wire.Extent{Run: 8, Synced: 99})
	require.NoError(t, w.Save())
	files.PowerFailure(nil, 0)
	return files
}

func TestAuditorRemembersOnlyForTheSameDirectories(t *testing.T) {
	for name, test := range map[string]struct {
		own, other string
		want       wire.Extent
	}{
		"the same":                    {"one", "two", heardOfTwo},
		"the file of another host":    {"former", "two", wire.Extent{}},
		"another host with that id":   {"one", "new", wire.Extent{}},
		"a host that was never known": {"one", "", wire.Extent{}},
	} {
		require.Equal(t, test.want, auditorIn(t, savedAuditor(t), test.own, test.other).HeardOf(2), name)
	}
}

// A damaged file may make a host forget, but never remember more than it has heard.
func FuzzAuditorFile(f *testing.F) {
	saved, err := disk.ReadFile(savedAuditor(f), "replica.witness")
	require.NoError(f, err)
	f.Add(saved)
	for bit := range 8 * len(saved) {
		flipped := append([]byte(nil), saved...)
		flipped[bit/8] ^= 1 << (bit % 8)
		f.Add(flipped)
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		w := auditorIn(t, memfs.New(), "one", "two")
		w.decode(data)
		require.Contains(t, []wire.Extent{{}, heardOfTwo}, w.HeardOf(2))
	})
}
