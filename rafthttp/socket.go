package rafthttp

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"sync"
	"time"
)

const (
	// recordBytes limits a TLS record. The receiver sees no byte of a record before the last one, so on
	// a slow link, a full record of 16 KiB could outlast IdleTimeout.
	recordBytes = 4000
	// recordsPerWrite keeps the number of system calls as low as with full records.
	recordsPerWrite = 4
)

var errNoProgress = errors.New("rafthttp: the peer has stopped reading (Config.WriteTimeout); " +
	"the network may be down, or the peer's Raft.Process may be blocked")

// socket is a dialled connection, below Config.TLS. A write may take any time, as long as it makes progress.
//
// Behind large buffers, a write to a slow link blocks for as long as one to a stuck receiver. So the
// receiver reports its progress.
type socket struct {
	net.Conn
	// timeout limits the time without progress. 0 means no limit. It is set at the end of the handshake.
	timeout time.Duration

	// mu is needed because TLS may also write during a Read.
	mu      sync.Mutex
	holding bool
	held    []byte
}

// progressReported restarts the timeout, also for a write that is blocked.
func (s *socket) progressReported() {
	_ = s.SetWriteDeadline(deadlineAfter(s.timeout)) // if the connection is closed, the write fails, too
}

// Write writes all of b, or collects it if hold was called.
func (s *socket) Write(b []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.holding {
		s.held = append(s.held, b...)
		return len(b), nil
	}
	return s.writeAll(b)
}

// hold makes Write collect its bytes until flush.
func (s *socket) hold() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.holding = true
	s.held = s.held[:0]
}

func (s *socket) flush() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.holding = false
	_, err := s.writeAll(s.held)
	return err
}

func (s *socket) writeAll(b []byte) (written int, err error) {
	for written < len(b) && err == nil {
		piece := b[written:]
		if s.dialerAddedTLS() {
			piece = piece[:min(len(piece), recordBytes)]
		}
		if err = s.SetWriteDeadline(deadlineAfter(s.timeout)); err != nil {
			break
		}
		var n int
		n, err = s.Conn.Write(piece)
		written += n
	}
	if errors.Is(err, os.ErrDeadlineExceeded) {
		err = fmt.Errorf("%w: %w", errNoProgress, err)
	}
	return written, err
}

// dialerAddedTLS reports whether Config.DialContext returned a TLS connection. Then the size of a write
// limits that of a record.
func (s *socket) dialerAddedTLS() bool {
	_, ok := s.Conn.(*tls.Conn)
	return ok
}

// recordWriter writes small records to a TLS connection, which runs over the socket.
type recordWriter struct {
	tls    *tls.Conn
	socket *socket
}

func (w recordWriter) Write(b []byte) (written int, _ error) {
	for records := range slices.Chunk(b, recordsPerWrite*recordBytes) {
		w.socket.hold()
		for record := range slices.Chunk(records, recordBytes) {
			if _, err := w.tls.Write(record); err != nil {
				return written, err
			}
		}
		if err := w.socket.flush(); err != nil {
			return written, err
		}
		written += len(records)
	}
	return written, nil
}
