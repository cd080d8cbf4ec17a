package raftlog

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"sync/atomic"
	"syscall"

	"github.com/raft/raft/internal/sys/notify"
	"github.com/raft/raft/internal/sys/oserr"
)

// Most systems let others delete, move or replace a file that is open. Writes and syncs of that file still succeed, but
// no restart finds them.
//
// While files are missing, the log changes no name: its path may now lead to another directory, such as a copy. And
// if its own directory was only moved, the log must be whole when that comes back.

// presence holds the result of the last check.
type presence struct {
	checking notify.Mutex
	missing  atomic.Pointer[error]

	dir fs.FileInfo // the directory at a write's last successful check; Log.writing guards it
}

// exposed returns the operating system's file behind f, if others can delete or move it while it is open.
func exposed(f File) (_ osFile, ok bool) {
	open, real := f.(osFile)
	return open, real && runtime.GOOS != "windows"
}

// CheckFiles checks that a restart would still find the log. If its files or its directory were deleted, moved or
// replaced, the error matches [ErrMissing] and [ErrFull]. [Log.Full] then returns that error too, until a check finds the
// files again. If the directory cannot be read, CheckFiles repeats its last result.
//
// If [OS] has opened the files, each write first checks whether the directory has changed. With other
// files, the log checks only before it begins or deletes one, and compares only the names: call CheckFiles every few
// seconds. It lists the directory, and does not wait for writes.
func (l *Log) CheckFiles() error {
	_, missing := l.checkFiles()
	return missing
}

// checkFiles is CheckFiles. It also reports whether its result is new.
func (l *Log) checkFiles() (known bool, missing error) {
	l.presence.checking.Lock()
	defer l.presence.checking.Unlock()
	f, known := l.findMissing()
	switch {
	case !known:
	case f == nil:
		l.presence.missing.Store(nil)
	case l.missing() == nil:
		var err error = &oserr.Obstruction{Text: fmt.Sprintf("%v: %s", ErrMissing, f.name), Matches: []error{ErrMissing, ErrFull}}
		l.presence.missing.Store(&err)
		if l.opts.OnMissing != nil {
			l.opts.OnMissing()
		} else {
			l.opts.Logger.Error("A restart would not find the Raft log", "error", err,
				"remedy", "take a backup of the state before you stop the process; if the files were only moved, move them back")
		}
	}
	return known, l.missing()
}

// checkBeforeWrite calls CheckFiles if the directory has changed. It returns an error if the write must be refused.
//
// It looks at the directory, and not at the current file: once a file's times have been read, Linux updates them
// at the next write, which makes that write a quarter slower.
func (l *Log) checkBeforeWrite() error {
	open, ok := exposed(l.files.current().file)
	if !ok {
		return nil
	}
	l.stats.begin() // the disk may hang here, too
	defer l.stats.stop()
	before := l.presence.dir
	now, _ := os.Stat(filepath.Dir(open.path)) // CheckFiles judges an error
	if l.missing() == nil && os.SameFile(before, now) && before.ModTime().Equal(now.ModTime()) {
		return nil
	}
	known, missing := l.checkFiles()
	if known { // otherwise the next write tries again
		l.presence.dir = now
	}
	if l.opts.OnMissing == nil {
		return missing
	}
	return nil
}

// missing returns the last result of CheckFiles.
func (l *Log) missing() error {
	if err := l.presence.missing.Load(); err != nil {
		return *err
	}
	return nil
}

// findMissing returns a file that a restart needs, but would not find.
func (l *Log) findMissing() (_ *file, known bool) {
	// A file has its name before it is in the list, and is released before it loses that name.
	l.files.mu.RLock()
	files := slices.Clone(l.files.list)
	l.files.mu.RUnlock()
	names, err := l.opts.FS.List(l.dir)
	if err != nil && !isAbsent(err) {
		return nil, false
	}
	slices.Sort(names)
	for i, f := range files {
		_, found := slices.BinarySearch(names, filepath.Base(f.name))
		if open, real := f.file.(osFile); found && real && i == len(files)-1 {
			if found, err = open.isInPlace(f.firstSize); err != nil && !isAbsent(err) {
				return nil, false
			}
		}
		if !found && !f.released.Load() {
			return f, true
		}
	}
	return nil, true
}

func isAbsent(err error) bool {
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR)
}

// isInPlace reports whether the file's path still leads to it, and the file was not cut below a size.
func (f osFile) isInPlace(size int64) (bool, error) {
	own, err := f.Stat()
	if err != nil {
		return false, err
	}
	named, err := os.Stat(f.path)
	return err == nil && os.SameFile(own, named) && own.Size() >= size, err
}

// mayRetire reports whether there are files that a restart does not need, and the log may delete them.
func (l *Log) mayRetire() bool {
	unneeded := l.files.list[:max(l.files.needed, l.files.list[0].number)-l.files.list[0].number]
	for _, f := range unneeded {
		f.released.Store(true)
	}
	return len(unneeded) > 0 && l.missing() == nil && l.CheckFiles() == nil
}

// beginHeldFile is like beginFile, but also begins a file that has gone missing since it got its name. The current
// file may get no more frames, so only the descriptor from before the rename lets the log go on.
//
// That name may not be durable. If a crash undoes it, the mark of the former file tells Open of the loss.
func (l *Log) beginHeldFile(named *namedFile) (*file, error) {
	f, err := l.beginFile(named)
	switch {
	case named.held == nil:
		return f, err
	case oserr.NoDescriptors(err):
		named.letGo()
		return l.beginFile(named)
	case !isAbsent(err):
		named.letGo()
		return f, err
	}
	held, name := *named.held, fileName(l.dir, named.header.number, logSuffix)
	named.held = nil
	held.path = filepath.Join(filepath.Dir(held.path), filepath.Base(name))
	f = newFile(named.header, name, held, named.mark.size)
	f.mark = named.mark
	return f, nil
}

// growWhileMissing makes room for a frame in the current file, if Options.OnMissing permits that.
func (l *Log) growWhileMissing(frame int64, missing error) error {
	switch f := l.files.current(); {
	case l.opts.OnMissing == nil, l.stall.named != nil, f.end+frame > maxPayload:
		return missing
	case f.end+frame > f.size:
		return l.extend(f, f.end+frame)
	}
	return nil
}
