package main

import (
	"errors"
	"fmt"
	"net"
	"net/url"
	"time"

	"github.com/raft/raft/raftpb"
)

// Step 4, continued: what the member tells any transport, and learns from it.

var errRemoved = errors.New("this member was removed from the cluster; to use its server again, add an empty member with a new id")

// onRemoved is called when a peer refuses this member as removed. The others may need its vote for a little longer.
func (m *member) onRemoved(uint64) {
	m.refuse(errRemoved)
	time.AfterFunc(20*electionTimeout, func() { m.stop(errRemoved) })
}

// updatePeers makes the transport agree with the applied configuration.
func (m *member) updatePeers() {
	m.addresses.Store(new(m.applied.Addresses))
	m.setMembers(m.conf)
	for id, address := range m.applied.Addresses {
		switch {
		case id == m.id && !isMember(m.conf, id):
			m.refuse(errRemoved)
		case id == m.id:
		case isMember(m.conf, id):
			if err := m.addPeer(id, address); err != nil {
				m.logger.Error("cannot add a peer to the transport, so it is unreachable; correct its address", "peer", id, "error", err)
			}
		default:
			m.removePeer(id)
		}
	}
}

// warnOfAddress reports an address at which the others may not find this member.
func (m *member) warnOfAddress() {
	if m.node.WaitApplied(m.running, m.node.Status().Commit) != nil { // earlier entries may have former addresses
		return
	}
	switch stored := m.addressOf(m.id); {
	case isWildcard(m.address):
		m.logger.Warn("other servers cannot dial this member's wildcard address: pass it as -listen, and a reachable one as -address", "address", m.address)
	case stored != "" && stored != m.address:
		m.logger.Warn("this member's address differs from the one that the cluster has stored: "+
			"post add=ID&address=HOST:PORT to the leader's /members, and move only one member at a time",
			"address", m.address, "stored", stored)
	}
}

// send waits for neither the network nor the disk.
func (m *member) send(msgs []*raftpb.Message) {
	for _, msg := range msgs {
		if msg.Type == raftpb.MsgSnap {
			m.tasks.Go(func() { m.sendSnapshot(msg) })
		} else {
			m.sendMessage(msg)
		}
	}
}

func checkAddress(address string) error {
	if u, err := url.Parse("http://" + address); err != nil || u.Host != address || u.Hostname() == "" || u.Port() == "" {
		return fmt.Errorf("the address %q is not host:port", address)
	}
	return nil
}

func isWildcard(address string) bool {
	host, _, _ := net.SplitHostPort(address)
	return net.ParseIP(host).IsUnspecified()
}
