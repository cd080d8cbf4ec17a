// Package disk finds the file system that holds a directory. That is the operating system's, unless a
// test has mounted another one there. So tests run the code of package replica unchanged on disks in
// memory, also the functions that get only the name of a directory.
package disk

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"sync"

	"github.com/raft/raft/internal/sys/fileread"
	"github.com/raft/raft/raftlog"
)

// mounts holds a raftlog.FS for each mounted directory.
var mounts sync.Map

// Mount puts a file system at a directory, in place of any former one. It gets whole paths, which
// begin with dir. A member that runs already keeps the file system that it has.
func Mount(dir string, files raftlog.FS) { mounts.Store(filepath.Clean(dir), files) }

// Unmount undoes Mount.
func Unmount(dir string) {
	mounts.Delete(filepath.Clean(dir))
	volumes.Delete(filepath.Clean(dir))
}

// volumes holds the directories of MarkVolume.
var volumes sync.Map

// MarkVolume lets the file systems at a directory stand for the volume of a real server, until Unmount.
func MarkVolume(dir string) { volumes.Store(filepath.Clean(dir), true) }

// IsScratch reports whether a directory exists only for a test. If it is empty, it is new, and no volume is missing.
func IsScratch(dir string) bool {
	_, mounted := mounts.Load(filepath.Clean(dir))
	_, isVolume := volumes.Load(filepath.Clean(dir))
	return mounted && !isVolume
}

// Of returns the file system of a directory.
func Of(dir string) raftlog.FS {
	if files, mounted := mounts.Load(filepath.Clean(dir)); mounted {
		return files.(raftlog.FS)
	}
	return raftlog.OS()
}

// MakeDir makes a directory and its missing parents, for their owner alone, and makes them durable.
func MakeDir(path string) error {
	if files := Of(path); files != raftlog.OS() {
		return files.MkdirAll(path)
	}
	if _, err := os.Stat(path); err == nil {
		return nil
	}
	parent := filepath.Dir(path)
	if parent != path {
		if err := MakeDir(parent); err != nil {
			return err
		}
	}
	err := os.Mkdir(path, 0o700)
	made := err == nil
	if !made && !errors.Is(err, fs.ErrExist) {
		return err
	}
	if err = raftlog.OS().SyncDir(parent); err != nil && made {
		// Otherwise the next call would find the directory, and take it for durable.
		return errors.Join(err, os.Remove(path))
	}
	return err
}

// ReadFile returns the content of a file of at most fileread.MaxMetadata bytes.
func ReadFile(files raftlog.FS, path string) ([]byte, error) {
	f, err := files.Open(path, false)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return fileread.Whole(f, path)
}

// Measurable is a file system that knows its room, as raftlog.OS does.
type Measurable interface {
	// Space returns the free bytes on the disk of a directory, and the size of that disk. Both are 0 if they are not known.
	Space(dir string) (free, size int64)
}
