//go:build slow

package program

import (
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/anishathalye/porcupine"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/rafttest/internal/coresim"
)

func TestSimplifyKeepsTheVerdict(t *testing.T) {
	shortened := map[bool]int{}
	for seed := range uint64(1000) {
		rng := rand.New(rand.NewPCG(seed, 0))
		var ops []porcupine.Operation
		for times := range slices.Chunk(rng.Perm(14), 2) {
			op := porcupine.Operation{Call: int64(slices.Min(times)), Return: int64(slices.Max(times))}
			op.Input, op.Output = coresim.Operation{Read: true, Data: []byte("k")}, fmt.Append(nil, rng.IntN(3))
			if len(ops) < 3 {
				op.Input = coresim.Operation{Data: fmt.Append(nil, "k=", len(ops))}
				op.Return = pick(rng, op.Return, math.MaxInt64)
			}
			ops = append(ops, op)
		}
		slices.SortFunc(ops, func(a, b porcupine.Operation) int { return cmp.Compare(a.Return, b.Return) })
		fewer := simplify(ops, true)
		verdict := porcupine.CheckOperations(coresim.RegisterModel(), ops)
		require.Equal(t, verdict, porcupine.CheckOperations(coresim.RegisterModel(), fewer), "seed %d", seed)
		shortened[verdict] += len(ops) - len(fewer)
	}
	require.Greater(t, min(shortened[true], shortened[false]), 50)
}
