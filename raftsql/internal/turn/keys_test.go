package turn

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftsql/internal/changed"
	"github.com/raft/raft/raftsql/internal/pages"
)

func FuzzKeys(f *testing.F) {
	b := Batch{From: &pages.View{}, To: &pages.View{}}
	key := changed.AppendFloat(changed.AppendInteger(changed.AppendNull(nil), -1), 2)
	b.changed.Add(changed.Item{Table: "t", Key: changed.Key(key)})
	b.changed.Add(changed.Item{Table: "t", Key: changed.Key(changed.AppendText(nil, key))})
	b.changed.Add(changed.Item{Table: "u"})
	f.Add(b.EncodeKeys()[opSize:])
	f.Fuzz(func(t *testing.T, rest []byte) {
		entry := append(Op{Kind: Probe}.Encode(), rest...)
		var s State
		_, err := s.Apply(entry)
		require.NoError(t, err)
		require.Zero(t, s)
		require.Zero(t, PartIn(entry))

		var set, again changed.Set
		keys, _ := DecodeKeys(entry)
		set.AddEncoded(keys.Set)
		require.NotEmpty(t, set.Items())
		again.AddEncoded(set.AppendTo(nil))
		require.Equal(t, set.Items(), again.Items())
		for _, item := range set.Items() {
			require.LessOrEqual(t, len(item.Key.Values()), len(item.Key)/2)
		}
	})
}
