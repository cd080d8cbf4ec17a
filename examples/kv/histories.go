package main

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/raft/raft"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftpb"
)

// A member that stops with raft.ErrTwoHistories may hold the only true data. The core marks that in the log, and
// does not start again until the operator has chosen a history, and cleared the mark.

// historyFile is the mark of earlier versions. It lies beside the log.
const historyFile = "two-histories"

func (cfg config) memberDir() string { return filepath.Join(cfg.dir, fmt.Sprint(cfg.id)) }

func (cfg config) historyPath() string { return filepath.Join(cfg.memberDir(), historyFile) }

func (cfg config) fs() raftlog.FS {
	if cfg.logOptions.FS == nil {
		return raftlog.OS()
	}
	return cfg.logOptions.FS
}

// checkHistoryFile fails unless it knows that the file is absent.
func (cfg config) checkHistoryFile() error {
	names, err := cfg.fs().List(cfg.memberDir())
	if err != nil {
		return fmt.Errorf("checking for the file %s: %w", cfg.historyPath(), err)
	}
	if slices.Contains(names, historyFile) {
		return fmt.Errorf("an earlier run has created %s, because it stopped with: %w", cfg.historyPath(), raft.ErrTwoHistories)
	}
	return nil
}

func (cfg config) withNextStep(cause error) error {
	return fmt.Errorf("%w. Member %d may hold the only true data: stop all members, copy their directories, "+
		"and choose a history as in examples/kv/README.md before you use -clear-two-histories", cause, cfg.id)
}

// clearTwoHistories lets a stopped member start again.
func clearTwoHistories(cfg config) (err error) {
	marked := cfg.checkHistoryFile() // first, because openDisk would create a missing directory
	if marked != nil && !errors.Is(marked, raft.ErrTwoHistories) {
		return marked
	}
	disk, err := openDisk(cfg)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, disk.Close()) }()
	if marked != nil {
		if err := errors.Join(cfg.fs().Remove(cfg.historyPath()), cfg.fs().SyncDir(cfg.memberDir())); err != nil {
			return err
		}
	}
	log := disk.Group(raftGroup)
	return raft.ClearTwoHistories(log, func(hard *raftpb.HardState) error {
		var batch raftlog.Batch
		if err := batch.Save(log, nil, nil, hard); err != nil {
			return err
		}
		return disk.Write(&batch)
	})
}
