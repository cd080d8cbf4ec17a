package raftsql_test

import (
	"context"
	"database/sql"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/raftlog/memfs"
	"github.com/raft/raft/raftsql"
	"github.com/raft/raft/raftsql/internal/command"
	"github.com/raft/raft/raftsql/internal/pages"
	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
)

// This file has what the tests with seeds share.

// forSeeds runs a test in virtual time, for n seeds or $RAFTTEST_SEEDS, from $FIRST_SEED on. A seed repeats the choices,
// but not the order of goroutines.
func forSeeds(t *testing.T, n int, test func(*testing.T, uint64)) {
	for _, seed := range tier.Seeds(n) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { synctest.Test(t, func(t *testing.T) { test(t, seed) }) })
	}
}

func quiet(cfg *replica.Config) { cfg.Logger = slog.New(slog.DiscardHandler) }

// story makes the choices of a test, and shows its last calls if it fails.
type story struct {
	*rand.Rand
	t     *testing.T
	lines []string
}

func newStory(t *testing.T, seed uint64) *story {
	s := &story{t: t, Rand: rand.New(rand.NewPCG(seed, 0))}
	t.Cleanup(func() {
		if t.Failed() {
			t.Log("the last calls:\n" + strings.Join(s.lines[max(0, len(s.lines)-25):], "\n"))
		}
	})
	return s
}

func (s *story) tell(what string, err error) {
	s.lines = append(s.lines, fmt.Sprintf("%.300s: %v", what, err))
}

func (s *story) oneOf(choices ...string) string { return choices[s.IntN(len(choices))] }

const usualSync = 3 * time.Millisecond

// faultyCluster has the members 1 to 3, whose pages are on faulty disks, too.
type faultyCluster struct {
	*rafttest.Network
	t     *testing.T
	app   *raftsql.App
	dbs   [4]atomic.Pointer[raftsql.DB]
	disks [4]faultyDisk
}

func newFaultyCluster(t *testing.T, app *raftsql.App, configure ...func(*replica.Config)) *faultyCluster {
	c := &faultyCluster{Network: rafttest.NewNetwork(t, 3, configure...), t: t, app: app}
	for id := uint64(1); id <= 3; id++ {
		c.disks[id].FS = memfs.New()
		c.disks[id].Fault = c.disks[id].fault
		c.SlowDisk(id, usualSync)
		c.start(id)
	}
	return c
}

func (c *faultyCluster) db(id uint64) *raftsql.DB { return c.dbs[id].Load() }

func (c *faultyCluster) start(id uint64) {
	d := &c.disks[id]
	d.off.Store(false)
	c.Disk(id).Fault = d.shortage
	require.NoError(c.t, c.Run(id, func(cfg replica.Config) (io.Closer, error) {
		db, err := raftsql.OpenOn(c.app, c.t.Context(), cfg, pages.Disk{FS: d.FS, Buffer: 16, Wait: d.wait})
		if err == nil {
			c.dbs[id].Store(db)
		}
		return db, err
	}))
}

func (c *faultyCluster) cutPower(id uint64, r *rand.Rand) {
	c.disks[id].off.Store(true)
	c.Crash(id)
	c.disks[id].PowerFailure(r, r.Float64())
}

// faultyDisk is a disk that can be full, or without power, for a while.
type faultyDisk struct {
	*memfs.FS
	full, off atomic.Bool
	// commit, if it is set, returns the time for the next Commit.
	commit atomic.Pointer[func() time.Duration]
}

func (d *faultyDisk) wait() {
	if commit := d.commit.Load(); commit != nil {
		time.Sleep((*commit)())
	}
}

func (d *faultyDisk) fault(op memfs.Op) error {
	if d.off.Load() {
		return memfs.ErrPower
	}
	return d.shortage(op)
}

func (d *faultyDisk) shortage(op memfs.Op) error {
	if d.full.Load() && (op.Kind == memfs.Write || op.Kind == memfs.Create) {
		return syscall.ENOSPC
	}
	return nil
}

// handle is a pool, a connection or a transaction.
type handle = command.Statements

// beginner is a pool or a connection.
type beginner interface {
	handle
	BeginTx(context.Context, *sql.TxOptions) (*sql.Tx, error)
}
