package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/raft/raft"
)

// An empty directory can mean three things, and the member cannot tell them apart by itself:
//
//   - The cluster is new. The member must bootstrap: write the initial members into its log.
//   - The cluster exists, and the member is new or late. It must get its whole log from the leader. If member 4
//     bootstrapped with 1, 2 and 4 in a cluster of 1, 2 and 3, it would never learn of member 3, and miscount majorities.
//   - The member has lost its data. It must stay out. If only 1 and 2 have stored a write, and 2 forgets it,
//     then 2 and 3 can elect a leader that erases the write.
//
// So it asks its peers. docs/core/start.md lists what their answers cannot show.

// peerStatus has those fields of GET /status that members need from each other.
type peerStatus struct {
	ID, Term uint64
	Config   struct{ Voters []uint64 }
	Progress []struct{ ID, Match uint64 }
	// Members of version 0.8 do not send these two.
	Listed      []uint64
	Directories map[uint64]string
}

// hasSeenElection relies on the fact that Bootstrap writes term 1.
func (p peerStatus) hasSeenElection() bool { return p.Term > 1 }

// knowsDataOf reports whether the peer knows that a member once had data.
func (p peerStatus) knowsDataOf(id uint64) bool {
	for _, follower := range p.Progress {
		if follower.ID == id && follower.Match > 0 {
			return true
		}
	}
	return p.Directories[id] != ""
}

func (p peerStatus) initialMembers() []uint64 {
	if p.Listed == nil {
		return p.Config.Voters
	}
	return p.Listed
}

// discover asks the peers until it knows how to start on an empty directory. Silence proves nothing, so it waits.
// That delays no new cluster, which needs a majority anyway.
func (n *node) discover(ctx context.Context) (*identity, error) {
	for attempt := 1; ; attempt++ {
		self, err := n.decide(n.askPeers(ctx, n.members))
		if self != nil || err != nil {
			return self, err
		}
		if attempt%100 == 10 {
			n.logger.Warn("the data directory is empty: waiting for other members. This member joins a running cluster once one "+
				"responds, or bootstraps a new cluster once a majority has started with the same -members",
				"id", n.id, "members", n.members)
		}
		if err := sleep(ctx, tick); err != nil {
			return nil, fmt.Errorf("waiting for the other members: %w", err)
		}
	}
}

// decide returns nil and no error if the answers are not enough.
func (n *node) decide(peers []peerStatus) (*identity, error) {
	self := newIdentity(n.id)
	clusterExists := false
	agreeing := 1 // this member
	for _, peer := range peers {
		if peer.knowsDataOf(n.id) {
			return nil, fmt.Errorf("%w: the data directory is empty, but member %d knows that member %d has run before: check "+
				"-dir. If the data is lost, remove this member and add one with a new id", raft.ErrDataLoss, peer.ID, n.id)
		}
		if peer.hasSeenElection() {
			clusterExists = true
			maps.Copy(self.Directories, peer.Directories)
		}
		if slices.Equal(peer.initialMembers(), n.listed()) {
			agreeing++
		}
	}
	switch {
	case clusterExists:
		n.logger.Info("the cluster exists: waiting for its leader to send the log", "id", n.id)
		return self, nil
	case 2*agreeing > len(n.members):
		self.Bootstrap = !n.join
		return self, nil
	}
	return nil, nil
}

// listed returns the ids of -members.
func (n *node) listed() []uint64 { return slices.Sorted(maps.Keys(n.members)) }

func (n *node) initialPeers() []raft.Peer {
	var peers []raft.Peer
	for id, address := range n.members {
		peers = append(peers, raft.Peer{ID: id, Context: []byte(address)})
	}
	return peers
}

// askPeers returns the status of each other member that answers.
func (n *node) askPeers(ctx context.Context, addresses map[uint64]string) []peerStatus {
	var peers []peerStatus
	for _, id := range slices.Sorted(maps.Keys(addresses)) {
		if id == n.id {
			continue
		}
		if peer, err := n.askPeer(ctx, "http://"+addresses[id]); err == nil && peer.ID == id {
			peers = append(peers, peer)
		}
	}
	return peers
}

func (n *node) askPeer(ctx context.Context, url string) (peer peerStatus, err error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url+"/status", nil)
	if err != nil {
		return peer, err
	}
	client := http.Client{Timeout: 2 * time.Second, Transport: &http.Transport{DialContext: n.dialContext, DisableKeepAlives: true}}
	response, err := client.Do(request)
	if err != nil {
		return peer, err
	}
	defer response.Body.Close()
	err = json.NewDecoder(io.LimitReader(response.Body, maxBody)).Decode(&peer)
	return peer, err
}
