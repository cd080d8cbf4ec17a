package raftfsm

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
)

// fileCopier is Persistent. Like a copy of a database file, its snapshot changes with each Commit.
type fileCopier struct {
	*Machine
	store *store
	db    *database
}

func newFileCopier(db *database) fileCopier {
	s := newStore()
	write := func(sink raft.SnapshotSink) error {
		return json.NewEncoder(sink).Encode(struct {
			contents
			Committed uint64
		}{s.clone(), db.index})
	}
	return fileCopier{New(persisting{s, write}), s, db}
}

func (f fileCopier) Applied() (uint64, error) {
	if f.db.index > 0 {
		f.store.contents = f.db.contents
		f.Resume(f.db.progress)
	}
	return f.db.index, nil
}

func (f fileCopier) Commit(index uint64) error {
	*f.db = database{contents: f.store.clone(), progress: f.Progress(), index: index}
	return nil
}

func (fileCopier) Sync() error { return nil }

func (f fileCopier) state() contents { return f.store.clone() }

type digesting struct{ fileCopier }

func (d digesting) Digest() (func(replica.DigestWriter) error, error) {
	state := d.state()
	return func(w replica.DigestWriter) error { return json.NewEncoder(w).Encode(state) }, nil
}

type copier interface {
	wrapping
	state() contents
}

func TestMoveAfterRestartOfPersistentMember(t *testing.T) {
	for _, tc := range []struct {
		use                 string
		compacted, digester bool
		keepsRunning        bool
		want                error
	}{
		{use: "none"},
		{use: "none", compacted: true, keepsRunning: true},
		{use: "none", compacted: true, digester: true},
		{use: "none", compacted: true, want: errNotNew}, // no fact tells it from a used one
		{use: "command", want: ErrUsed},
		{use: "former command", want: errNotNew},
		{use: "former command", compacted: true, want: errNotNew},
		{use: "former command", compacted: true, digester: true, want: errNotNew},
		{use: "bare restore", want: errNotNew},
	} {
		create := func(db *database) copier {
			if tc.digester {
				return digesting{newFileCopier(db)}
			}
			return newFileCopier(db)
		}
		t.Run(fmt.Sprintf("%s,compacted=%v,digester=%v,restart=%v", tc.use, tc.compacted, tc.digester, !tc.keepsRunning), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				old := startHashicorp(t, 0).leader(t)
				old.write(t, "key")
				old.finish(t)
				disks := map[string]*database{}
				c := rafttest.NewCluster(t, 3, func(dir string) copier {
					if disks[dir] == nil {
						disks[dir] = &database{}
					}
					return create(disks[dir])
				}, quiet)
				m := c.Member(1)
				require.NoError(t, m.Lead(t.Context(), 2)) // so the restart adds no entry
				switch tc.use {
				case "command", "former command":
					_, err := m.Do(t.Context(), Command{Data: []byte("key=used"), Former: tc.use == "former command"})
					require.NoError(t, err)
				case "bare restore":
					require.NoError(t, m.RestoreRaw(t.Context(), strings.NewReader(`{"Values":{"key":"used"}}`), create(&database{})))
				}
				if tc.compacted {
					for _, leader := range []uint64{3, 2} {
						require.NoError(t, m.Lead(t.Context(), leader))
						require.NoError(t, m.Snapshot(t.Context()))
					}
					time.Sleep(time.Second)
					require.Greater(t, m.Status().FirstIndex, uint64(1))
				}
				var want, got contents
				require.NoError(t, m.Read(t.Context(), func(f copier) { want = f.state() }))
				if !tc.keepsRunning {
					require.NoError(t, c.Stop(1))
					m = c.Start(1)
				}

				require.ErrorIs(t, Move(t.Context(), m, old.snapshots, old.end(), create(&database{})), tc.want)
				if tc.want == nil {
					want = old.store.clone()
				}
				require.NoError(t, m.Read(t.Context(), func(f copier) { got = f.state() }))
				require.Equal(t, want, got)
			})
		})
	}
}
