package raftlog

import (
	"bytes"
	"fmt"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/core/hooks"
	"github.com/raft/raft/raftpb"
)

func TestRemainsOfDamagedLog(t *testing.T) {
	type write struct{ index, term, commit uint64 }
	steady := []write{{1, 1, 0}, {2, 1, 0}, {3, 1, 0}}
	// The second write is lost.
	for name, c := range map[string]struct {
		writes []write
		terms  []uint64
		want   hooks.Doubts
	}{
		"in one term":    {writes: steady, terms: []uint64{1, 0, 1}},
		"at the end":     {writes: steady[:2], terms: []uint64{1}, want: hooks.Doubts{End: true}},
		"a replacement":  {writes: []write{{1, 1, 0}, {1, 2, 0}, {2, 2, 2}}, terms: []uint64{1, 2}, want: hooks.Doubts{Replaced: 1}},
		"after a commit": {writes: []write{{1, 1, 1}, {2, 2, 1}, {3, 2, 1}}, terms: []uint64{1, 0, 2}},
		"replaced later": {writes: []write{{1, 1, 0}, {2, 1, 0}, {1, 2, 0}}, terms: []uint64{2}},
	} {
		for harm, do := range map[string]func(path string, data []byte) error{
			"bit":  func(path string, data []byte) error { data[firstFrame+100]++; return os.WriteFile(path, data, 0o600) },
			"cut":  func(path string, _ []byte) error { return os.Truncate(path, 10) },
			"file": func(path string, _ []byte) error { return os.Remove(path) },
		} {
			t.Run(fmt.Sprint(name, " ", harm), func(t *testing.T) {
				dir := t.TempDir()
				l, err := Open(dir, Options{FileSize: minFileSize})
				require.NoError(t, err)
				payload := bytes.Repeat([]byte("x"), minFileSize*2/3) // a file for each write
				var b Batch
				require.NoError(t, b.SetNote(l.Group(0), []byte("holds the first file")))
				for _, w := range c.writes {
					entries := []*raftpb.Entry{{Index: w.index, Term: w.term, Data: payload}}
					require.NoError(t, b.Save(l.Group(0), nil, entries, &raftpb.HardState{Term: w.term, Commit: w.commit}))
					require.NoError(t, l.Write(&b))
					b.Reset()
				}
				require.NoError(t, l.Close())
				data, err := os.ReadFile(fileName(dir, 2, logSuffix))
				require.NoError(t, err)
				require.NoError(t, do(fileName(dir, 2, logSuffix), data))

				opened, doubts, err := OpenDamaged(hooks.Key{}, dir, OS(), 0)
				require.NoError(t, err)
				defer opened.Close()
				require.Equal(t, c.want, doubts)
				g := opened.Group(0)
				var terms []uint64
				for i := uint64(1); i <= g.index.last; i++ {
					terms = append(terms, g.term(i))
					_, err := g.Entries(i, i+1, 1)
					require.Equal(t, g.term(i) == 0, err != nil, "entry %d: %v", i, err)
				}
				require.Equal(t, c.terms, terms)
			})
		}
	}
}
