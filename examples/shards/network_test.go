package main

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"io"
	"net"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
)

// fault says whether and how a link is broken. A link carries data in one direction, from one host
// to another.
type fault int

const (
	works  fault = iota
	silent       // no byte arrives, but the connections stay open
	cut          // connections end
)

type link struct{ from, to int }

// network is a proxy for the connections between the hosts.
type network struct {
	mu      sync.Mutex
	faults  map[link]fault
	changed sync.Cond
}

func newNetwork() *network {
	n := &network{faults: map[link]fault{}}
	n.changed.L = &n.mu
	return n
}

// set gives these links the fault f, and repairs all other links.
func (n *network) set(f fault, links ...link) {
	n.mu.Lock()
	defer n.mu.Unlock()
	clear(n.faults)
	for _, l := range links {
		n.faults[l] = f
	}
	n.changed.Broadcast()
}

// pass waits while a link is silent. It returns false if the link is cut.
func (n *network) pass(l link) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	for n.faults[l] == silent {
		n.changed.Wait()
	}
	return n.faults[l] != cut
}

// place starts a proxy for the host that listens on this address. It returns the address of the
// proxy.
func (n *network) place(t *testing.T, host int, address string) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { _ = l.Close() }) // ends the loop below
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return // the listener is closed
			}
			go n.serve(conn, host, address)
		}
	}()
	return l.Addr().String()
}

// serve forwards a connection to the host at address. The connection begins with a greeting,
// which names the host that connects.
func (n *network) serve(near net.Conn, to int, address string) {
	defer near.Close()
	var greeting struct{ From int }
	head := make([]byte, 4)
	if _, err := io.ReadFull(near, head); err != nil {
		return
	}
	data := make([]byte, binary.LittleEndian.Uint32(head))
	if _, err := io.ReadFull(near, data); err != nil || json.Unmarshal(data, &greeting) != nil {
		return
	}
	far, err := net.Dial("tcp", address)
	if err != nil {
		return
	}
	var both sync.WaitGroup
	both.Go(func() {
		n.carry(link{greeting.From, to}, far, io.MultiReader(bytes.NewReader(append(head, data...)), near))
		_ = near.Close()
	})
	both.Go(func() {
		n.carry(link{to, greeting.From}, near, far)
		_ = far.Close()
	})
	both.Wait()
}

func (n *network) carry(l link, to net.Conn, from io.Reader) {
	defer to.Close()
	buf := make([]byte, 32<<10)
	for {
		size, err := from.Read(buf)
		if !n.pass(l) {
			return
		}
		if _, writeErr := to.Write(buf[:size]); err != nil || writeErr != nil {
			return
		}
	}
}
