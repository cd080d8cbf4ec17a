package archive

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftsql/internal/history"
	"github.com/raft/raft/replica"
)

// markerName is an empty file that tells a new archive from an empty mount point. It sorts before all chains, so the
// listings of version 0.14 skip it.
const markerName = ".raftsql-archive"

// Init prepares a directory for [Dir], and creates it if needed, like the command "raftsql archive init". It changes
// nothing in an existing archive.
//
// Call it once, when you set up the archive and its file system is mounted. Do not call it at each start: if the mount
// were missing, the archive would go to the server's own disk.
func Init(path string) error {
	if path == "" {
		return fmt.Errorf("%w: archive: Init needs a directory", replica.ErrConfig)
	}
	if err := createMarker(filepath.Clean(path)); err != nil {
		return fmt.Errorf("archive: initializing %s: %w", path, err)
	}
	return nil
}

func createMarker(path string) error {
	if err := makeDir(path); err != nil {
		return err
	}
	f, err := os.OpenFile(filepath.Join(path, markerName), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err == nil {
		err = cmp.Or(f.Sync(), f.Close())
	}
	if err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return raftlog.OS().SyncDir(path)
}

// requireArchive fails unless the directory has a marker or a chain. It only reads.
func (d *dir) requireArchive() error { return d.recognize(func(*os.Root) {}) }

// requireMarker is like requireArchive, but adds the marker to a directory that only has a chain. That may fail, or be
// lost in a crash: the chain is still there.
func (d *dir) requireMarker() error {
	return d.recognize(func(root *os.Root) { _ = root.WriteFile(markerName, nil, 0o600) })
}

// recognize passes the directory with the chain to `unmarked`. Its path may lead to the mount point by then.
func (d *dir) recognize(unmarked func(*os.Root)) error {
	if _, err := os.Stat(d.path(markerName)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	root, err := os.OpenRoot(cmp.Or(d.root, "."))
	if errors.Is(err, fs.ErrNotExist) {
		return d.noArchive()
	} else if err != nil {
		return err
	}
	defer root.Close()
	if found, err := holdsChain(root.FS()); !found {
		return cmp.Or(err, d.noArchive())
	}
	unmarked(root)
	return nil
}

var errNoArchive = errors.New("there is no archive")

func (d *dir) noArchive() error {
	return fmt.Errorf(`%w in %s: check the path, and that its file system is mounted. `+
		`To begin a new archive there, run "raftsql archive init" on it`, errNoArchive, d)
}

// holdsChain looks for an object, because an interrupted Put may leave empty directories on a mount point.
func holdsChain(files fs.FS) (found bool, failure error) {
	_ = fs.WalkDir(files, ".", func(name string, entry fs.DirEntry, err error) error {
		_, found = history.Parse(name)
		switch {
		case found:
			return fs.SkipAll
		case errors.Is(err, fs.ErrNotExist): // it has expired meanwhile
		case err != nil:
			failure = cmp.Or(failure, err)
		case entry.IsDir() && name != "." && !strings.HasPrefix(name, "0"):
			return fs.SkipDir
		}
		return nil
	})
	return found, failure
}
