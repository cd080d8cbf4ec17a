// Package program runs the real members of a user's program under faults, in virtual time. It implements
// rafttest.Program.
//
// A run is a series of episodes. Each makes one kind of trouble while clients call, and ends with a check that the
// cluster recovers. Every run has all episodes, and many faults wait for the moment at which they hurt most.
// So a bug shows in most runs, although the order of goroutines is not under control.
//
//	program.go   a run
//	bubble.go    virtual time, hangs and leaked goroutines
//	stacks.go    says where those goroutines are
//	clock.go     random times that depend only on the seed
//	server.go    starts processes
//	ids.go       the ids of their members
//	crash.go     ends processes, and copies their disks
//	disk.go      their files on Server.FS
//	realdir.go   their real files
//	network.go   their connections
//	clients.go   calls
//	history.go   their record
//	judge.go     checks their answers
//	inquiry.go   tests which change to a wrong history would make it right
//	causes.go    the possible causes of a wrong answer
//	traps.go     faults that wait for a moment
//	plan.go      the table of episodes, and those of one run
//	episodes.go  the faults; snapshots.go and members.go have more
//	silence.go   silent connections
//	fetches.go   slow reads
//	diskerrors.go   the episodes in which operations of a disk fail
//	sabotage.go     chooses those operations
//	faultyfs.go     lets them fail
//	diskfailure.go  follows what a member does afterwards, to explain a loss
//	flips.go     the episode in which bits flip
//	settled.go   chooses those bits
//	ledger.go    records the writes and syncs that it needs for that
//	recovery.go  the check after each episode
//	coverage.go  counts what a run has tested
//	shrink.go    looks for a shorter run with the same failure
//	recording.go what happens in a run, if a page is wanted
//	page.go      turns that into a trace
//	report.go    the timeline, and the text of a failure
package program

import (
	"cmp"
	"context"
	"io"
	"math/rand/v2"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/sys/notify"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/rafttest/internal/coresim"
	"github.com/raft/raft/rafttest/internal/rule"
	"github.com/raft/raft/rafttest/internal/watch"
)

// Config is rafttest.Program.
type Config struct {
	Start    func(Server) (Process, error)
	Members  int
	SyncTime time.Duration
	Timeout  time.Duration
	Recovery time.Duration
	Workload *coresim.Workload
	Seed     uint64

	ExtraFaults Faults
	Only        string
	// Record lets a Failure have a Trace.
	Record bool
}

// Server is rafttest.Server.
type Server struct {
	ID       uint64
	Members  map[uint64]string
	Join     bool
	Listener net.Listener
	Dial     func(ctx context.Context, address string) (net.Conn, error)
	FS       raftlog.FS
	Dir      string
	Watch    func(*raft.Config)
	Fail     func(error)
}

// Process is rafttest.Process.
type Process struct {
	Do      func(ctx context.Context, command []byte) ([]byte, error)
	Query   func(ctx context.Context, question []byte) ([]byte, error)
	Operate func(ctx context.Context, r *rand.Rand)
	Add     func(ctx context.Context, id uint64, address string) error
	Remove  func(ctx context.Context, id uint64) error
	io.Closer
}

// Result is the outcome of a run.
type Result struct {
	// Failure is nil if the run has passed.
	Failure *Failure
	Coverage
}

// Coverage counts what a run has tested.
type Coverage struct {
	// Writes and Reads count the calls that returned nil.
	Writes, Reads int
	// FollowerWrites and FollowerReads count those among them whose member did not lead.
	FollowerWrites, FollowerReads int
	// Operations counts the calls of Process.Operate.
	Operations int
	// DiskCrashes counts the crashes just before an operation of Server.FS.
	Crashes, DiskCrashes int
	// Outages counts the times that the others served while a member was down, and LongOutages those that filled their queues.
	Outages, LongOutages int
	// Overwrites counts the writes that replaced entries.
	Overwrites int
	// Compacted counts the runs in which a member compacted its log, and CompactedStarts the restarts with such a log.
	Compacted, CompactedStarts int
	// Snapshots counts those that members have received, and CatchUpSnapshots those whose receiver was not new.
	Snapshots, CatchUpSnapshots int
	// LostSnapshots counts those whose receiver was killed on their way.
	LostSnapshots   int
	Joins, Removals int
	// Silenced counts the connections that went silent, and SilentSnapshots those that did so while a snapshot was sent.
	Silenced, SilentSnapshots int
	// NewLeaders counts the members that have caught up under a leader that joined while they were down.
	NewLeaders int
	// These count runs: those under Server.Watch, with files on Server.FS, and with a history that a model has accepted.
	Watched, OnFS, Linearizable int
	// WithoutFetches counts the watched runs in which no member has Config.BackgroundFetch.
	WithoutFetches int
	// OnRealFiles counts the runs with files below Server.Dir, and BetweenRealWrites the crashes amid writes to those.
	OnRealFiles, BetweenRealWrites int
	// DiskFailures counts the processes that have met a failed operation of Server.FS.
	DiskFailures int
	// DiskUses has the kinds of operations that could have failed, such as "a sync of wal-*", and whether one did.
	DiskUses map[string]bool
	// Flips counts the flipped bits. FlippedKinds has the kinds of files, such as "wal-*", and whether a bit flipped in one.
	Flips        int
	FlippedKinds map[string]bool
}

// Add adds the counts of another run.
func (c *Coverage) Add(other Coverage) {
	c.Writes += other.Writes
	c.Reads += other.Reads
	c.FollowerWrites += other.FollowerWrites
	c.FollowerReads += other.FollowerReads
	c.Operations += other.Operations
	c.Crashes += other.Crashes
	c.DiskCrashes += other.DiskCrashes
	c.Outages += other.Outages
	c.LongOutages += other.LongOutages
	c.Overwrites += other.Overwrites
	c.Compacted += other.Compacted
	c.CompactedStarts += other.CompactedStarts
	c.Snapshots += other.Snapshots
	c.CatchUpSnapshots += other.CatchUpSnapshots
	c.LostSnapshots += other.LostSnapshots
	c.Silenced += other.Silenced
	c.SilentSnapshots += other.SilentSnapshots
	c.NewLeaders += other.NewLeaders
	c.Joins += other.Joins
	c.Removals += other.Removals
	c.Watched += other.Watched
	c.OnFS += other.OnFS
	c.OnRealFiles += other.OnRealFiles
	c.BetweenRealWrites += other.BetweenRealWrites
	c.Linearizable += other.Linearizable
	c.WithoutFetches += other.WithoutFetches
	c.Flips += other.Flips
	for kind, flipped := range other.FlippedKinds {
		c.addFlipped(kind, flipped)
	}
	c.DiskFailures += other.DiskFailures
	if c.DiskUses == nil {
		c.DiskUses = map[string]bool{}
	}
	for use, failed := range other.DiskUses {
		c.DiskUses[use] = c.DiskUses[use] || failed
	}
}

// run is one seed. The driver is the goroutine that performs its episodes.
type run struct {
	Config
	defaultWorkload bool
	root            string // the real directory
	// ctx is cancelled at the first failure, or at the end.
	ctx    context.Context
	cancel context.CancelFunc
	// goroutines are those that the run itself starts.
	goroutines sync.WaitGroup
	// beats grows while virtual time passes.
	beats atomic.Int64
	// slowReads is set from the start of an episode until the cluster must make progress.
	slowReads atomic.Bool
	// truncates is set once a member has truncated a file after its start.
	truncates atomic.Bool

	clock   clock
	net     network
	watch   *watch.Cluster
	ids     raftIDs
	logs    logStates
	history history
	traps   traps
	sampler sampler
	journal journal
	// recording is nil without Config.Record.
	recording *recording

	sabotage sabotage
	ledger   ledger
	// flip is the latest one of the present episode, or nil.
	flip atomic.Pointer[flip]

	// plan does not change after the start.
	plan plan

	// Only the driver uses these.
	rand *rand.Rand
	// servers are those that belong to the cluster, by ascending Server.ID.
	servers     []*server
	habits      habits
	stopClients func()
	exposures   []exposure
}

func newRun(cfg Config, root string) *run {
	cfg.Members = cmp.Or(cfg.Members, 3)
	r := &run{Config: cfg, root: root, defaultWorkload: cfg.Workload == nil, stopClients: func() {}}
	r.Workload = coresim.CompleteWorkload(cfg.Workload, false)
	r.watch = watch.New(r.failByWatch)
	if cfg.Record {
		r.startRecording()
	}
	return r
}

// drive performs the run inside its bubble.
func (r *run) drive() {
	r.ctx, r.cancel = context.WithCancel(context.Background())
	r.clock.start(r.Seed, r.Timeout)
	r.net.start(&r.clock)
	r.rand = r.clock.stream(sourceDriver)
	r.plan = r.choosePlan()
	defer r.startBeats()()

	initial := map[uint64]string{}
	for id := range uint64(r.Members) {
		initial[id+1] = addressOf(id + 1)
	}
	for id := range uint64(r.Members) {
		r.addServer(id+1, initial, false)
	}
	if r.plan.interruptsBootstrap {
		r.interruptBootstrap()
	}
	r.warmUp()
	if r.plan.probesSyncs {
		r.traps.allowProbes()
	}
	for _, i := range r.plan.order {
		if r.ctx.Err() == nil {
			r.rand = r.clock.stream(sourceDriver, uint64(i))
			r.perform(episodes[i])
		}
	}
	r.pause(0.01) // so that the shutdowns do not seem to precede the last answer
	r.cancel()
	r.net.heal()
	r.goroutines.Wait()
	time.Sleep(r.clock.patience()) // the program's goroutines may still wait for timeouts
}

// perform runs an episode while clients call, and checks its consequences.
func (r *run) perform(e episode) {
	r.clock.sleepToSlot(r.ctx, r.clock.units(1), sourceDriver)
	r.noteEpisode(e)
	r.stopClients = r.startClients()
	r.slowReads.Store(true)
	e.perform(r)
	r.endFaults()
	r.pause(0.25)
	r.requireRecovery()
	r.audit()
}

// fail ends the run. Only the first failure counts.
func (r *run) fail(f rule.Finding, suspects ...rule.Finding) {
	r.recording.stop()
	r.journal.fail(r.blameDisk(f, suspects))
	r.cancel()
}

// pause lets the driver sleep for about that many election timeouts.
func (r *run) pause(units float64) {
	_ = notify.Sleep(r.ctx, r.clock.units(units)+r.clock.draw(time.Microsecond, sourceDriver))
}

// await polls a condition, for at most that many election timeouts.
func (r *run) await(units float64, done func() bool) bool {
	for end := time.Now().Add(r.clock.units(units)); !done(); r.pause(0.03) {
		if r.ctx.Err() != nil || time.Now().After(end) {
			return false
		}
	}
	return true
}
