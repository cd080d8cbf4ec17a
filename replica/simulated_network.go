package replica

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/raft/raft/internal/replicasim"
	"github.com/raft/raft/raftpb"
)

// simulatedPeer replaces the peers of both lanes to a host. Greetings take no time.
type simulatedPeer struct {
	addresses addresses
	link      *simulatedLink // nil if there is no connection
}

// simulatedLink is a connection.
type simulatedLink struct {
	to      *simulatedHost
	address string
	from    *remote // the sender, as the receiver sees it
	there   *remote // the receiver, as the sender sees it
	closed  bool
}

// locate does the same as host.locate and peer.locate.
func (h *simulatedHost) locate(id uint64, change func(*addresses) bool) {
	if id == h.greeter.self.id {
		return
	}
	p := h.peers[id]
	if p == nil {
		p = &simulatedPeer{}
		h.peers[id] = p
	}
	if change(&p.addresses) && p.link != nil && h.identity.dirOf(id) == "" {
		h.Lost(id)
	}
}

func (h *simulatedHost) reach(named map[uint64]string, current bool) {
	for id, address := range named {
		h.locate(id, func(a *addresses) bool { return a.name(address, current) })
	}
}

func (h *simulatedHost) Lost(to uint64) {
	if p := h.peers[to]; p != nil {
		p.link = nil
	}
	h.event(func(e *engine) { e.unreachable(to) })
}

// send does the same as peer.run. It returns false if the frames are lost.
func (h *simulatedHost) send(to route, frames []byte) (replicasim.Frames, bool) {
	p := h.peers[to.host]
	if p == nil {
		return replicasim.Frames{}, false
	}
	if l := p.link; l != nil && (l.closed || l.there.isNot(h.identity.dirOf(to.host)) || h.dial(l.address) != replicasim.Host(l.to)) {
		h.Lost(to.host)
	}
	if p.link == nil {
		address := p.addresses.list[0]
		if p.link = h.connect(to.host, address, p.addresses.claimed); p.link == nil {
			p.addresses.failed(address)
			h.Lost(to.host)
			return replicasim.Frames{}, false
		}
		p.addresses.worked = address
	}
	if h.version == replicasim.Later {
		frames = appendNumbers(frames, target{}, lastFrameKind+1, numbers{})
	}
	if !p.link.there.features.has(featureClusterID) {
		frames = plainFrames(frames)
	}
	return replicasim.Frames{To: to.host, Address: p.link.address, Lane: int(to.lane), Bytes: frames, Connection: p.link}, true
}

func (h *simulatedHost) connect(id uint64, address string, claimed bool) *simulatedLink {
	to, _ := h.dial(address).(*simulatedHost)
	if to == nil {
		return nil
	}
	g := h.greeter.greet(id, greeting{Purpose: purposeFrames})
	answer := to.accept(g)
	if answer.OtherDir {
		h.event(func(e *engine) { e.refused(id, address, errors.New(answer.Refused)) })
	}
	if answer.Refused != "" {
		return nil
	}
	there := h.greeter.answerer(id, &answer)
	if !claimed {
		h.event(func(e *engine) { e.dialed(there) })
	}
	return &simulatedLink{to: to, address: address, from: to.greeter.sender(g), there: there}
}

// accept does the same as listener.handle.
func (h *simulatedHost) accept(g *greeting) greetingAnswer {
	if h.version == replicasim.Earlier {
		g.ToDirID = ""
		if h.identity.dirOf(g.From) == "" && h.identity.note(map[uint64]string{g.From: g.DirID}) != nil {
			return greetingAnswer{Refused: "the disk has failed"}
		}
	}
	answer, mistaken := h.greeter.answer(g)
	if mistaken != nil {
		h.event(func(e *engine) { e.mistaken(mistaken) })
	}
	if answer.Refused == "" {
		from := h.greeter.sender(g)
		h.locate(g.From, func(a *addresses) bool { return a.claim(g.Address) })
		h.event(func(e *engine) { e.connected(from) })
	}
	if h.version == replicasim.Earlier {
		answer.DirID = ""
	}
	return answer
}

func (h *simulatedHost) Receive(connection any, b []byte) error {
	link := connection.(*simulatedLink)
	if h.reader == nil {
		h.reader = bufio.NewReader(nil)
	}
	h.reader.Reset(bytes.NewReader(b))
	in := frameReader{r: h.reader, self: h.greeter.self.id, from: link.from, dirOf: h.identity.dirOf}
	for {
		f, err := in.next()
		switch {
		case errors.Is(err, io.EOF):
			return nil
		case errors.Is(err, errOtherDir):
			link.closed = true
			return nil
		case err != nil:
			return err
		case f.kind == 0 && h.version != replicasim.Earlier:
			continue
		case h.version == replicasim.Earlier && (f.cluster != 0 || f.kind == 0 || f.kind > frameSpare):
			return fmt.Errorf("an earlier version cannot read the frame that member %d has sent", f.from)
		}
		for i, w := range h.workers {
			if f.isFor(i, len(h.workers)) {
				w.in.frames = append(w.in.frames, f)
			}
		}
	}
}

func (m *simulatedMember) Disturb(from uint64, withID bool) error {
	h, g := m.host, m.group
	self := h.greeter.self.id
	hello := &greeting{
		Version: protocolVersion, Purpose: purposeFrames, From: from, To: self, DirID: "stranger", Address: "stranger:1", Features: allFeatures.names(),
	}
	if h.accept(hello).Refused != "" {
		return nil
	}
	if g.mayFetch(h.greeter.sender(hello), g.cluster) {
		return errors.New("a stranger may fetch its snapshots")
	}
	to := target{group: g.id}
	var frames []byte
	if withID && g.cluster != 0 {
		to.cluster = g.cluster
		w := welcome{Begun: true, lineage: lineage{Cluster: g.cluster}, Members: map[uint64]string{from: hello.Address}, DirID: g.engine.dirID}
		data, _ := json.Marshal(w) // cannot fail
		frames = appendData(frames, to, frameWelcome, data)
	}
	frames = appendData(appendNumbers(frames, to, frameRemoved, numbers{}), to, frameIntroduction, []byte(hello.DirID))
	frames, err := appendMessage(frames, to, frameMessage, &raftpb.Message{Type: raftpb.MsgHeartbeat, From: from, To: self, Term: 1 << 40, Commit: 1 << 40})
	return errors.Join(err, h.Receive(&simulatedLink{from: h.greeter.sender(hello)}, frames))
}
