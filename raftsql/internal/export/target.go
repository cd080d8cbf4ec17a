package export

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"

	"github.com/raft/raft/internal/sys/oserr"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/replica"
)

// target is the file that an export makes. Until it is complete, it lies in a temporary directory beside its place.
type target struct {
	path       string // absolute, and without links, unless it passes a junction
	temporary  string
	out, spool *os.File
	unwatch    func() bool // or nil
}

// newTarget checks the name of the file, and makes nothing.
func newTarget(file string) (*target, error) {
	parent, name := filepath.Split(file)
	if name == "" {
		return nil, fmt.Errorf("%w: %q is not a file name", replica.ErrConfig, file)
	}
	parent, err := resolve(parent)
	if err != nil {
		return nil, fmt.Errorf("the directory for %s cannot be used: %w", file, err)
	}
	t := &target{path: filepath.Join(parent, name)}
	if _, err := os.Lstat(t.path); err == nil {
		return nil, errExists(file)
	} else if !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	for _, suffix := range []string{"-wal", "-journal"} {
		if _, err := os.Lstat(t.path + suffix); err == nil {
			return nil, fmt.Errorf("SQLite would mix the export with a leftover journal or WAL file of "+
				"another database: %w", errExists(file+suffix))
		}
	}
	return t, nil
}

func errExists(file string) error {
	return fmt.Errorf("%s: %w: move it away, or choose another name", file, fs.ErrExist)
}

// resolve follows links before it handles "..", as the system does.
func resolve(dir string) (_ string, err error) {
	// Windows handles ".." first, and has paths such as \data and C:data, which are not below the working directory.
	if runtime.GOOS == "windows" {
		if dir, err = filepath.Abs(cmp.Or(dir, ".")); err != nil {
			return "", err
		}
		resolved, err := filepath.EvalSymlinks(dir)
		if info, statErr := os.Stat(dir); err != nil && statErr == nil && info.IsDir() {
			return dir, nil // EvalSymlinks refuses a path through a junction or a mounted folder
		}
		return resolved, err
	}
	dir, err = filepath.EvalSymlinks(cmp.Or(dir, "."))
	if err != nil || filepath.IsAbs(dir) {
		return dir, err
	}
	here, err := os.Getwd()
	if err != nil {
		return "", err
	}
	here, err = filepath.EvalSymlinks(here)
	return filepath.Join(here, dir), err
}

// liesIn reports whether the file would be below a directory, under any name of that.
func (t *target) liesIn(dir string) bool {
	wanted, err := os.Stat(dir)
	for path := t.path; err == nil && path != filepath.Dir(path); {
		path = filepath.Dir(path)
		if found, err := os.Stat(path); err == nil && os.SameFile(found, wanted) {
			return true
		}
	}
	return false
}

func (t *target) requireOutside(dir string) error {
	for _, part := range []string{".", "log", "snapshots", "sqlite"} { // each may be a link to another disk
		if t.liesIn(filepath.Join(dir, part)) {
			return fmt.Errorf("%w: %s is inside the member's data directory, which an export must not change: "+
				"choose a path outside it", replica.ErrConfig, t.path)
		}
	}
	return nil
}

// create makes the temporary files. When ctx ends, each use of the database file fails. ctx may be nil.
func (t *target) create(ctx context.Context) (err error) {
	if t.temporary, err = os.MkdirTemp(filepath.Dir(t.path), "raftsql-export-*.tmp"); err != nil {
		return err
	}
	if t.out, err = createPrivate(filepath.Join(t.temporary, "database")); err != nil {
		return err
	}
	if ctx != nil {
		t.unwatch = context.AfterFunc(ctx, func() { _ = t.out.Close() })
		if ctx.Err() != nil {
			return ctx.Err()
		}
	}
	t.spool, err = createPrivate(filepath.Join(t.temporary, "change"))
	return err
}

func createPrivate(path string) (*os.File, error) {
	return os.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600)
}

// publish gives the file its name, durably. It never replaces a file that has appeared meanwhile.
func (t *target) publish() error {
	syncErr := t.out.Sync()
	closeErr := t.out.Close()
	if err := cmp.Or(syncErr, closeErr); err != nil {
		return err
	}
	if err := os.Link(t.out.Name(), t.path); err != nil {
		if err := t.claimAndRename(); err != nil {
			return err
		}
	}
	t.cleanUp()
	if err := raftlog.OS().SyncDir(filepath.Dir(t.path)); err != nil {
		return errors.Join(err, os.Remove(t.path))
	}
	return nil
}

// claimAndRename is for a file system without hard links.
func (t *target) claimAndRename() error {
	claim, err := createPrivate(t.path)
	if errors.Is(err, fs.ErrExist) {
		return errExists(t.path)
	} else if err != nil {
		return err
	}
	closeErr := claim.Close()
	renameErr := oserr.RetryInUse(func() error { return os.Rename(t.out.Name(), t.path) })
	if err := cmp.Or(closeErr, renameErr); err != nil {
		return errors.Join(err, os.Remove(t.path))
	}
	return nil
}

// cleanUp removes the temporary files, if there are any. Its errors do not affect the result.
func (t *target) cleanUp() {
	if t.unwatch != nil {
		t.unwatch()
	}
	_ = t.out.Close()
	_ = t.spool.Close()
	_ = os.RemoveAll(t.temporary)
}
