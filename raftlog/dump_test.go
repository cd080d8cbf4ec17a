package raftlog_test

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftlog/memfs"
	"github.com/raft/raft/raftpb"
)

// sample writes a record of every kind that callers can write.
func sample(t *testing.T, log *raftlog.Log) {
	conf := &raftpb.ConfState{Voters: []uint64{1, 2}, VotersOutgoing: []uint64{1}, Learners: []uint64{3}, LearnersNext: []uint64{4}}
	g := log.Group(1)
	for _, add := range []func(b *raftlog.Batch) error{
		func(b *raftlog.Batch) error {
			return b.Save(g, nil, []*raftpb.Entry{
				{Index: 1, Term: 1, Type: raftpb.EntryConfChangeV2, Data: []byte("conf")},
				{Index: 2, Term: 2}, {Index: 3, Term: 2, Data: []byte("data")},
			}, &raftpb.HardState{Term: 2, Vote: 1, Commit: 2, Incarnation: 5})
		},
		func(b *raftlog.Batch) error { return b.SetConfState(g, 1, conf) },
		func(b *raftlog.Batch) error { return b.CreateSnapshot(g, 2, conf, []byte("name")) },
		func(b *raftlog.Batch) error { return b.Compact(g, 1) },
		func(b *raftlog.Batch) error {
			alone := &raftpb.ConfState{Voters: []uint64{1}}
			snap := &raftpb.Snapshot{Metadata: &raftpb.SnapshotMetadata{Index: 9, Term: 3, ConfState: alone}}
			return b.Save(log.Group(2), snap, nil, nil)
		},
		func(b *raftlog.Batch) error { return b.Save(log.Group(3), nil, nil, &raftpb.HardState{Term: 1}) },
		func(b *raftlog.Batch) error { b.Remove(log.Group(3)); return nil },
		func(b *raftlog.Batch) error { return b.SetNote(log.Group(2), []byte("note")) },
	} {
		require.NoError(t, write(log, add))
	}
}

func TestDump(t *testing.T) {
	fs, log := newLog(t)
	sample(t, log)
	var text strings.Builder
	require.NoError(t, raftlog.Dump(&text, dir, options(fs)))
	name := filepath.Join(dir, "0000000001.log")
	require.Equal(t, name+`: log 0000000000000001
      4112  group 1: entries 1 to 1 of term 1, 15 bytes
      4127  group 1: entries 2 to 3 of term 2, 16 bytes
      4143  group 1: hard state term 2, vote 1, commit 2, incarnation 5
      4168  group 1: configuration after 1: voters [1 2], outgoing [1], learners [3], next learners [4]
      4208  group 1: snapshot at 2 of term 2, voters [1 2], outgoing [1], learners [3], next learners [4], 4 bytes of data
      4256  group 1: compact up to 1 of term 1
      4280  group 2: install at 9 of term 3, voters [1], 0 bytes of data
      4312  group 3: hard state term 1, vote 0, commit 0, incarnation 0
      4336  group 3: remove
      4360  group 2: note of 4 bytes
      4368  end
`, text.String())

	fs.Flip(name, 4200, 1)
	text.Reset()
	require.ErrorIs(t, raftlog.Dump(&text, dir, options(fs)), raftlog.ErrDamaged)
	require.Contains(t, text.String(), "      4192  DAMAGED: invalid data here; the next frame begins at offset 4240\n      4256  group 1: compact")
	require.ErrorIs(t, raftlog.Dump(&text, "elsewhere", options(fs)), raftlog.ErrNotLog)
}

// slowReader receives the text of a dump. When the first line arrives, it calls the function in its
// field. The test uses this call to make the log stop using its first files.
type slowReader struct {
	strings.Builder
	meanwhile func()
}

func (r *slowReader) Write(p []byte) (int, error) {
	if r.meanwhile != nil {
		r.meanwhile()
		r.meanwhile = nil
	}
	return r.Builder.Write(p)
}

func TestDumpOfLogInUse(t *testing.T) {
	fs, log := newLog(t)
	index := 0
	fill := func(entries int) {
		for range entries {
			index++
			require.NoError(t, save(log, 1, entry(index, 10<<10)))
		}
	}
	fill(20)
	text := &slowReader{meanwhile: func() {
		compact(t, log, 1, index)
		fill(20)
	}}
	require.NoError(t, raftlog.Dump(text, dir, options(fs)), "%s", text)
}

// slowFS reads large files in two halves, and calls a function after the first half.
type slowFS struct {
	*memfs.FS
	meanwhile func()
}

type slowFile struct {
	raftlog.File
	fs *slowFS
}

func (s *slowFS) Open(name string, create bool) (raftlog.File, error) {
	f, err := s.FS.Open(name, create)
	return slowFile{File: f, fs: s}, err
}

func (f slowFile) ReadAt(b []byte, offset int64) (int, error) {
	half := len(b) / 2
	n, err := f.File.ReadAt(b[:half], offset)
	if err != nil || half < 4096 {
		return f.File.ReadAt(b, offset)
	}
	f.fs.meanwhile()
	rest, err := f.File.ReadAt(b[half:], offset+int64(half))
	return n + rest, err
}

func TestDumpWhileTheLogIsWritten(t *testing.T) {
	fs, log := newLog(t)
	index := 0
	next := func() {
		index++
		require.NoError(t, save(log, 1, entry(index, 10<<10)))
	}
	next()
	next()
	reads := 0
	slow := &slowFS{FS: fs, meanwhile: func() {
		if reads++; reads == 2 { // Dump's first read only finds out which files are needed
			next()
			next()
		}
	}}
	var text strings.Builder
	require.NoError(t, raftlog.Dump(&text, dir, options(slow)), "%s", &text)
}
