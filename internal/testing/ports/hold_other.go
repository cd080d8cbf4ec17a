//go:build !linux

package ports

import (
	"io"
	"net"
)

// hold checks that a port is free, and keeps the UDP port with the same number as a lock. On these systems,
// a bound TCP socket would also keep the test's own listener out.
func hold(port int) (io.Closer, error) {
	lock, err := net.ListenPacket("udp", address(port))
	if err != nil {
		return nil, err
	}
	l, err := net.Listen("tcp", address(port))
	if err == nil {
		err = l.Close()
	}
	if err != nil {
		_ = lock.Close() // the first error says more
		return nil, err
	}
	return lock, nil
}
