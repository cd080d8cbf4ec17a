package simhost

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"maps"
	"slices"

	"github.com/raft/raft/internal/replica/belonging"
	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/internal/replica/host"
	"github.com/raft/raft/internal/replica/transport"
	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/raftpb"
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
	to      *Host
	address string
	from    *wire.Remote // the sender, as the receiver sees it
	there   *wire.Remote // the receiver, as the sender sees it
	closed  bool
	// announced: the receiver has used the address in the greeting.
	announced bool
}

// locate does the same as host.locate and peer.locate.
func (h *Host) locate(id uint64, change func(*transport.Addresses) bool) {
	if id == h.greeter.Self.ID {
		return
	}
	p := h.peers[id]
	if p == nil {
		p = &peer{}
		h.peers[id] = p
	}
	if change(&p.addresses) && p.link != nil && h.identity.DirOf(id) == "" {
		h.Lost(id)
	}
}

func (h *Host) reach(named map[uint64]string, current bool) {
	for id, address := range named {
		h.locate(id, func(a *transport.Addresses) bool { return a.Name(address, current) })
	}
}

// Lost tells the host that its frames to another host may be lost.
func (h *Host) Lost(to uint64) {
	if p := h.peers[to]; p != nil {
		p.link = nil
	}
	h.event(func(e *engine.Engine) { e.Unreachable(to) })
}

// Gone tells the host that the process of another one seems to have ended.
func (h *Host) Gone(id uint64) { h.event(func(e *engine.Engine) { e.Gone(id) }) }

// send does the same as peer.run. It returns false if the frames are lost.
func (h *Host) send(to wire.Route, frames []byte) (Frames, bool) {
	p := h.peers[to.Host]
	if p == nil {
		return Frames{}, false
	}
	if l := p.link; l != nil && (l.closed || l.there.IsNot(h.identity.DirOf(to.Host)) || h.dial(l.address) != l.to) {
		h.Lost(to.Host)
	}
	if p.link == nil {
		address, claimed := p.addresses.Next()
		if p.link = h.connect(to.Host, address, claimed); p.link == nil {
			p.addresses.Failed(address)
			if !p.failing {
				p.failing, p.failingSince = true, h.ticks
			}
			h.Lost(to.Host)
			return Frames{}, false
		}
		p.addresses.Worked(address)
		p.failing = false
	}
	if h.version == Later {
		frames = wire.AppendNumbers(frames, wire.Target{}, wire.LastFrameKind+1, wire.Numbers{})
	}
	return Frames{To: to.Host, Address: p.link.address, Lane: int(to.Lane), Bytes: frames, Connection: p.link}, true
}

// contact does the same as Transport.Contact for a host that answers nothing: that takes a while to show.
func (h *Host) contact(id uint64) belonging.Contact {
	if p := h.peers[id]; p != nil && p.failing && h.ticks >= p.failingSince+2*engine.ElectionTicks {
		return belonging.Contact{Trouble: "nothing answers there"}
	}
	return belonging.Contact{}
}

func (h *Host) connect(id uint64, address string, claimed bool) *link {
	to := h.dial(address)
	if to == nil {
		return nil
	}
	g := h.greeter.Greet(id, wire.Greeting{Purpose: wire.PurposeFrames, Dialed: address})
	if h.version == Earlier || to.version == Earlier {
		g.Dialed = ""
	}
	answer := to.accept(g)
	if answer.OtherDir {
		h.event(func(e *engine.Engine) { e.Refused(id, address, errors.New(answer.Refused)) })
	}
	if answer.Refused != "" || h.greeter.CheckAnswer(id, &answer) != nil {
		return nil
	}
	there := h.greeter.Answerer(id, &answer)
	if !claimed {
		h.event(func(e *engine.Engine) { e.Dialed(there) })
	}
	return &link{to: to, address: address, from: to.greeter.Sender(g), there: there}
}

// verify does the same as peer.verify.
func (h *Host) verify() {
	for _, id := range slices.Sorted(maps.Keys(h.peers)) {
		if l := h.peers[id].link; l != nil && h.greeter.CheckAgain(l.there) != nil {
			l.closed = true
		}
	}
}

// accept does the same as listener.handle.
func (h *Host) accept(g *wire.Greeting) wire.Answer {
	answer, mistaken := h.greeter.Answer(g)
	if mistaken != nil {
		h.event(func(e *engine.Engine) { e.Mistaken(mistaken) })
	}
	if answer.Refused == "" {
		from := h.greeter.Sender(g)
		h.locate(g.From, func(a *transport.Addresses) bool { return a.Claim(g.Address) })
		h.announce(from)
		h.event(func(e *engine.Engine) { e.Connected(from) })
	}
	return answer
}

// announce does the same as Transport.announce. It reports whether the host has the stored directory id.
func (h *Host) announce(from *wire.Remote) bool {
	known := h.identity.DirOf(from.ID) == from.DirID
	if p := h.peers[from.ID]; known && p != nil {
		p.addresses.Announce(from.Address)
	}
	return known
}

// Receive gives the host frames that have arrived on a Frames.Connection.
func (h *Host) Receive(connection any, b []byte) error {
	link := connection.(*link)
	link.announced = link.announced || h.announce(link.from) // the directory id may have been stored after the greeting
	if h.reader == nil {
		h.reader = bufio.NewReader(nil)
	}
	h.reader.Reset(bytes.NewReader(b))
	in := wire.NewReader(h.reader, h.greeter.Self.ID, link.from, h.identity.DirOf)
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
		case f.Kind == 0, h.version == Earlier && f.Kind > wire.FrameOrphaned:
			continue
		}
		if f.Message != nil && wire.LaneOf(f.Message) == wire.LaneBulk {
			h.received[f.From]++
		}
		for i, w := range h.workers {
			if host.IsFor(&f, i, len(h.workers)) {
				w.in.Frames = append(w.in.Frames, f)
			}
		}
	}
}

// Disturb lets a stranger connect as the host `from`, and send a heartbeat, the news of a removal
// and an introduction. With withID, it knows the id of the cluster, and also names itself as a member.
func (m *Member) Disturb(from uint64, withID bool) error {
	h, g, cluster := m.host, m.group, m.group.Summary().Cluster
	self := h.greeter.Self.ID
	hello := &wire.Greeting{
		Version: wire.ProtocolVersion, Purpose: wire.PurposeFrames, From: from, To: self, DirID: "stranger", Address: "stranger:1", Features: wire.AllFeatures.Names(),
	}
	if h.accept(hello).Refused != "" {
		return nil
	}
	if g.MayFetch(h.greeter.Sender(hello), cluster) {
		return errors.New("a stranger may fetch its snapshots")
	}
	to := wire.Target{Group: g.ID()}
	var frames []byte
	if withID && cluster != 0 {
		to.Cluster = cluster
		data, _ := json.Marshal(map[string]any{ // a welcome; this cannot fail
			"Begun": true, "Cluster": cluster, "Members": map[uint64]string{from: hello.Address}, "Life": h.greeter.Self.DirID,
		})
		frames = wire.AppendData(frames, to, wire.FrameWelcome, data)
	}
	frames = wire.AppendData(wire.AppendNumbers(frames, to, wire.FrameRemoved, wire.Numbers{}), to, wire.FrameIntroduction, []byte(hello.DirID))
	frames, err := wire.AppendMessage(frames, to, wire.FrameMessage, &raftpb.Message{Type: raftpb.MsgHeartbeat, From: from, To: self, Term: 1 << 40, Commit: 1 << 40})
	return errors.Join(err, h.Receive(&link{from: h.greeter.Sender(hello)}, frames))
}
