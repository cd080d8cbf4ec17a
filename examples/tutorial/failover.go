package main

import (
	"context"
	"errors"
	"net"
	"syscall"
	"time"

	"github.com/raft/raft"
)

// Step 5, continued: follow the leader, and replace it at once if its process has ended.

// leadership is a term and its leader, as the loop has last seen them. Status is too costly for each write.
type leadership struct {
	term, id uint64        // id is raft.None if no leader is known
	changed  chan struct{} // closed when another leadership replaces this one
}

func (m *member) noteLeadership(rd raft.Ready) {
	old := m.leadership.Load()
	term, id := max(old.term, rd.HardState.GetTerm()), old.id
	if rd.SoftState != nil {
		id = rd.SoftState.Lead
	}
	if term != old.term || id != old.id {
		m.leadership.Store(&leadership{term: term, id: id, changed: make(chan struct{})})
		close(old.changed)
	}
}

// dialPeer opens the transport's connections. A broken connection says nothing about the peer.
// But if the next one is refused, no process listens at that address.
func (m *member) dialPeer(ctx context.Context, network, address string) (net.Conn, error) {
	dial := m.dial
	if dial == nil {
		dial = new(net.Dialer).DialContext
	}
	conn, err := dial(ctx, network, address)
	if errors.Is(err, syscall.ECONNREFUSED) {
		select {
		case m.refused <- address:
		default: // the transport dials again
		}
	}
	return conn, err
}

// replaceDeadLeaders campaigns if the leader's address refuses connections. If only this member is refused, as by
// a firewall, the others still hear the leader. They ignore the pre-vote, and the term stays.
func (m *member) replaceDeadLeaders() {
	for {
		select {
		case address := <-m.refused:
			if l := m.leadership.Load(); l.id != raft.None && l.id != m.id && m.addressOf(l.id) == address {
				m.succeed(l.id, l.term)
			}
		case <-m.running.Done():
			return
		}
	}
}

// campaignTurn is the time that a voter gets for its campaign. It should exceed two round trips.
const campaignTurn = tick / 5

// succeed gives up the leader of a term. If no campaign succeeds, the election timeout still runs.
func (m *member) succeed(leader, term uint64) {
	// Now this member grants votes. With LeaseReads, the call fails, because the lease must end first.
	if m.node.ForgetLeader(m.running) != nil {
		return
	}
	// The voters take turns, or they would split the vote. A campaign fails if its log is too short, or if
	// the others have not noticed the death yet. So each voter gets three turns.
	voters := without(m.node.Status().Config.GetVoters(), leader)
	for i := range 3 * len(voters) {
		if s := m.node.Status(); s.Term != term || s.Lead != raft.None {
			return
		}
		if voters[i%len(voters)] == m.id {
			_ = m.node.Campaign(m.running) // refused if this member must first apply its log
		}
		select {
		case <-time.After(campaignTurn):
		case <-m.running.Done():
			return
		}
	}
}
