package replica

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/raft/raft/raftlog"
)

// snapshotDir holds a group's snapshot files. Only complete, durable files have their final names.
type snapshotDir struct {
	fs    raftlog.FS
	path  string
	group uint64
	mu    sync.Mutex // held while files are renamed or removed, and when the directory is made
	made  bool       // the directory exists and is durable
	// writing and sending limit how fast snapshots are written and sent. nil means no limit.
	writing, sending *pacer
	ended            <-chan struct{} // closed when the member ends, to stop writes and waiting transfers
}

const (
	// Complete files end in snapshotSuffix.
	snapshotSuffix = ".snap"
	// The name of a file ends in unfinishedSuffix while the file is being written, and in partialSuffix
	// while it is being received. After a broken connection, the transfer continues the partial file.
	unfinishedSuffix = ".tmp"
	partialSuffix    = ".part"
)

func snapshotPath(dir string, group uint64) string {
	return filepath.Join(dir, "snapshots", strconv.FormatUint(group, 10))
}

// openSnapshotDir opens a directory, if it exists, and removes files that a crash left unfinished.
// It makes the names of the complete files durable: an earlier process may have failed to.
func openSnapshotDir(fs raftlog.FS, path string, group uint64) (*snapshotDir, error) {
	d := &snapshotDir{fs: fs, path: path, group: group}
	names, err := d.list("")
	if err != nil {
		return nil, err
	}
	complete := false
	for _, name := range names {
		complete = complete || strings.HasSuffix(name, snapshotSuffix)
		if !strings.HasSuffix(name, unfinishedSuffix) {
			continue
		}
		if err := fs.Remove(name); err != nil {
			return nil, fmt.Errorf("replica: %w", err)
		}
	}
	if complete {
		if err := fs.SyncDir(path); err != nil {
			return nil, fmt.Errorf("replica: %w", err)
		}
	}
	return d, nil
}

// list returns the names of the files with this suffix, the oldest snapshot first.
func (d *snapshotDir) list(suffix string) (names []string, err error) {
	all, err := d.fs.List(d.path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("replica: %w", err)
	}
	for _, name := range all {
		if strings.HasSuffix(name, suffix) {
			names = append(names, filepath.Join(d.path, name))
		}
	}
	slices.Sort(names)
	return names, nil
}

// make creates the directory when it is first needed. Most groups of a large host never need it.
func (d *snapshotDir) make() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.made {
		return nil
	}
	parent := filepath.Dir(d.path)
	if err := errors.Join(d.fs.MkdirAll(d.path), d.fs.SyncDir(parent), d.fs.SyncDir(filepath.Dir(parent))); err != nil {
		return fmt.Errorf("replica: %w", err)
	}
	d.made = true
	return nil
}

func (d *snapshotDir) name(index, term uint64) string {
	return filepath.Join(d.path, fmt.Sprintf("%016x-%016x", index, term)+snapshotSuffix)
}

// save writes a snapshot. It returns a copy of info, with the field size set to the file's size.
func (d *snapshotDir) save(info *snapshotInfo, write func(io.Writer) error) (saved *snapshotInfo, err error) {
	header, err := newSnapshotHeader(d.group, info, rand.Text())
	if err != nil {
		return nil, err
	}
	if err := d.make(); err != nil {
		return nil, err
	}
	name := d.name(info.Index, info.Term)
	unfinished := name + unfinishedSuffix
	f, err := d.fs.Open(unfinished, true)
	if err != nil {
		return nil, fmt.Errorf("replica: %w", err)
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, f.Close(), d.fs.Remove(unfinished))
		}
	}()
	w, err := newSnapshotWriter(&steadyWriter{w: pacedWriter{Writer: io.NewOffsetWriter(f, 0), pacer: d.writing, ended: d.ended}, sync: f.Sync}, header)
	if err != nil {
		return nil, err
	}
	if err := callWrite(write, w); err != nil {
		return nil, err
	}
	if err := w.finish(); err != nil {
		return nil, fmt.Errorf("replica: %w", err)
	}
	if err := f.Sync(); err != nil {
		return nil, fmt.Errorf("replica: %w", err)
	}
	if err := d.publish(unfinished, name); err != nil {
		return nil, err
	}
	if err := f.Close(); err != nil {
		return nil, fmt.Errorf("replica: %w", err)
	}
	result := *info
	result.size = w.size
	return &result, nil
}

// callWrite calls the function that Snapshot has returned. It returns a panic as an error.
func callWrite(write func(io.Writer) error, w io.Writer) (err error) {
	defer func() {
		if reason := recover(); reason != nil {
			err = fmt.Errorf("replica: writing a snapshot panicked: %v", reason)
		}
	}()
	if err := write(w); err != nil {
		return fmt.Errorf("replica: writing a snapshot: %w", err)
	}
	return nil
}

// publish gives a durable file its final name.
func (d *snapshotDir) publish(from, to string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	err := d.fs.Rename(from, to)
	if err == nil {
		err = d.fs.SyncDir(d.path)
	}
	if err != nil {
		return fmt.Errorf("replica: %w", err)
	}
	return nil
}

// steadyWriter syncs a file piece by piece: one large sync would delay the log on the same disk.
type steadyWriter struct {
	w     io.Writer
	sync  func() error
	dirty int
}

const steadyPiece = 8 << 20

func (w *steadyWriter) Write(p []byte) (int, error) {
	n, err := w.w.Write(p)
	if w.dirty += n; err == nil && w.dirty >= steadyPiece {
		w.dirty = 0
		err = w.sync()
	}
	return n, err
}

// snapshotFile is an open snapshot file. Reading starts at its first byte.
type snapshotFile struct {
	*io.SectionReader
	io.Closer
}

func (d *snapshotDir) open(name string) (*snapshotFile, error) {
	f, err := d.fs.Open(name, false)
	if err != nil {
		return nil, fmt.Errorf("replica: %w", err)
	}
	size, err := f.Size()
	if err != nil {
		return nil, errors.Join(fmt.Errorf("replica: %w", err), f.Close())
	}
	return &snapshotFile{SectionReader: io.NewSectionReader(f, 0, size), Closer: f}, nil
}

// restore gives the content of a snapshot to the state machine.
func (d *snapshotDir) restore(ctx context.Context, info *snapshotInfo, machine anyMachine) error {
	name := d.name(info.Index, info.Term)
	f, err := d.open(name)
	if err != nil {
		return err
	}
	defer f.Close()
	r, err := newSnapshotReader(&contextReader{Reader: f, ctx: ctx})
	if err != nil {
		return fmt.Errorf("replica: %s: %w", name, err)
	}
	if err := machine.restore(r); err != nil {
		return fmt.Errorf("replica: restoring the snapshot at %d: %w", info.Index, err)
	}
	// Also check the part that the state machine did not read.
	if _, err := io.Copy(io.Discard, r); err != nil {
		return fmt.Errorf("replica: %s: %w", name, err)
	}
	return nil
}

// contextReader reads until ctx ends.
type contextReader struct {
	io.Reader
	ctx context.Context
}

func (r *contextReader) Read(b []byte) (int, error) {
	if err := r.ctx.Err(); err != nil {
		return 0, err
	}
	return r.Reader.Read(b)
}

// check reads a whole file to find damage, and returns a description of the snapshot.
func (d *snapshotDir) check(name string) (*snapshotInfo, error) {
	f, err := d.open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	r, err := newSnapshotReader(f)
	if err == nil {
		_, err = io.Copy(io.Discard, r)
	}
	if err == nil && r.header.Group != d.group {
		err = fmt.Errorf("%w: it belongs to group %d", errSnapshotDamaged, r.header.Group)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return r.header.info(f.Size())
}

// keepOnly removes old snapshot files, except those listed in `keep`. It does not remove files that
// are newer than all listed ones: they were written after the list was made.
func (d *snapshotDir) keepOnly(keep []*snapshotInfo) error {
	if len(keep) == 0 {
		return nil
	}
	wanted := make([]string, len(keep))
	for i, info := range keep {
		wanted[i] = d.name(info.Index, info.Term)
	}
	newest := wanted[len(wanted)-1]
	d.mu.Lock()
	defer d.mu.Unlock()
	all, err := d.list("")
	if err != nil {
		return err
	}
	for _, name := range all {
		unfinished := strings.HasSuffix(name, unfinishedSuffix)
		if unfinished || name >= newest || slices.Contains(wanted, name) {
			continue
		}
		if err := d.fs.Remove(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("replica: %w", err)
		}
	}
	return nil // no sync is needed: if a crash brings a file back, it is removed later
}
