package raftlog

import (
	"errors"
	"io/fs"
	"slices"

	"github.com/raft/raft/internal/sys/fileread"
	"github.com/raft/raft/internal/sys/oserr"
)

// A lack of room or of descriptors, or a file that another program has open or has deleted, does not stop the log.
// It refuses writes with ErrFull until the cause has passed. A failed sync is never such a case.
//
// No acknowledged write is lost if one of these steps fails:
//   - Making a spare file, writing its header, or renaming it. The file is not part of the log before
//     it has its new name, and the next attempt writes the whole header again. If the file is in use,
//     the log takes another one.
//   - After that rename: opening the directory or the file, or writing the mark of the former file.
//     The new header says where the former file ends. So neither file gets a frame, not even a vote,
//     until all these steps are done.
//   - Writing a frame, or the mark after it. All earlier frames are synced, and a write changes only
//     its own bytes. If the header of the frame was stored, the log overwrites it with an empty frame
//     and syncs; if that fails, the log stops. The next attempt writes each byte again.
//   - Writing the empty frame after a write. The write itself is durable.
//   - Deleting a file. A durable record says that it is not needed. The log deletes it later, or Open
//     takes it as a spare file.

// stall holds the steps that have failed for a cause that may pass. Log.Full returns an error until
// they have succeeded.
type stall struct {
	// next: the log could not begin its next file.
	next bool
	// named is the next file if it already has its final name. Its header says where the current file
	// ends, so the current file must get no more frames.
	named *namedFile
	// room: the disk had no room to change a file. frame is the size of the largest refused write.
	room  bool
	frame int
}

// namedFile is a file with a durable header and its final name, but not yet part of the log.
type namedFile struct {
	header fileHeader
	mark   mark
	held   *osFile // the descriptor from before the rename, or nil: see beginHeldFile
}

func (n *namedFile) letGo() {
	if n.held != nil {
		_ = n.held.Close() // it was synced
		n.held = nil
	}
}

// passingError is the failure of a step that the log may repeat.
type passingError struct{ error }

func (e passingError) Unwrap() error { return e.error }

// passing marks the error of an open, a write or a rename if its cause may pass. Never give it the
// error of a sync.
func passing(err error) error {
	if oserr.NoRoom(err) || oserr.NoDescriptors(err) || oserr.InUse(err) || isAbsent(err) {
		return passingError{err}
	}
	return err
}

// passingWrite is like passing, for a write to a file that is part of the log.
func passingWrite(err error) error {
	if oserr.NoRoom(err) {
		return passingError{err}
	}
	return err
}

// passingDirSync marks the error of FS.SyncDir if the directory could not even be opened.
func passingDirSync(err error) error {
	if oserr.NoDescriptors(err) || isAbsent(err) {
		return passingError{err}
	}
	return err
}

func isPassing(err error) bool { return errors.As(err, new(passingError)) }

// refuseOrFail returns ErrFull for a passingError. Any other error stops the log.
func (l *Log) refuseOrFail(err error) error {
	if !isPassing(err) {
		return l.fail(err)
	}
	if oserr.NoRoom(err) {
		l.stall.room = true
		l.reserve.release()
	}
	return l.spares.setFull(l.dir, err)
}

// takeBack undoes a frame with batches of this size that could not be stored. It returns a passingError if the
// cause was one, and no later Open can find the frame.
func (l *Log) takeBack(size int, cause error) error {
	l.stats.stop()
	l.ownBatch.Reset()
	l.moving = moving{} // the copying starts again when the log begins its next file
	if !isPassing(cause) {
		return cause
	}
	l.stall.frame = max(l.stall.frame, size)
	f := l.files.current()
	if begun, err := f.frameBegun(); err != nil || !begun {
		return withCause(err, cause)
	}
	// Even a failed write may have stored all bytes that matter. The page of the header has got its
	// room already, so the empty frame usually fits.
	l.reserve.release()
	if err := l.confirm(); err != nil && !isPassing(err) {
		return withCause(err, cause)
	}
	if begun, err := f.frameBegun(); err != nil || begun {
		return withCause(errors.Join(err, errFrameStays), cause)
	}
	return withCause(f.file.Sync(), cause)
}

var errFrameStays = errors.New("the failed write to the log file cannot be undone")

// withCause returns the passingError cause if err is nil, and otherwise an error that stops the log.
func withCause(err, cause error) error {
	if err == nil {
		return cause
	}
	return errors.Join(errors.Unwrap(cause), err)
}

// frameBegun reports whether the header of a frame with records follows the file's last frame.
func (f *file) frameBegun() (bool, error) {
	var header [frameHeaderSize]byte
	n, err := fileread.At(f.file, header[:], f.end)
	size, ok := f.seal.frameSize(header[:n], f.end)
	return ok && size > 0, err
}

// wrote ends a stall for lack of room if the disk has taken a frame as large as the refused ones.
func (l *Log) wrote(frame int) {
	if l.stall.room && frame >= l.stall.frame && l.reserve.take() == nil {
		l.stall.room, l.stall.frame = false, 0
	}
}

// checkRoom ends a stall for lack of room if the disk would now take the refused frames. It finds
// that out with an empty frame and zeros in their place.
func (l *Log) checkRoom() error {
	if l.files.oldestHeld() > l.files.list[0].number {
		if err := l.findSpare(); err != nil {
			return err
		}
	}
	// Spare files are of little use on a disk that needs room to overwrite them.
	if keep := l.wantedSpares(); len(l.spares.names) > keep {
		l.spares.leftovers = append(l.spares.leftovers, l.spares.names[keep:]...)
		l.spares.names = l.spares.names[:keep]
	}
	l.removeLeftovers()
	if err := l.reserve.take(); err != nil {
		return l.spares.setFull(l.dir, err)
	}
	f := l.files.current()
	if size := min(int64(max(l.stall.frame, pageSize)), f.size-f.end); size >= frameHeaderSize {
		probe := make([]byte, size)
		f.seal.putFrameHeader(probe[:frameHeaderSize], f.end)
		if err := f.write(f.fillPage(probe)); err != nil {
			return l.refuseOrFail(passingWrite(err))
		}
	}
	l.stall.room, l.stall.frame = false, 0
	return nil
}

// removeLeftovers tries again to delete the files that the log could not delete or reuse. No sync is
// needed: if a crash brings one back, Open takes it as a spare file.
func (l *Log) removeLeftovers() {
	if len(l.spares.leftovers) == 0 || l.CheckFiles() != nil {
		return
	}
	l.spares.leftovers = slices.DeleteFunc(l.spares.leftovers, func(name string) bool {
		err := l.opts.FS.Remove(name)
		gone := err == nil || errors.Is(err, fs.ErrNotExist)
		if gone {
			l.stats.spares.remove(name)
		}
		return gone
	})
}
