package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/raft/raft/internal/sys/oserr"
	"github.com/raft/raft/raftlog"
)

// Dir returns a Store that keeps the archive in a directory, which [Init] has prepared, or which already holds an archive.
// Put the directory on a server outside the cluster, and mount it on all members. While the mount is missing, the store
// returns errors, and stores nothing on the local disk. If the mount hangs, the store's methods return when their context
// is done, but the operation may still complete later.
func Dir(path string) Store { return &dir{root: path} }

type dir struct {
	root string
	caller
}

// String returns the path.
func (d *dir) String() string { return d.root }

const (
	// Files are written in this directory, and then renamed.
	unfinishedDir = "unfinished"
	// A file that has not grown for this long is the rest of a killed process.
	abandonedAfter = time.Hour
)

func (d *dir) path(name string) string { return filepath.Join(d.root, filepath.FromSlash(name)) }

func (d *dir) Put(ctx context.Context, name string, content io.Reader) error {
	return d.call(ctx, func() error { return d.put(name, content) }, nil)
}

func (d *dir) put(name string, content io.Reader) error {
	if err := d.requireMarker(); err != nil {
		return err
	}
	path := d.path(name)
	if _, err := os.Stat(path); err == nil {
		return d.syncName(name)
	}
	if err := makeDir(d.path(unfinishedDir)); err != nil {
		return err
	}
	d.removeAbandoned()
	f, err := os.CreateTemp(d.path(unfinishedDir), "*.tmp")
	if err != nil {
		return err
	}
	defer os.Remove(f.Name())
	// The mount may have vanished meanwhile. If it does so after this check, it takes f with it, and the rename fails.
	if err := cmp.Or(copySteadily(f, content), f.Close(), d.requireMarker()); err != nil {
		return err
	}
	if err := raftlog.OS().MkdirAll(filepath.Dir(path)); err != nil {
		return err
	}
	err = oserr.RetryInUse(func() error { return os.Rename(f.Name(), path) })
	return cmp.Or(err, d.syncName(name))
}

// syncName syncs each directory from an object up to the root. The Put that has made one may have failed, or may still run.
func (d *dir) syncName(name string) (err error) {
	for ; err == nil && name != path.Dir(name); name = path.Dir(name) {
		err = raftlog.OS().SyncDir(d.path(path.Dir(name)))
	}
	return err
}

// copySteadily syncs a file piece by piece, because one large sync would hold up a log on the same disk.
func copySteadily(f *os.File, content io.Reader) error {
	for {
		_, err := io.CopyN(f, content, 8<<20)
		if err == io.EOF {
			return f.Sync()
		}
		if err := cmp.Or(err, f.Sync()); err != nil {
			return err
		}
	}
}

// makeDir makes a directory and its parents durably.
func makeDir(path string) error {
	if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) || path == filepath.Dir(path) {
		return err
	}
	if err := makeDir(filepath.Dir(path)); err != nil {
		return err
	}
	if err := raftlog.OS().MkdirAll(path); err != nil {
		return err
	}
	err := raftlog.OS().SyncDir(filepath.Dir(path))
	if err != nil {
		_ = os.Remove(path) // the next call would take it for durable
	}
	return err
}

// removeAbandoned ignores errors, because the next Put tries again.
func (d *dir) removeAbandoned() {
	entries, _ := os.ReadDir(d.path(unfinishedDir))
	for _, entry := range entries {
		path := filepath.Join(d.path(unfinishedDir), entry.Name())
		info, err := os.Lstat(path) // on Windows, entry.Info may lag behind an open file
		abandoned := err == nil && time.Since(info.ModTime()) > abandonedAfter
		if abandoned && filepath.Ext(entry.Name()) == ".tmp" {
			_ = os.Remove(path)
		}
	}
}

func (d *dir) Get(ctx context.Context, name string) (io.ReadCloser, error) {
	f := &openFile{ctx: ctx, caller: &d.caller}
	err := d.call(ctx, func() (err error) {
		f.file, err = os.Open(d.path(name))
		if errors.Is(err, fs.ErrNotExist) {
			return cmp.Or(d.requireArchive(), err)
		}
		return err
	}, func() { _ = f.file.Close() })
	if err != nil {
		return nil, err
	}
	return f, nil
}

func (d *dir) List(ctx context.Context, after string) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		err := d.call(ctx, d.requireArchive, nil)
		if err == nil && d.walk(ctx, "", after, yield) {
			err = d.call(ctx, d.requireArchive, nil) // without its mount, the rest of the archive looks expired
		}
		if err != nil {
			yield("", err)
		}
	}
}

// walk lists the directory with a prefix, which is empty or ends in a slash.
func (d *dir) walk(ctx context.Context, prefix, after string, yield func(string, error) bool) (more bool) {
	names, err := d.namesIn(ctx, prefix)
	isForeign := prefix != "" && prefix[0] != '0'
	switch {
	case errors.Is(err, fs.ErrNotExist): // it has expired meanwhile
	case errors.Is(err, fs.ErrPermission) && isForeign:
	case err != nil:
		yield("", fmt.Errorf("in %s: %w", d, err))
		return false
	}
	for _, name := range names {
		more = true
		if below, isDir := strings.CutSuffix(name, "/"); isDir && !skipsDir(below, after) {
			more = d.walk(ctx, name, after, yield)
		} else if !isDir && name > after && name != markerName {
			more = yield(name, nil)
		}
		if !more {
			return false
		}
	}
	return true
}

// namesIn adds a slash to directories, so that they sort like the names in them.
func (d *dir) namesIn(ctx context.Context, prefix string) (names []string, _ error) {
	var entries []fs.DirEntry
	err := d.call(ctx, func() (err error) {
		entries, err = os.ReadDir(cmp.Or(d.path(prefix), "."))
		return err
	}, nil)
	if err != nil {
		return nil, err
	}
	for _, entry := range entries {
		name := prefix + entry.Name()
		if entry.IsDir() {
			name += "/"
		}
		names = append(names, name)
	}
	slices.Sort(names)
	return names, nil
}

// skipsDir reports whether a listing that starts after a name needs nothing from a directory.
func skipsDir(name, after string) bool {
	holdsNoObjects := name == unfinishedDir || name == "lost+found"
	highestName := name + "/~"
	return holdsNoObjects || highestName <= after
}

func (d *dir) Delete(ctx context.Context, name string) error {
	return d.call(ctx, func() error { return d.delete(name) }, nil)
}

func (d *dir) delete(name string) error {
	if err := os.Remove(d.path(name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	for parent := path.Dir(name); parent != "."; parent = path.Dir(parent) {
		_ = os.Remove(d.path(parent)) // only if it is empty
	}
	return nil
}
