// Package garble changes the bytes of connections, as a faulty network does.
package garble

import (
	"bytes"
	"math/rand/v2"
	"net"
	"slices"
	"sync/atomic"
)

// Fault returns a changed copy of at least one byte.
type Fault func(*rand.Rand, []byte) []byte

// Faults holds all kinds, by name.
var Faults = map[string]Fault{
	"a flipped bit":    func(r *rand.Rand, b []byte) []byte { return flip(r, b, 1) },
	"a burst":          func(r *rand.Rand, b []byte) []byte { return flip(r, b, 2+r.IntN(30)) },
	"a repeated write": func(_ *rand.Rand, b []byte) []byte { return slices.Concat(b, b) },
	"a dropped write":  func(*rand.Rand, []byte) []byte { return nil },
	"a repeated piece": func(r *rand.Rand, b []byte) []byte {
		from, to := piece(r, b)
		return slices.Concat(b[:to], b[from:])
	},
	"a dropped piece": func(r *rand.Rand, b []byte) []byte {
		from, to := piece(r, b)
		return slices.Concat(b[:from], b[to:])
	},
}

func flip(r *rand.Rand, b []byte, bytes int) []byte {
	b = slices.Clone(b)
	from := r.IntN(len(b))
	for i := from; i < min(from+bytes, len(b)); i++ {
		b[i] ^= 1 << r.IntN(8)
	}
	return b
}

func piece(r *rand.Rand, b []byte) (from, to int) {
	from = r.IntN(len(b))
	return from, from + 1 + r.IntN(len(b)-from)
}

// Conn passes each write through Change.
type Conn struct {
	net.Conn
	Change func([]byte) []byte
}

// Write implements io.Writer.
func (c *Conn) Write(b []byte) (int, error) {
	if len(b) == 0 {
		return 0, nil
	}
	_, err := c.Conn.Write(c.Change(b))
	return len(b), err
}

// Listener accepts connections of the type Conn.
type Listener struct {
	net.Listener
	Change func([]byte) []byte
}

// Accept implements net.Listener.
func (l *Listener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &Conn{Conn: conn, Change: l.Change}, nil
}

// Once returns a Change that applies a fault to the first write with a text.
func Once(f Fault, text string) func([]byte) []byte {
	var done atomic.Bool
	return func(b []byte) []byte {
		if !bytes.Contains(b, []byte(text)) || done.Swap(true) {
			return b
		}
		return f(rand.New(rand.NewPCG(1, 1)), b)
	}
}
