//go:build unix && (!linux || race || msan || asan)

package transport

import (
	"net"
	"syscall"
)

func writeQuietly(fd uintptr, b []byte) int {
	n, _ := syscall.Write(int(fd), b)
	return max(n, 0)
}

func readQuietly(conn net.Conn) net.Conn { return conn }
