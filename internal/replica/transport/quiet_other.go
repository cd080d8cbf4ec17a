//go:build unix && (!linux || race || msan || asan)

package transport

import "syscall"

func writeQuietly(fd uintptr, b []byte) int {
	n, _ := syscall.Write(int(fd), b)
	return max(n, 0)
}
