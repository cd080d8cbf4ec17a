package transport

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"sync"
	"time"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/internal/sys/checked"
	"github.com/raft/raft/internal/sys/notify"
	"github.com/raft/raft/internal/sys/oserr"
)

// receiveBuffer is the size of a connection's read buffer in bytes.
const receiveBuffer = 256 << 10

// maxReceived is the largest number of frames that are delivered together.
const maxReceived = 4096

type listener struct {
	net.Listener
	transport *Transport
	greeter   *wire.Greeter
	logger    *slog.Logger
	crew      *crew

	mu sync.Mutex
	// incoming holds the connection that delivers the frames of each Source.
	incoming map[Source]*incoming
}

// incoming is a connection that delivers frames. done is closed when it has delivered its last one.
type incoming struct {
	conn     net.Conn
	greeting *wire.Greeting
	done     chan struct{}
}

// Listen returns the program's listener. If there is none, it listens on an address.
func Listen(given net.Listener, address string) (net.Listener, error) {
	if given != nil {
		return given, nil
	}
	l, err := net.Listen("tcp", address)
	if err != nil {
		return nil, err
	}
	return port{l}, nil
}

// start accepts connections until ctx ends. When the crew has ended, the port is free again, and all accepted
// connections are closed. If the listener fails for good before ctx ends, it calls failed.
func (l *listener) start(ctx context.Context, failed func(error)) {
	l.crew.start(jobUnlisten, func() { // Accept can fail before Close has released the port
		<-ctx.Done()
		_ = l.Close()
	})
	l.crew.start(jobAccept, func() { l.accept(ctx, failed) })
}

func (l *listener) accept(ctx context.Context, failed func(error)) {
	pause, warned := minPause, time.Time{}
	for {
		conn, err := l.Accept()
		switch {
		case ctx.Err() != nil:
			if err == nil {
				hangUp(conn)
			}
			return
		case err == nil:
			pause = minPause
			l.crew.start(jobConnection, func() { l.serve(ctx, conn) })
		case !mayPass(err):
			failed(fmt.Errorf("replica: Config.Listener accepts no more connections: %w", err))
			return
		default:
			if warned.IsZero() || time.Since(warned) >= warnPause {
				warned = time.Now()
				l.logger.Warn("accepting a connection failed", "err", err)
			}
			_ = notify.Sleep(ctx, pause)
			pause = min(2*pause, maxPause)
		}
	}
}

// mayPass reports whether a later Accept may succeed, for example when descriptors are free again.
// Each kind of listener has its own error for being closed, so only known errors count as passing.
func mayPass(err error) bool {
	var passing interface{ Temporary() bool }
	var system *os.SyscallError
	if errors.Is(err, net.ErrClosed) || oserr.BadSocket(err) {
		return false
	}
	return errors.As(err, &system) || errors.As(err, &passing) && passing.Temporary()
}

// serve handles an accepted connection, and closes it.
func (l *listener) serve(ctx context.Context, conn net.Conn) {
	byProgram := false
	if l.transport.cfg.TLS != nil {
		conn = tls.Server(conn, l.transport.serverTLS(&byProgram))
	}
	stop := context.AfterFunc(ctx, func() { hangUp(conn) })
	defer stop()
	g, err := l.admit(conn, &byProgram)
	if err == nil {
		err = l.handle(ctx, conn, g)
	}
	hangUp(conn)
	l.logger.Debug("an incoming connection was closed", "remote", fmt.Sprint(conn.RemoteAddr()), "err", err)
}

// admit reads the greeting, and refuses a stranger. The handshake of TLS sets byProgram.
func (l *listener) admit(conn net.Conn, byProgram *bool) (g wire.Greeting, _ error) {
	if err := conn.SetDeadline(time.Now().Add(wire.GreetTimeout)); err != nil {
		return g, err
	}
	if err := wire.ReadGreeting(conn, &g); err != nil {
		return g, errors.Join(err, l.notGreeted(conn, err))
	}
	if err := l.transport.judgeGreeting(conn, &g, *byProgram); err != nil {
		return g, l.transport.turnAway(conn, &g, err)
	}
	return g, nil
}

// handle answers a greeting, and serves its purpose.
func (l *listener) handle(ctx context.Context, conn net.Conn, g wire.Greeting) error {
	answer, sent := l.transport.Answer(&g, func(address string) *wire.Answer { return l.transport.dialer.askBack(ctx, address) })
	defer sent()
	if answer.Refused != "" {
		return errors.Join(errors.New(answer.Refused), wire.WriteGreeting(conn, answer))
	}
	if g.Purpose == wire.PurposeIdentify {
		return wire.WriteGreeting(conn, answer)
	}
	_, secured := conn.(*tls.Conn)
	answer.Checked = !secured || !g.TLS // a sidecar may end the TLS of one side
	if g.Purpose != wire.PurposeFrames {
		return l.transport.cfg.Events.Serve(newClosable(conn, conn), &g, answer.Checked)
	}
	defer l.takeOver(&g, conn)()
	if err := wire.WriteGreeting(conn, answer); err != nil {
		return err
	}
	if err := conn.SetDeadline(time.Time{}); err != nil {
		return err
	}
	if ctx.Err() != nil {
		return ctx.Err() // the line above may have undone the deadline of hangUp
	}
	defer l.transport.Accepted(&g)()
	var pings sync.WaitGroup
	ctx, cancel := context.WithCancel(ctx)
	counted := &arrivals{Conn: conn}
	if c := l.transport.contact(g.From); c != nil && g.Lane == wire.LaneBulk {
		counted.large = &c.received
	}
	var stream net.Conn = counted
	if answer.Checked {
		stream = checked.NewConn(counted, receiveBuffer, func() { l.transport.garbled(g.From, g.Address) })
	}
	pings.Go(func() { counted.sendPings(ctx, stream) })
	defer pings.Wait()
	defer cancel()
	return l.receive(stream, l.greeter.Sender(&g))
}

// notGreeted names the cause if a connection has failed because of TLS, a checksum or an old release. It says nothing about other
// connections without a greeting, such as health checks.
func (l *listener) notGreeted(conn net.Conn, err error) error {
	var plain tls.RecordHeaderError
	var certificate *tls.CertificateVerificationError
	switch {
	case errors.Is(err, checked.ErrGarbled):
		l.transport.garbled(0, hostOf(fmt.Sprint(conn.RemoteAddr())))
	case errors.As(err, &certificate):
		l.transport.rejected(conn.RemoteAddr(), err)
	case errors.As(err, &plain) && plain.Conn != nil && wire.BeginsGreeting(plain.RecordHeader):
		return wire.WriteGreeting(plain.Conn, wire.Answer{Cause: string(base.CauseTLSMismatch),
			Refused: "the connecting member has no TLS, but the receiving member requires it: " + setTLSOnAll})
	case errors.Is(err, wire.ErrTLS):
		return wire.WriteGreeting(conn, wire.Answer{Cause: string(base.CauseTLSMismatch), Refused: "this member has no TLS configured, " +
			"but received a TLS connection"}) // the handshake then fails with a clear error
	case isTooOld(err):
		return wire.WriteGreeting(conn, wire.Answer{Version: wire.ProtocolVersion, Cause: string(base.CauseTooOld), Refused: err.Error()})
	}
	return nil
}

// greetings returns the greetings of the open connections for frames.
func (l *listener) greetings() (all []*wire.Greeting) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, in := range l.incoming {
		all = append(all, in.greeting)
	}
	return all
}

// takeOver makes conn the connection for the frames of its source. It waits until the former
// connection has delivered its last frame, so that frames of a lane never overtake each other. Call
// the result when conn has delivered its last frame.
func (l *listener) takeOver(g *wire.Greeting, conn net.Conn) (done func()) {
	s := SourceOf(g)
	in := &incoming{conn: conn, greeting: g, done: make(chan struct{})}
	l.mu.Lock()
	former := l.incoming[s]
	l.incoming[s] = in
	l.mu.Unlock()
	if former != nil {
		hangUp(former.conn)
		<-former.done
	}
	return func() {
		close(in.done)
		l.mu.Lock()
		defer l.mu.Unlock()
		if l.incoming[s] == in {
			delete(l.incoming, s)
		}
	}
}

// receive delivers frames until the connection ends. It delivers frames together if they have
// arrived together.
func (l *listener) receive(conn io.Reader, from *wire.Remote) error {
	buffered := bufio.NewReaderSize(conn, receiveBuffer)
	in := wire.NewReader(buffered, l.greeter.Self.ID, from, l.greeter.DirOf)
	var frames []wire.Frame
	for {
		f, err := in.Next()
		if err != nil {
			return err
		}
		if f.Kind != 0 {
			frames = append(frames, f)
		}
		if len(frames) == 0 {
			continue
		}
		if takesMore := wire.FrameBuffered(buffered) && len(frames) < maxReceived; takesMore {
			continue
		}
		l.transport.cfg.Events.Deliver(frames)
		clear(frames)
		frames = frames[:0]
	}
}
