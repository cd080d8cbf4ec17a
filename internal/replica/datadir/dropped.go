package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/disk"
	"github.com/raft/raft/internal/replica/snapshot"
	"github.com/raft/raft/raftlog"
)

// A recovery can drop the commands from an index on. Empty entries take their places, so that the changes of the members
// keep their indexes. That is only right if the state does not include these commands.
//
// The database of a persistent machine is out of reach here. So two small files beside the snapshots speak for it.
const (
	// AppliedFile holds the index of the machine when its member last ended. A crash leaves it out of date.
	AppliedFile = "applied"
	// DroppedFile holds the index and the term of the first empty entry, until the next start has checked the machine.
	DroppedFile = "dropped"
)

// DroppedPath returns the file in which a recovery saves the commands that it drops.
func DroppedPath(dir string, group, index uint64) string {
	return filepath.Join(dir, fmt.Sprintf("replica.dropped-%d-%d.jsonl", group, index))
}

// CheckDropped returns an error if a machine on disk has applied commands that a recovery has dropped.
func CheckDropped(files *snapshot.Dir, log *raftlog.Group, applied uint64) error {
	var first, term uint64
	name := filepath.Join(files.Path(), DroppedFile)
	if err := ReadNumbers(files.FS(), name, &first, &term); err != nil || first == 0 {
		return err
	}
	if stored, _ := log.Term(first); stored == term && applied >= first { // with another term, the recovery has not taken effect
		return fmt.Errorf("%w: RecoverBefore has dropped the commands from index %d on, but the applied index of "+
			"the state machine's database has reached %d. The database already contains dropped commands, so this member "+
			"cannot start. Move this data directory aside. Then call RecoverBefore on a member that failed to apply the "+
			"first dropped command. If there is no such member, restore a backup", base.ErrConfig, first, applied)
	}
	return nil
}

// ForgetDropped is called when a start has accepted the machine. After a refused one, the machine may get other data.
func ForgetDropped(files *snapshot.Dir) error {
	var first uint64
	name := filepath.Join(files.Path(), DroppedFile)
	if err := ReadNumbers(files.FS(), name, &first); err != nil || first == 0 {
		return err
	}
	return errors.Join(files.FS().Remove(name), files.FS().SyncDir(files.Path()))
}

// ReadNumbers reads a small file. If that is missing, or a crash has torn it, the numbers stay as they are.
func ReadNumbers(files raftlog.FS, name string, numbers ...any) error {
	text, err := disk.ReadFile(files, name)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("replica: %w", err)
	}
	_, _ = fmt.Sscan(string(text), numbers...)
	return nil
}
