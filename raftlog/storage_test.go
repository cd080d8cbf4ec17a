package raftlog_test

import (
	"math/rand/v2"
	"syscall"
	"testing"

	"github.com/raft/raft/internal/testing/strictstore"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftlog/memfs"
	"github.com/raft/raft/raftpb"
	"github.com/raft/raft/rafttest/storagetest"
)

// store lets package storagetest use one group of a log.
type store struct {
	*raftlog.Group
	t   *testing.T
	fs  *memfs.FS
	log *raftlog.Log
}

func openStore(t *testing.T, fs *memfs.FS) *store {
	log := openLog(t, fs)
	return &store{Group: log.Group(7), t: t, fs: fs, log: log}
}

func (s *store) Save(snap *raftpb.Snapshot, entries []*raftpb.Entry, hs *raftpb.HardState) error {
	return write(s.log, func(b *raftlog.Batch) error { return b.Save(s.Group, snap, entries, hs) })
}

func (s *store) CreateSnapshot(i uint64, cs *raftpb.ConfState) error {
	return write(s.log, func(b *raftlog.Batch) error { return b.CreateSnapshot(s.Group, i, cs, nil) })
}

func (s *store) Compact(i uint64) error {
	return write(s.log, func(b *raftlog.Batch) error { return b.Compact(s.Group, i) })
}

func (s *store) Reopen() (storagetest.Store, error) {
	// Half of the unsynced sectors survive.
	s.fs.PowerFailure(rand.New(rand.NewPCG(uint64(s.fs.Ops()), 0)), 0.5)
	s.fs.Fault = nil
	return openStore(s.t, s.fs), nil
}

func (s *store) FailAfter(n int) {
	last := s.fs.Ops() + n
	s.fs.Fault = func(op memfs.Op) error {
		if op.Number > last {
			return memfs.ErrPower
		}
		return nil
	}
}

func (s *store) FailOnly(n int) {
	failing := s.fs.Ops() + n + 1
	s.fs.Fault = func(op memfs.Op) error {
		if op.Number == failing {
			return syscall.EIO
		}
		return nil
	}
}

func (s *store) Close() error { return s.log.Close() }

func TestStorageContract(t *testing.T) {
	open := func(t *testing.T) storagetest.Store { return openStore(t, memfs.New()) }
	storagetest.Run(t, open)
	strictstore.Run(t, open)
}
