package replica

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"time"

	"github.com/raft/raft/raftpb"
)

// receiveBuffer is the size of a connection's read buffer in bytes.
const receiveBuffer = 256 << 10

// maxReceived is the largest number of frames that are delivered together.
const maxReceived = 4096

type listener struct {
	net.Listener
	self   uint64
	logger *slog.Logger
	// deliver is called with received frames. It must not use the slice after it returns.
	deliver func([]frame)
	// heard is called when another host has connected to send frames.
	heard func(g *greeting)
	// note is the method identity.note. At a host's first connection, it stores the host's directory
	// id. At later connections, it reports whether the id is still the same.
	note func(host uint64, dirID string) (same bool, err error)
	// serve answers a connection that is not for frames.
	serve func(conn net.Conn, g *greeting) error

	mu sync.Mutex
	// incoming holds the connection that delivers the frames of each route.
	incoming map[route]*incoming
}

// incoming is a connection that delivers frames. done is closed when it has delivered its last one.
type incoming struct {
	conn net.Conn
	done chan struct{}
}

// run accepts connections until ctx ends. It returns when the port is free again, and all accepted
// connections are closed.
func (l *listener) run(ctx context.Context) {
	var open sync.WaitGroup
	defer open.Wait()
	open.Go(func() { // Accept can fail before Close has released the port, so run waits for Close
		<-ctx.Done()
		_ = l.Close()
	})
	for {
		conn, err := l.Accept()
		if err != nil && ctx.Err() != nil {
			return
		}
		if err != nil {
			l.logger.Warn("accepting a connection failed", "err", err)
			select {
			case <-ctx.Done():
			case <-time.After(minPause):
			}
			continue
		}
		open.Go(func() {
			stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
			defer stop()
			err := l.handle(ctx, conn)
			_ = conn.Close()
			l.logger.Debug("a connection has ended", "remote", conn.RemoteAddr().String(), "err", err)
		})
	}
}

func (l *listener) handle(ctx context.Context, conn net.Conn) error {
	if err := conn.SetDeadline(time.Now().Add(greetTimeout)); err != nil {
		return err
	}
	var g greeting
	if err := readGreeting(conn, &g); err != nil {
		return err
	}
	if refused := l.refuse(&g); refused != "" {
		return errors.Join(errors.New(refused), writeGreeting(conn, greetingAnswer{Refused: refused}))
	}
	same, err := l.note(g.From, g.DirID)
	if err != nil {
		return err
	}
	if !same {
		refused := fmt.Sprintf("member %d is known by the data of another directory", g.From)
		return errors.Join(errors.New(refused), writeGreeting(conn, greetingAnswer{Refused: refused, OtherDir: true}))
	}
	if g.Purpose != purposeFrames {
		return l.serve(conn, &g)
	}
	in := l.takeOver(route{host: g.From, lane: g.Lane}, conn)
	defer close(in.done)
	if err := writeGreeting(conn, greetingAnswer{}); err != nil {
		return err
	}
	if err := conn.SetDeadline(time.Time{}); err != nil {
		return err
	}
	l.heard(&g)
	var pings sync.WaitGroup
	ctx, cancel := context.WithCancel(ctx)
	pings.Go(func() { ping(ctx, conn) })
	defer pings.Wait()
	defer cancel()
	return l.receive(conn, g.From)
}

// refuse returns why this host does not accept a connection, or "" if it does.
func (l *listener) refuse(g *greeting) string {
	switch {
	case g.Version != protocolVersion:
		return fmt.Sprintf("version %d of the protocol, want %d", g.Version, protocolVersion)
	case g.To != l.self:
		return fmt.Sprintf("it is for member %d, this is %d", g.To, l.self)
	case g.From == l.self || g.From == 0:
		return fmt.Sprintf("it is from member %d, this is %d", g.From, l.self)
	case g.DirID == "":
		return "it names no directory id"
	}
	switch g.Purpose {
	case purposeFrames:
		if g.Lane < lanes {
			return ""
		}
	case purposeSnapshot:
		if g.Snapshot != nil {
			return ""
		}
	}
	return fmt.Sprintf("malformed greeting for %q", g.Purpose)
}

// takeOver makes conn the connection for the frames of a route. It waits until the former
// connection has delivered its last frame, so that frames of a lane never overtake each other.
func (l *listener) takeOver(r route, conn net.Conn) *incoming {
	in := &incoming{conn: conn, done: make(chan struct{})}
	l.mu.Lock()
	former := l.incoming[r]
	l.incoming[r] = in
	l.mu.Unlock()
	if former != nil {
		_ = former.conn.Close()
		<-former.done
	}
	return in
}

// ping regularly writes to an incoming connection, to show the other host that the connection works.
func ping(ctx context.Context, conn net.Conn) {
	ticker := time.NewTicker(pingInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
			if err := conn.SetWriteDeadline(time.Now().Add(silenceTimeout)); err != nil {
				return
			}
			if _, err := conn.Write([]byte{0}); err != nil {
				_ = conn.Close()
				return
			}
		}
	}
}

// receive delivers frames until the connection ends. It delivers frames together if they have
// arrived together.
func (l *listener) receive(conn net.Conn, from uint64) error {
	r := bufio.NewReaderSize(conn, receiveBuffer)
	var frames []frame
	var ms messages
	for {
		f, err := readFrame(r, from, &ms)
		if err != nil {
			return err
		}
		// m.From must be the connected host, except in a MsgTransferLeader, where it is the target.
		if m := f.message; m != nil && (m.From != from && m.Type != raftpb.MsgTransferLeader || m.To != l.self) {
			return fmt.Errorf("%w: a message from %d to %d", errFrame, m.From, m.To)
		}
		frames = append(frames, f)
		if frameBuffered(r) && len(frames) < maxReceived {
			continue
		}
		l.deliver(frames)
		clear(frames)
		frames = frames[:0]
	}
}
