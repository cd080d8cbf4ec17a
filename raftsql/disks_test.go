package raftsql_test

import (
	"cmp"
	"context"
	"database/sql"
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replica/disk"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftsql"
	"github.com/raft/raft/raftsql/internal/pages"
	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
)

// This file has clusters on disks of a chosen size.

const (
	mib = 1 << 20
	// A chunk has 256 rows of one page each.
	chunks      = "CREATE TABLE IF NOT EXISTS chunks (id INTEGER PRIMARY KEY, age, body)"
	listChunks  = "SELECT format('%d:%d', id / 256, age) FROM chunks WHERE substr(body, -1) NOT NULL GROUP BY id / 256, age HAVING count(*) = 256"
	countChunks = "SELECT count(*) / 256 FROM chunks"
)

func putChunks(first, count, age int) string {
	return fmt.Sprintf("REPLACE INTO chunks SELECT value, %d, randomblob(3900) FROM generate_series(%d, %d)", age, first*256, (first+count)*256-1)
}

// sizedFS tells package replica how much room there is.
type sizedFS struct {
	raftlog.FS
	space func() (free, size int64)
}

func (s sizedFS) Space(string) (free, size int64) { return s.space() }

// failingFS fails reads with EIO while a flag is set.
type failingFS struct {
	raftlog.FS
	fails *atomic.Bool
}

type truncatable interface {
	raftlog.File
	Truncate(int64) error
}

type failingFile struct {
	truncatable
	fails *atomic.Bool
}

func (s failingFS) Open(name string, create bool) (raftlog.File, error) {
	f, err := s.FS.Open(name, create)
	if err != nil {
		return nil, err
	}
	return failingFile{truncatable: f.(truncatable), fails: s.fails}, nil
}

func (f failingFile) ReadAt(b []byte, at int64) (int, error) {
	if f.fails.Load() {
		return 0, syscall.EIO
	}
	return f.truncatable.ReadAt(b, at)
}

// sizeBelow returns the bytes of a file, or of all files below a directory.
func sizeBelow(files raftlog.FS, path string) (bytes int64) {
	if f, err := files.Open(path, false); err == nil {
		defer f.Close()
		bytes, _ = f.Size()
		return bytes
	}
	names, _ := files.List(path)
	for _, name := range names {
		bytes += sizeBelow(files, filepath.Join(path, name))
	}
	return bytes
}

// sizedCluster has the members 0 to 2 in memory. Each has one disk for all its files.
type sizedCluster struct {
	*rafttest.Network
	t       *testing.T
	members [3]*servant
	disks   [3]faultyDisk
	// unreadable makes all reads of a database fail.
	unreadable [3]atomic.Bool
}

func newSizedCluster(t *testing.T, sizes [3]int64, configure ...func(*replica.Config)) *sizedCluster {
	c := &sizedCluster{Network: rafttest.NewNetwork(t, 3, configure...), t: t}
	for i, size := range sizes {
		d := &c.disks[i]
		d.FS = c.Disk(uint64(i + 1))
		d.Fault, d.Capacity = d.fault, size
		c.SlowDisk(uint64(i+1), usualSync)
	}
	c.start(0, 1, 2)
	run(t, c.members[0].SQL(), chunks)
	return c
}

// leaveRoom resizes a disk that is in use, so that this many bytes are free.
func (c *sizedCluster) leaveRoom(i int, bytes int64) {
	c.disks[i].Capacity = sizeBelow(c.files(i)) + bytes
	c.disks[i].Ops() // takes the lock of the disk, so that the change happens before the next operation
}

func (c *sizedCluster) files(i int) (raftlog.FS, string) { return c.disks[i].FS, c.Dir(uint64(i + 1)) }

func (c *sizedCluster) start(all ...int) {
	for _, i := range all {
		require.NoError(c.t, c.open(i))
	}
}

func (c *sizedCluster) open(i int) error {
	d := &c.disks[i]
	used := func() int64 { return sizeBelow(c.files(i)) }
	space := func() (free, size int64) { return max(0, d.Capacity-used()), d.Capacity }
	return c.Run(uint64(i+1), func(cfg replica.Config) (io.Closer, error) {
		disk.Mount(cfg.Dir, sizedFS{FS: disk.Of(cfg.Dir), space: space})
		files := failingFS{FS: d.FS, fails: &c.unreadable[i]}
		db, err := raftsql.OpenOn(raftsql.New(), c.t.Context(), cfg, pages.Disk{FS: files, Space: space, Used: used})
		c.members[i] = &servant{DB: db}
		return c.members[i], err
	})
}

func (c *sizedCluster) kill(all ...int) {
	for _, i := range all {
		require.NoError(c.t, c.members[i].Member().Err(), "no member ends by itself")
		c.disks[i].off.Store(true)
		c.Crash(uint64(i + 1))
		c.disks[i].off.Store(false)
	}
}

func (c *sizedCluster) try(i int, order, argument string) (string, error) {
	var answer strings.Builder
	err := c.members[i].obey(within(c.t, 20*time.Second), &answer, order, argument)
	return answer.String(), err
}

// servant is a member that takes orders, here or in another process.
type servant struct {
	*raftsql.DB
	reader atomic.Pointer[sql.Tx]
}

func (s *servant) Close() error {
	s.replaceReader(nil)
	return s.DB.Close()
}

func (s *servant) replaceReader(tx *sql.Tx) {
	if former := s.reader.Swap(tx); former != nil {
		_ = former.Rollback() // it has changed nothing
	}
}

func (s *servant) obey(ctx context.Context, w io.Writer, order, argument string) error {
	var from handle = s.SQL()
	switch order {
	case "exec":
		return try(ctx, from, argument)
	case "verify":
		return s.Member().Verify(ctx)
	case "lead":
		return s.Member().Lead(ctx, s.Member().Status().ID)
	case "trouble":
		status := s.Member().Status()
		_, err := fmt.Fprint(w, status.Unready, strings.Join(status.Warnings, "; "))
		return cmp.Or(err, s.Member().Err())
	case "begin-read":
		lasting, cancel := context.WithCancel(context.Background())
		defer context.AfterFunc(ctx, cancel)()
		tx, err := s.SQL().BeginTx(lasting, &sql.TxOptions{ReadOnly: true})
		s.replaceReader(tx)
		return err
	case "end-read":
		defer s.replaceReader(nil)
		from = s.reader.Load()
	}
	rows, err := joined(from.QueryContext(ctx, argument))
	if err == nil {
		_, err = io.WriteString(w, rows)
	}
	return err
}
