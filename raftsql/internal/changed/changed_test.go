package changed

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

func row(table string, n int) Item { return Item{Table: table, Key: Key(AppendInteger(nil, int64(n)))} }

func encoded(items ...Item) []byte { return (&Set{items: items}).AppendTo(nil) }

func TestSetStaysSmallAndMissesNothing(t *testing.T) {
	for _, tt := range []struct{ tables, keyBytes int }{{1, 1}, {30, 1}, {30, 1000}, {300, 3000}, {5000, 1}} {
		var s, decoded Set
		var added []Item
		r := rand.New(rand.NewPCG(1, 1))
		for i := range 2000 {
			item := row(fmt.Sprint(r.IntN(tt.tables)), i)
			item.Key += Key(AppendBlob(nil, make([]byte, r.IntN(tt.keyBytes))))
			added = append(added, item)
			s.Add(item)
			require.True(t, len(s.items) <= mostItems && s.bytes <= mostBytes)
		}
		decoded.AddEncoded(s.AppendTo(nil))
		require.Equal(t, tt.tables > mostItems, decoded.IsAnything())
		for _, item := range added {
			require.True(t, decoded.Covers(item.Table) || decoded.has(item))
		}
	}
}

func TestCommitWithoutItemsIsAnything(t *testing.T) {
	var s Set
	s.Add(row("t", 1))
	s.AddCommit(&Set{})
	require.True(t, s.IsAnything())
}

func TestSlowReaderGetsCoarserItems(t *testing.T) {
	var f Feed
	r := f.Open()
	defer r.Close()
	for _, tt := range []struct {
		commits int
		want    []Item
	}{{0, nil}, {2000, []Item{{Table: "t"}}}, {20_000, []Item{{}}}, {2, []Item{row("t", 0), row("t", 1)}}} {
		for i := range tt.commits {
			f.Publish(encoded(row("t", i)))
		}
		items, _ := r.Take()
		require.Equal(t, tt.want, items)
		require.LessOrEqual(t, f.bytes, mostKept)
	}
}

func TestMalformedSetStandsForAnything(t *testing.T) {
	whole := encoded(row("notes", 1))
	for size := range whole {
		var s Set
		s.AddEncoded(whole[:size:size])
		require.Equal(t, []Item{{}}, s.items, "%d bytes", size)
	}
}
