package simhost

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"slices"
	"time"

	"github.com/raft/raft/internal/replica/belonging"
	"github.com/raft/raft/internal/replica/transport"
	"github.com/raft/raft/internal/replica/wire"
)

// Frames are bytes for another host. Frames with the same Lane keep their order.
type Frames struct {
	To uint64
	// Address is where the sender has connected to. Connection is for Host.Receive.
	Address    string
	Connection any
	Lane       int
	Bytes      []byte
}

// Lanes is the number of values of Frames.Lane. Only ControlLane has no large packets.
const Lanes, ControlLane = int(wire.Lanes), int(wire.LaneControl)

var (
	errReset    = errors.New("connection reset by peer")
	errRejected = errors.New("connection refused")
)

// network takes the place of a transport.Transport. Like that, it leaves all decisions to its Contacts.
type network struct {
	*transport.Contacts
	cfg      transport.Config
	clock    *clock
	version  Version
	hostAt   func(address string) *Host // Options.Dial
	peers    map[uint64]*peer
	incoming []incoming
	sent     []Frames          // in the current step
	received map[uint64]uint64 // counts the messages of the bulk lane, by their sender
	reader   *bufio.Reader
	frame    [1]wire.Frame // the one that is being delivered
}

// peer connects to another host. All lanes share its connection. Greetings take no time, and there is no pause
// between two attempts.
type peer struct {
	out  *transport.Outgoing
	link *link // nil if there is no connection
}

// link is a connection.
type link struct {
	to      *network
	address string
	from    *wire.Remote // the sender, as the receiver sees it
	closed  bool         // by the receiver
}

// incoming is a connection from another host. ended is the result of Contacts.Accepted.
type incoming struct {
	greeting *wire.Greeting
	ended    func()
}

func newNetwork(cfg transport.Config, clock *clock, o Options) *network {
	n := &network{cfg: cfg, clock: clock, version: o.Version, hostAt: o.Dial, peers: map[uint64]*peer{}, received: map[uint64]uint64{}, reader: bufio.NewReader(nil)}
	n.cfg.Needs = func(uint64) bool { return false } // only warnings depend on it
	n.Contacts = transport.NewContacts(&n.cfg, n)
	return n
}

func (n *network) Received(from uint64) uint64 { return n.received[from] }
func (n *network) Warn(string, ...any)         {}
func (n *network) ReleaseMemory()              {}
func (n *network) Retry(uint64)                {}
func (n *network) Now() time.Time              { return time.Unix(0, n.clock.now()) }
func (n *network) Redial(r wire.Route)         { n.hangUp(r.Host, transport.ErrMoved) }

func (n *network) Verify() {
	var open []*wire.Greeting
	for _, in := range n.incoming {
		open = append(open, in.greeting)
	}
	n.Reconsider(open)
}

func (n *network) dial(address string) *network {
	if to := n.hostAt(address); to != nil {
		return to.network
	}
	return nil
}

// hangUp ends the connection to a host, if there is one.
func (n *network) hangUp(id uint64, why error) {
	if p := n.peers[id]; p != nil && p.link != nil {
		p.link = nil
		p.out.Disconnected(why)
		n.cfg.Events.Lost(id)
	}
}

// endIncoming ends the connections from other hosts whose greetings match.
func (n *network) endIncoming(matches func(*wire.Greeting) bool) {
	for i, in := range slices.Backward(n.incoming) {
		if matches(in.greeting) {
			n.incoming = slices.Delete(n.incoming, i, i+1)
			in.ended()
		}
	}
}

// disconnect ends the connections with a host in both directions.
func (n *network) disconnect(id uint64) {
	n.endIncoming(func(g *wire.Greeting) bool { return g.From == id })
	n.hangUp(id, errReset)
}

// reject lets the next attempt to connect to a host fail at once.
func (n *network) reject(id uint64) {
	if p := n.peers[id]; p != nil && p.link == nil {
		p.out.NotReached(p.out.Next(), errRejected)
	}
}

// Send connects if necessary, and keeps the frames for the result of Host.Step.
func (n *network) Send(to wire.Route, frames []byte) (empty []byte) {
	p := n.peers[to.Host]
	if p == nil {
		if !n.Knows(to.Host) {
			return frames[:0]
		}
		p = &peer{out: n.Outgoing(wire.Route{Host: to.Host, Lane: wire.LaneControl})}
		n.peers[to.Host] = p
	}
	if l := p.link; l != nil && (l.closed || n.dial(l.address) != l.to) {
		n.hangUp(to.Host, errReset)
	}
	if p.link == nil {
		n.connect(to.Host, p)
	}
	if p.link == nil {
		n.cfg.Events.Lost(to.Host)
		return frames[:0]
	}
	if n.version == Later {
		frames = wire.AppendNumbers(frames, wire.Target{}, wire.LastFrameKind+1, wire.Numbers{})
	}
	// A worker may run again within one Host.Step, and then reuses its buffer.
	n.sent = append(n.sent, Frames{To: to.Host, Address: p.link.address, Lane: int(to.Lane), Bytes: slices.Clone(frames), Connection: p.link})
	return frames[:0]
}

// connect makes one attempt. If nothing answers, the attempt goes on until the next one, or gives way at once.
func (n *network) connect(id uint64, p *peer) {
	address := p.out.Next()
	to := n.dial(address)
	if to == nil {
		if p.out.HasSeveral() {
			p.out.NotReached(address, transport.ErrSlow)
		}
		return
	}
	g := n.cfg.Greeter.Greet(id, wire.Greeting{Purpose: wire.PurposeFrames, Lane: wire.LaneControl, Dialed: address})
	answer := to.accept(g)
	if refusal, err := transport.Judge(n.cfg.Greeter, id, address, answer); err != nil {
		p.out.NotAccepted(address, refusal, err)
		return
	}
	l := &link{to: to, address: address, from: to.cfg.Greeter.Sender(g)}
	p.link = l
	p.out.Connected(address, answer)
	n.compareLater(p, l)
}

func (n *network) compareLater(p *peer, l *link) {
	n.clock.after(transport.SettledAfter, func() {
		if p.link != l {
			return
		}
		if again := p.out.CompareAddress(); again {
			n.compareLater(p, l)
		}
	})
}

// accept answers a greeting.
func (n *network) accept(g *wire.Greeting) *wire.Answer {
	answer, sent := n.Answer(g, n.ask)
	sent()
	if answer.Refused == "" && g.Purpose == wire.PurposeFrames {
		n.endIncoming(func(former *wire.Greeting) bool { return transport.SourceOf(former) == transport.SourceOf(g) })
		n.incoming = append(n.incoming, incoming{greeting: g, ended: n.Accepted(g)})
	}
	return &answer
}

func (n *network) receive(link *link, b []byte) error {
	n.reader.Reset(bytes.NewReader(b))
	in := wire.NewReader(n.reader, n.cfg.Greeter.Self.ID, link.from, n.cfg.Greeter.DirOf)
	for {
		f, err := in.Next()
		switch {
		case errors.Is(err, io.EOF):
			return nil
		case errors.Is(err, wire.ErrOtherDir):
			link.closed = true
			return nil
		case err != nil:
			return err
		case f.Kind == 0:
			continue
		}
		if f.Message != nil && wire.LaneOf(f.Message) == wire.LaneBulk || f.Kind == wire.FramePadding {
			n.received[f.From]++
		}
		n.frame[0] = f
		n.cfg.Events.Deliver(n.frame[:])
	}
}

func (n *network) Identify(address string) {
	n.Probe(address, func(there belonging.Identity) { n.cfg.Events.Identified(address, there) })
}

// Probe asks at once. The result arrives with the next tick, and may be out of date by then.
func (n *network) Probe(address string, result func(belonging.Identity)) {
	there := transport.NoIdentity(errRejected)
	if answer := n.ask(address); answer != nil {
		there = transport.IdentityOf(answer, nil)
	}
	n.clock.later(func() { result(there) })
}

// ask returns the answer to a greeting with wire.PurposeIdentify, or nil.
func (n *network) ask(address string) *wire.Answer {
	to := n.dial(address)
	if to == nil {
		return nil
	}
	return to.accept(n.cfg.Greeter.Greet(0, wire.Greeting{Purpose: wire.PurposeIdentify, Dialed: address}))
}
