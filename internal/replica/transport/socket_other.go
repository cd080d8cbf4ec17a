//go:build !unix

package transport

import "net"

// socket is only for Unix. Elsewhere, the goroutine of the peer sends everything.
type socket struct{}

func socketOf(net.Conn) *socket { return nil }

func (s *socket) send(frames []byte) (rest []byte) { return frames }

// port is a listening socket.
type port struct{ net.Listener }
