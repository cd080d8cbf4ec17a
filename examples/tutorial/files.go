package main

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"math/rand/v2"
	"path/filepath"

	"github.com/raft/raft/raftlog"
)

const partialPrefix = "partial-"

// directory holds a member's log, and files that end with a checksum.
type directory struct {
	fs          raftlog.FS // raftlog.OS(), or the disk of a test
	path        string
	logFileSize int64 // 0 for the default
}

func (d directory) join(name string) string { return filepath.Join(d.path, name) }

// write stores a file durably. The file gets its name only when it is complete.
func (d directory) write(name string, content func(io.Writer) error) error {
	partial := d.join(fmt.Sprint(partialPrefix, rand.Uint64()))
	f, err := d.fs.Open(partial, true)
	if err != nil {
		return err
	}
	if err := errors.Join(writeAndSync(f, content), f.Close()); err != nil {
		_ = d.fs.Remove(partial) // or the next start does
		return fmt.Errorf("writing %s: %w", d.join(name), err)
	}
	if err := d.fs.Rename(partial, d.join(name)); err != nil {
		return err
	}
	return d.fs.SyncDir(d.path)
}

func writeAndSync(f raftlog.File, content func(io.Writer) error) error {
	w := bufio.NewWriterSize(&syncingWriter{file: f}, 64<<10)
	sum := crc32.NewIEEE()
	if err := content(io.MultiWriter(w, sum)); err != nil {
		return err
	}
	_, _ = w.Write(sum.Sum(nil)) // Flush returns the error
	if err := w.Flush(); err != nil {
		return err
	}
	return f.Sync()
}

// syncingWriter syncs a large file in steps. A sync of the log may have to wait for all unsynced data on the disk.
type syncingWriter struct {
	file         raftlog.File
	size, synced int64
}

func (w *syncingWriter) Write(p []byte) (int, error) {
	n, err := w.file.WriteAt(p, w.size)
	if w.size += int64(n); err == nil && w.size-w.synced >= 1<<20 {
		w.synced, err = w.size, w.file.Sync()
	}
	return n, err
}

// checkedFile is the content of a file, without its checksum.
type checkedFile struct {
	*io.SectionReader
	io.Closer
}

// open checks the whole file first, so that corrupt data is neither used nor sent.
func (d directory) open(name string) (*checkedFile, error) {
	f, err := d.fs.Open(d.join(name), false)
	if err != nil {
		return nil, err
	}
	size, err := verify(f)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("cannot read the data file %s: %w", d.join(name), err), f.Close())
	}
	return &checkedFile{io.NewSectionReader(f, 0, size), f}, nil
}

// verify returns the size of the content, if its checksum is right.
func verify(f raftlog.File) (int64, error) {
	size, err := f.Size()
	if err != nil {
		return 0, err
	}
	size = max(0, size-crc32.Size)
	sum := crc32.NewIEEE()
	if _, err := io.Copy(sum, io.NewSectionReader(f, 0, size)); err != nil {
		return 0, err
	}
	stored, err := io.ReadAll(io.NewSectionReader(f, size, crc32.Size))
	if err == nil && !bytes.Equal(stored, sum.Sum(nil)) {
		return 0, errors.New("the file is corrupt: check the disk, keep this directory, " +
			"and replace this member by an empty one with a new id (-init join)")
	}
	return size, err
}

// removeIf ignores errors: an outdated file does no harm, and a later call tries again.
func (d directory) removeIf(outdated func(name string) bool) {
	names, _ := d.fs.List(d.path)
	for _, name := range names {
		if outdated(name) {
			_ = d.fs.Remove(d.join(name))
		}
	}
}
