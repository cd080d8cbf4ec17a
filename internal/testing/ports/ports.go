// Package ports gives tests loopback ports that stay theirs, also while a member is down or has not started yet.
// It keeps a socket open for each port, so tests in other processes cannot choose the same one.
//
// A test that keeps its own listener open to the end does not need this package. It listens on port 0.
package ports

import (
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"testing"
)

// Neither outgoing connections nor the defaults of our programs use the ports in this range.
const first, count = 23_000, 8000

// Set holds reserved ports until Close. The zero Set is empty. It is not for concurrent use.
type Set struct{ held []io.Closer }

// Base reserves the ports base+offset for all offsets, and returns base. An offset may be up to 1,300.
func (s *Set) Base(offsets ...int) (base int, err error) {
	for range 1000 {
		base = first + rand.IntN(count)
		if err = s.holdAll(base, offsets); err == nil {
			return base, nil
		}
	}
	return 0, fmt.Errorf("no port is free: %w", err)
}

func (s *Set) holdAll(base int, offsets []int) error {
	var attempt Set
	for _, offset := range offsets {
		socket, err := hold(base + offset)
		if err != nil {
			attempt.Close()
			return err
		}
		attempt.held = append(attempt.held, socket)
	}
	s.held = append(s.held, attempt.held...)
	return nil
}

// Addresses reserves n addresses. Any process may listen there. While none does, connections are refused.
func (s *Set) Addresses(n int) (addresses []string, _ error) {
	for range n {
		port, err := s.Base(0)
		if err != nil {
			return nil, err
		}
		addresses = append(addresses, address(port))
	}
	return addresses, nil
}

// Close releases all ports.
func (s *Set) Close() {
	for _, socket := range s.held {
		_ = socket.Close() // nothing was written to it
	}
	s.held = nil
}

func address(port int) string { return fmt.Sprintf("127.0.0.1:%d", port) }

// ReserveMany reserves n addresses until the test ends.
func ReserveMany(t testing.TB, n int) []string {
	t.Helper()
	var s Set
	t.Cleanup(s.Close)
	addresses, err := s.Addresses(n)
	if err != nil {
		t.Fatal(err)
	}
	return addresses
}

// Reserve reserves an address until the test ends.
func Reserve(t testing.TB) string {
	t.Helper()
	return ReserveMany(t, 1)[0]
}

// Listen listens at a reserved address. The caller closes the listener, and may listen there again.
func Listen(t testing.TB) net.Listener {
	t.Helper()
	l, err := net.Listen("tcp", Reserve(t))
	if err != nil {
		t.Fatal(err)
	}
	return l
}
