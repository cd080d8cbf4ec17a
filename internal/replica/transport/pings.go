package transport

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"sync/atomic"
	"time"

	"github.com/raft/raft/internal/replica/wire"
)

// Frames flow in one direction of a connection, and pings in the other. Pings may pass while frames do not, as on a
// link that drops large packets. TCP would then repeat the frames after ever longer pauses, and go on long after the link
// is repaired. So a ping tells how many bytes have arrived, and the sender ends a connection that is stuck.
//
// A ping is a uvarint: that number plus one, or noCount.
const noCount = 0

var errStuck = errors.New("replica: the remote host responds to pings, but data sent on this connection does not reach it")

// arrivals is an incoming connection that counts the bytes after the greeting.
type arrivals struct {
	net.Conn
	count uint64
	// ping is the next ping. Outside Read it is noCount, because more bytes may have arrived than were read.
	ping atomic.Uint64
	// large counts the reads of at least largeRead bytes. It may be nil.
	large *atomic.Uint64
}

// largeRead is less than a packet of the usual size, and more than a probe without entries.
const largeRead = 1 << 10

func (a *arrivals) Read(b []byte) (int, error) {
	a.ping.Store(a.count + 1)
	n, err := a.Conn.Read(b)
	a.ping.Store(noCount)
	a.count += uint64(n)
	if n >= largeRead && a.large != nil {
		a.large.Add(1)
	}
	return n, err
}

// sendPings shows the other host that the connection works, until ctx ends.
func (a *arrivals) sendPings(ctx context.Context, to io.Writer) {
	ticker := time.NewTicker(wire.PingInterval)
	defer ticker.Stop()
	buf := make([]byte, 0, binary.MaxVarintLen64)
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
			if err := a.SetWriteDeadline(time.Now().Add(wire.SilenceTimeout)); err != nil {
				return
			}
			if _, err := to.Write(binary.AppendUvarint(buf, a.ping.Load())); err != nil {
				hangUp(a.Conn)
				return
			}
		}
	}
}

// listen returns when the receiver has closed the connection, has been silent for too long, or has waited as long for the
// next of the bytes that were written.
func listen(conn net.Conn, written *atomic.Uint64) error {
	pings := bufio.NewReaderSize(conn, 64)
	var awaited uint64 // the number of a written byte that has not arrived, counted from 1; or noCount
	var since time.Time
	for {
		if err := conn.SetReadDeadline(time.Now().Add(wire.SilenceTimeout)); err != nil {
			return err
		}
		switch next, err := binary.ReadUvarint(pings); {
		case err != nil:
			return err
		case next == noCount || next > written.Load():
			awaited = noCount
		case next != awaited:
			awaited, since = next, time.Now()
		case time.Since(since) >= wire.SilenceTimeout:
			return errStuck
		}
	}
}
