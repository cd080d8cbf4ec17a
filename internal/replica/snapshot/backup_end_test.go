package snapshot

import (
	"bytes"
	"encoding/binary"
	"io"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func backupOf(t *testing.T, state []byte) []byte {
	var b bytes.Buffer
	require.NoError(t, WriteBackup(&b, Backup{Index: 7}, func(w io.Writer) error { _, err := w.Write(state); return err }))
	return b.Bytes()
}

// earlierBackupOf returns a backup as commit 127d18f5 writes it: without padding, and with a whole last block.
func earlierBackupOf(t *testing.T, state []byte) []byte {
	var b bytes.Buffer
	s, err := newSnapshotWriter(&b, snapshotMagic, &snapshotHeader{Index: 7})
	require.NoError(t, err)
	_, err = s.Write(state)
	require.NoError(t, err)
	require.NoError(t, s.finish())
	copy(b.Bytes(), backupMagic)
	return b.Bytes()
}

func TestBackupWithoutItsBeginningIsNoBareState(t *testing.T) {
	overwritten := func(n int, with byte) func([]byte) []byte {
		return func(b []byte) []byte { return slices.Concat(bytes.Repeat([]byte{with}, n), b[n:]) }
	}
	for name, tt := range map[string]struct {
		damage func([]byte) []byte
		// earlier is the smallest state with which a backup of commit 127d18f5 is refused, too.
		earlier int
	}{
		"magic overwritten":   {overwritten(8, 'x'), 0},
		"first byte cut off":  {func(b []byte) []byte { return b[1:] }, 0},
		"text in front":       {func(b []byte) []byte { return slices.Concat([]byte("Welcome\n"), b) }, 0},
		"small sector zeroed": {overwritten(smallSector, 0), largeSector},
		"large sector zeroed": {overwritten(largeSector, 0), largeSector},
		"sector overwritten":  {overwritten(largeSector, 0xff), snapshotBlock + 1},
		"sector cut off":      {func(b []byte) []byte { return b[largeSector:] }, snapshotBlock + 1},
		"half cut off":        {func(b []byte) []byte { return b[len(b)/2:] }, 10 * snapshotBlock},
	} {
		for _, size := range []int{1, 2, largeSector, snapshotBlock, snapshotBlock + 1, 10 * snapshotBlock} {
			state := bytes.Repeat([]byte("a"), size)
			backups := [][]byte{backupOf(t, state)}
			if size >= tt.earlier {
				backups = append(backups, earlierBackupOf(t, state))
			}
			for i, backup := range backups {
				var read bytes.Buffer
				_, err := ReadBackup(&read, bytes.NewReader(backup))
				require.NoError(t, err)
				require.Equal(t, state, read.Bytes())
				_, err = ReadBackup(io.Discard, bytes.NewReader(tt.damage(backup)))
				require.ErrorIs(t, err, ErrBackupDamaged, "%s, %d bytes, backup %d", name, size, i)
			}
		}
	}
}

func TestBackupIsNotSeenInBareStates(t *testing.T) {
	random := make([]byte, 5*tailSize)
	_, _ = rand.NewChaCha8([32]byte{}).Read(random)
	sector := make([]byte, smallSector)
	for name, state := range map[string][]byte{
		"one zero":                   {0},
		"zeros":                      make([]byte, largeSector),
		"random bytes":               random,
		"random bytes after zeros":   slices.Concat(sector, random[:1000]),
		"a counter after zeros":      binary.BigEndian.AppendUint64(sector, 1000),
		"a time at the end":          binary.BigEndian.AppendUint64([]byte("state"), 1_800_000_000),
		"a list that ends with zero": slices.Concat(binary.LittleEndian.AppendUint64(nil, 3), []byte("abc"), make([]byte, 8)),
		"a backup within":            slices.Concat([]byte("name"), backupOf(t, random), sector),
	} {
		var read bytes.Buffer
		about, err := ReadBackup(&read, bytes.NewReader(state))
		require.NoError(t, err, name)
		require.Nil(t, about, name)
		require.Equal(t, state, read.Bytes(), name)
	}
}
