package history

import (
	"bytes"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// The whole piece may be that of the clone.
func TestDamagedPieceStillShowsItsBranch(t *testing.T) {
	m, a := sample(t)
	for _, o := range slices.Concat(a.Lines[1:]...) {
		delete(m, o.Name())
	}
	whole := a.Lines[0].last()
	require.Equal(t, Piece, whole.Kind)
	damaged := whole
	damaged.To.Version++
	m[damaged.Name()] = bytes.Clone(m[whole.Name()][:30])

	a, err := OpenFor(t.Context(), m, time.Time{})
	require.NoError(t, err)
	_, err = a.Extract(t.Context(), time.Time{}, filepath.Join(t.TempDir(), "newest.db"))
	require.ErrorAs(t, err, new(Ambiguity))
}
