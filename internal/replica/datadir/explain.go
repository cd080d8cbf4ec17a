package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/belonging"
	"github.com/raft/raft/raftlog"
)

// Explain names the cause and the remedy if Config.Dir is why a directory cannot be used.
func Explain(dir string, err error) error {
	problem := ""
	switch {
	case errors.Is(err, raftlog.ErrLocked):
		return fmt.Errorf("%w. %s", err, belonging.SecondProcessAdvice)
	case errors.Is(err, raftlog.ErrNotLog):
		problem = fmt.Sprintf("%s contains files of another application: choose a directory that only this member uses", dir)
	case errors.Is(err, fs.ErrPermission):
		problem = fmt.Sprintf("this process does not have permission to write to %s: change its owner or permissions, "+
			"or choose another directory", dir)
	default:
		problem = checkPath(filepath.Join(dir, "log"))
	}
	if problem == "" {
		return err
	}
	return fmt.Errorf("%w: Dir: %s: %w", base.ErrConfig, problem, err)
}

// ExplainSnapshots corrects the error for missing snapshots if they lie behind a link to a disk that is not mounted.
func ExplainSnapshots(dir string, err error) error {
	if !errors.Is(err, base.ErrSnapshotCorrupt) {
		return err
	}
	if problem := checkPath(dir); problem != "" {
		return fmt.Errorf("%w: Dir: %s", base.ErrConfig, problem)
	}
	return err
}

// checkPath returns why no directory can be made at a path, or "".
func checkPath(path string) string {
	for ; path != filepath.Dir(path); path = filepath.Dir(path) {
		info, err := os.Stat(path)
		if err == nil && info.IsDir() {
			return ""
		} else if err == nil {
			return fmt.Sprintf("%s is a file, not a directory: choose another path", path)
		}
		if target, linkErr := os.Readlink(path); linkErr == nil && errors.Is(err, fs.ErrNotExist) {
			return fmt.Sprintf("%s is a symbolic link to %s, which does not exist: create or mount that, or correct the link", path, target)
		}
	}
	return ""
}
