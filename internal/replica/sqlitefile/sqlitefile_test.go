package sqlitefile

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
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

func TestOriginOfAFile(t *testing.T) {
	pages, backup := twoPages(t)
	edited := slices.Clone(backup)
	edited[atCounter]++
	edited[atValidFor]++
	for name, tt := range map[string]struct {
		file []byte
		want Origin
	}{
		"a backup":         {backup, Sealed},
		"an edited backup": {edited, Unsealed},
		"a salvage":        {slices.Concat(pages, []byte(UnsealedTrailer)), Unsealed},
		"a database":       {pages, Unknown},
		"unused pages":     {slices.Concat(pages, pages), Unknown},
	} {
		got, err := CopyOrigin(io.Discard, bytes.NewReader(tt.file))
		assert.NoError(t, err, name)
		assert.Equal(t, tt.want, got, name)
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

func TestMalformedDatabaseIsRefused(t *testing.T) {
	pages, backup := twoPages(t)
	for want, input := range map[string][]byte{
		"is empty":               nil,
		"not a database in":      slices.Concat([]byte("x"), pages[1:]),
		"in WAL mode":            slices.Concat(pages[:atVersions], []byte{2, 2}, pages[atVersions+2:]),
		"ends after 1000":        pages[:1000],
		"trailer is overwritten": slices.Concat(pages, make([]byte, len(backup)-len(pages))),
		"header of the database": slices.Concat(pages[:atPageSize], []byte{1}, pages[atPageSize+1:]),
	} {
		_, err := Copy(io.Discard, bytes.NewReader(input))
		assert.ErrorContains(t, err, want)
	}
	assert.ErrorIs(t, Seal(io.Discard, func(io.Writer) error { return nil }), errNoDatabase)
}

func TestDatabaseWithAJournalIsRefused(t *testing.T) {
	for name, tt := range map[string]struct {
		add     func(path string) error
		refused bool
	}{
		"in use":     {func(path string) error { return os.WriteFile(path+"-wal", []byte{1}, 0o600) }, true},
		"not in use": {func(path string) error { return os.WriteFile(path+"-journal", []byte{0}, 0o600) }, false},
		"unreadable": {func(path string) error { return os.Mkdir(path+"-journal", 0o700) }, true},
	} {
		path := filepath.Join(t.TempDir(), "db")
		require.NoError(t, tt.add(path))
		assert.Equal(t, tt.refused, requireAlone(path) != nil, name)
	}
}

func TestBackupOfADivergedMemberIsMarked(t *testing.T) {
	pages, _ := twoPages(t)
	var backup, got bytes.Buffer
	require.NoError(t, SealDiverged(&backup, func(w io.Writer) error { _, err := w.Write(pages); return err }))
	require.Equal(t, "raftsqlD\x00\x00\x00\x00Z\xd5\x1b>", string(backup.Bytes()[len(pages):]), "the stored format")
	sealed, err := Copy(&got, bytes.NewReader(backup.Bytes()))
	require.ErrorIs(t, err, ErrDiverged)
	assert.True(t, sealed)
	assert.Equal(t, pages, got.Bytes())

	backup.Bytes()[len(pages)-1]++
	_, err = Copy(io.Discard, &backup)
	assert.ErrorContains(t, err, "corrupt")
}
