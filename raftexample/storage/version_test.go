package storage

import (
	"errors"
	"strings"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/atomicfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/raftexample/internal/must"
)

// version1 and version2 return a disk in version 1 or 2 of the format. An earlier program wrote the
// disk, and was killed before it had flushed everything. So a part of the Raft log is in Pebble's
// tables, and the rest in Pebble's write-ahead log.
func version1(t *testing.T) *vfs.MemFS { return diskOf(t, "testdata/version1") }
func version2(t *testing.T) *vfs.MemFS { return diskOf(t, "testdata/version2") }

func diskOf(t *testing.T, dir string) *vfs.MemFS {
	t.Helper()
	mem := vfs.NewCrashableMem()
	require.NoError(t, createDirectories(mem, "/data/member"))
	require.True(t, must.Do(vfs.Clone(vfs.Default, mem, dir, "/data/member", vfs.CloneSync)))
	return mem
}

// The contents of the disks in testdata, as earlier versions of this program reported them.
const (
	version1State = `start 2/1, last 10, term 4, vote 1
3/1 3 "3/1"
4/1 3 "4/1"
5/2 3 "5/2"
6/2 3 "6/2"
7/3 3 "7/3"
8/3 3 "8/3"
9/3 3 "9/3"
10/4 4 "10/4"
commit 6
applied 5, conf [1 2 3]
"key 1" = 7 "value 1"
"key 2" = 7 "value 2"
"key 3" = 7 "value 3"
"key 4" = 7 "value 4"
"key 5" = 7 "value 5"
`
	version2State = `start 2/1, last 10, term 3, vote 1
3/1 3 "3/1"
4/1 3 "4/1"
5/1 3 "5/1"
6/3 3 "6/3"
7/3 3 "7/3"
8/3 3 "8/3"
9/3 3 "9/3"
10/3 4 "10/3"
commit 4
applied 5, conf [1 2 3]
"key 1" = 7 "value 1"
"key 2" = 7 "value 2"
"key 3" = 7 "value 3"
"key 4" = 7 "value 4"
"key 5" = 7 "value 5"
`
)

// upgraded returns operations that a member performs after its upgrade.
func upgraded() []op {
	return []op{
		saveOp(ready(nil, 4, 7)),
		applyOp(6, 7),
		compactOp(4),
		saveOp(ready(entriesOf(9, 5, 5, 5), 5, 7)),
		saveOp(ready(entriesOf(12, 5), 5, 8)),
		applyOp(8, 9),
		compactOp(9),
		installOp(20, 6, entriesOf(21, 6)...),
	}
}

func TestUpgradeOldVersions(t *testing.T) {
	for _, c := range []struct {
		name, state string
		disk        func(*testing.T) *vfs.MemFS
	}{{"version 1", version1State, version1}, {"version 2", version2State, version2}} {
		t.Run(c.name, func(t *testing.T) {
			mem := c.disk(t)
			for range 2 {
				s := mustOpen(t, testOptions(mem))
				require.Equal(t, c.state, must.Do(fingerprint(s)))
				require.NoError(t, s.Close())
			}
			s := mustOpen(t, testOptions(mem))
			iter, err := s.db.NewIter(&pebble.IterOptions{LowerBound: []byte{prefixLog}, UpperBound: []byte{prefixLog + 1}})
			require.NoError(t, err)
			require.False(t, iter.First(), "the database has no log entries any more")
			require.NoError(t, iter.Close())
			for _, o := range upgraded() {
				require.NoError(t, o.run(s), o.name)
			}
			state := must.Do(fingerprint(s))
			require.NoError(t, s.Close())
			require.Equal(t, state, must.Do(fingerprint(mustOpen(t, testOptions(mem)))))
		})
	}
}

// The upgrade must preserve the first index of an empty log. That index is 1 if nothing was ever
// saved, and higher if all entries were compacted.
func TestUpgradeEmptyLog(t *testing.T) {
	for name, f := range map[string]former{
		"new":       {},
		"compacted": {start: 5, startTerm: 2, applied: applied{index: 5, term: 2, gen: 1, conf: threeVoters}, hard: hardState(2, 1, 5)},
	} {
		t.Run(name, func(t *testing.T) {
			s := mustOpen(t, testOptions(f.disk(t, 2, nil)))
			require.Equal(t, name == "new", s.IsNew())
			first := must.Do(s.FirstIndex())
			require.Equal(t, f.start+1, first)
			require.Equal(t, f.startTerm, must.Do(s.Term(f.start)))
			require.NoError(t, s.Save(ready(entriesOf(first, 3), 3, f.start)))
		})
	}
}

// A long log is copied with several writes.
func TestUpgradeLongLog(t *testing.T) {
	f := former{hard: hardState(1, 1, 0)}
	for i := uint64(1); i <= 300; i++ {
		e := entriesOf(i, 1)
		e[0].Data = make([]byte, copiedBytes/100)
		e[0].Data[0] = byte(i)
		f.entries = append(f.entries, e...)
	}
	s := mustOpen(t, testOptions(f.disk(t, 2, nil)))
	for i := uint64(1); i <= 300; i++ {
		requireSameEntries(t, f.entries[i-1:i], must.Do(s.Entries(i, i+1, 0)))
	}
}

// If the upgrade finds no space to copy the log, the old program must still be able to open the store.
func TestUpgradeOnFullDisk(t *testing.T) {
	mem := version2(t)
	_, err := Open(testOptions(errorfs.Wrap(mem, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if strings.HasSuffix(op.Path, ".new") { // a file of the log
			return syscall.ENOSPC
		}
		return nil
	}))))
	require.ErrorIs(t, err, syscall.ENOSPC)
	require.NotErrorIs(t, err, ErrCorrupt)
	require.NotContains(t, must.Do(mem.List("/data/member")), logDir)
	require.Equal(t, version2State, must.Do(fingerprint(mustOpen(t, testOptions(mem)))))
}

// A store in an unknown format version must not be reported as damaged, even if its records have
// another layout.
func TestVersionUnknown(t *testing.T) {
	version := func(stored uint64) func(*Store) error {
		return func(s *Store) error {
			b := s.db.NewBatch()
			return errors.Join(putNumbers(b, keyIdentity, stored, 1, 2, 3, 4), b.Commit(pebble.NoSync), s.Close())
		}
	}
	for _, c := range []struct {
		name   string
		change func(*Store) error
		want   WrongStoreError
		says   string
	}{
		{"too old", version(0), WrongStoreError{"/data/member", "format version", 0, oldestVersion}, "another version"},
		{"newer", version(formatVersion + 1),
			WrongStoreError{"/data/member", "format version", formatVersion + 1, formatVersion}, "a newer version"},
		{"newer, of Pebble", func(s *Store) error {
			marker, _, err := atomicfs.LocateMarker(s.opts.FS, s.opts.path(databaseDir), "format-version")
			return errors.Join(err, s.Close(), marker.Move("999"), marker.Close())
		}, WrongStoreError{"/data/member/db", "database format version", 999, uint64(pebble.FormatNewest)}, "a newer version"},
	} {
		t.Run(c.name, func(t *testing.T) {
			o := testOptions(vfs.NewMem())
			require.NoError(t, c.change(mustOpen(t, o)))
			_, err := Open(o)
			require.ErrorIs(t, err, ErrWrongStore)
			require.NotErrorIs(t, err, ErrCorrupt)
			var wrong *WrongStoreError
			require.ErrorAs(t, err, &wrong)
			require.Equal(t, c.want, *wrong)
			require.ErrorContains(t, err, "written by "+c.says+" of this program, use that one")
		})
	}
}

// A refused call of Save must not damage the store, even if it is the first call after an upgrade.
func TestSaveRefusedAfterUpgrade(t *testing.T) {
	mem := version1(t)
	s := mustOpen(t, testOptions(mem))
	rd := raft.Ready{Entries: entriesOf(11, 4), HardState: hardState(3, 0, 0)}
	require.ErrorIs(t, s.Save(rd), ErrInvalid)
	require.NoError(t, s.Save(ready(entriesOf(11, 4), 4, 6)))
	require.NoError(t, s.Close())
}
