package raftlog

import "errors"

// Linux caches the data of one write in a folio: a piece of memory of one or more pages. When one
// byte changes, Linux writes the whole folio to disk again. So a small frame should change only
// small folios. A large frame should still use a few large folios.

const (
	pageSize = 4096
	// zeroPiece is the number of zeros that are written at a time.
	zeroPiece = 256 << 10
)

// fillPage appends zeros to a frame, up to the end of the frame's last page, but not beyond the end
// of the file. The reason is that the system may have to read a page from disk before it can change
// only a part of it.
func (f *file) fillPage(frame []byte) []byte {
	var zeros [pageSize]byte
	end := f.end + int64(len(frame))
	return append(frame, zeros[:min(-end&(pageSize-1), max(0, f.size-end))]...)
}

// write writes a frame, padded by fillPage, after the last frame of the file. The next frame
// usually begins in the last page of this one. So that page gets a separate write, which makes
// Linux cache it apart from the other pages. Then the next frame does not cause the other pages to
// be written to disk again.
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
	// adviceNormal: reads load a file into large folios. The last file must not use this advice:
	// each new frame would change a large folio, and Linux would write all of it to disk again.
	adviceNormal   = 0
	adviceRandom   = 1 // reads load single pages
	adviceDontNeed = 4
)

// advise tells the operating system how the log uses a file. It returns false if it cannot.
func advise(f File, advice uintptr) bool {
	descriptor, ok := f.(interface{ Fd() uintptr })
	return ok && adviseKernel(descriptor.Fd(), advice)
}
