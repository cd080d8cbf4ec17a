package wire

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"
)

// A directory can go back in time, as with a restored image of a virtual machine. Its member has then forgotten
// votes and commands. So hosts tell each other how far their synced data reach (FrameExtent), and each greeting
// and each answer repeats the most that its sender has heard of the receiver.
//
// The invariant: no connection between two members carries a frame before both have compared their directories
// with what the other one has heard.

// Extent says how far the synced data of a directory have reached in one run of its host.
type Extent struct {
	Run    uint64 // a hash of Greeter.Run
	Synced uint64 // raftlog.Stats.Synced
}

func hashRun(run string) uint64 {
	sum := sha256.Sum256([]byte(run))
	return binary.LittleEndian.Uint64(sum[:])
}

// Extent returns the extent in a FrameExtent.
func (f *Frame) Extent() Extent { return Extent{Run: hashRun(f.Remote.Run), Synced: f.Numbers[0]} }

// Extents is what a Greeter needs to notice that its directory has gone back.
type Extents struct {
	// Synced returns how far the synced data of this host reach. AtStart is its result before the first write.
	Synced  func() uint64
	AtStart uint64
	// HeardOf returns the most that this host has heard of another one's directory, or zero.
	HeardOf func(host uint64) Extent
	// WentBack is called with each proof that the directory of this host has gone back.
	WentBack func(proof error)
	// Noticed is called when another host shows an older copy of its directory. That proves nothing, because the copy may
	// run beside the real member. It may be nil.
	Noticed func(host uint64)
	// Doubted is called when a greeting has heard of more than this host has. Its sender is a member, which may have
	// moved, or a copy of one. It may be nil.
	Doubted func(host uint64, address string)
}

func (h *Greeter) began() uint64 {
	if h.Extents == nil {
		return 0
	}
	return h.Extents.AtStart
}

// showsOlder reports whether the sender of a greeting has started with less than this host had heard of it.
func (h *Greeter) showsOlder(g *Greeting) bool {
	heard := h.heardOf(g.From)
	return g.Current && heard.Run != hashRun(g.Run) && heard.Synced > g.Began
}

func (h *Greeter) noticeIf(older bool, host uint64) {
	if older && h.Extents != nil && h.Extents.Noticed != nil {
		h.Extents.Noticed(host)
	}
}

func (h *Greeter) heardOf(host uint64) Extent {
	if h.Extents == nil {
		return Extent{}
	}
	return h.Extents.HeardOf(host)
}

// CheckGreeting compares the directory of this host with what the sender of a greeting has heard of it. An error
// refuses the connection, but proves nothing: the sender may belong to a copy of the whole cluster.
func (h *Greeter) CheckGreeting(g *Greeting) error { return h.compare(g.From, g.DirID, g.Heard, false) }

// Two hosts that have both gone back refuse each other's greetings. Each must still get its proof, and before the other
// one ends. So a host that refuses such a greeting first asks at the sender's address, then tells what it has heard, and
// only then acts on the reply. A copy of the cluster runs at other addresses, perhaps at former ones. So hosts that have
// moved take no part in this.

// isFromMember reports whether a greeting has the stored directory id, and the only address that was named for its sender.
func (h *Greeter) isFromMember(g *Greeting) bool {
	return g.DirID != "" && h.DirOf(g.From) == g.DirID && h.isOnlyAt(g.From, g.Address)
}

func (h *Greeter) isOnlyAt(host uint64, address string) bool {
	return h.Named != nil && slices.Equal(h.Named(host), []string{address})
}

// audit adds what this host has heard of a member to an answer that opens no connection.
func (h *Greeter) audit(g *Greeting, a *Answer) {
	if h.isFromMember(g) {
		a.DirID = h.Self.DirID
		a.Heard = h.heardOf(g.From)
	}
}

// MustAskBack reports whether this host should get a proof at the address in a greeting, with PurposeIdentify.
func (h *Greeter) MustAskBack(g *Greeting) bool {
	return g.ToDirID == h.Self.DirID && h.CheckGreeting(g) != nil && h.isFromMember(g)
}

// CheckAdmitted repeats CheckGreeting for an open connection. It can fail only if the directory id was stored since. The
// sender was not known before, so it is no copy.
func (h *Greeter) CheckAdmitted(g *Greeting) error { return h.compare(g.From, g.DirID, g.Heard, true) }

// CheckAnswer is like CheckGreeting, for the answer of a host. That is a proof if a Config or a log has named its address.
func (h *Greeter) CheckAnswer(from uint64, a *Answer, address string) error {
	h.noticeIf(a.Older, from)
	named := h.Named != nil && slices.Contains(h.Named(from), address)
	if a.Refused != "" {
		named = h.isOnlyAt(from, address)
	}
	return h.compare(from, a.DirID, a.Heard, named)
}

// CheckAgain repeats CheckAnswer for the result of Answerer, because its directory id may have been stored since.
func (h *Greeter) CheckAgain(r *Remote) error { return h.compare(r.ID, r.DirID, r.heard, true) }

// compare believes only hosts with the stored directory id. It has no false alarms, because a host has synced what
// it tells, and the other one has heard that before it repeats it.
func (h *Greeter) compare(host uint64, dirID string, heard Extent, proves bool) error {
	if h.Extents == nil || heard.Synced == 0 || dirID == "" || h.DirOf(host) != dirID {
		return nil
	}
	own := h.Extents.AtStart // what this run has written since does not make up for a loss
	if heard.Run == hashRun(h.Run) {
		own = h.Extents.Synced() // an image may include the running process
	}
	if heard.Synced <= own {
		return nil
	}
	proof := fmt.Errorf("member %d runs on an older copy of its directory: member %d has heard of later writes by that member, "+
		"which are missing from this copy of the data directory", h.Self.ID, host)
	if proves {
		h.Extents.WentBack(proof)
	}
	return proof
}
