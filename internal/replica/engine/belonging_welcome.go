package engine

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/raft/raft/internal/replica/wire"
)

// A host asks another one about a group with a FrameIntroduction, and gets a FrameWelcome. Any host
// may ask, and the question changes nothing.

// welcome is the answer to an introduction.
type welcome struct {
	Begun bool // the answering member takes part in the group
	// If Begun is not set, Founders are the members in the sender's Config, and Cluster and Key are
	// what it proposes, or 0. Key is set only for a receiver that is among Founders or Members.
	Lineage
	// Members are the current members, as far as the answering member knows.
	Members map[uint64]string
	// DirID is the directory id that the introduction named.
	DirID string `json:"Life,omitempty"`
	// Join: the answering member is new, and lets other members name it as a founder.
	Join bool `json:",omitempty"`
	// Added is the cluster that has added the answering member, if it is new.
	Added  *Lineage `json:",omitempty"`
	Voters []uint64 `json:",omitempty"`
	// Dirs are the stored directory ids of the founders and the members.
	Dirs map[uint64]string `json:",omitempty"`
	// Applied and Term identify the last entry that the answering member has applied.
	Applied uint64 `json:",omitempty"`
	Term    uint64 `json:",omitempty"`
	Leads   bool   `json:",omitempty"`
	// Peers is the sender's Config.Peers. Obstacle says why this leader has not added the receiver.
	Peers    []string `json:",omitempty"`
	Obstacle string   `json:",omitempty"`
}

// introduceTo sends an introduction with this host's directory id. The answer repeats that id.
func (g *Group) introduceTo(id uint64) {
	g.sendData(id, wire.FrameIntroduction, []byte(g.engine.dirID))
}

// askBack sends an introduction in reaction to a frame, but only once a tick. Otherwise two members
// that cannot agree would ask each other as fast as the network allows.
func (g *Group) askBack(id uint64) {
	d, now := g.doubts(), g.engine.now
	if d.askedAt != now {
		d.asked, d.askedAt = nil, now
	}
	if id != g.engine.self && !d.asked.has(id) {
		d.asked.add(id)
		g.introduceTo(id)
	}
}

// introduced answers the introduction of another host.
func (g *Group) introduced(f *wire.Frame) {
	if g.tellRemoved(f) && g.doubts().expelled.has(f.From) {
		return
	}
	g.welcome(f.From, string(f.Data))
	g.noteSupplanted(f)
	if g.belonging.joining != nil {
		g.receivedWhileJoining(f)
	} else if !f.Known && g.members.Addresses[f.From] != "" {
		g.askBack(f.From)
	}
}

// welcome describes this member to a host. dirID is the directory id of that host.
func (g *Group) welcome(to uint64, dirID string) {
	w := welcome{Lineage: Lineage{Founders: g.belonging.configured, Cluster: g.belonging.cluster}, DirID: dirID}
	if g.belonging.cluster != 0 {
		w.Key = g.belonging.key
	}
	if a := g.belonging.joining; a != nil {
		newest := a.newest()
		w.Cluster, w.Key, w.Join = a.proposal, a.key, a.join && newest == nil && (a.roster == nil || a.roster.listsSelf())
		if newest != nil && newest.Members[a.self] != "" {
			w.Added = &Lineage{Founders: newest.Founders, Cluster: newest.Cluster}
		}
	} else if record := g.record(); record != nil { // the others rely on Begun, so the record must be durable
		conf := g.members.Conf
		w.Begun, w.Founders, w.Members, w.Leads = true, record.Founders, g.members.Addresses, g.leader.isSelf
		w.Voters, w.Applied, w.Term = slices.Concat(conf.GetVoters(), conf.GetVotersOutgoing()), g.applying.index, g.applying.term
	}
	g.belonging.peers.describe(&w, to)
	named := merged(w.Founders, w.Members)
	if _, spent := g.members.Removed[to]; spent || named[to] == "" {
		w.Key = 0
	}
	w.Dirs = map[uint64]string{}
	for id := range named {
		if dir := g.engine.dirOf(id); dir != "" {
			w.Dirs[id] = dir
		}
	}
	data, err := json.Marshal(w)
	if err != nil {
		panic(fmt.Sprintf("replica: encoding %v: %v", w, err))
	}
	g.sendData(to, wire.FrameWelcome, data)
}

// readWelcome decodes a welcome. It returns nil for one that was meant for another directory: for
// a former one of this host, or for a host of another cluster with the same id.
func (g *Group) readWelcome(f *wire.Frame) *welcome {
	w := &welcome{}
	if err := json.Unmarshal(f.Data, w); err != nil {
		g.logger.Debug("the answer to an introduction is malformed", "from", f.From, "err", err)
		return nil
	}
	if w.DirID != g.engine.dirID {
		return nil
	}
	return w
}
