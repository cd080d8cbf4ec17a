// Package watch checks that the callers of a cluster's members follow the rules of package rule.
//
// It reports a breach only for a fact that no correct program can cause. An observation that a correct program
// could cause too is a suspect, and serves only to explain a failure. The package uses no clock, and starts
// no goroutine. It forgets old data, and then skips the checks that would need them.
//
//	watch.go      the cluster, and the lock
//	member.go     one run of a member; passes the core's calls to the parts below
//	writes.go     what a member has promised to store
//	storage.go    compares the Storage with those promises
//	start.go      does so after a restart
//	confs.go      configuration changes
//	entries.go    checksums of entries and buffers
//	fetches.go    the reads that a member leaves to its caller
//	links.go      messages
//	steps.go      describes what members do, for a page
//	status.go     what a driver of faults may ask
//	suspects.go   possible causes of a lack of progress
//	sizes.go      messages that seem to be too large
//	restores.go   from where each state machine has got its state
//	repeats.go    commands that were committed twice
package watch

import (
	"sync"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/core/hooks"
	"github.com/raft/raft/rafttest/internal/rule"
)

// Cluster watches the members of one Raft group. It is safe for concurrent use.
type Cluster struct {
	// Record, if set before the first Attach, gets the steps of all members. It must not call the Cluster.
	Record func(Step)

	report func(rule.Finding)

	// mu guards the Cluster and its members. It is never held during a call of a Storage, of Notice or of report.
	mu sync.Mutex
	// afterUnlock are calls that wait for the release of mu.
	afterUnlock []func()
	reported    map[breach]bool
	members     map[uint64]*member // the latest run of each
	removed     map[uint64]bool
	bootstrap   bootstrap
	committed   committedLog
	confs       confHistory
	buffers     buffers
	links       map[route]*link
	commands    commands

	appendSizes, snapshotSizes sizes
}

// breach identifies the findings that are reported only once.
type breach struct {
	rule   rule.Rule
	member uint64
}

// A Server is the simulated server on which a member runs.
type Server interface {
	hooks.SlowReads
	// Crashed reports whether the process has crashed. Its goroutines may still run, but promise nothing.
	Crashed() bool
	// DiskClock returns a number that grows with each operation of the disk.
	DiskClock() uint64
	// SyncedSince reports whether a file was synced since that time of the DiskClock, and whether all changes were.
	SyncedSince(clock uint64) (some, all bool)
	// Notice is called when an event occurs. It may crash the server.
	Notice(Event)
}

// Event is a moment at which a fault is likely to expose a bug.
type Event struct {
	Kind EventKind
	// Number is a term or an index: see the kinds.
	Number uint64
	// Peer is the receiver, for SendsSnapshot.
	Peer uint64
	// Unsynced is set for an acknowledgement if nothing was synced since its Ready, or a change awaits a sync.
	Unsynced bool
}

// EventKind is the kind of an Event.
type EventKind int

// The kinds of events.
const (
	Starts        EventKind = iota + 1 // Number is the applied index
	Leads                              // Number is the term
	SendsSnapshot                      // Number is its index
	GetsSnapshot                       // in a Ready; Number is its index
	GetsEntries                        // to save, in a Ready
	AppliesChange                      // the caller waits in ApplyConfChange

	// The caller acknowledges a write with MustSync. The first kind that fits counts.
	AcksSnapshot
	AcksOverwrite
	AcksEntries
	AcksVote
	AcksTerm
	AcksIncarnation
	AcksCommit
)

// New returns a Cluster that calls report for the first breach of each rule by each member.
func New(report func(rule.Finding)) *Cluster {
	return &Cluster{
		report:   report,
		reported: map[breach]bool{},
		members:  map[uint64]*member{},
		removed:  map[uint64]bool{},
		links:    map[route]*link{},
	}
}

// Attach sets cfg.Observer, so that each member made from cfg is watched. server is nil outside a simulation.
func (c *Cluster) Attach(cfg *raft.Config, server Server) {
	if server == nil {
		server = realServer{}
	}
	cfg.Observer = func(s hooks.Start) hooks.Observer {
		if c.Record != nil {
			return c.startRecorded(s, server)
		}
		return c.start(s, server)
	}
}

// realServer is a server whose disk and crashes cannot be seen.
type realServer struct{}

func (realServer) Crashed() bool                       { return false }
func (realServer) DiskClock() uint64                   { return 0 }
func (realServer) SyncedSince(uint64) (some, all bool) { return true, true }
func (realServer) Notice(Event)                        {}
func (realServer) HoldsFetches() bool                  { return false }
func (realServer) DelayFetched(<-chan struct{})        {}

func (c *Cluster) lock() { c.mu.Lock() }

func (c *Cluster) unlock() {
	calls := c.afterUnlock
	c.afterUnlock = nil
	c.mu.Unlock()
	for _, call := range calls {
		call()
	}
}

// later makes a call in this goroutine, as soon as it has released the lock.
func (c *Cluster) later(call func()) { c.afterUnlock = append(c.afterUnlock, call) }
