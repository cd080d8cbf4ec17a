// Package replicasim connects package rafttest with the code of package replica. It has only
// types. replica.Simulated returns values of these types.
package replicasim

import (
	"io"
	"math/rand/v2"
	"time"

	"github.com/raft/raft/raftlog"
)

// Machines creates copies of a state machine, and creates hosts that run it. It hides the type
// parameters of package replica.
type Machines interface {
	// Copy returns a state machine that belongs to no cluster.
	Copy(dir string) (Copy, error)
	// Encode returns an encoded command.
	Encode(command any) ([]byte, error)
	// NewHost opens a host, like replica.NewHost and replica.Open do.
	NewHost(o HostOptions) (Host, error)
}

// Copy is a copy of the state machine.
type Copy interface {
	// Apply executes an encoded command.
	Apply(command []byte) (result any, err error)
	// Snapshot calls replica.Machine.Snapshot.
	Snapshot() (func(io.Writer) error, error)
	// Restore calls replica.Machine.Restore.
	Restore(r io.Reader) error
	// Machine returns the user's state machine, without any wrapper.
	Machine() any
	// Close releases the files of the machine.
	Close()
}

// HostOptions configure a simulated host.
type HostOptions struct {
	ID uint64
	// DirID is the directory id that the host gets if its disk is empty.
	DirID string
	// Address is where the host says that it listens.
	Address string
	// Dial returns the running host that this one reaches at an address, or nil.
	Dial    func(address string) Host
	Version Version
	// FS is the host's file system. State machines that keep their state on disk do not use it.
	FS raftlog.FS
	// Many is set for a host of many groups (replica.NewHost), not of a single one (replica.Open).
	Many bool
	// Workers is the number of workers that share the groups; 0 means 1.
	Workers int
	// Priority is replica.Config.Priority.
	Priority int
	// Rests: idle groups send no heartbeats, as with replica.Config.Quiesce.
	Rests bool
	// Neighbour is a group that does not run, but has entries in the host's log. nil means none.
	Neighbour *Neighbour
}

// Version is the version of the protocol that a host speaks.
type Version int

const (
	// Current is the version of this library.
	Current Version = iota
	// Earlier knows no features, and stores the directory id of each host that connects.
	Earlier
	// Later also sends frames of an unknown kind.
	Later
)

// Neighbour is a group that only fills the log of a host, with the entries First to Last. All bytes
// of entry i are byte(i).
type Neighbour struct{ First, Last uint64 }

// Host runs members of groups. Its time, disk and network are simulated. It works only during
// calls of these methods and of its members' methods.
type Host interface {
	// Start starts a member of a group, like replica.Start. Each member has its own state machine.
	Start(o MemberOptions) (Member, error)
	// Remove removes the data of a group, like replica.Host.Remove.
	Remove(group uint64) error
	// Groups returns the numbers of the groups that have data on this host.
	Groups() ([]uint64, error)

	// Tick gives the host a tick. A single call also stands for all ticks that a suspended host
	// has missed.
	Tick()
	// Receive gives the host frames that have arrived on a Frames.Connection.
	Receive(connection any, frames []byte) error
	// Lost tells the host that its frames to another host may be lost.
	Lost(to uint64)
	// Step lets all members handle their inputs. The returned frames are valid until the next Step.
	Step() []Frames

	// BeginWrite begins to write all pending records to the log. It returns false if there are none.
	BeginWrite() bool
	// EndWrite makes the write that has begun durable. took is its duration.
	EndWrite(took time.Duration) error
	// Fill appends an entry of this size to the log of HostOptions.Neighbour.
	Fill(size int) error
}

// MemberOptions are the settings of a simulated member.
type MemberOptions struct {
	Group uint64
	// Members are the addresses of the members that the group begins with, by id.
	Members map[uint64]string
	// Join is replica.Group.Join.
	Join bool
	// Dir is the directory for a state machine that keeps its state on disk. Synced is called
	// when such a state machine has made its state durable.
	Dir    string
	Synced func()
	// SnapshotBytes: the member takes a snapshot after this many bytes of commands.
	SnapshotBytes int64
	Random        *rand.Rand
}

// Member is a member of one group.
type Member interface {
	// Jobs returns the number of waiting jobs of this kind.
	Jobs(k Kind) int
	// Run does the first waiting job of this kind. For some kinds, it does all waiting jobs
	// together.
	Run(k Kind) error

	// Handed returns the entries that the state machine was given since the last call.
	Handed() []Entry
	// Machine returns the user's state machine, without any wrapper.
	Machine() any
	// Applied returns the last index that the state machine has applied.
	Applied() uint64

	// Do begins a call like replica.Member.Do.
	Do(command any) (Call, error)
	// Read begins a call like replica.Member.Read. When the call is done, the state machine may be
	// read.
	Read(now time.Duration) Call
	// ReadStale reports whether replica.Member.ReadStale would return at once.
	ReadStale(now, maxAge time.Duration) bool
	// Add begins to add a member. If `former` is not 0, the new member replaces the one with that id.
	Add(id uint64, address string, former uint64) Call
	// Remove begins to remove a member.
	Remove(id uint64) Call
	// Move begins to change the address of a member.
	Move(id uint64, address string) Call
	// Lead asks the leader to hand leadership to a member.
	Lead(id uint64)

	// Wanted returns the snapshot that this member wants to receive, or nil.
	Wanted() *Snapshot
	// Snapshot returns the content of a snapshot file of this member, if the other member may have it.
	Snapshot(s *Snapshot, by Member) ([]byte, error)
	// Fetched gives the member the file of a wanted snapshot, or the error if the transfer failed.
	Fetched(s *Snapshot, file []byte, err error)

	// Disturb lets a stranger connect as the host `from`, and send a heartbeat, the news of a removal
	// and an introduction. With withID, it knows the id of the cluster, and also names itself as a member.
	Disturb(from uint64, withID bool) error

	// View returns what the member knows of the cluster.
	View() View
	// Stop ends the member, like replica.Member.Close. The host goes on.
	Stop()
	// Ended returns the reason why the member has ended, or nil while any part of it still runs.
	Ended() error
	// Close closes the state machine. It does not change the disk.
	Close()
}

// Kind is a kind of background work of a member. The simulator decides when such a job is done.
type Kind int

const (
	// Apply lets the state machine handle everything that it was given so far.
	Apply Kind = iota
	// Tidy writes a snapshot, or removes old ones.
	Tidy
	// Kinds is the number of kinds.
	Kinds
)

// Frames are bytes for another host. Frames with the same Lane keep their order.
type Frames struct {
	To uint64
	// Address is where the sender has connected to. Connection is for Host.Receive.
	Address    string
	Connection any
	Lane       int
	Bytes      []byte
}

// Tag identifies a proposal.
type Tag struct{ Origin, Number uint64 }

// Entry is a log entry that the state machine was given.
type Entry struct {
	Index, Term uint64
	Tag         Tag
	// IsCommand is set if the entry has a command for the state machine. Command is its encoding.
	IsCommand bool
	Command   []byte
	// Ran is set if the state machine has executed the command. Result is its result.
	Ran    bool
	Result any
}

// Snapshot identifies a snapshot file of the member From.
type Snapshot struct {
	From, Index, Term uint64
	Handle            any
}

// View is what a member knows of the cluster.
type View struct {
	// Begun is set once the member has stored that it takes part. Cluster is the cluster's id, or 0.
	Begun   bool
	Cluster uint64
	Lead    uint64
	// Resting is set if the idle group sends no heartbeats: see replica.Config.Quiesce.
	Resting bool
	Members map[uint64]string
	Removed map[uint64]string
	// Outgoing are the former voters in a joint configuration.
	Voters, Outgoing []uint64
}

// Call is a call that may not have ended yet.
type Call interface {
	// Done reports whether the call has ended. If so, it also returns its result or error.
	Done() (done bool, result any, err error)
	// GiveUp returns the error that a caller gets if it stops waiting. cause is the reason, such as
	// context.Canceled.
	GiveUp(cause error) error
	// Tags returns the tags of all proposals that were made for this call.
	Tags() []Tag
}
