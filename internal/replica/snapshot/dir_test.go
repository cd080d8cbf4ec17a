package snapshot

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftlog/memfs"
	"github.com/raft/raft/raftpb"
)

// savedIn saves a snapshot of three blocks of state.
func savedIn(t *testing.T, d *Dir, info base.SnapshotInfo) *base.SnapshotInfo {
	info.Members = testMembers
	saved, err := d.Save(&info, writeBody(bytes.Repeat([]byte("x"), 3*snapshotBlock)))
	require.NoError(t, err)
	return saved
}

func requireFiles(t *testing.T, d *Dir, want ...string) {
	t.Helper()
	names, err := d.List("")
	require.NoError(t, err)
	require.Equal(t, want, names)
}

func TestSnapshotRestoreFails(t *testing.T) {
	ignore := func(io.Reader) error { return nil }
	for name, tt := range map[string]struct {
		damaged       bool
		restore       func(io.Reader) error
		stopped, want error
	}{
		"damage that the machine does not read": {damaged: true, restore: ignore, want: base.ErrSnapshotCorrupt},
		"damage that the machine ignores": {damaged: true, want: base.ErrSnapshotCorrupt,
			restore: func(r io.Reader) error { _, _ = io.ReadAll(r); return nil }},
		"an error of the machine after it has read all": {want: errSnapshotDisk,
			restore: func(r io.Reader) error { _, _ = io.ReadAll(r); return errSnapshotDisk }},
		"an error of the machine": {restore: func(io.Reader) error { return errSnapshotDisk }, want: errSnapshotDisk},
		"the member has ended":    {restore: ignore, stopped: context.Canceled, want: context.Canceled},
	} {
		fs := memfs.New()
		d := DirAt(fs, "snapshots", 7)
		info := savedIn(t, d, base.SnapshotInfo{Index: 9, Term: 3})
		if tt.damaged {
			fs.Flip(d.Name(9, 3), info.Size-100, 1)
		}
		assert.ErrorIs(t, d.Restore(func() error { return tt.stopped }, info, tt.restore), tt.want, name)
	}
}

func TestSnapshotOtherThanWantedIsDeleted(t *testing.T) {
	for name, tt := range map[string]struct {
		group uint64
		info  base.SnapshotInfo
	}{
		"another group": {8, base.SnapshotInfo{Index: 9, Term: 3}},
		"another index": {7, base.SnapshotInfo{Index: 8, Term: 3}},
		"another term":  {7, base.SnapshotInfo{Index: 9, Term: 2}},
		"no state":      {7, base.SnapshotInfo{Index: 9, Term: 3, Stateless: true}},
	} {
		fs := memfs.New()
		source, d := DirAt(fs, "source", tt.group), DirAt(fs, "snapshots", 7)
		savedIn(t, source, tt.info)
		partial := d.Name(9, 3) + PartialSuffix
		require.NoError(t, fs.Rename(source.Name(tt.info.Index, tt.info.Term), partial))
		_, err := d.Accept(partial, &base.SnapshotInfo{Index: 9, Term: 3})
		require.ErrorIs(t, err, base.ErrSnapshotCorrupt, name)
		requireFiles(t, d)
	}
}

// The file that is being written stays while the member runs, and goes at the next start.
func TestSnapshotUnfinishedFileIsRemovedAtRestart(t *testing.T) {
	fs := memfs.New()
	d := DirAt(fs, "snapshots", 7)
	newest := savedIn(t, d, base.SnapshotInfo{Index: 9, Term: 3})
	unfinished, oldPart, newPart := d.Name(5, 3)+unfinishedSuffix, d.Name(6, 3)+PartialSuffix, d.Name(12, 3)+PartialSuffix
	for _, name := range []string{unfinished, oldPart, newPart} {
		_, err := fs.Open(name, true)
		require.NoError(t, err)
	}
	require.NoError(t, d.KeepOnly(nil))
	require.NoError(t, d.KeepOnly([]*base.SnapshotInfo{newest}))
	requireFiles(t, d, unfinished, d.Name(9, 3), newPart)
	d, err := OpenDir(fs, "snapshots", 7)
	require.NoError(t, err)
	requireFiles(t, d, d.Name(9, 3), newPart)
}

func TestSnapshotAttributesOfMacOSAreIgnored(t *testing.T) {
	fs := memfs.New()
	d := DirAt(fs, "snapshots", 7)
	savedIn(t, d, base.SnapshotInfo{Index: 9, Term: 3})
	empty := d.Name(12, 3)
	for _, name := range []string{filepath.Join("snapshots", "._"+filepath.Base(d.Name(9, 3))), empty} {
		_, err := fs.Open(name, true)
		require.NoError(t, err)
	}
	names, err := d.List(Suffix)
	require.NoError(t, err)
	assert.Equal(t, []string{d.Name(9, 3), empty}, names, "a corrupt snapshot must still be found")
}

// Whichever operation fails, Save must say so. Otherwise the member cuts its log.
func TestSnapshotIsSavedOnlyIfEveryOperationSucceeds(t *testing.T) {
	for failing := 1; ; failing++ {
		fs := memfs.New()
		fs.SeparateDirs = true
		var synced []string
		fs.Fault = func(op memfs.Op) error {
			if op.Number == failing {
				return errSnapshotDisk
			} else if op.Kind == memfs.SyncDir {
				synced = append(synced, op.Name)
			}
			return nil
		}
		d := DirAt(fs, Path("data", 7), 7)
		info := base.SnapshotInfo{Index: 9, Term: 3, Members: testMembers}
		if _, err := d.Save(&info, writeBody([]byte("state"))); fs.Ops() < failing {
			require.NoError(t, err)
			return
		} else {
			require.ErrorIs(t, err, errSnapshotDisk, "operation %d", failing)
		}
		savedIn(t, d, info)
		require.Subset(t, synced, []string{"data", filepath.Dir(d.path), d.path}, "operation %d", failing)
		fs.PowerFailure(nil, 0)
		_, err := d.check(d.Name(9, 3))
		require.NoError(t, err, "operation %d", failing)
	}
}

// The log has the entries 1 to 4 of term 3, or the end of them.
func TestSnapshotsThatFitTheLog(t *testing.T) {
	for name, tt := range map[string]struct {
		compacted uint64
		saved     []base.SnapshotInfo
		usable    []uint64
	}{
		"none, and the whole log": {},
		"none, and a cut log":     {compacted: 1},
		"the oldest first":        {2, []base.SnapshotInfo{{Index: 2, Term: 3}, {Index: 4, Term: 3}}, []uint64{2, 4}},
		"before the log":          {2, []base.SnapshotInfo{{Index: 1, Term: 3}}, nil},
		"after the log":           {0, []base.SnapshotInfo{{Index: 5, Term: 3}}, nil},
		"of another term":         {0, []base.SnapshotInfo{{Index: 4, Term: 4}}, nil},
	} {
		fs := memfs.New()
		log, err := raftlog.Open("log", raftlog.Options{FS: fs, Synchronous: true})
		require.NoError(t, err)
		var save, compact raftlog.Batch
		entries := []*raftpb.Entry{{Index: 1, Term: 3}, {Index: 2, Term: 3}, {Index: 3, Term: 3}, {Index: 4, Term: 3}}
		require.NoError(t, save.Save(log.Group(7), nil, entries, &raftpb.HardState{Term: 3, Commit: 2}))
		require.NoError(t, log.Write(&save))
		if tt.compacted > 0 {
			require.NoError(t, compact.Compact(log.Group(7), tt.compacted))
			require.NoError(t, log.Write(&compact))
		}
		d := DirAt(fs, "snapshots", 7)
		for _, info := range tt.saved {
			savedIn(t, d, info)
		}
		infos, err := d.Usable(slog.New(slog.DiscardHandler), log.Group(7))
		assert.Equal(t, tt.compacted > 0 && tt.usable == nil, err != nil, "%s: %v", name, err)
		var usable []uint64
		for _, info := range infos {
			usable = append(usable, info.Index)
		}
		assert.Equal(t, tt.usable, usable, name)
		d.RemoveUninstalled(log.Group(7))
		left, err := d.List(Suffix)
		require.NoError(t, err)
		assert.Len(t, left, len(usable), name)
		require.NoError(t, log.Close())
	}
}

// countingFS counts its open files.
type countingFS struct {
	raftlog.FS
	open atomic.Int64
}

func (c *countingFS) Open(name string, create bool) (raftlog.File, error) {
	f, err := c.FS.Open(name, create)
	if err != nil {
		return nil, err
	}
	c.open.Add(1)
	return countedFile{f, c}, nil
}

type countedFile struct {
	raftlog.File
	fs *countingFS
}

func (f countedFile) Close() error {
	f.fs.open.Add(-1)
	return f.File.Close()
}

// A file that stays open keeps its room on the disk after it is deleted.
func TestSnapshotFilesAreClosed(t *testing.T) {
	fs := &countingFS{FS: memfs.New()}
	t.Cleanup(func() { assert.Zero(t, fs.open.Load()) }) // runs after the senders have ended
	source, d := DirAt(fs, "source", 7), DirAt(fs, "snapshots", 7)
	info := savedIn(t, source, base.SnapshotInfo{Index: 9, Term: 3})
	_, err := d.Save(info, func(io.Writer) error { return errSnapshotDisk })
	require.Error(t, err)

	stale, err := fs.FS.Open(d.Name(9, 3)+PartialSuffix, true)
	require.NoError(t, err)
	_, err = stale.WriteAt(make([]byte, 2*info.Size), 0)
	require.NoError(t, err)
	dial, _ := serveSnapshots(t, source, 1<<20)
	received, err := d.Fetch(t.Context(), info, 1, dial, slog.New(slog.DiscardHandler))
	require.NoError(t, err)
	require.Equal(t, info.Size, received.Size, "nothing of the earlier part is left")
	require.NoError(t, d.Restore(t.Context().Err, info, func(io.Reader) error { return nil }))
}

func TestSnapshotKeepsNothingOfAFailedAttempt(t *testing.T) {
	files := memfs.New()
	d, info := DirAt(files, "s", 0), &base.SnapshotInfo{Index: 5, Term: 1, Members: testMembers}
	left, err := d.create(d.Name(info.Index, info.Term) + unfinishedSuffix)
	require.NoError(t, err)
	_, err = left.WriteAt(make([]byte, 10_000), 0)
	require.NoError(t, err)
	require.NoError(t, left.Close())
	empty := func(io.Writer) error { return nil }
	_, err = d.SaveAtOnce(info, empty)
	require.ErrorIs(t, err, errLeftOver)
	_, err = d.SaveAtOnce(info, empty)
	assert.NoError(t, err)
}
