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

// Only its content could tell whether the longer piece passes through the end of the shorter one.
func TestDamagedPieceLeavesAnOverlapInDoubt(t *testing.T) {
	m, a := sample(t)
	for _, o := range slices.Concat(a.Lines[1:]...) {
		delete(m, o.Name())
	}
	whole := a.Lines[0].last()
	damaged := whole
	damaged.To.Index += 5
	damaged.To.Version++
	damaged.Last += int64(time.Second)
	damaged.Until = damaged.Last
	m[damaged.Name()] = bytes.Clone(m[whole.Name()][:30])
	extract := func(chain string, at int64) error {
		a, err := Open(t.Context(), m)
		require.NoError(t, err)
		a.Chosen = chain
		_, err = a.Extract(t.Context(), time.Unix(0, at), filepath.Join(t.TempDir(), "past.db"))
		return err
	}
	require.ErrorContains(t, extract("", whole.Last), "--chain "+whole.Chain.String())
	require.NoError(t, extract(whole.Chain.String(), whole.Last))
	require.NoError(t, extract("", whole.First-1))
}
