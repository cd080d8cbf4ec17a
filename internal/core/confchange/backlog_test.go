package confchange

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/raft/raft/raftpb"
)

// The model is a list that each call searches.
func TestBacklogAgreesWithAList(t *testing.T) {
	for seed := range uint64(20) {
		r := rand.New(rand.NewPCG(seed, 0))
		draw := func() raftpb.ConfChangeI {
			v1 := &raftpb.ConfChange{NodeId: r.Uint64N(4)}
			return []raftpb.ConfChangeI{v1, v1.AsV2(), &raftpb.ConfChangeV2{}}[r.IntN(3)]
		}
		var backlog Backlog
		var list []*raftpb.Entry
		take := func(i int) (e *raftpb.Entry) {
			if i < len(list) {
				e = list[i]
				list = slices.Delete(list, i, i+1)
			}
			return e
		}
		for index := range uint64(300) {
			cc := draw()
			switch r.IntN(8) {
			case 0, 1, 2:
				data, err := proto.Marshal(cc.(proto.Message))
				require.NoError(t, err)
				list = append(list, &raftpb.Entry{Index: index, Type: cc.EntryType(), Data: data})
				backlog.Add(list[len(list)-1])
			case 3:
				list = append(list, &raftpb.Entry{Index: index, Type: cc.EntryType(), Data: []byte{0xff}})
				backlog.Add(list[len(list)-1])
			case 4, 5:
				i := slices.IndexFunc(list, func(e *raftpb.Entry) bool {
					held, err := raftpb.DecodeConfChange(e)
					return err == nil && proto.Equal(held.AsV2(), cc.AsV2())
				})
				require.True(t, take(max(i, 0)) == backlog.Take(cc), "seed %d, step %d", seed, index)
			case 6:
				var want *raftpb.Entry
				upTo := r.Uint64N(index + 1)
				if len(list) > 0 && list[0].Index <= upTo {
					want = take(0)
				}
				require.True(t, want == backlog.TakeUpTo(upTo), "seed %d, step %d", seed, index)
			default:
				original := backlog
				backlog = original.Clone()
				original.Take(cc)
			}
			require.Equal(t, len(list) == 0, backlog.Empty())
		}
	}
}
