// Package proxy puts a distance between processes on one computer.
package proxy

import (
	"io"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raft/raft/compare/internal/load"
	"github.com/raft/raft/internal/sys/notify"
)

// window limits the bytes that are under way in one direction of a connection, as the send buffer
// of TCP does (4 MiB is the default maximum of Linux).
const window = 4 << 20

const pieceSize = 256 << 10

// Proxy forwards connections to one server. It delays each byte by half a round trip, and goes on
// reading meanwhile.
type Proxy struct {
	listener net.Listener
	target   string
	delay    atomic.Int64 // one way, in nanoseconds
	rate     atomic.Int64 // bytes a second in each direction, for all connections together; 0: no limit
	in, out  wire
}

// wire is one direction of a link.
type wire struct {
	mu   sync.Mutex
	free time.Time
}

// carry returns the time at which the last of n bytes has left.
func (w *wire) carry(n int, rate int64) time.Time {
	now := time.Now()
	if rate == 0 {
		return now
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.free.Before(now) {
		w.free = now
	}
	w.free = w.free.Add(time.Duration(int64(n) * int64(time.Second) / rate))
	return w.free
}

// New starts a proxy on loopback.
func New(target string, roundTrip time.Duration) (*Proxy, error) {
	return At("127.0.0.1:0", target, roundTrip)
}

// At starts a proxy at this address.
func At(address, target string, roundTrip time.Duration) (*Proxy, error) {
	listener, err := net.Listen("tcp", address)
	if err != nil {
		return nil, err
	}
	p := &Proxy{listener: listener, target: target}
	p.Set(roundTrip, 0)
	go func() {
		for {
			conn, err := p.listener.Accept()
			if err != nil {
				return
			}
			go p.serve(conn)
		}
	}()
	return p, nil
}

// Set changes the round trip, and the bytes a second in each direction. A rate of 0 is no limit.
func (p *Proxy) Set(roundTrip time.Duration, rate int64) {
	p.delay.Store(int64(roundTrip / 2))
	p.rate.Store(rate)
}

// Close refuses further connections. The others last until one of their ends closes them.
func (p *Proxy) Close() { _ = p.listener.Close() }

// Address returns the address that leads to the server.
func (p *Proxy) Address() string { return p.listener.Addr().String() }

func (p *Proxy) serve(client net.Conn) {
	defer client.Close()
	time.Sleep(2 * time.Duration(p.delay.Load())) // the handshake of TCP
	server, err := net.Dial("tcp", p.target)
	if err != nil {
		return
	}
	defer server.Close()
	var both sync.WaitGroup
	both.Go(func() { p.forward(server, client, &p.in) })
	both.Go(func() { p.forward(client, server, &p.out) })
	both.Wait()
}

type piece struct {
	data []byte
	due  time.Time
}

var pieces = sync.Pool{New: func() any { return new([pieceSize]byte) }}

func (p *Proxy) forward(to, from net.Conn, w *wire) {
	queue := make(chan piece, 1<<14)
	var underWay atomic.Int64
	room := make(chan struct{}, 1)
	go p.readPieces(from, w, queue, &underWay, room)
	timer := load.NewTimer()
	defer timer.Close()
	for next := range queue {
		timer.SleepUntil(next.due)
		if _, err := to.Write(next.data); err != nil {
			from.Close()
		}
		if cap(next.data) == pieceSize {
			pieces.Put((*[pieceSize]byte)(next.data[:pieceSize]))
		}
		underWay.Add(-int64(len(next.data)))
		notify.Send(room)
	}
	to.Close()
}

// readPieces queues the bytes of a connection until it ends. While a whole window is under way, it waits for room.
func (p *Proxy) readPieces(from net.Conn, w *wire, queue chan<- piece, underWay *atomic.Int64, room <-chan struct{}) {
	const (
		packetSize = 1500
		copyBelow  = pieceSize / 8 // a short piece does not hold on to a whole buffer
		readAhead  = 2 * time.Millisecond
	)
	defer close(queue)
	buf := pieces.Get().(*[pieceSize]byte)
	for {
		for underWay.Load() >= window {
			<-room
		}
		rate, most := p.rate.Load(), int64(pieceSize)
		if rate > 0 {
			most = min(most, max(packetSize, rate/1000)) // so connections share the wire in turns of 1 ms
		}
		n, err := from.Read(buf[:most])
		if err != nil {
			return
		}
		left := w.carry(n, rate)
		data := buf[:n]
		if n < copyBelow {
			data = append([]byte(nil), data...)
		} else {
			buf = pieces.Get().(*[pieceSize]byte)
		}
		underWay.Add(int64(n))
		queue <- piece{data, left.Add(time.Duration(p.delay.Load()))}
		time.Sleep(time.Until(left) - readAhead)
	}
}

// RealRoundTrip measures the median of n round trips through a proxy.
func RealRoundTrip(roundTrip time.Duration, n int) (time.Duration, error) {
	echo, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return 0, err
	}
	defer echo.Close()
	go func() {
		if conn, err := echo.Accept(); err == nil {
			_, _ = io.Copy(conn, conn) // until the other side closes the connection
			conn.Close()
		}
	}()
	p, err := New(echo.Addr().String(), roundTrip)
	if err != nil {
		return 0, err
	}
	defer p.Close()
	conn, err := net.Dial("tcp", p.Address())
	if err != nil {
		return 0, err
	}
	defer conn.Close()
	message, times := make([]byte, 1), make([]time.Duration, 1+n)
	for i := range times {
		begun := time.Now()
		if _, err := conn.Write(message); err != nil {
			return 0, err
		}
		if _, err := io.ReadFull(conn, message); err != nil {
			return 0, err
		}
		times[i] = time.Since(begun)
	}
	times = times[1:] // the first includes the handshake
	slices.Sort(times)
	return load.Percentile(times, 50), nil
}
