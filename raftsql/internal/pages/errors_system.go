package pages

import (
	"errors"
	"runtime"
	"slices"
	"syscall"
)

// systemError is a kind of failure, with its codes. Windows has its own, but file systems in tests return those of Unix there.
type systemError struct{ unix, windows []syscall.Errno }

var (
	noRoom = systemError{
		unix:    []syscall.Errno{syscall.ENOSPC, syscall.EDQUOT},
		windows: []syscall.Errno{39, 112, 1295}, // ERROR_HANDLE_DISK_FULL, ERROR_DISK_FULL, ERROR_DISK_QUOTA_EXCEEDED
	}
	// With noDescriptors, a file could not be opened for now. The operation has not begun.
	noDescriptors = systemError{
		unix:    []syscall.Errno{syscall.EMFILE, syscall.ENFILE},
		windows: []syscall.Errno{4}, // ERROR_TOO_MANY_OPEN_FILES
	}
	// With inUse, another program has a file open, such as a virus scanner. Windows then refuses to replace the file.
	inUse = systemError{
		unix:    []syscall.Errno{syscall.EBUSY},
		windows: []syscall.Errno{5, 32}, // ERROR_ACCESS_DENIED, ERROR_SHARING_VIOLATION
	}
	ioError = systemError{
		unix: []syscall.Errno{syscall.EIO},
		// ERROR_CRC, ERROR_SECTOR_NOT_FOUND, ERROR_READ_FAULT, ERROR_DEVICE_HARDWARE_ERROR, ERROR_IO_DEVICE, ERROR_FILE_CORRUPT
		windows: []syscall.Errno{23, 27, 30, 483, 1117, 1392},
	}
)

func (kind systemError) matches(err error) bool {
	is := func(code syscall.Errno) bool { return errors.Is(err, code) }
	return slices.ContainsFunc(kind.unix, is) || runtime.GOOS == "windows" && slices.ContainsFunc(kind.windows, is)
}

// IsIOError reports whether the disk has failed to deliver data, as at a bad sector.
func IsIOError(err error) bool { return ioError.matches(err) }
