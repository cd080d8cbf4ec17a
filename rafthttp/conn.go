package rafthttp

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/raft/raft/internal/sys/checked"
)

const (
	// writePiece limits the size of one write.
	writePiece = checked.MaxPiece
	// maxVerdict limits the text in which the receiver says why it ends the connection.
	maxVerdict = 1 << 10
	// verdictWait is how long the sender waits for the receiver's reason after a failed write. It
	// is also how long the receiver, after it has sent the reason, waits for the sender to close
	// the connection.
	verdictWait = time.Second
)

var ping = []byte{0}

// progressPayload is the payload of a progress report: a ping that also says that the receiver has read
// bytes or passed a message to Raft since its last ping.
const progressPayload = "+"

var progressReport = appendPayload(nil, []byte(progressPayload))

// conn is a connection after its handshake. Only the side that dialled sends messages. The receiver
// sends pings and at most one verdict, which says why the receiver ends the connection.
type conn struct {
	net.Conn
	in  *frameReader
	out io.Writer
	// writeTimeout limits the time of each write of the receiving side.
	writeTimeout time.Duration
	// socket limits the writes of the sending side. It is nil on the receiving side.
	socket *socket
	// maxFrame is the largest frame that both sides accept. Only the sending side sets it.
	maxFrame int
}

// checkedFrames reads the frames that follow the handshake on c, and verifies their checksums. r reads from c, possibly
// through a buffer. limit is the largest frame that is accepted. A read fails if no byte arrives within idle.
func checkedFrames(c net.Conn, r io.Reader, limit int, idle time.Duration, garbled func()) *frameReader {
	r = patientReader{Reader: r, conn: c, idle: idle}
	return newFrameReader(checked.NewReader(r, min(limit, pieceBytes), garbled), limit)
}

// patientReader restarts the timeout for each read. On a slow link, a block with many small frames may take long.
type patientReader struct {
	io.Reader
	conn net.Conn
	idle time.Duration
}

func (p patientReader) Read(b []byte) (int, error) {
	_ = p.conn.SetReadDeadline(time.Now().Add(p.idle)) // if the connection is closed, the read fails, too
	return p.Reader.Read(b)
}

// abort closes the connection at once. A normal close of a TLS connection first sends an alert,
// which can take seconds if the peer does not read.
func abort(c net.Conn) {
	if t, ok := c.(*tls.Conn); ok {
		c = t.NetConn()
	}
	_ = c.Close() // the connection is given up, so an error changes nothing
}

// Write writes all of b in pieces. Each piece may take as long as writeTimeout.
func (c *conn) Write(b []byte) (int, error) {
	written := 0
	for written < len(b) {
		if c.writeTimeout > 0 {
			if err := c.SetWriteDeadline(deadlineAfter(c.writeTimeout)); err != nil {
				return written, err
			}
		}
		n, err := c.out.Write(b[written:min(len(b), written+writePiece)])
		written += n
		if err != nil {
			return written, err
		}
	}
	return written, nil
}

func deadlineAfter(timeout time.Duration) time.Time {
	if timeout == 0 {
		return time.Time{} // no deadline
	}
	return time.Now().Add(timeout)
}

// errAccepted is the receiver's answer when it has stored a snapshot.
var errAccepted = errors.New("accepted")

// writeVerdict tells the sender why the connection ends. If refused is nil, it tells the sender
// that the snapshot was accepted.
func (c *conn) writeVerdict(refused *RefusedError) error {
	text := []byte(errAccepted.Error())
	if refused != nil {
		text = fmt.Appendf(nil, "%s\n%s", refused.Reason, refused.Message)
	}
	_, err := c.Write(appendPayload(nil, text[:min(len(text), maxVerdict)]))
	return err
}

// linger gives the sender a short time to close the connection. If the receiver closed it first,
// with unread input, TCP would reset the connection. Then the sender could miss the last frame.
func (c *conn) linger() {
	if err := c.closeWrite(); err != nil {
		return
	}
	if err := c.SetReadDeadline(time.Now().Add(verdictWait)); err != nil {
		return
	}
	_, _ = io.Copy(io.Discard, c.Conn) // usually ends with an error, which does not matter
}

// closeWrite tells the other side that no more bytes will come.
func (c *conn) closeWrite() error {
	half, ok := c.Conn.(interface{ CloseWrite() error })
	if !ok {
		return errors.ErrUnsupported
	}
	if err := c.SetWriteDeadline(deadlineAfter(c.writeTimeout)); err != nil {
		return err
	}
	return half.CloseWrite()
}

// readVerdict skips pings, and returns the receiver's reason for ending the connection, or an error
// of the connection. It never returns nil. The parameter by is the id of the receiver.
func (c *conn) readVerdict(by uint64) error {
	for {
		payload, err := c.in.next()
		if err != nil {
			return err
		}
		if len(payload) == 0 {
			continue
		}
		if string(payload) == progressPayload && c.socket != nil {
			c.socket.progressReported()
			continue
		}
		if string(payload) == errAccepted.Error() {
			return errAccepted
		}
		reason, message, _ := bytes.Cut(payload, []byte("\n"))
		return &RefusedError{Reason: Reason(reason), By: by, Message: string(message)}
	}
}

// outgoing is a connection that this member has dialled. A goroutine reads what the receiver sends
// back: pings, and a last frame that says why the connection ends.
type outgoing struct {
	*conn
	// ctx ends with the connection. Its cause says why the connection ended.
	ctx        context.Context
	end        context.CancelCauseFunc
	readerDone chan struct{}
	// verdict is the result of readVerdict. It is valid after readerDone is closed.
	verdict error
}

// listen starts the goroutine that reads from c. The connection is closed when ctx ends.
func listen(ctx context.Context, c *conn, by uint64) *outgoing {
	o := &outgoing{conn: c, readerDone: make(chan struct{})}
	o.ctx, o.end = context.WithCancelCause(ctx)
	context.AfterFunc(o.ctx, func() { abort(c.Conn) })
	go func() {
		defer close(o.readerDone)
		o.verdict = c.readVerdict(by)
		o.end(o.verdict)
	}()
	return o
}

// failed returns why a write failed. That is the receiver's refusal if one arrives within
// verdictWait, and err otherwise.
func (o *outgoing) failed(err error) error {
	if errors.Is(err, errNoProgress) {
		return err // a refusal would have arrived by now
	}
	select {
	case <-o.readerDone:
	case <-time.After(verdictWait):
		return err
	}
	if errors.Is(o.verdict, ErrRefused) {
		return o.verdict
	}
	return err
}

// close ends the connection and its goroutine.
func (o *outgoing) close() {
	o.end(net.ErrClosed)
	<-o.readerDone
}
