package raftlog

import (
	"encoding/binary"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/raft/raft/internal/sys/oserr"
)

// mark lets Open notice that the end of the log is lost: the frames alone cannot show that, because
// any prefix of a log is a valid log. A mark is written only when its content is already durably
// true, so no crash makes it wrong. It may be missing or outdated: earlier versions ignore it.
type mark struct {
	size    int64 // the file has at least this size; 0 if the file has no valid mark
	hasNext bool  // the log has begun the next file
}

const (
	// The mark has its own sector, so that a write of the mark cannot harm the header.
	markOffset = 512
	markSize   = 16
)

func (s seal) putMark(b []byte, m mark) {
	clear(b[:markSize])
	binary.LittleEndian.PutUint32(b, uint32(m.size))
	if m.hasNext {
		b[4] = 1
	}
	binary.LittleEndian.PutUint64(b[8:], s.check(markOffset, b))
}

// decodeMark returns the mark in the first bytes of a file, or the zero mark if none is valid.
func (s seal) decodeMark(head []byte) mark {
	b := head[min(markOffset, len(head)):]
	if len(b) < markSize || binary.LittleEndian.Uint64(b[8:]) != s.check(markOffset, b) {
		return mark{}
	}
	return mark{size: int64(binary.LittleEndian.Uint32(b)), hasNext: b[4]&1 != 0}
}

// setMark writes and syncs the file's mark.
func (f *file) setMark(m mark) error {
	var b [markSize]byte
	f.seal.putMark(b[:], m)
	if _, err := f.file.WriteAt(b[:], markOffset); err != nil {
		return passingWrite(err)
	}
	f.mark = m
	return f.file.Sync()
}

// markNext records that the next file exists. The name of that file must be durable.
func (f *file) markNext() error {
	// Only the size up to the last frame is known to be durable.
	return f.setMark(mark{size: max(f.mark.size, min(f.end, f.size)), hasNext: true})
}

// checkNewest returns an error if f, the file with the highest number, is not the log's last file.
func (f *file) checkNewest() *DamageError {
	if !f.mark.hasNext {
		return nil
	}
	return &DamageError{
		File:   fileName(filepath.Dir(f.name), f.number+1, logSuffix),
		Reason: fmt.Sprintf("the file is missing, but %s says that the log continues in it", filepath.Base(f.name)),
	}
}

// checkSize returns an error if the file was cut short. For the newest file, the caller passes the
// content and the offset at which the last intact frame ends. For other files, content is nil.
func (f *file) checkSize(content []byte, stop int64) *DamageError {
	damage := &DamageError{File: f.name, Offset: f.size}
	switch {
	case f.size < f.mark.size:
		damage.Reason = fmt.Sprintf("the file is truncated: it previously had %d bytes", f.mark.size)
	case f.size < firstFrame:
		damage.Reason = "the file is truncated within its first page"
	case f.mark.size == 0 && content != nil && f.seal.framesAreCut(content, stop):
		damage.Reason = fmt.Sprintf("the file is truncated: the frame at offset %d is incomplete", stop)
	default:
		return nil
	}
	return damage
}

// framesAreCut reports whether a file without a mark ends where no crash can have ended it. stop is
// the offset at which its last intact frame ends.
func (s seal) framesAreCut(content []byte, stop int64) bool {
	size := int64(len(content))
	payload, _ := s.frameSize(content[min(stop, size):], stop) // 0 if there is no valid header
	frame := frameHeaderSize + payload
	if stop+frame <= size {
		return false
	}
	// Two frames may enlarge a file, and a crash may undo that: the first one (Log.extend), and one
	// that only releases files (Log.findSpare).
	mayEnlarge := stop <= firstFrame || frame <= releaseRoom
	return size < minFileSize || !mayEnlarge
}

// markOlderFiles adds missing marks to all files but the newest, including the retired files with
// these numbers. The names of all files must be durable. See syncRecovered for `confirmed`.
//
// A mark in the system's cache may not be durable. So markOlderFiles also repeats the marks at
// which an earlier process may have stopped: in Open, which marks the newest file last, or in
// nextFile, which marks a file before the next one gets a frame.
func (l *Log) markOlderFiles(retired []uint32, confirmed bool) error {
	newest := l.files.current()
	justBegun := newest.end == firstFrame && !confirmed
	add := func(f *file) error {
		if f.mark.hasNext && newest.mark.size > 0 && !(justBegun && f.number+1 == newest.number) {
			return nil
		}
		return f.markNext()
	}
	for _, number := range retired {
		_, f, err := l.readHeader(number)
		if err != nil {
			if oserr.NoDescriptors(err) {
				return err
			}
			continue // without its header, the file cannot be mistaken for the newest one
		}
		if err := errors.Join(add(f), f.file.Close()); err != nil {
			return err
		}
	}
	for _, f := range l.files.list[:len(l.files.list)-1] {
		if err := add(f); err != nil {
			return err
		}
	}
	return nil
}

// markSizeAtOpen brings the mark of the newest file, which has this content, up to date.
func (f *file) markSizeAtOpen(content []byte) error {
	if f.size <= f.mark.size {
		return nil
	}
	// After a failed sync, only another write at the end of the file makes its size durable.
	last := len(content) - 1
	if _, err := f.file.WriteAt(content[last:], int64(last)); err != nil {
		return err
	}
	if err := f.file.Sync(); err != nil {
		return err
	}
	return f.setMark(mark{size: f.size})
}

// markDirectory makes the empty file that shows that the directory has held a log. The name of a
// file of the log must be durable.
func (l *Log) markDirectory() error {
	f, err := l.opts.FS.Open(filepath.Join(l.dir, createdName), true)
	if err != nil {
		// Open must work on a full disk. The next Open tries again.
		l.opts.Logger.Warn("Cannot create the marker file that is used to detect deleted Raft log files; the next Open tries again",
			"dir", l.dir, "error", err, "remedy", "check the directory's permissions and free space; the log works without this file")
		return nil
	}
	if err := errors.Join(f.Sync(), f.Close()); err != nil {
		return err
	}
	return l.opts.FS.SyncDir(l.dir)
}

// checkUnused returns an error if a directory without files of a log once had some. names are the
// files that it has.
func checkUnused(dir string, names []string) *DamageError {
	for _, name := range names {
		// A log makes its second spare file only after its first log file.
		n, isSpare := fileNumber(name, spareSuffix)
		isLaterSpare := isSpare && n > 1
		if name == createdName || isLaterSpare {
			return &DamageError{File: dir, Reason: fmt.Sprintf("all files of the log are missing, but %s shows that there were some", name)}
		}
	}
	return nil
}
