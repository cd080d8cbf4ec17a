package main

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"maps"

	"github.com/raft/raft/raftlog"
)

// identity is stored beside the log, before the member sends its first message. It is not replicated.
//
// A member that has lost its directory looks like one that starts late. Only a leader knows the difference, and only
// during its term. So each directory gets a random name, and the members remember each other's.
type identity struct {
	// Directories has those names by member id, including this member's.
	Directories map[uint64]string
	// Bootstrap keeps the result of discover, in case of a crash before the first entries are stored.
	Bootstrap bool
	// DataLoss is the error that bars this member for good.
	DataLoss string
}

func newIdentity(id uint64) *identity {
	return &identity{Directories: map[uint64]string{id: rand.Text()}}
}

func (i *identity) encode() []byte {
	note, _ := json.Marshal(i) // this type cannot fail
	return note
}

// establishIdentity loads the identity, or creates it at the first start.
func (n *node) establishIdentity(ctx context.Context, isEmpty bool) error {
	if note := n.disk.Group(identityGroup).Note(); note != nil {
		return n.loadIdentity(note)
	}
	if !isEmpty { // a directory of version 0.8
		return n.storeIdentity(newIdentity(n.id))
	}
	self, err := n.discover(ctx)
	if err != nil {
		return err
	}
	return n.storeIdentity(self)
}

func (n *node) loadIdentity(note []byte) error {
	var self identity
	if err := json.Unmarshal(note, &self); err != nil {
		return fmt.Errorf("reading the member's identity: %w", err)
	}
	if self.DataLoss != "" {
		return fmt.Errorf("this member cannot start again, because it stopped with a data loss error: %s", self.DataLoss)
	}
	n.identity.Store(&self)
	return nil
}

// storeIdentity is for the times before and after the saver runs.
func (n *node) storeIdentity(self *identity) error {
	var batch raftlog.Batch
	if err := batch.SetNote(n.disk.Group(identityGroup), self.encode()); err != nil {
		return err
	}
	n.identity.Store(self)
	return n.disk.Write(&batch)
}

// rememberDataLoss bars later starts. A service manager will try one, perhaps while all who know of the loss are down.
func (n *node) rememberDataLoss(cause error) error {
	return n.storeIdentity(&identity{DataLoss: cause.Error()})
}

// learnDirectories asks each member for the name of its directory, until it has answered with one.
func (n *node) learnDirectories(ctx context.Context) error {
	for sleep(ctx, 2*tick) == nil {
		for _, peer := range n.askPeers(ctx, n.unknownMembers()) {
			if name := peer.Directories[peer.ID]; name != "" {
				n.rememberDirectory(ctx, peer.ID, name)
			}
		}
	}
	return nil
}

// unknownMembers returns the addresses of the members whose directories are not known yet.
func (n *node) unknownMembers() map[uint64]string {
	known := n.identity.Load().Directories
	conf, addresses := n.store.members()
	unknown := map[uint64]string{}
	for id, stored := range addresses {
		if isMember(conf, id) && known[id] == "" {
			unknown[id] = n.addressOf(id, stored)
		}
	}
	return unknown
}

// rememberDirectory changes a copy of the identity, because requests read it without a lock.
func (n *node) rememberDirectory(ctx context.Context, id uint64, name string) {
	self := *n.identity.Load()
	self.Directories = maps.Clone(self.Directories)
	self.Directories[id] = name
	n.identity.Store(&self)
	select {
	case n.saver.notes <- self.encode():
	case <-ctx.Done():
	}
}

// admitPeer judges a connection from an unknown member. That member may have joined while this one was down, and
// may lead by now. But if it remembers another directory under this member's id, it is left over from an earlier
// cluster at the same addresses. With its longer log, it would take over.
func (n *node) admitPeer(id uint64, url string) bool {
	peer, err := n.askPeer(n.ctx, url)
	if err != nil {
		return false // it will connect again
	}
	if name := peer.Directories[n.id]; name != "" && name != n.identity.Load().Directories[n.id] {
		n.logger.Error("refusing a peer that remembers a different data directory for this member: "+
			"either the peer belongs to an earlier cluster, or this member has lost its data", "id", n.id, "peer", id, "url", url)
		return false
	}
	return true
}
