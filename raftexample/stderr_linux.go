package main

import (
	"io"
	"io/fs"
	"os"
	"syscall"
)

// ownStderr returns standard error for the log.
//
// If possible, it also makes file descriptor 2 non-blocking. The Go runtime writes the message of a
// crash to that descriptor. If nothing reads the output, a blocking write would make the crashed
// process hang instead of exit.
func ownStderr() io.Writer {
	info, err := os.Stderr.Stat()
	if err != nil || info.Mode()&(fs.ModeNamedPipe|fs.ModeCharDevice|fs.ModeSocket) == 0 {
		return os.Stderr // writes to a file do not block
	}
	// Other processes may share the file description of this pipe or terminal, and making it
	// non-blocking would affect them too. So open a separate, non-blocking description.
	//
	// Open fails for a socket, and for a pipe of another user. Usually no other process shares these
	// two kinds, so it is safe to fall back to SetNonblock on the existing description.
	fresh, err := syscall.Open("/proc/self/fd/2", syscall.O_WRONLY|syscall.O_NONBLOCK|syscall.O_NOCTTY|syscall.O_CLOEXEC, 0)
	if err != nil && syscall.SetNonblock(2, true) != nil {
		return os.Stderr
	}
	log, dupErr := syscall.Dup(2)
	if dupErr != nil {
		return os.Stderr
	}
	syscall.CloseOnExec(log)
	if err == nil {
		_ = syscall.Dup3(fresh, 2, 0) // if this fails, writing a crash message may still block
		_ = syscall.Close(fresh)
	}
	return os.NewFile(uintptr(log), os.Stderr.Name())
}
