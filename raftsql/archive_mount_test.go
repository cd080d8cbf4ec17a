package raftsql_test

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftsql"
	"github.com/raft/raft/raftsql/archive"
	"github.com/raft/raft/raftsql/sqltest"
)

// mount imitates a mount point by a link, which leads to a shared directory or to a local one.
type mount struct{ path, shared, local string }

func newMount(t *testing.T, shared string) mount {
	m := mount{path: filepath.Join(t.TempDir(), "mnt"), shared: shared, local: t.TempDir()}
	if err := os.Symlink(shared, m.path); err != nil {
		t.Skip(err)
	}
	return m
}

func (m mount) show(t *testing.T, dir string) {
	require.NoError(t, os.Remove(m.path))
	require.NoError(t, os.Symlink(dir, m.path))
}

func (m mount) requireNothingLocal(t *testing.T) {
	found, err := os.ReadDir(m.local)
	require.NoError(t, err)
	require.Empty(t, found)
}

func archiveTo(t *testing.T, c *sqltest.Cluster, mounts []mount) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	for i, m := range mounts {
		running.Go(func() { _ = archive.Run(ctx, c.DB(uint64(i+1)), archive.Dir(m.path), archive.Options{}) })
	}
	stop = func() { cancel(); running.Wait() }
	t.Cleanup(stop)
	return stop
}

func TestArchiveWaitsForItsMount(t *testing.T) {
	for name, tt := range map[string]struct {
		missing               int // on the first members
		restart, idle, former bool
	}{
		"never missing":          {},
		"an archive of 0.14":     {restart: true, former: true},
		"missing at the start":   {missing: 3, restart: true},
		"missing after upgrades": {missing: 3, restart: true, former: true},
		"vanishes":               {missing: 3},
		"vanishes while idle":    {missing: 3, idle: true},
		"vanishes on one server": {missing: 1},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				shared, c := t.TempDir(), sqltest.NewCluster(t, 3, raftsql.New(notes), quiet)
				require.NoError(t, archive.Init(shared))
				mounts := []mount{newMount(t, shared), newMount(t, shared), newMount(t, shared)}
				stop, marker := archiveTo(t, c, mounts), filepath.Join(shared, ".raftsql-archive")
				run(t, c.DB(1).SQL(), addNote, "one")
				time.Sleep(10 * time.Second)
				if tt.restart {
					stop()
				}
				if tt.former {
					require.NoError(t, os.Remove(marker))
					require.Equal(t, "one", bodiesAt(t, archive.Dir(shared), time.Time{}))
					require.NoFileExists(t, marker, "a reader writes nothing")
				}
				for _, m := range mounts[:tt.missing] {
					m.show(t, m.local)
				}
				if tt.restart {
					archiveTo(t, c, mounts)
				}
				if !tt.idle {
					run(t, c.DB(1).SQL(), "UPDATE notes SET body = 'two'")
				}
				time.Sleep(75 * time.Second)
				for i, m := range mounts[:tt.missing] {
					require.Regexp(t, "behind.*there is no archive in .*mounted", c.DB(uint64(i+1)).Member().Status().Notice)
					m.requireNothingLocal(t)
					m.show(t, shared)
				}
				run(t, c.DB(1).SQL(), "UPDATE notes SET body = 'three'")
				time.Sleep(20 * time.Second)
				for id := uint64(1); id <= 3; id++ {
					require.Equal(t, "The archive is up to date", c.DB(id).Member().Status().Notice)
				}
				require.Equal(t, "three", bodiesAt(t, archive.Dir(shared), time.Time{}))
				starts, _ := filepath.Glob(filepath.Join(shared, "*/*/*/*.start"))
				require.Len(t, starts, 1, "the archive has a gap, or a second chain")
				require.FileExists(t, marker)
			})
		})
	}
}

func TestArchiveBeginsAfterInit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path, c := filepath.Join(t.TempDir(), "new", "archive"), sqltest.NewCluster(t, 3, raftsql.New(oneNote), quiet)
		archiveTo(t, c, []mount{{path: path}, {path: path}, {path: path}})
		time.Sleep(10 * time.Second)
		require.Contains(t, c.DB(1).Member().Status().Notice, "raftsql archive init")
		require.NoDirExists(t, filepath.Dir(path))
		for range 2 {
			require.NoError(t, archive.Init(path))
			time.Sleep(10 * time.Second)
			require.Equal(t, "own", bodiesAt(t, archive.Dir(path), time.Time{}))
		}
	})
}

// readingCalls calls a function, and has no content.
type readingCalls func()

func (f readingCalls) Read([]byte) (int, error) {
	f()
	return 0, io.EOF
}

func TestArchiveMountVanishesDuringACall(t *testing.T) {
	m := newMount(t, t.TempDir())
	require.NoError(t, archive.Init(m.shared))
	s, ctx := archive.Dir(m.path), t.Context()
	for _, name := range []string{"1/a", "2/a"} {
		require.NoError(t, s.Put(ctx, name, strings.NewReader(name)))
	}
	var last error
	for _, last = range s.List(ctx, "") {
		m.show(t, m.local)
	}
	require.ErrorContains(t, last, "no archive")
	_, err := s.Get(ctx, "1/a")
	require.ErrorContains(t, err, "no archive")
	require.NotErrorIs(t, err, os.ErrNotExist, "the object is not lost")

	m.show(t, m.shared)
	require.ErrorContains(t, s.Put(ctx, "3/a", readingCalls(func() { m.show(t, m.local) })), "no archive")
	m.requireNothingLocal(t)

	require.NoError(t, os.MkdirAll(filepath.Join(m.local, "000001-abc/0000000000/000"), 0o700))
	require.ErrorContains(t, s.Put(ctx, "3/a", strings.NewReader("")), "no archive", "empty directories are no chain")
}
