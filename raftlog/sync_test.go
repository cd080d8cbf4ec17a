package raftlog

import (
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftpb"
)

func TestSyncInBackground(t *testing.T) {
	var writers sync.WaitGroup
	for range 20 {
		writers.Go(func() {
			f, err := os.Create(filepath.Join(t.TempDir(), "file"))
			assert.NoError(t, err)
			for range 10 {
				_, err := f.WriteString("some data")
				assert.NoError(t, err)
				assert.NoError(t, syncInBackground(f))
			}
			assert.NoError(t, f.Close())
			assert.Error(t, syncInBackground(f))
		})
	}
	writers.Wait()
}

type countingFS struct {
	FS
	count *int
}

type countingFile struct {
	File
	count *int
}

func (c countingFS) Open(name string, create bool) (File, error) {
	f, err := c.FS.Open(name, create)
	return countingFile{File: f, count: c.count}, err
}

func (f countingFile) syncInBackground() error {
	*f.count++
	return syncOnBusyHost(f.File)
}

// A background sync is slower than a direct one, so only writes for several groups use it.
func TestRecordsOfSeveralGroupsAreSyncedInTheBackground(t *testing.T) {
	count := 0
	log, err := Open(t.TempDir(), Options{FS: countingFS{FS: OS(), count: &count}, Logger: slog.New(slog.DiscardHandler), Synchronous: true})
	require.NoError(t, err)
	for _, tt := range []struct {
		batches [][]uint64 // for each batch, the group of each record
		want    int
	}{
		{[][]uint64{{1}}, 0},
		{[][]uint64{{1, 1}, {1}}, 0},
		{[][]uint64{{1, 2}}, 1},
		{[][]uint64{{1}, {2}}, 1},
	} {
		var batches []*Batch
		for _, groups := range tt.batches {
			b := &Batch{}
			for _, id := range groups {
				require.NoError(t, b.Save(log.Group(id), nil, nil, &raftpb.HardState{Term: 1}))
			}
			batches = append(batches, b)
		}
		count = 0
		require.NoError(t, log.Write(batches...))
		require.Equal(t, tt.want, count, "%v", tt.batches)
	}
	require.NoError(t, log.Close())
}
