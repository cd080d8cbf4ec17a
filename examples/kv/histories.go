package main

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/raft/raft"
	"github.com/raft/raft/raftlog"
)

// A member that stops with raft.ErrTwoHistories may hold the only true data. The core does not always notice that
// again: after a compaction and an election, the others' snapshot would overwrite it without an error. So the member
// stays down until the operator has chosen a history. It marks that with a file, which the operator can delete.

// historyFile lies beside the log. It is empty, so that it needs almost no disk space.
const historyFile = "two-histories"

func (cfg config) memberDir() string { return filepath.Join(cfg.dir, fmt.Sprint(cfg.id)) }

func (cfg config) historyPath() string { return filepath.Join(cfg.memberDir(), historyFile) }

func (cfg config) fs() raftlog.FS {
	if cfg.logOptions.FS == nil {
		return raftlog.OS()
	}
	return cfg.logOptions.FS
}

// checkHistory fails unless it knows that the file is absent.
func (n *node) checkHistory() error {
	names, err := n.fs().List(n.memberDir())
	if err != nil {
		return fmt.Errorf("checking for the file %s: %w", n.historyPath(), err)
	}
	if slices.Contains(names, historyFile) {
		return n.withNextStep(fmt.Errorf("an earlier run stopped with: %w", raft.ErrTwoHistories))
	}
	return nil
}

func (n *node) withNextStep(cause error) error {
	return fmt.Errorf("%w. Member %d may hold the only true data, so it does not start while %s exists: stop all members, "+
		"copy their directories, and choose a history as in examples/kv/README.md before you delete that file", cause, n.id, n.historyPath())
}

// markTwoHistories returns the error with which the member stops. It retries until the file is durable, or the
// member is closed: as long as the process runs, no service manager starts it again.
func (n *node) markTwoHistories(cause error) error {
	for first := true; ; first = false {
		err := n.createHistoryFile()
		if err == nil {
			return n.withNextStep(cause)
		}
		err = fmt.Errorf("%w. Do not restart member %d, which may hold the only true data: creating %s, "+
			"which prevents a restart, failed: %w", cause, n.id, n.historyPath(), err)
		if first {
			n.logger.Error("this member has stopped, but cannot record that; retrying", "id", n.id, "err", err)
		}
		if sleep(n.closing, retryFull) != nil {
			return err
		}
	}
}

func (n *node) createHistoryFile() error {
	file, err := n.fs().Open(n.historyPath(), true)
	if err != nil {
		return err
	}
	if err := errors.Join(file.Sync(), file.Close()); err != nil {
		return err
	}
	return n.fs().SyncDir(n.memberDir())
}
