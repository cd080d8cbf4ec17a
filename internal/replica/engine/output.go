package engine

import (
	"slices"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/membership"
	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/internal/sys/reuse"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftpb"
)

// Output is what the worker must do. It is valid until the next step.
type Output struct {
	// Frames holds the encoded frames for each route, in the order to send them.
	Frames framesByRoute
	// Batches must be made durable, in this order.
	Batches []*Batch
	// Tasks are for the state machines of the groups. Each machine gets its tasks in this order.
	Tasks []Task
	// Fetches are reads of the log's files. They may be done in any order.
	Fetches []EntryFetch
	// Effects are other, rare things to do.
	Effects []Effect
	// Frugal: the step has sent pieces of a restore. Their memory counts more than their speed, so
	// large buffers are not kept for reuse.
	Frugal bool
}

func (o *Output) reset() {
	o.Frames.reset()
	if o.Frugal {
		o.Frames.releaseMemory()
	}
	o.Frugal = false
	o.Batches = reuse.Emptied(o.Batches)
	o.Tasks = reuse.Emptied(o.Tasks)
	o.Fetches = reuse.Emptied(o.Fetches)
	o.Effects = reuse.Emptied(o.Effects)
}

type framesByRoute []RouteFrames

// RouteFrames are the encoded frames for one route.
type RouteFrames struct {
	Route wire.Route
	Bytes []byte
}

// to returns the buffer for the frames that are to be sent on a route.
func (f *framesByRoute) to(r wire.Route) *[]byte {
	i, found := slices.BinarySearchFunc(*f, r, func(f RouteFrames, r wire.Route) int { return wire.CompareRoutes(f.Route, r) })
	if !found {
		*f = slices.Insert(*f, i, RouteFrames{Route: r})
	}
	return &(*f)[i].Bytes
}

func (f framesByRoute) reset() {
	for i := range f {
		f[i].Bytes = reuse.Buffer(f[i].Bytes)
	}
}

// releaseMemory frees the large buffers that hold no frames.
func (f framesByRoute) releaseMemory() {
	for i := range f {
		if len(f[i].Bytes) == 0 {
			f[i].Bytes = reuse.Slice(f[i].Bytes)
		}
	}
}

// Batch holds records of several groups that are written together.
type Batch struct {
	raftlog.Batch
	acks []ack
	// answers are sent when the batch is durable. They tell leaders what this host has stored.
	answers framesByRoute
	// Done is called when the write of the batch has ended. The function stays set when the batch is
	// reused, which saves an allocation.
	Done func(error)
	// Refused: the log had no room for the batch.
	Refused bool
	// Urgent: the batch must be written at once.
	Urgent bool
	// Piece: the batch holds a piece of a restore. It must be written at once and alone, so that pieces fill
	// the files of the log. It is not reused: see Output.Frugal.
	Piece bool
}

// ack says what a batch holds for one group: when the batch is durable, so are the group's writes up
// to this mark (raft.Ready.Mark).
type ack struct {
	g     *Group
	mark  uint64
	bytes int    // the size of the entries in the write with this mark
	began uint64 // the tick at which that write was handed out
}

// Task is work for the state machine of a group, in this order: restore a snapshot, apply the entries, answer
// the reads, begin a digest, a snapshot or an assembly.
type Task struct {
	Group   *Group
	Entries []*raftpb.Entry
	// Calls[i] is the call that waits for entries[i], or nil. calls is empty or as long as entries.
	Calls    []*Call
	Reads    []*Call
	Save     *base.SnapshotInfo
	Restore  *base.SnapshotInfo
	Digest   *Digest
	Assemble *Assembly
	// Reserve, unless it is nil, is the number of bytes to reserve on the disk for a restore. It is a task of its own.
	Reserve *int64
	// Repairs is the damage that Restore repairs, or nil. The runner then calls Engine.Repaired or Engine.StateCorrupt.
	// If it has reported other damage meanwhile, it discards the task.
	Repairs *Corruption
	// Resume has a task of its own.
	Resume *Resumption
}

// An effect is something rare that the host must do for the engine. The types are below.
type Effect interface{ isEffect() }

type (
	// ViewChanged: the group has a new leader or new members.
	ViewChanged struct {
		Group *Group
		View  View
	}
	// HostsNamed: the engine has learned addresses of hosts.
	HostsNamed struct{ Addresses map[uint64]string }
	// FounderNamed: another host has founded a group alone, at this address.
	FounderNamed struct {
		Host    uint64
		Address string
	}
	// Identify: ask the host at this address for its id, then call Engine.Identified. The results for one
	// address must keep their order. Questions that wait for the same address may share a result.
	Identify struct{ Address string }
	// SaveDirs: store the directory ids of these hosts, then call Engine.DirsSaved.
	SaveDirs struct{ Dirs map[uint64]string }
	// ExtentHeard: remember how far the synced data of a host reach.
	ExtentHeard struct {
		Host   uint64
		Extent wire.Extent
	}
	// ClearAttempt: forget GroupConfig.Attempted.
	ClearAttempt struct{ Group *Group }
	// StoreCompared: remember GroupConfig.Compared.
	StoreCompared struct {
		Group    uint64
		UnixNano int64
	}
	// StoreLoss: store that a group must not run again, then call Engine.LossStored. Without a Group, no group may.
	StoreLoss struct {
		Group *Group
		Why   error
	}
	// FetchSnapshot: copy a snapshot file from a host, then call Engine.Fetched.
	FetchSnapshot struct {
		Group   *Group
		Cluster wire.ClusterID
		From    uint64
		Info    *base.SnapshotInfo
		// Discard is a received file to delete first, or nil.
		Discard *base.SnapshotInfo
	}
	// Unpin: release the state of a pinned snapshot.
	Unpin struct {
		Group *Group
		Info  *base.SnapshotInfo
	}
	// DropSnapshots: delete the old snapshot files of the group, except those in keep.
	DropSnapshots struct {
		Group *Group
		Keep  []*base.SnapshotInfo
	}
	// GroupHeld: the host holds a group now, so call Engine.Bootstrap on all its engines.
	GroupHeld struct{}
	// GroupEnded: the engine has forgotten the group.
	GroupEnded struct {
		Group *Group
		Err   error
	}
)

func (ViewChanged) isEffect()   {}
func (HostsNamed) isEffect()    {}
func (FounderNamed) isEffect()  {}
func (Identify) isEffect()      {}
func (SaveDirs) isEffect()      {}
func (ExtentHeard) isEffect()   {}
func (ClearAttempt) isEffect()  {}
func (StoreCompared) isEffect() {}
func (StoreLoss) isEffect()     {}
func (FetchSnapshot) isEffect() {}
func (DropSnapshots) isEffect() {}
func (Unpin) isEffect()         {}
func (GroupHeld) isEffect()     {}
func (GroupEnded) isEffect()    {}

// View is the leader and the members of a group. Callers can wait until it changes.
type View struct {
	Lead uint64
	// Leads is zero unless this member leads.
	Leads   Leadership
	Members *membership.Membership
}

// IsLedByOther reports whether a leader is known, and is another member.
func (v View) IsLedByOther(self uint64) bool { return v.Lead != self && v.Lead != 0 }

// Leadership is a period in which this member leads, and the state is not replaced by a backup.
type Leadership struct {
	Term uint64
	// Restored is the id of the last restore that this member has applied since its start, or 0.
	Restored uint64
	// Corruptions counts how often the state was corrupt since its start. The snapshot that repairs it may include a restore.
	Corruptions uint32
}
