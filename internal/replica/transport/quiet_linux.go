//go:build !race && !msan && !asan

package transport

import (
	"syscall"
	"unsafe"
)

// writeQuietly returns the number of bytes that a socket has taken.
//
// In a process that was idle, an ordinary system call wakes the runtime's monitor thread. That costs more than a small
// packet. Go's sockets never block, so this call does not tell the runtime.
//
// The race detector needs the ordinary call: only that shows it that a write happens before its read.
func writeQuietly(fd uintptr, b []byte) int {
	n, _, errno := syscall.RawSyscall(syscall.SYS_WRITE, fd, uintptr(unsafe.Pointer(unsafe.SliceData(b))), uintptr(len(b)))
	if errno != 0 {
		return 0
	}
	return int(n)
}
