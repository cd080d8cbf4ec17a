package kvstore

import (
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/raft/raft/raftpb"
)

// MaxURLSize limits the address of a member, in bytes.
const MaxURLSize = 2 << 10

// Member is a member of the cluster.
type Member struct {
	ID uint64
	// URL is the address at which other members reach this one, or "" if it is unknown.
	URL string
	// Learner: the member has no vote.
	Learner bool
}

const membersVersion = 1

// EncodeMembers returns the context of a configuration change, or of a raft.Peer. It contains the
// id of the request, which may be zero, and the addresses of the members that are added or updated.
// It does not contain Learner, because the configuration change itself says who is a learner.
func EncodeMembers(id RequestID, members ...Member) ([]byte, error) {
	b := appendID([]byte{membersVersion}, id)
	for _, m := range members {
		if m.ID == 0 || m.URL == "" || len(m.URL) > MaxURLSize {
			return nil, fmt.Errorf("kvstore: invalid member %d with a URL of %d bytes: the id must not be 0, "+
				"and the URL must have 1 to %d bytes", m.ID, len(m.URL), MaxURLSize)
		}
		b = appendBytes(binary.AppendUvarint(b, m.ID), []byte(m.URL))
	}
	return b, nil
}

// DecodeMembers decodes the result of EncodeMembers. For empty input, it returns a zero RequestID
// and no members. An error matches ErrMalformed or ErrUnknownCommand.
func DecodeMembers(context []byte) (RequestID, []Member, error) {
	if len(context) == 0 {
		return RequestID{}, nil, nil
	}
	if context[0] > membersVersion {
		return RequestID{}, nil, fmt.Errorf("%w: the member list has format version %d", ErrUnknownCommand, context[0])
	}
	d := decoder{data: context[1:]}
	id := d.id()
	var members []Member
	for d.more() {
		m := Member{ID: d.number(), URL: string(d.bytes())}
		if m.ID == 0 || m.URL == "" || len(m.URL) > MaxURLSize {
			d.bad = true
		}
		members = append(members, m)
	}
	if d.bad || context[0] != membersVersion {
		return id, nil, fmt.Errorf("%w: members", ErrMalformed)
	}
	return id, members, nil
}

// memberIDs returns all ids in conf, sorted and without duplicates.
func memberIDs(conf *raftpb.ConfState) []uint64 {
	ids := slices.Concat(conf.GetVoters(), conf.GetLearners(), conf.GetVotersOutgoing(), conf.GetLearnersNext())
	slices.Sort(ids)
	return slices.Compact(ids)
}

func isVoter(conf *raftpb.ConfState, id uint64) bool {
	return slices.Contains(conf.GetVoters(), id) || slices.Contains(conf.GetVotersOutgoing(), id)
}
