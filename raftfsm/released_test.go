package raftfsm

import (
	"archive/zip"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"slices"
	"testing"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/released"
	"github.com/raft/raft/replica"
)

// journal is an FSM whose state is a line for each entry.
type journal []string

func (j *journal) Apply(entry *raft.Log) any {
	*j = append(*j, fmt.Sprintf("%d %d %d %s", entry.Index, entry.Term, entry.AppendedAt.UnixNano(), entry.Data))
	return nil
}

func (j *journal) Restore(r io.ReadCloser) error { return json.NewDecoder(r).Decode(j) }

func (j journal) Snapshot() (raft.FSMSnapshot, error) { return slices.Clone(j), nil }

func (j journal) Persist(sink raft.SnapshotSink) error { return json.NewEncoder(sink).Encode(j) }

func (journal) Release() {}

// The replay must give each command the index, term and time that the release gave it.
func TestReleasedDirectoryOpens(t *testing.T) {
	released.Each(t, "0.8", func(t *testing.T, r released.Release) {
		archive, err := zip.OpenReader(released.Sample(t, r.Commit+".zip"))
		require.NoError(t, err)
		defer archive.Close()
		dir := t.TempDir()
		require.NoError(t, os.CopyFS(dir, archive))
		cfg := replica.Config{ID: 1, Dir: dir, Members: map[uint64]string{1: "127.0.0.1:0"}}
		quiet(&cfg)
		var entries journal
		m, err := replica.Open(t.Context(), cfg, New(&entries))
		require.NoError(t, err)
		defer m.Close()

		want := released.Expected[journal](t, r)
		require.NoError(t, m.Read(t.Context(), func(*Machine) { assert.Equal(t, want, entries) }))
		assert.NotZero(t, m.Status().Snapshot)
		_, err = m.Do(t.Context(), NewCommand([]byte("new")))
		require.NoError(t, err)
		assert.Len(t, entries, len(want)+1)
	})
}
