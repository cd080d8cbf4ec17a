package raftlog

import (
	"errors"
	"io/fs"
	"path/filepath"
)

// makeDir makes a directory and its missing parents. The name of a directory is durable only after a
// sync of its parent. makeDir does that for the parents; Log.create does it for the directory itself.
func makeDir(files FS, dir string) error {
	if parent := parentOf(dir); isMissingDir(files, dir) && parent != filepath.Clean(dir) {
		missing := isMissingDir(files, parent)
		if missing {
			if err := makeDir(files, parent); err != nil {
				return err
			}
		}
		// Even an existing parent may be the last one that a process made before it was killed. But it
		// may also lie in a directory that cannot be synced, so only a new one must succeed.
		if err := files.SyncDir(parentOf(parent)); err != nil && missing {
			return err
		}
	}
	return files.MkdirAll(dir)
}

func isMissingDir(files FS, dir string) bool {
	_, err := files.List(dir)
	return errors.Is(err, fs.ErrNotExist)
}

// parentOf is like filepath.Dir, but also right for a name that ends in a slash.
func parentOf(dir string) string { return filepath.Dir(filepath.Clean(dir)) }
