package main

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/raft/raft/raftexample/api"
	"github.com/raft/raft/raftexample/member"
)

// asMember names the environment variable that passes a memberSpec to a member's process.
const asMember = "RAFTEXAMPLE_CHAOS_MEMBER"

// memberSpec has the settings of a member's process.
type memberSpec struct {
	ID      uint64
	Dir     string
	Cluster []api.Member
	Client  string // the address for clients
	Proxy   string // the proxy for connections to other members, or ""
	Join    bool
	Tick    time.Duration
}

// Settings of members. They are small, so that members often compact their logs and send snapshots,
// and so that their data fit on a small file system.
const (
	snapshotEntries = 1000
	memTableBytes   = 16 << 20
	removalGrace    = 2 * time.Second
	requestTimeout  = 2 * time.Second
)

// beMember runs one member, and returns the exit status.
func beMember(text string, commands io.Reader) int {
	if err := runMember(text, commands); err != nil {
		fmt.Fprintf(os.Stderr, "chaos: %v\n", err)
		return 1
	}
	return 0
}

// runMember runs one member until it gets SIGTERM or fails. If the parent process ends, the
// standard input is closed, and the member ends as well.
func runMember(text string, commands io.Reader) error {
	var spec memberSpec
	if err := json.Unmarshal([]byte(text), &spec); err != nil {
		return err
	}
	faults := &diskFaults{}
	go faults.obey(commands)
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	cfg := member.Config{
		ID: spec.ID, Dir: spec.Dir, Cluster: spec.Cluster, Join: spec.Join, ClientAddr: spec.Client,
		TickInterval: spec.Tick, SnapshotEntries: snapshotEntries, RemovalGrace: removalGrace,
		RequestTimeout: requestTimeout, DrainTimeout: time.Second,
		MemTableBytes: memTableBytes,
		DiskReserve:   0, // the test needs a disk that becomes full
		FS:            errorfs.Wrap(vfs.Default, errorfs.InjectorFunc(faults.inject)), Logger: slog.New(slog.NewTextHandler(os.Stderr, nil)),
	}
	if spec.Proxy != "" {
		cfg.DialContext = dialThrough(spec.Proxy)
	} else {
		cfg.Insecure = true // the member's network exists only on this machine
	}
	m, err := member.Start(ctx, cfg)
	if err != nil {
		return err
	}
	select {
	case <-ctx.Done():
		return m.Shutdown()
	case <-m.Done():
		return m.Err()
	}
}

// diskFaults makes file operations fail on command.
type diskFaults struct {
	// write and sync fail the next operation of their kind. space fails all that need disk space.
	write, sync, space atomic.Bool
}

// These commands make the next write fail, or the next sync, or all operations that need space.
const (
	failWrite = "write"
	failSync  = "sync"
	failSpace = "space"
)

// obey executes one fault command per input line. It ends the process when the input ends.
func (d *diskFaults) obey(commands io.Reader) {
	lines := bufio.NewScanner(commands)
	for lines.Scan() {
		switch strings.TrimSpace(lines.Text()) {
		case failWrite:
			d.write.Store(true)
		case failSync:
			d.sync.Store(true)
		case failSpace:
			d.space.Store(true)
		}
	}
	os.Exit(3)
}

func (d *diskFaults) inject(op errorfs.Op) error {
	switch op.Kind {
	case errorfs.OpFileWrite, errorfs.OpFileWriteAt, errorfs.OpCreate, errorfs.OpFilePreallocate:
		if d.space.Load() {
			return &os.PathError{Op: "write", Path: op.Path, Err: syscall.ENOSPC}
		}
		if d.write.Swap(false) {
			return &os.PathError{Op: "write", Path: op.Path, Err: syscall.EIO}
		}
	case errorfs.OpFileSync, errorfs.OpFileSyncData, errorfs.OpFileSyncTo:
		if d.sync.Swap(false) {
			return &os.PathError{Op: "sync", Path: op.Path, Err: syscall.EIO}
		}
	}
	return nil
}
