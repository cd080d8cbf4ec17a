package program_test

import (
	"cmp"
	"encoding/json"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/raft/raft"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftpb"
)

// syncFilter is a file system that can drop the syncs of files.
type syncFilter struct {
	raftlog.FS
	drops bool
}

type filteredFile struct {
	raftlog.File
	filter *syncFilter
}

func (s *syncFilter) Open(name string, create bool) (raftlog.File, error) {
	f, err := s.FS.Open(name, create)
	if err != nil {
		return nil, err
	}
	return filteredFile{File: f, filter: s}, nil
}

func (f filteredFile) Sync() error {
	if f.filter.drops {
		return nil
	}
	return f.File.Sync()
}

func (c *caller) openLog(logger *slog.Logger) (err error) {
	if c.has("own files") {
		c.files, err = openOwnFiles(c)
		c.log = c.files
		return err
	}
	if c.has("checked files") {
		c.files, err = openCheckedFiles(c)
		c.log = c.files
		return err
	}
	c.syncs = &syncFilter{FS: c.FS}
	if c.has("real files") {
		c.syncs = &syncFilter{FS: raftlog.OS(), drops: true}
	}
	if c.has("an unsynced file") {
		if _, err := c.FS.Open(filepath.Join(c.Dir, "never-synced"), true); err != nil {
			return err
		}
	}
	if names, _ := c.FS.List(c.Dir); len(names) > 0 && c.has("no sync at start") {
		c.syncs.drops = true
		defer func() { c.syncs.drops = false }()
	}
	logger = cmp.Or(logger, slog.New(slog.DiscardHandler))
	c.disk, err = raftlog.Open(c.Dir, raftlog.Options{FS: c.syncs, Synchronous: true, FileSize: 64 << 10, Logger: logger})
	if err == nil {
		c.log = c.disk.Group(1)
	}
	return err
}

// loadState acts like a state machine on disk: it is ahead of the snapshot at start. It stops before a configuration change.
func (c *caller) loadState() {
	hs, _, _ := c.log.InitialState()
	if !c.has("state on disk") || c.applied == 0 || c.applied >= hs.GetCommit() {
		return
	}
	entries, err := c.log.Entries(c.applied+1, hs.GetCommit()+1, raft.NoLimit)
	c.Fail(err)
	for _, e := range entries {
		if e.Type != raftpb.EntryNormal {
			return
		}
		c.apply(e)
	}
}

// createStateFile acts like the first write of a state machine on disk.
func (c *caller) createStateFile(rd raft.Ready) error {
	if !c.has("a state file") || rd.Snapshot == nil && len(rd.CommittedEntries) == 0 || c.hasStateFile() {
		return nil
	}
	f, err := c.FS.Open(filepath.Join(c.Dir, "state"), true)
	if err != nil {
		return err
	}
	return errors.Join(f.Close(), c.FS.SyncDir(c.Dir))
}

func (c *caller) hasStateFile() bool {
	names, _ := c.FS.List(c.Dir)
	return slices.Contains(names, "state")
}

func (c *caller) noteApplied() {
	if c.has("bootstraps until it has applied") {
		c.Fail(os.WriteFile(filepath.Join(c.Dir, "applied"), nil, 0o600))
	}
}

func (c *caller) hasApplied() bool {
	_, err := os.Stat(filepath.Join(c.Dir, "applied"))
	return err == nil
}

func (c *caller) save(rd raft.Ready) error {
	switch {
	case c.has("no HardState"):
		rd.HardState = nil
	case c.has("no vote") && rd.HardState != nil:
		rd.HardState = proto.CloneOf(rd.HardState)
		rd.HardState.Vote = 0
	case c.has("syncs only entries"):
		c.syncs.drops = len(rd.Entries) == 0
	case c.has("HardState first"):
		if err := c.write(raft.Ready{HardState: rd.HardState}); err != nil {
			return err
		}
	case c.has("HardState last"):
		if err := c.write(raft.Ready{Snapshot: rd.Snapshot, Entries: rd.Entries}); err != nil {
			return err
		}
		rd = raft.Ready{HardState: rd.HardState}
	}
	return c.write(rd)
}

func (c *caller) write(rd raft.Ready) error {
	if c.files != nil {
		return c.files.save(rd)
	}
	var batch raftlog.Batch
	if err := batch.Save(c.disk.Group(1), rd.Snapshot, rd.Entries, rd.HardState); err != nil || batch.Size() == 0 {
		return err
	}
	return c.disk.Write(&batch)
}

func (c *caller) delaysCompaction() bool {
	switch {
	case c.has("a leader keeps what a follower lacks"):
		return slices.ContainsFunc(c.node.Status().Progress, func(p raft.PeerStatus) bool { return p.Match < c.applied-5 })
	case c.has("compacts on a timer"):
		return time.Now().Second()%20 >= 2
	}
	return false
}

const snapshotEvery = 20

func (c *caller) compact() error {
	if c.applied < c.snapshotAt+snapshotEvery || c.has("never compacts") || c.delaysCompaction() {
		return nil
	}
	c.mu.Lock()
	data, err := json.Marshal(c.counts)
	c.mu.Unlock()
	if err != nil {
		return err
	}
	index, conf, upTo := c.applied, c.conf, c.applied-5
	if c.has("skips applied entries") { // or it would need Applied
		upTo = index
	}
	if c.has("compacts beyond the snapshot") {
		index, upTo = c.applied-1, c.applied
	}
	if c.has("a snapshot has a later state") {
		index -= 3
	}
	if c.has("a snapshot has the commit index") {
		hs, _, _ := c.log.InitialState()
		index = hs.GetCommit()
	}
	if c.has("nil ConfState") {
		conf = nil
	}
	c.snapshotAt = index
	if c.files != nil {
		return c.files.compact(index, conf, data)
	}
	var batch raftlog.Batch
	if c.has("stores any ConfState") { // like a storage that checks nothing
		if err := batch.RepairConfState(c.disk.Group(1), index, conf); err != nil {
			return err
		}
	}
	if err := batch.CreateSnapshot(c.disk.Group(1), index, conf, data); err != nil {
		return err
	}
	if err := batch.Compact(c.disk.Group(1), upTo); err != nil {
		return err
	}
	return c.disk.Write(&batch)
}
