package belonging

import (
	"log/slog"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/membership"
	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/raftpb"
)

// World is the rest of a member, and its host. No method changes anything.
type World interface {
	// Self describes this host.
	Self() *wire.Remote
	// Group returns the number of the group.
	Group() uint64
	// Now returns the present tick.
	Now() uint64
	// Ticks converts a number of seconds, and may return 0.
	Ticks(seconds int) uint64
	// Members returns the members after the last entry that the machine has got.
	Members() *membership.Membership
	// Record returns the durable record, or nil.
	Record() *Record
	// Progress says how far this member has got.
	Progress() Progress
	// Leader says who leads.
	Leader() Leader
	// LastHeard returns the tick of the last frame from a member that has counted.
	LastHeard(id uint64) (tick uint64, ever bool)
	// Hears reports whether a member seems to run.
	Hears(id uint64) bool
	// DirOf returns the durable directory id of a host, or "".
	DirOf(id uint64) string
	// Dialed returns the host that has last answered at the address that a Config or a log names for an id, or nil.
	Dialed(id uint64) *wire.Remote
	// HasConnected reports whether there was a connection with a member since this host has started.
	HasConnected(id uint64) bool
	// RunsLastRelease reports whether a host has connected, and runs the release before this one.
	RunsLastRelease(id uint64) bool
	// Contact describes the connections to a host. It only changes texts.
	Contact(id uint64) Contact
	// Dialable reports whether other hosts can connect to an address.
	Dialable(address string) bool
	// Claim returns the claim that other hosts have made against this one.
	Claim() Claim
}

// Progress says how far a member has got with its log.
type Progress struct {
	Term uint64
	// Applied and AppliedTerm identify the last entry that the machine has got.
	Applied, AppliedTerm uint64
	// Changing: on a leader, a change of the members or a restore is under way.
	Changing bool
	// Settled is raft.BasicStatus.ConfigSettled.
	Settled bool
}

// Leader is what a member knows of the leadership of its group.
type Leader struct {
	// ID is the leader, or 0. It has had this value since the tick Since.
	ID, Since uint64
	IsSelf    bool
}

// Contact is what a host knows of its connections to another host.
type Contact struct {
	// Connected: the other host has accepted a connection, which is still open.
	Connected bool
	// Trouble says why no connection works, and what to do. It is empty if no reason is known. For the
	// host itself, it may say where the host listens.
	Trouble string
	// Cause is that of the Trouble with another host.
	Cause base.Cause
	// NoBulk says why the bulk lane does not connect, although the control lane is Connected.
	NoBulk string
	// TooOld: the trouble is that the version of the other host is refused.
	TooOld bool
	// KnownAs is the address that the other host had for this one when it accepted the connection, or "".
	KnownAs string
	// AnswersAt is the address of the connection, if only the other host has named it, and the known one has failed.
	AnswersAt string
	// Refusal is set only for this host. It says why this host has recently refused a certificate of its CA.
	Refusal string
}

// Identity says who has answered at an address.
type Identity struct {
	ID       uint64 // 0 if no host has named its id
	Address  string // the address in the Config of that host
	Trouble  string // why ID is 0
	NonVoter bool   // that host has Config.NonVoter
	isSelf   bool   // the address is another name for the host that has asked
}

// Entrance says how a member enters its group if it has no log.
type Entrance struct {
	Members map[uint64]string // Group.Members or Config.Members
	Join    bool
	// NeedsRequest: this member begins no bootstrap before the event Requested.
	NeedsRequest bool
	// Unfit says why no cluster may be founded with this host's directory, or is empty.
	Unfit string
	// Peers is Config.Peers, sorted. If it is set, Members names only this member.
	Peers []string
	// Drawn: this member has drawn its id, so it may have the address of one that has lost its disk.
	Drawn bool
	// NonVoter is Config.NonVoter.
	NonVoter bool
	// OfHost: the members are those of the whole host, and may name hosts outside this group.
	OfHost bool
	// Former is usually nil. It lists the founders if an earlier version of this package stored them
	// in the identity file.
	Former map[uint64]string
	// Trace is zero unless the host has removed the data of this group before.
	Trace Trace
}

// An Event is something that has happened to a member. The types are below.
type Event interface{ isEvent() }

type (
	// Started: the host has started the member.
	Started struct{ How Entrance }
	// Requested: the program has asked for a bootstrap, or the host needs no such request any more.
	Requested struct{}
	// Ticked: a tick has passed.
	Ticked struct{}
	// Received: a frame has arrived for which State.IsRoutine is false.
	Received struct{ Frame *wire.Frame }
	// Applied: the machine has got further entries. Changed is set if they or a snapshot have changed the
	// members, and Named if they give the cluster an id. Moved is ChangeDetails.Moved, unless the member had that entry at its start.
	Applied struct {
		Changed bool
		Named   *membership.Lineage
		Moved   uint64
	}
	// Identified ends an action Identify.
	Identified struct {
		Address string
		There   Identity
	}
	// DirsStored ends the actions StoreDirs. Hosts are their values of For.
	DirsStored struct{ Hosts []uint64 }
	// DirsNotStored: those actions have failed.
	DirsNotStored struct{}
	// Connected: there is a new connection with a host.
	Connected struct{ Host uint64 }
	// Rejected: the host at an address refuses a connection, because it knows this one by another directory.
	Rejected struct {
		By      uint64
		Address string
		Why     error
	}
	// Claimed: a host has made or repeated the claim of World.Claim.
	Claimed struct{}
	// Met: a connection with a host is refused, because one of the two was recovered without the other.
	// Recovered says that it was this one.
	Met struct {
		Host      uint64
		Recovered bool
	}
	// Missed: this leader has let its group rest without a member, which may have started since.
	Missed struct{ Host uint64 }
	// CaughtUp: the machine of a candidate has the state. The leader asks for that at each tick.
	CaughtUp struct{ Candidate uint64 }
	// Declined: the leader's checks do not allow the change of an action Propose.
	Declined struct {
		For uint64
		Why error
	}
)

func (Started) isEvent()       {}
func (Requested) isEvent()     {}
func (Ticked) isEvent()        {}
func (Received) isEvent()      {}
func (Applied) isEvent()       {}
func (Identified) isEvent()    {}
func (DirsStored) isEvent()    {}
func (DirsNotStored) isEvent() {}
func (Connected) isEvent()     {}
func (Rejected) isEvent()      {}
func (Claimed) isEvent()       {}
func (Met) isEvent()           {}
func (Missed) isEvent()        {}
func (CaughtUp) isEvent()      {}
func (Declined) isEvent()      {}

// An Action is something that the engine must do for a State, in the order of the list. The types are below.
type Action interface{ isAction() }

type (
	// Send: send a frame that holds Data, or Numbers if Data is nil.
	Send struct {
		To      uint64
		Cluster wire.ClusterID
		Kind    wire.Kind
		Numbers wire.Numbers
		Data    []byte
	}
	// Reach: use these addresses of hosts.
	Reach struct{ Addresses map[uint64]string }
	// Identify: ask who answers at an address. The results for one address must keep their order.
	Identify struct{ Address string }
	// StoreDirs: store these directory ids. For is the host whose check waits for that, or 0.
	StoreDirs struct {
		Dirs map[uint64]string
		For  uint64
	}
	// Store: add the record to the next write of the log. Resumed, if set, is the state with which package raft begins.
	Store struct {
		Record  *Record
		Resumed *raftpb.HardState
	}
	// Begin: take part in Raft. If this member is a founder without a log, the log begins with the founders.
	Begin struct{ Founders map[uint64]string }
	// Propose: propose a change as the leader, and log Line if it is accepted. For is the member that it concerns.
	Propose struct {
		Change *raftpb.ConfChangeV2
		For    uint64
		Line   Log
	}
	// Settle: commit an entry, so that a majority stores that the latest change of the members is committed.
	Settle struct{}
	// Wake: the group must not rest.
	Wake struct{}
	// End: end the member.
	End struct{ Err error }
	// Log: write a line. If it is Rare, the groups of a host share a pause between such lines, and the same
	// line is repeated even less often.
	Log struct {
		Level slog.Level
		Text  string
		Args  []any
		Rare  bool
	}
)

func (Send) isAction()      {}
func (Reach) isAction()     {}
func (Identify) isAction()  {}
func (StoreDirs) isAction() {}
func (Store) isAction()     {}
func (Begin) isAction()     {}
func (Propose) isAction()   {}
func (Settle) isAction()    {}
func (Wake) isAction()      {}
func (End) isAction()       {}
func (Log) isAction()       {}
