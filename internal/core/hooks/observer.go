package hooks

import "github.com/raft/raft/raftpb"

// Observe is the type of raft.Config.Observer. A member calls it at each start.
type Observe func(Start) Observer

// Start is what a member has found at its start. The core has not checked these values yet.
type Start struct {
	ID uint64
	// Storage is the raft.Storage.
	Storage      any
	HardState    *raftpb.HardState
	ConfState    *raftpb.ConfState
	Applied      uint64
	ElectionTick int
	// BackgroundFetch is that of raft.Config.
	BackgroundFetch bool
}

// Ready has the fields of raft.Ready that an Observer needs.
type Ready struct {
	HardState        *raftpb.HardState
	Entries          []*raftpb.Entry
	Snapshot         *raftpb.Snapshot
	CommittedEntries []*raftpb.Entry
	Messages         []*raftpb.Message
	MustSync         bool
	Mark             uint64
	// Leads is set if the member is the leader.
	Leads bool
	// Role is the name of the raft.StateType, and Lead the leader that the member knows.
	Role string
	Lead uint64
}

// SlowReads delays the fetches of a member, in the places where its caller holds no lock or need
// not wait.
type SlowReads interface {
	// HoldsFetches reports whether TakeFetches must hold back the fetches for followers.
	HoldsFetches() bool
	// DelayFetched is called by a goroutine of a Node that has done a Fetch, before it passes on
	// the result. It must return when stop is closed.
	DelayFetched(stop <-chan struct{})
}

// An Observer sees what passes between one member and its caller. It must change none of it, and
// delay only fetches. Except for AckQueued and DelayFetched, the member calls one method at a time,
// and the method may read the Storage.
type Observer interface {
	SlowReads
	// Resumed gives the applied index at which the member continues.
	Resumed(applied uint64)
	// AppliedAmbiguous replaces Resumed if the start fails, because the member has no applied index, and its
	// compacted log begins before this snapshot.
	AppliedAmbiguous(snapshot uint64)
	// Bootstrapped gives the first entries of a new cluster.
	Bootstrapped(entries []*raftpb.Entry)
	// Ticked says that the member's clock has advanced.
	Ticked(ticks int)
	// Proposed follows a call of Propose that has returned nil.
	Proposed(data []byte)
	// Stepped follows a call of Step.
	Stepped(m *raftpb.Message, err error)
	// Offered is called before the caller can see a Ready. A Node may replace its offer by one with
	// more work. It changes no element of a slice that it has offered.
	Offered(Ready)
	// Taken says that the caller has received the last offer. The caller of a Node may be working
	// on it already.
	Taken()
	// AcksTaken gives the result of TakeAcks.
	AcksTaken([]*raftpb.Message)
	// AckQueued is called by the goroutine that calls Node.AckAppend. For Node.Advance, mark is
	// AllTaken.
	AckQueued(mark uint64)
	// AppendAcked is called before the member acts on a valid AckAppend or Advance.
	AppendAcked(mark uint64)
	// ApplyAcked is called before the member acts on a valid AckApply or Advance.
	ApplyAcked(index uint64)
	// AckRefused gives the error for an acknowledgement of something that was never handed out.
	AckRefused(err error)
	// ConfChanged follows a call of ApplyConfChange, also a refused one.
	ConfChanged(change raftpb.ConfChangeI, result *raftpb.ConfState)
	// SnapshotReported follows a call of ReportSnapshot.
	SnapshotReported(to uint64)
	// FetchesAwaited precedes Ticked, with Config.BackgroundFetch. It gives Fetch.For of each
	// result that the member needs, whether or not the caller has taken the Fetch.
	FetchesAwaited(members []uint64)
	// FetchesTaken says that the caller has called TakeFetches.
	FetchesTaken()
	// Fetched gives Fetch.For of a result, before the member acts on it.
	Fetched(member uint64)
	// SnapshotRead gives the results of Storage.Snapshot, which the member has read or fetched for
	// a follower.
	SnapshotRead(snapshot *raftpb.Snapshot, err error)
	// Stopped gives the fatal error of the member.
	Stopped(err error)
}

// AllTaken stands for the mark of the last Ready that the caller has received.
const AllTaken = ^uint64(0)
