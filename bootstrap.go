package raft

import (
	"cmp"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/raft/raft/raftpb"
)

// Bootstrap initializes a new cluster with the given peers, one of which must be this member. The
// log starts with the committed configuration changes that add the peers. Call Bootstrap with the
// same peers, in any order, on every member. If a crash interrupts the first write, Bootstrap may
// be called again. The error matches ErrConfig if the Storage is not empty or the peers cannot be
// used.
func (rn *RawNode) Bootstrap(peers []Peer) error {
	r := rn.raft
	// A crash may have interrupted the first write of Bootstrap. Then the log has only some of the
	// first entries, and the restarted member may have stored a HardState. Bootstrap may complete
	// the log as long as no other member relies on this one. That is true if this member has not
	// voted, and has not reached term 2, the first term that can have a leader.
	interrupted := r.log.last() > 0 && r.term <= 1 && r.vote == None
	if r.log.committed > 0 || r.hasHardState && !interrupted {
		return errNotEmpty
	}
	if r.term > 1 {
		return fmt.Errorf("%w: Bootstrap: a message came first, of a cluster that is in term %d already: "+
			"call Bootstrap before Step, or, to join that cluster, not at all", ErrConfig, r.term)
	}
	ents, err := firstEntries(r.id, peers)
	if err != nil {
		return err
	}
	begun, err := r.beginsWith(ents)
	if err != nil {
		return r.fail(err)
	}
	if !begun {
		return errNotEmpty
	}
	r.becomeFollower(1, None)
	r.log.append(ents[r.log.last():]...)
	r.log.commitTo(r.log.last())
	if o := r.observer; o != nil {
		o.Bootstrapped(ents)
	}
	return nil
}

var errNotEmpty = fmt.Errorf("%w: Bootstrap: the storage is not empty: "+
	"to restart this member, call RestartNode (or NewRawNode alone)", ErrConfig)

// firstEntries returns the first entries of a new cluster's log: changes that add the peers.
func firstEntries(id uint64, peers []Peer) ([]*raftpb.Entry, error) {
	if len(peers) == 0 {
		return nil, fmt.Errorf("%w: Bootstrap: no peers: "+
			"to join a cluster that exists, call RestartNode (or NewRawNode alone)", ErrConfig)
	}
	if !slices.ContainsFunc(peers, func(p Peer) bool { return p.ID == id }) {
		return nil, fmt.Errorf("%w: Bootstrap: this member, %d, is not among the peers", ErrConfig, id)
	}
	ordered := slices.SortedFunc(slices.Values(peers), func(a, b Peer) int { return cmp.Compare(a.ID, b.ID) })
	ents := make([]*raftpb.Entry, len(ordered))
	for i, p := range ordered {
		if p.ID == None || (i > 0 && p.ID == ordered[i-1].ID) {
			return nil, fmt.Errorf("%w: Bootstrap: the peers name %d twice, or no member", ErrConfig, p.ID)
		}
		data, err := proto.Marshal(&raftpb.ConfChange{Type: raftpb.ConfChangeAddNode, NodeId: p.ID, Context: p.Context})
		if err != nil {
			return nil, fmt.Errorf("raft: encoding the change that adds %d: %w", p.ID, err)
		}
		ents[i] = &raftpb.Entry{Type: raftpb.EntryConfChange, Term: 1, Index: uint64(i) + 1, Data: data}
	}
	return ents, nil
}

// beginsWith reports whether this log is equal to ents, or to the first entries of ents. The rest
// may be missing because a crash interrupted the first write.
func (r *raft) beginsWith(ents []*raftpb.Entry) (bool, error) {
	last := r.log.last()
	if last > uint64(len(ents)) {
		return false, nil
	}
	equal := true
	err := r.log.scan(1, last+1, startPageBytes, func(stored []*raftpb.Entry) {
		for _, e := range stored {
			equal = equal && proto.Equal(e, ents[e.GetIndex()-1])
		}
	})
	return equal, err
}
