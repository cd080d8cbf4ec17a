package history

import (
	"context"
	"fmt"
	"iter"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// shuffled lists its names in the given order.
type shuffled struct {
	memory
	names []string
}

func (s shuffled) List(context.Context, string) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		for _, name := range s.names {
			if !yield(name, nil) {
				return
			}
		}
	}
}

// A part of a listing looks like an older archive.
func TestUnorderedListingAmongOtherFilesIsWhole(t *testing.T) {
	m, want := sample(t)
	s := shuffled{memory: m, names: slices.Sorted(maps.Keys(m))}
	for i := range 100 {
		s.names = append(s.names, fmt.Sprintf("uploads/%03d.jpg", i))
	}
	random := rand.New(rand.NewPCG(1, 0))
	for round := range 300 {
		random.Shuffle(len(s.names), func(i, j int) { s.names[i], s.names[j] = s.names[j], s.names[i] })
		for _, at := range []time.Time{{}, time.Now()} {
			got, err := OpenFor(t.Context(), s, at)
			require.NoError(t, err)
			require.Equal(t, want.Lines, got.Lines, "round %d", round)
		}
	}
}
