package simhost

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"io"
	"maps"
	"slices"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/belonging"
	"github.com/raft/raft/internal/replica/engine"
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

// BulkLane is the Frames.Lane of commands.
const BulkLane = int(wire.LaneBulk)

// network is the kernel.Network and the transport.AddressBook of a Host.
type network struct {
	cfg       transport.Config
	clock     *clock
	version   Version
	hostAt    func(address string) *Host // Options.Dial
	peers     map[uint64]*peer
	greetings []*wire.Greeting  // of the connections from other hosts
	sent      []Frames          // in the current step
	received  map[uint64]uint64 // counts the messages of the bulk lane, by their sender
	reader    *bufio.Reader
	frame     [1]wire.Frame // the one that is being delivered
}

func newNetwork(cfg transport.Config, clock *clock, o Options) *network {
	n := &network{cfg: cfg, clock: clock, version: o.Version, hostAt: o.Dial, peers: map[uint64]*peer{}, received: map[uint64]uint64{}, reader: bufio.NewReader(nil)}
	cfg.Greeter.Named = func(id uint64) []string { return cmp.Or(n.peers[id], &peer{}).addresses.Named() }
	return n
}

func (n *network) Received(from uint64) uint64 { return n.received[from] }
func (n *network) Warn(string, ...any)         {}
func (n *network) ReleaseMemory()              {}

func (n *network) dial(address string) *network {
	if to := n.hostAt(address); to != nil {
		return to.network
	}
	return nil
}

// peer replaces the peers of both lanes to a host. Greetings take no time.
type peer struct {
	addresses transport.Addresses
	link      *link // nil if there is no connection
	// failing: no attempt to connect has worked since the tick failingSince.
	failing      bool
	failingSince int
}

// link is a connection.
type link struct {
	to      *network
	address string
	from    *wire.Remote // the sender, as the receiver sees it
	there   *wire.Remote // the receiver, as the sender sees it
	closed  bool
}

// Locate ends a connection whose address has changed, unless a directory id shows that it leads to the right host.
func (n *network) Locate(id uint64, change func(*transport.Addresses) bool) {
	if id == n.cfg.Greeter.Self.ID {
		return
	}
	p := n.peers[id]
	if p == nil {
		p = &peer{}
		n.peers[id] = p
	}
	if change(&p.addresses) && p.link != nil && n.cfg.Greeter.DirOf(id) == "" {
		n.lost(id)
	}
}

func (n *network) Reach(named map[uint64]string, current bool) {
	for id, address := range named {
		n.Locate(id, func(a *transport.Addresses) bool { return a.Name(address, current) })
	}
}

// disconnect ends the connections with a host in both directions.
func (n *network) disconnect(id uint64) {
	n.greetings = slices.DeleteFunc(n.greetings, func(g *wire.Greeting) bool { return g.From == id })
	n.lost(id)
}

// lost tells the engines that frames to another host may be lost.
func (n *network) lost(to uint64) {
	if p := n.peers[to]; p != nil {
		p.link = nil
	}
	n.cfg.Events.Lost(to)
}

// Send connects if necessary, and keeps the frames for the result of Host.Step.
func (n *network) Send(to wire.Route, frames []byte) (empty []byte) {
	p := n.peers[to.Host]
	if p == nil {
		return frames[:0]
	}
	if l := p.link; l != nil && (l.closed || n.dial(l.address) != l.to) {
		n.lost(to.Host)
	}
	if p.link == nil {
		if connected := n.openLink(to.Host); !connected {
			n.lost(to.Host)
			return frames[:0]
		}
	}
	if n.version == Later {
		frames = wire.AppendNumbers(frames, wire.Target{}, wire.LastFrameKind+1, wire.Numbers{})
	}
	// A worker may run again within one Host.Step, and then reuses its buffer.
	n.sent = append(n.sent, Frames{To: to.Host, Address: p.link.address, Lane: int(to.Lane), Bytes: slices.Clone(frames), Connection: p.link})
	return frames[:0]
}

// openLink tries the next address of a known peer, and records whether it works.
func (n *network) openLink(id uint64) (connected bool) {
	p := n.peers[id]
	address, claimed := p.addresses.Next()
	p.link = n.connect(id, address, claimed)
	if p.link == nil {
		p.addresses.Failed(address)
		if !p.failing {
			p.failing, p.failingSince = true, n.clock.ticks
		}
		return false
	}
	p.addresses.Worked(address)
	p.failing = false
	return true
}

// contact reports a host that answers nothing. As on a real network, that takes a while to show.
func (n *network) contact(id uint64) belonging.Contact {
	p := n.peers[id]
	if p != nil && p.failing && n.clock.ticks >= p.failingSince+2*engine.ElectionTicks {
		return belonging.Contact{Trouble: "nothing answers there", Cause: base.CauseUnreachable}
	}
	return belonging.Contact{Connected: p != nil && p.link != nil}
}

func (n *network) connect(id uint64, address string, claimed bool) *link {
	to := n.dial(address)
	if to == nil {
		return nil
	}
	g := n.cfg.Greeter.Greet(id, wire.Greeting{Purpose: wire.PurposeFrames, Lane: wire.LaneControl, Dialed: address})
	answer := to.accept(g)
	wentBack := n.cfg.Greeter.CheckAnswer(id, &answer, address)
	if err := transport.Refusal(id, address, &answer); err != nil {
		_ = n.cfg.Events.DialFailed(id, address, &answer, err) // contact shows no causes
		return nil
	}
	if wentBack != nil {
		_ = n.cfg.Events.DialFailed(id, address, nil, wentBack)
		return nil
	}
	there := n.cfg.Greeter.Answerer(id, &answer)
	there.Claimed = claimed
	n.cfg.Events.Dialed(there)
	to.greetings = slices.DeleteFunc(to.greetings, func(old *wire.Greeting) bool { return old.From == g.From && old.DirID == g.DirID })
	to.greetings = append(to.greetings, g)
	return &link{to: to, address: address, from: to.cfg.Greeter.Sender(g), there: there, closed: !transport.Reconfirm(n.cfg.Greeter, there)}
}

func (n *network) Verify() {
	for _, id := range slices.Sorted(maps.Keys(n.peers)) {
		if l := n.peers[id].link; l != nil && !transport.Reconfirm(n.cfg.Greeter, l.there) {
			l.closed = true
		}
	}
	for _, g := range n.greetings {
		n.cfg.Recheck(g, n)
	}
}

func (n *network) accept(g *wire.Greeting) wire.Answer {
	answer, mistaken := n.cfg.Greeter.Answer(g)
	if n.cfg.Greeter.MustAskBack(g) {
		if reply := n.ask(g.Address); reply != nil {
			_ = n.cfg.Greeter.CheckAnswer(g.From, reply, g.Address) // the greeter tells the host
		}
	}
	if answer.Refused != "" {
		n.cfg.Events.Refusing(g, &answer, mistaken)
	} else {
		n.cfg.Accepted(g, n)
	}
	return answer
}

func (n *network) Announce(g *wire.Greeting) {
	if p := n.peers[g.From]; p != nil {
		p.addresses.Announce(g.Address)
	}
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
		if f.Message != nil && wire.LaneOf(f.Message) == wire.LaneBulk {
			n.received[f.From]++
		}
		n.frame[0] = f
		n.cfg.Events.Deliver(n.frame[:])
	}
}

// Identify asks at once. The result arrives with the next tick, and may be out of date by then.
func (n *network) Identify(address string) {
	there := belonging.Identity{Trouble: "nothing answers there"}
	if answer := n.ask(address); answer != nil {
		there = transport.IdentityOf(answer, nil)
	}
	n.clock.later(func() { n.cfg.Events.Identified(address, there) })
}

// ask returns the answer to a greeting with wire.PurposeIdentify, or nil.
func (n *network) ask(address string) *wire.Answer {
	to := n.dial(address)
	if to == nil {
		return nil
	}
	answer, _ := to.cfg.Greeter.Answer(n.cfg.Greeter.Greet(0, wire.Greeting{Purpose: wire.PurposeIdentify}))
	return &answer
}
