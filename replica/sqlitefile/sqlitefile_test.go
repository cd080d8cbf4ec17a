package sqlitefile

import (
	"bytes"
	"io"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// twoPages returns what this package takes for a database, and its backup.
func twoPages(t testing.TB) (pages, backup []byte) {
	pages = make([]byte, 1024)
	copy(pages, Magic+"\x02\x00")
	pages[atPages+3] = 2
	var b bytes.Buffer
	require.NoError(t, Seal(&b, func(w io.Writer) error { _, err := w.Write(pages); return err }))
	return pages, b.Bytes()
}

func TestDamagedBackupGivesAnErrorOrItsPages(t *testing.T) {
	pages, backup := twoPages(t)
	for i := range backup {
		flipped := slices.Clone(backup)
		flipped[i] ^= 0x10
		for _, damaged := range [][]byte{flipped, backup[:i]} {
			var got bytes.Buffer
			if sealed, err := Copy(&got, bytes.NewReader(damaged)); err == nil {
				assert.False(t, sealed, "byte %d", i)
				assert.Equal(t, pages, got.Bytes(), "byte %d", i)
			}
		}
	}
}

func TestBackupThatSQLiteHasChangedIsADatabase(t *testing.T) {
	_, backup := twoPages(t)
	for _, want := range []bool{true, false} {
		sealed, err := Copy(io.Discard, bytes.NewReader(backup))
		assert.NoError(t, err)
		assert.Equal(t, want, sealed)
		backup[atCounter]++
		backup[atValidFor]++
	}
}

func FuzzCopy(f *testing.F) {
	_, backup := twoPages(f)
	f.Add(backup)
	f.Fuzz(func(t *testing.T, data []byte) {
		var got bytes.Buffer
		_, _ = Copy(&got, bytes.NewReader(data))
		require.True(t, bytes.HasPrefix(data, got.Bytes()))
	})
}
