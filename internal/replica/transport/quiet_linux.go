//go:build !race && !msan && !asan

package transport

import (
	"io"
	"net"
	"os"
	"syscall"
	"unsafe"
)

// In a process that was idle, an ordinary system call wakes the runtime's monitor thread. That costs more than a small
// packet. Go's sockets never block, so these quiet calls do not tell the runtime.
//
// The race detector needs the ordinary calls: only they show it that a write happens before its read.

func callQuietly(call, fd uintptr, b []byte) (int, syscall.Errno) {
	n, _, errno := syscall.RawSyscall(call, fd, uintptr(unsafe.Pointer(unsafe.SliceData(b))), uintptr(len(b)))
	if errno != 0 {
		return 0, errno
	}
	return int(n), 0
}

// writeQuietly returns the number of bytes that a socket has taken.
func writeQuietly(fd uintptr, b []byte) int {
	n, _ := callQuietly(syscall.SYS_WRITE, fd, b)
	return n
}

// quietReader is a TCP connection from which one goroutine reads at a time.
type quietReader struct {
	*net.TCPConn
	raw syscall.RawConn
	// read fills `into`, and sets n and errno.
	read  func(fd uintptr) (done bool)
	into  []byte
	n     int
	errno syscall.Errno
}

func readQuietly(conn net.Conn) net.Conn {
	s := socketOf(conn)
	if s == nil {
		return conn
	}
	q := &quietReader{TCPConn: conn.(*net.TCPConn), raw: s.conn}
	q.read = func(fd uintptr) bool {
		q.n, q.errno = callQuietly(syscall.SYS_READ, fd, q.into)
		return q.errno != syscall.EAGAIN
	}
	return q
}

func (q *quietReader) Read(b []byte) (int, error) {
	if len(b) == 0 {
		return q.TCPConn.Read(b)
	}
	q.into = b[:min(len(b), receiveBuffer)] // the garbage collector must wait for the call
	err := q.raw.Read(q.read)
	q.into = nil
	switch {
	case err != nil || q.errno == syscall.EINTR:
		return q.TCPConn.Read(b) // for its usual error
	case q.errno != 0:
		return 0, &net.OpError{Op: "read", Net: "tcp", Source: q.LocalAddr(), Addr: q.RemoteAddr(), Err: os.NewSyscallError("read", q.errno)}
	case q.n == 0:
		return 0, io.EOF
	}
	return q.n, nil
}
