package coresim

import (
	"slices"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/testing/simrule"
	"github.com/raft/raft/progress"
	"github.com/raft/raft/raftpb"
	"github.com/raft/raft/rafttest/internal/marks"
)

// checkOwnReads checks the reads of entries and snapshots that a member has made itself since the
// last check. With BackgroundFetch, it may make none.
func (c *Cluster) checkOwnReads(m *Member) {
	read := m.Disk.unchecked
	m.Disk.unchecked = ownReads{}
	if !c.Setup.BackgroundFetch {
		return
	}
	c.Mark(marks.BackgroundFetchesChecked)
	switch {
	case read.snapshot:
		c.broken(simrule.BackgroundFetches, m, "calls Storage.Snapshot itself, but with BackgroundFetch it must request a Fetch")
	case read.lowest > 0:
		c.broken(simrule.BackgroundFetches, m, "calls Storage.Entries itself, from index %d on, but with BackgroundFetch it must request a Fetch",
			read.lowest).at(m, read.lowest)
	}
}

// checkFetch checks that a new Fetch is the only one for its purpose, and respects the limits.
func (c *Cluster) checkFetch(m *Member, f raft.Fetch) {
	repeated := slices.ContainsFunc(m.Fetches, func(o OpenFetch) bool {
		return o.For == f.For && o.Term == f.Term && o.Epoch == f.Epoch && (f.For != raft.None || o.Lo == f.Lo)
	})
	if repeated {
		c.broken(simrule.Limits, m, "requests a second Fetch of %s, before the first one has finished", describeFetch(f))
	}
	if most := c.Setup.MaxCommittedSizePerReady; f.For == raft.None && most > 0 && f.MaxBytes > most {
		c.broken(simrule.Limits, m, "requests a Fetch of %d bytes to apply, which exceeds MaxCommittedSizePerReady (%d)", f.MaxBytes, most)
	}
	pr, found := m.progressOf(f.For)
	if !found || f.Hi == 0 {
		return
	}
	limits := c.Setup
	appends := f.MaxBytes / limits.MaxSizePerMsg
	tooMany := uint64(pr.Inflight)+appends > uint64(limits.MaxInflightMsgs)
	tooLarge := appends > 1 && pr.InflightBytes+f.MaxBytes > limits.MaxInflightBytes
	if tooMany || tooLarge {
		c.broken(simrule.Limits, m, "requests a Fetch of %d bytes for member %d, which already has %d appends (%d bytes) in flight; "+
			"together they exceed MaxInflightMsgs or MaxInflightBytes", f.MaxBytes, f.For, pr.Inflight, pr.InflightBytes)
	}
}

// checkFetchedAppend checks that an append holds the entries that the leader has now. A read from an
// earlier term may have returned others.
func (c *Cluster) checkFetchedAppend(m *Member, msg *raftpb.Message) {
	for _, e := range msg.Entries {
		if term, err := m.Node.Term(e.GetIndex()); err == nil && term != e.GetTerm() {
			c.brokenBy(simrule.LogMatching, m, msg, "sends an outdated entry from a Fetch: index %d has term %d in the message, but term %d in its log",
				e.GetIndex(), e.GetTerm(), term).at(m, e.GetIndex())
		}
	}
}

// needs reports whether a member still needs the result of a Fetch.
func (m *Member) needs(f raft.Fetch) bool {
	if f.For == raft.None {
		return f.Lo == m.seen.applyingIndex+1
	}
	pr, found := m.progressOf(f.For)
	return found && m.leadsIn(f.Term) && pr.Epoch == f.Epoch && pr.Next == f.Lo && pr.State != progress.Snapshot
}

// progressOf returns a leader's view of the member with this id.
func (m *Member) progressOf(id uint64) (pr raft.PeerStatus, found bool) {
	m.Node.WithProgress(func(p raft.PeerStatus) {
		if p.ID == id {
			pr, found = p, true
		}
	})
	return pr, found
}
