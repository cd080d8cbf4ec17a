package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/raft/raft/internal/testing/ports"
)

// link is the path from one member to another. It carries the data of all connections between the
// two members, in this direction.
type link struct{ from, to uint64 }

// fault says what is wrong with a link. A silent link delivers no bytes, but its connections stay
// open. When a link is cut, all connections between the two members are closed.
type fault struct {
	cut, silent bool
	delay       time.Duration
}

// fabric is the network between the members, with its faults.
type fabric interface {
	// place prepares the network of a member.
	place(id uint64) (place, error)
	// set sets the fault of the links. heal ends all faults.
	set(f fault, links ...link)
	heal()
	// err reports a failure of the test's own network setup, as opposed to an injected fault.
	err() error
	close() error
}

// place says how a member is reached, and how it reaches others.
type place struct {
	peer, client string // the addresses for peers and clients
	// proxy is the proxy for connections to other members, or "".
	proxy string
	// within is a command prefix that runs a process in the member's network namespace, or empty.
	within []string
}

// network is a proxy between the members that injects faults. Unlike the type namespaces, it works
// on every machine.
//
// The proxy knows both ends of each connection. Each member dials a separate port of the proxy,
// which identifies the source. The member then sends the address of the destination.
type network struct {
	mu       sync.Mutex
	members  map[string]uint64 // member ids, by peer address
	faults   map[link]fault
	changed  chan struct{} // closed when a fault changes
	pipes    map[*pipe]bool
	ports    map[uint64]net.Listener
	reserved ports.Set // the addresses of the members
}

// pipe is a connection that one member has dialled to another.
type pipe struct {
	link
	near, far net.Conn
}

func (p *pipe) close() {
	_ = p.near.Close() // an error does not matter
	_ = p.far.Close()
}

func newNetwork() *network {
	return &network{
		members: map[string]uint64{}, faults: map[link]fault{}, changed: make(chan struct{}),
		pipes: map[*pipe]bool{}, ports: map[uint64]net.Listener{},
	}
}

// join adds a member with its address for peers. It returns the address of the member's proxy.
func (n *network) join(id uint64, addr string) (string, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", err
	}
	n.mu.Lock()
	n.members[addr], n.ports[id] = id, listener
	n.mu.Unlock()
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return // the listener is closed
			}
			go n.serve(id, conn)
		}
	}()
	return listener.Addr().String(), nil
}

func (n *network) place(id uint64) (place, error) {
	n.mu.Lock()
	addresses, err := n.reserved.Addresses(2)
	n.mu.Unlock()
	if err != nil {
		return place{}, err
	}
	peer, client := addresses[0], addresses[1]
	proxy, err := n.join(id, peer)
	return place{peer: peer, client: client, proxy: proxy}, err
}

func (n *network) err() error { return nil }

func (n *network) close() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.reserved.Close()
	for _, listener := range n.ports {
		_ = listener.Close()
	}
	for p := range n.pipes {
		p.close()
	}
	return nil
}

// dialThrough returns a function that connects through the proxy.
func dialThrough(proxy string) func(ctx context.Context, network, addr string) (net.Conn, error) {
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := (&net.Dialer{Timeout: time.Second}).DialContext(ctx, network, proxy)
		if err != nil {
			return nil, err
		}
		if _, err := fmt.Fprintf(conn, "%s\n", addr); err != nil {
			return nil, errors.Join(err, conn.Close())
		}
		return conn, nil
	}
}

// cut reports whether a link is cut in one of its directions. The caller holds n.mu.
func (n *network) cut(l link) bool { return n.faults[l].cut || n.faults[link{l.to, l.from}].cut }

func (n *network) serve(from uint64, near net.Conn) {
	defer near.Close() //nolint:errcheck // an error does not matter
	in := bufio.NewReader(near)
	addr, err := in.ReadString('\n')
	addr = strings.TrimSpace(addr)
	n.mu.Lock()
	to, ok := n.members[addr]
	l := link{from, to}
	cut := n.cut(l)
	n.mu.Unlock()
	if err != nil || !ok || cut {
		return
	}
	n.pass(l) // on a silent link, the attempt to connect gets no answer
	far, err := net.DialTimeout("tcp", addr, time.Second)
	if err != nil {
		return
	}
	p := &pipe{link: l, near: near, far: far}
	n.mu.Lock()
	if cut = n.cut(l); !cut { // the link may have been cut meanwhile
		n.pipes[p] = true
	}
	n.mu.Unlock()
	if cut {
		p.close()
		return
	}
	var both sync.WaitGroup
	both.Go(func() { n.carry(p, l, far, in) })
	both.Go(func() { n.carry(p, link{to, from}, near, far) })
	both.Wait()
	n.mu.Lock()
	delete(n.pipes, p)
	n.mu.Unlock()
}

// carry copies the bytes of one direction of a connection. While the link is silent, carry holds
// back the bytes, and also delays closing the connection.
func (n *network) carry(p *pipe, l link, to io.Writer, from io.Reader) {
	defer p.close()
	buf := make([]byte, 32<<10)
	for {
		size, err := from.Read(buf)
		n.pass(l)
		if size > 0 {
			if _, err := to.Write(buf[:size]); err != nil {
				return
			}
		}
		if err != nil {
			return
		}
	}
}

// pass blocks while the link is silent. Then it sleeps for the link's delay.
func (n *network) pass(l link) {
	for {
		n.mu.Lock()
		f, changed := n.faults[l], n.changed
		n.mu.Unlock()
		if !f.silent {
			time.Sleep(f.delay)
			return
		}
		<-changed
	}
}

func (n *network) set(f fault, links ...link) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, l := range links {
		n.faults[l] = f
	}
	for p := range n.pipes {
		if n.cut(p.link) {
			p.close()
		}
	}
	close(n.changed)
	n.changed = make(chan struct{})
}

func (n *network) heal() {
	n.mu.Lock()
	defer n.mu.Unlock()
	clear(n.faults)
	close(n.changed)
	n.changed = make(chan struct{})
}
