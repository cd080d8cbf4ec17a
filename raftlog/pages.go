package raftlog

import "errors"

// Linux caches data that were written together in one piece of memory (a folio) of one or more
// pages. When one byte changes, Linux writes the whole piece to disk again. So a small frame should
// change only small pieces, and a large frame should be written as a few large pieces.

const (
	pageSize = 4096
	// zeroPiece is the number of zeros that are written at a time.
	zeroPiece = 256 << 10
)

// fillPage appends zeros to a frame, up to the end of its last page. So the system can write this
// page without reading it first. The zeros never make the file longer.
func (f *file) fillPage(frame []byte) []byte {
	var zeros [pageSize]byte
	end := f.end + int64(len(frame))
	return append(frame, zeros[:min(-end&(pageSize-1), max(0, f.size-end))]...)
}

// write writes a frame, padded by fillPage, after the last frame of the file. The last page gets a
// separate write, so that Linux caches it apart from the other pages. When the next frame begins in
// that page, Linux then writes only that page to disk again.
func (f *file) write(frame []byte) error {
	if last := (f.end+int64(len(frame))-1)&^(pageSize-1) - f.end; last > 0 {
		if _, err := f.file.WriteAt(frame[last:], f.end+last); err != nil {
			return err
		}
		frame = frame[:last]
	}
	_, err := f.file.WriteAt(frame, f.end)
	return err
}

// writeNew makes a durable file of zeros.
func writeNew(fs FS, name string, size int64) error {
	f, err := fs.Open(name, true)
	if err != nil {
		return err
	}
	if err = writeZeros(f, 0, size); err == nil {
		err = f.Sync()
	}
	dropPageCache(f)
	return errors.Join(err, f.Close())
}

func writeZeros(f File, offset, end int64) (err error) {
	zeros := make([]byte, pageSize)
	if dropPageCache(f) {
		zeros = make([]byte, zeroPiece)
	}
	for ; offset < end && err == nil; offset += int64(len(zeros)) {
		_, err = f.WriteAt(zeros[:min(int64(len(zeros)), end-offset)], offset)
	}
	return err
}

// dropPageCache removes a file's durable data from the system's cache. It returns false if it cannot.
func dropPageCache(f File) bool { return advise(f, adviceDontNeed) }

// These are POSIX_FADV_NORMAL, POSIX_FADV_RANDOM and POSIX_FADV_DONTNEED of Linux.
const (
	// adviceNormal: reads load large pieces of a file into memory. The last file must not use this
	// advice: each new frame would change a large piece, which Linux then writes to disk again.
	adviceNormal   = 0
	adviceRandom   = 1 // reads load single pages
	adviceDontNeed = 4
)

// advise tells the operating system how the log uses a file. It reports whether that has an effect.
func advise(f File, advice uintptr) bool {
	descriptor, ok := f.(interface{ Fd() uintptr })
	return ok && adviseKernel(descriptor.Fd(), advice)
}
