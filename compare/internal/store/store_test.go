package store

import (
	"os"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/compare/internal/child"
	"github.com/raft/raft/compare/internal/measure"
)

func TestMain(m *testing.M) {
	child.Serve(Server{})
	os.Exit(m.Run())
}

func TestStoresHoldTheSameState(t *testing.T) {
	works := make([]measure.Work, len(products))
	t.Run("stores", func(t *testing.T) {
		for i, p := range products {
			t.Run(p.name, func(t *testing.T) {
				t.Parallel()
				sample, err := p.run(t.TempDir(), 8, 64, func(c cluster, clients, requests int) (measure.Sample, error) {
					_, err := reads(c, clients, requests)
					require.NoError(t, err)
					return writes(c, clients, requests)
				})
				require.NoError(t, err)
				assert.Len(t, sample.Figures, 4)
				works[i] = sample.Work
			})
		}
	})
	assert.EqualValues(t, 72, works[0].Done)
	for i, p := range products {
		assert.Equal(t, works[0], works[i], p.name)
	}
}
