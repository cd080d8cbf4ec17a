package ports

import (
	"io"
	"os"
	"syscall"
)

// hold binds a socket to a port, but does not listen. Without SO_REUSEADDR, the bind fails if any other socket
// has the port. Setting the option afterwards admits one listener that sets it too, as those of package net do.
func hold(port int) (io.Closer, error) {
	fd, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	err = syscall.Bind(fd, &syscall.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}, Port: port})
	if err == nil {
		err = syscall.SetsockoptInt(fd, syscall.SOL_SOCKET, syscall.SO_REUSEADDR, 1)
	}
	if err != nil {
		_ = syscall.Close(fd) // the first error says more
		return nil, err
	}
	return os.NewFile(uintptr(fd), address(port)), nil
}
