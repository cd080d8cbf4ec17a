package snapshot

import (
	"bytes"
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftlog/memfs"
)

func backupOf(t *testing.T, state []byte) []byte {
	var b bytes.Buffer
	require.NoError(t, WriteBackup(&b, Backup{Index: 7}, writeBody(state)))
	return b.Bytes()
}

func TestLacksStateUntilTheHeaderEnds(t *testing.T) {
	backup := backupOf(t, []byte("state"))
	headerEnd := bytes.LastIndex(backup, []byte("state")) - blockHeader
	for n := len(backupMagic); n <= len(backup); n++ {
		require.Equal(t, n <= headerEnd, LacksState(backup[:n]), n)
	}
	require.False(t, LacksState([]byte("SQLite format 3")))
}

// A backup is read whole, or refused. Other input passes unchanged, but only as a raw snapshot.
func FuzzBackup(f *testing.F) {
	var good bytes.Buffer
	require.NoError(f, WriteBackup(&good, Backup{Index: 7}, func(w io.Writer) error { _, err := io.WriteString(w, "state"); return err }))
	f.Add(good.Bytes())
	f.Add([]byte("a bare state"))
	f.Fuzz(func(t *testing.T, data []byte) {
		var state bytes.Buffer
		switch about, err := ReadBackupOrRaw(&state, bytes.NewReader(data)); {
		case err != nil:
			require.NotEqual(t, good.Bytes(), data)
		case about == nil:
			require.Equal(t, data, state.Bytes())
			require.False(t, bytes.HasPrefix(data, []byte(backupMagic)))
			_, err := ReadBackup(io.Discard, bytes.NewReader(data))
			require.ErrorIs(t, err, ErrNoBackup)
		default:
			_, err := ReadBackup(io.Discard, bytes.NewReader(data[:len(data)-1]))
			require.ErrorIs(t, err, ErrBackupDamaged)
		}
	})
}

func TestSpoolNoticesDamage(t *testing.T) {
	s, err := DirAt(memfs.New(), "snapshots/0", 0).NewSpool()
	require.NoError(t, err)
	_, err = io.WriteString(s, "state")
	require.NoError(t, err)
	_, err = io.ReadAll(s.Open())
	require.NoError(t, err)
	_, err = s.file.WriteAt([]byte("l"), 1)
	require.NoError(t, err)
	_, err = io.ReadAll(s.Open())
	require.ErrorContains(t, err, "corrupted")
}

func TestMalformedBackupIsRefused(t *testing.T) {
	var stateless bytes.Buffer
	w, err := newSnapshotWriter(&stateless, snapshotMagic, &snapshotHeader{Stateless: true})
	require.NoError(t, err)
	require.NoError(t, w.finish())
	for want, input := range map[string]string{
		"the file is empty":     "",
		"the file is truncated": backupMagic[:3],
		"a newer version":       "rbackup2, in another format",
		"holds no state":        stateless.String(),
		"further bytes":         string(backupOf(t, []byte("state"))) + "x",
	} {
		_, err := ReadBackup(io.Discard, strings.NewReader(input))
		require.ErrorContains(t, err, want)
	}
}

// Such a backup must pass neither as a raw snapshot, nor as one of the other kind.
func TestBackupWithOneWrongByteInItsMagicIsRefused(t *testing.T) {
	for _, diverged := range []bool{false, true} {
		var backup bytes.Buffer
		require.NoError(t, WriteBackup(&backup, Backup{Index: 7, Diverged: diverged}, writeBody([]byte("state"))))
		for at, right := range backup.Bytes()[:len(backupMagic)] {
			for _, b := range []byte{backupMagic[at], divergedMagic[at], 'x'} {
				input := bytes.Clone(backup.Bytes())
				input[at] = b
				about, err := ReadBackupOrRaw(io.Discard, bytes.NewReader(input))
				if b == right {
					require.NoError(t, err)
					require.Equal(t, diverged, about.Diverged)
				} else {
					require.ErrorIs(t, err, ErrBackupDamaged, "%q", input[:len(backupMagic)])
				}
			}
		}
	}
}

func TestBackupWithAnUnreadableHeaderIsNotWritten(t *testing.T) {
	require.ErrorContains(t, WriteBackup(io.Discard, Backup{Cluster: strings.Repeat("x", maxHeader)}, writeBody(nil)), "header")
}
