package transport

import (
	"crypto/tls"
	"io"
	"net"
	"sync"

	"github.com/raft/raft/internal/sys/checked"
)

// records lies between TLS and a bare TCP connection for frames. After the greeting, Write only collects the records of
// TLS. So TLS never waits for the network, a worker can encrypt its own frames, and many records share a system call.
// Without TLS, it makes and collects the blocks of package checked in the same way.
type records struct {
	net.Conn
	socket *socket
	above  io.Writer        // takes the frames
	blocks *checked.Encoder // nil below TLS

	mu         sync.Mutex
	collecting bool
	pending    []byte
	flushing   bool // flush has taken earlier records, and has not written all of them
}

// belowTLS returns the connection on which to begin TLS.
func belowTLS(conn net.Conn) net.Conn {
	if s := socketOf(conn); s != nil {
		return &records{Conn: conn, socket: s}
	}
	return conn
}

// collectRecords returns nil unless conn is TLS on records, or checked TCP. Otherwise, each later write must go to
// records.above, and needs a flush.
func collectRecords(conn net.Conn) *records {
	if c, ok := conn.(*checked.Conn); ok {
		s := socketOf(c.Conn)
		if s == nil {
			return nil
		}
		r := &records{Conn: c.Conn, socket: s, blocks: &checked.Encoder{}, collecting: true}
		r.above = r
		return r
	}
	secured, ok := conn.(*tls.Conn)
	if !ok {
		return nil
	}
	r, ok := secured.NetConn().(*records)
	if !ok {
		return nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.above = secured
	r.collecting = true
	return r
}

func (r *records) Write(b []byte) (int, error) {
	r.mu.Lock()
	if !r.collecting {
		r.mu.Unlock()
		return r.Conn.Write(b)
	}
	defer r.mu.Unlock()
	if r.blocks != nil {
		r.pending = r.blocks.Append(r.pending, b)
	} else {
		r.pending = append(r.pending, b...)
	}
	return len(b), nil
}

// send encodes frames, and sends as much as it can without waiting. It returns the frames that TLS has not taken.
func (r *records) send(frames []byte) (rest []byte, needsFlush bool) {
	n, _ := r.above.Write(frames) // the peer's goroutine gets the rest, and meets the same error
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.flushing {
		r.pending = append(r.pending[:0], r.socket.send(r.pending)...)
	}
	return frames[n:], len(r.pending) > 0
}

// flush waits until the connection has taken the records. Only the peer's goroutine calls it. r may be nil.
func (r *records) flush() error {
	if r == nil {
		return nil
	}
	r.mu.Lock()
	taken := r.pending
	r.pending = nil
	r.flushing = true
	r.mu.Unlock()
	if _, err := r.Conn.Write(taken); err != nil {
		return err // flushing stays set, because nothing may follow a part of a record
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.pending = append(taken[:0], r.pending...)
	r.flushing = false
	return nil
}

func (r *records) releaseMemory() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.pending) == 0 {
		r.pending = nil
	}
}
