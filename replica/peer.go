package replica

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// maxQueued limits the bytes that wait to be sent to a host. Frames that do not fit are
	// dropped. If they still matter, Raft sends them again.
	maxQueued = 64 << 20
	// The pause after a failed connection begins at minPause, and doubles each time up to maxPause.
	minPause = 20 * time.Millisecond
	maxPause = time.Second
	// The receiving end of a connection sends a ping every pingInterval. The sending end closes the
	// connection after silenceTimeout without a ping.
	pingInterval   = time.Second
	silenceTimeout = 5 * pingInterval
	// A connection is closed if nothing was sent to its host for unusedAfter. That never happens
	// between hosts that share a group, because they send each other a frameAlive more often.
	unusedAfter = time.Minute
	// writePiece limits the bytes of one write to a connection. So each write ends before its
	// deadline, even on a slow network.
	writePiece = 256 << 10
	// A worker itself sends at most maxDirect bytes at a time. The peer's goroutine sends larger
	// amounts.
	maxDirect = 256 << 10
)

// peer sends the frames of one lane to another host. If no older frames wait, peer.send can write
// new ones directly. Otherwise the peer's goroutine writes all waiting frames together.
type peer struct {
	route  route
	dialer *dialer
	logger *slog.Logger
	// lost is called when frames may have been lost.
	lost func(host uint64)
	// refused is called if the other host refuses connections, because it has stored a different
	// directory id for this host.
	refused func(host uint64, err error)

	mu sync.Mutex
	// addresses are up to maxAddresses addresses of the host. The next connection uses the first. The
	// first may be outdated, because a group may have named an old address. So after a failure, the
	// others are tried.
	addresses []string
	worked    string // the address of the last connection that succeeded
	// buf holds the frames that wait. spare is an empty buffer for later frames.
	buf, spare []byte
	socket     *socket // for direct writes to the connection, or nil
	sending    bool    // the peer's goroutine is writing frames
	// sends counts the calls of peer.send. The peers of all lanes to one host share it.
	sends *atomic.Uint64
	wake  chan struct{}
	// heard receives a signal when the other host has connected to this one. That shows that the
	// other host is up again.
	heard chan struct{}
}

func newPeer(r route, address string, d *dialer, logger *slog.Logger, lost func(uint64), refused func(uint64, error)) *peer {
	return &peer{
		route: r, addresses: []string{address}, dialer: d, logger: logger.With("peer", r.host, "lane", r.lane), lost: lost, refused: refused,
		wake: make(chan struct{}, 1), heard: make(chan struct{}, 1), sends: &atomic.Uint64{},
	}
}

func (p *peer) where() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.addresses[0]
}

// maxAddresses is enough for the two newest addresses of a host, plus the last one that worked.
const maxAddresses = 3

// move sets a new address. The next connection uses it.
func (p *peer) move(address string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.addresses = slices.Insert(slices.DeleteFunc(p.addresses, func(a string) bool { return a == address }), 0, address)
	if len(p.addresses) > maxAddresses {
		if p.addresses[maxAddresses] == p.worked {
			p.addresses[maxAddresses-1] = p.worked
		}
		p.addresses = p.addresses[:maxAddresses]
	}
}

func (p *peer) reached(address string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.worked = address
}

// unreachable is called when a connection to an address has failed. The next attempt uses the next
// address.
func (p *peer) unreachable(address string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if address == p.addresses[0] {
		p.addresses = append(p.addresses[1:], address)
	}
}

// send sends the frames, or queues a copy of them.
func (p *peer) send(frames []byte) {
	p.mu.Lock()
	p.sends.Add(1)
	if p.socket != nil && !p.sending && len(p.buf) == 0 && len(frames) <= maxDirect {
		frames = p.socket.send(frames)
	}
	if len(frames) == 0 {
		p.mu.Unlock()
		return
	}
	fitting := frames
	if room := maxQueued - len(p.buf); len(frames) > room {
		fitting = wholeFrames(frames, room)
	}
	p.buf = append(p.buf, fitting...)
	p.mu.Unlock()
	if len(fitting) < len(frames) {
		p.lost(p.route.host)
	}
	notify(p.wake)
}

func notify(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

func (p *peer) take() []byte {
	p.mu.Lock()
	defer p.mu.Unlock()
	buf := p.buf
	p.buf, p.spare = p.spare, nil
	p.sending = len(buf) > 0
	return buf
}

// connected sets the connection for direct writes by peer.send. nil means none.
func (p *peer) connected(conn net.Conn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.socket, p.sending = socketOf(conn), false
}

// sent is called when the peer's goroutine has written all of buf. The peer reuses buf for later
// frames.
func (p *peer) sent(buf []byte) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.spare, p.sending = reused(buf), false
}

func (p *peer) releaseMemory() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.spare = nil; len(p.buf) == 0 {
		p.buf = nil
	}
}

// run connects to the host and sends frames, until ctx ends.
func (p *peer) run(ctx context.Context) {
	pause := minPause
	for ctx.Err() == nil {
		select {
		case <-ctx.Done():
			return
		case <-p.wake: // connect only when there is something to send
		}
		address := p.where()
		conn, answer, err := p.dialer.dial(ctx, p.route.host, address, greeting{Purpose: purposeFrames, Lane: p.route.lane})
		if err == nil {
			p.logger.Debug("connected", "address", address)
			p.reached(address)
			pause = minPause
			if err = p.use(ctx, conn); errors.Is(err, errUnused) {
				continue // the connection was idle, so no frames were lost
			}
		} else {
			p.unreachable(address)
		}
		if ctx.Err() != nil {
			return
		}
		p.logger.Debug("no connection", "address", address, "err", err)
		if answer != nil && answer.OtherDir {
			p.refused(p.route.host, err)
		}
		p.take() // drop the waiting frames: they would be too old for the next connection
		p.lost(p.route.host)
		select {
		case <-ctx.Done():
		case <-p.heard:
		case <-time.After(pause/2 + rand.N(pause/2)):
		}
		pause = min(2*pause, maxPause)
	}
}

// use sends frames on conn until the connection or ctx ends.
func (p *peer) use(ctx context.Context, conn net.Conn) error {
	closed := make(chan struct{})
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	go func() {
		defer close(closed)
		listen(conn)
		_ = conn.Close()
	}()
	defer func() {
		p.connected(nil)
		stop()
		_ = conn.Close()
		<-closed
	}()
	p.connected(conn)
	notify(p.wake) // for frames that were queued before the connection was ready
	unused := time.NewTicker(unusedAfter)
	defer unused.Stop()
	sends := p.sends.Load()
	for {
		select {
		case <-closed:
			return io.ErrUnexpectedEOF
		case <-unused.C:
			if p.giveUp(sends) {
				return errUnused
			}
			sends = p.sends.Load()
			continue
		case <-p.wake:
		}
		buf := p.take()
		for rest := buf; len(rest) > 0; {
			piece := rest[:min(len(rest), writePiece)]
			if err := conn.SetWriteDeadline(time.Now().Add(silenceTimeout)); err != nil {
				return err
			}
			if _, err := conn.Write(piece); err != nil {
				return err
			}
			rest = rest[len(piece):]
		}
		if err := conn.SetWriteDeadline(time.Time{}); err != nil { // clear the deadline, or later direct writes would fail
			return err
		}
		p.sent(buf)
	}
}

// errUnused is the reason for closing an idle connection: the two hosts no longer share a group.
var errUnused = errors.New("replica: nothing was sent for a long time")

// giveUp reports whether the connection is unused: p.sends still has the given value, and no frames
// wait. If so, giveUp also disables direct writes, so that later frames wait for a new connection.
func (p *peer) giveUp(sends uint64) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.sends.Load() != sends || len(p.buf) > 0 {
		return false
	}
	p.socket = nil
	return true
}

// listen returns when the receiver has been silent for too long, or has closed the connection.
func listen(conn net.Conn) {
	pings := make([]byte, 64)
	for {
		if err := conn.SetReadDeadline(time.Now().Add(silenceTimeout)); err != nil {
			return
		}
		if _, err := conn.Read(pings); err != nil {
			return
		}
	}
}
