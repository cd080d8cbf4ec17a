package kernel

import (
	"cmp"
	"errors"
	"log/slog"
	"path/filepath"
	"sync/atomic"

	"github.com/raft/raft/internal/core/hooks"
	"github.com/raft/raft/internal/replica/datadir"
	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/internal/replica/private"
	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/internal/sys/notify"
	"github.com/raft/raft/internal/sys/oserr"
	"github.com/raft/raft/raftlog"
)

// Kernel is the part of a host that has no goroutine, clock or socket. It owns the directory and the workers, and
// decides what follows from the output of their engines. Host drives it in a program, and package simhost in a simulation.
type Kernel struct {
	// Observer puts the groups that start afterwards under rafttest.Watch. Only tests set it.
	Observer hooks.Observe

	cfg    Config
	many   bool
	logger *slog.Logger
	// held: the directory has held a group before this start. Otherwise unfit is KernelOptions.Unfit.
	held  bool
	unfit string

	log       *raftlog.Log
	identity  *datadir.Identity
	auditor   *datadir.Auditor
	compared  *datadir.ComparedTimes
	placement *datadir.Placement
	greeter   *wire.Greeter

	driver  Driver
	network Network
	batches LogWriter
	workers []*Worker
	load    engine.Load
	frugal  atomic.Bool // a machine is a replica.Pinner

	fetchPool fetchPool

	measured raftlog.Stats // at the last update of the load; only MeasureLoad uses it
	full     bool          // the engines know that the log is full; only CheckRoom uses it
	// These are engine.IsObstruction and engine.IsMissing of the cause that they know.
	obstructed, missing bool
	identityMissing     atomic.Pointer[oserr.Obstruction] // see checkIdentity
	// maybeFull and noted receive a signal when CheckRoom and SaveNotes have work.
	maybeFull, noted chan struct{}
}

// Driver performs the slow work of a Kernel, and follows its members. No method may wait for that work.
type Driver interface {
	// Apply submits the tasks of the worker with this index to their runners, and has these run.
	Apply(worker int, tasks []engine.Task)
	// Store calls a function later. The group, if not nil, must not start again before.
	Store(g *engine.Group, store func())
	// Tidy is like Store, but a failure does no harm.
	Tidy(g *engine.Group, removeSnapshots func() error)
	// FetchEntries calls Read and then Finish, later. The log must stay open until then. Any goroutine may call it.
	FetchEntries(*EntryFetch)
	// Fetch receives a snapshot file, and then calls Worker.Fetched.
	Fetch(*Worker, engine.FetchSnapshot)
	// StopFetches stops all transfers, for lack of room.
	StopFetches()
	// ViewChanged reports a new leader or other members.
	ViewChanged(engine.ViewChanged)
	// Ended calls Runner.Finish and Launch.Release once the group's work is done.
	Ended(engine.GroupEnded)
}

// Network has the methods of transport.Transport that a Kernel needs.
type Network interface {
	// Reach stores the addresses of hosts.
	Reach(addresses map[uint64]string, current bool)
	// Founded stores the address at which a host has founded a group alone.
	Founded(host uint64, address string)
	// Send may keep the frames, and returns a buffer for the next ones.
	Send(to wire.Route, frames []byte) (empty []byte)
	// Received counts the large packets that have arrived from a host.
	Received(host uint64) uint64
	// Identify asks the host at an address for its id.
	Identify(address string)
	// Verify judges the greetings again, after directory ids were stored.
	Verify()
	// Warn logs a warning that each new connection may cause again.
	Warn(text string, details ...any)
	// ReleaseMemory releases unused buffers.
	ReleaseMemory()
}

// LogWriter has the methods of raftlog.Writer that a Kernel needs.
type LogWriter interface {
	// Submit writes a batch soon, and then calls done.
	Submit(b *raftlog.Batch, done func(error))
	// SubmitAlone gives the batch a write of its own.
	SubmitAlone(b *raftlog.Batch, done func(error))
	// SubmitLater lets the batch wait briefly for the next Submit.
	SubmitLater(b *raftlog.Batch, done func(error))
}

// Options are the choices of a driver, including the random ones.
type Options struct {
	// Many is true for replica.NewHost, and false for replica.Open.
	Many bool
	// Log needs an FS, which holds the other files, too. The Kernel sets Logger, OnDamage and OnMissing.
	Log raftlog.Options
	// An empty directory gets DirID. With Config.Address, its member gets DrawnID.
	DirID   string
	DrawnID uint64
	// Unfit says why no cluster may begin in the directory unless it has held a group, or is empty.
	Unfit string
	// Run is wire.Greeter.Run.
	Run string
	// MostFetching limits the reads of old entries that run at the same time. 0 means the default.
	MostFetching int
}

// Open opens the directory of a valid Config. Call Attach next. The caller must close the log.
func Open(cfg Config, o Options) (_ *Kernel, err error) {
	if err := datadir.CheckLog(o.Log.FS, cfg.Dir); err != nil {
		return nil, err
	}
	k := &Kernel{cfg: cfg, many: o.Many, maybeFull: make(chan struct{}, 1), noted: make(chan struct{}, 1)}
	k.fetchPool.places = cmp.Or(o.MostFetching, mostFetching)
	o.Log.Logger = cfg.Logger
	o.Log.OnDamage = func(g *raftlog.Group) { k.worker(g.ID()).Event(func(e *engine.Engine) { e.LogCorrupt(g) }) }
	o.Log.OnMissing = func() { notify.Send(k.maybeFull) }
	// Open the log first: its file lock also keeps other processes away from the identity file.
	k.log, err = raftlog.Open(filepath.Join(cfg.Dir, "log"), o.Log)
	if err != nil && o.Many {
		return nil, engine.ExplainLoss("host", datadir.Explain(cfg.Dir, err))
	} else if err != nil {
		return nil, engine.ExplainLoss("member", datadir.Explain(cfg.Dir, err))
	}
	// Entries are applied only when they are durable, so no state machine can change one during its write.
	k.log.ShareEntries(hooks.Key{})
	if err := k.openRecords(o); err != nil {
		return nil, errors.Join(err, k.log.Close())
	}
	if k.held = k.placement.HasHeldGroup(); !k.held {
		k.unfit = o.Unfit
	}
	k.logger, k.greeter = private.Logger(cfg.Logger).With("member", k.cfg.ID), k.newGreeter(o.Run)
	return k, nil
}

// openRecords opens the identity, the auditor and the placement. With Config.Address, it fills in ID and Members.
func (k *Kernel) openRecords(o Options) (err error) {
	cfg, files := &k.cfg, o.Log.FS
	if cfg.DrawsID() {
		if cfg.ID, err = datadir.StoredID(files, cfg.Dir, o.DrawnID); err != nil {
			return err
		}
		cfg.Members = map[uint64]string{cfg.ID: cfg.Address}
	}
	if k.identity, err = datadir.OpenIdentity(files, cfg.Dir, datadir.IdentityRecord{ID: cfg.ID, DirID: o.DirID}, k.log); err != nil {
		return err
	}
	k.auditor, err = datadir.OpenAuditor(k.identity)
	if err = cmp.Or(k.identity.Get().CheckHost(), err); err != nil {
		return err
	}
	k.compared = datadir.OpenComparedTimes(files, cfg.Dir)
	k.placement, err = datadir.OpenPlacement(k.log, files, cfg.Dir)
	return err
}

// Attach sets the driver, and returns the workers that it must step. `engines` needs Workers. Attach fills in the
// fields that follow from the Config and the directory.
func (k *Kernel) Attach(driver Driver, network Network, batches LogWriter, engines engine.Config) []*Worker {
	k.driver = driver
	k.network = network
	k.batches = batches
	engines.Self = k.greeter.Self
	engines.Dirs = k.identity.DirOf
	engines.Dialable = k.cfg.IsDialable
	engines.Received = network.Received
	engines.Fetched = k.fetchPool.ended.Load
	engines.Rests = k.cfg.Quiesce
	engines.Many = k.many
	engines.Requested = k.held
	engines.Load = &k.load
	engines.Tick = k.cfg.Tick
	engines.VerifyTicks = uint64(max(0, cmp.Or(k.cfg.VerifyEvery, defaultVerifyEvery)) / k.cfg.Tick)
	engines.VerifyByDefault = k.cfg.VerifyEvery == 0
	engines.Synced = k.greeter.Extents.Synced
	for i := range engines.Workers {
		engines.Worker = i
		k.workers = append(k.workers, &Worker{kernel: k, index: int(i), engine: engine.New(engines), wake: make(chan struct{}, 1)})
	}
	return k.workers
}

// ID returns the id of the host.
func (k *Kernel) ID() uint64 { return k.cfg.ID }

// Log returns the log of all groups.
func (k *Kernel) Log() *raftlog.Log { return k.log }

// Config returns the settings, with the ID and the Members that the directory has given. They must not be changed.
func (k *Kernel) Config() *Config { return &k.cfg }

// Logger returns the logger of the host.
func (k *Kernel) Logger() *slog.Logger { return k.logger }

// Identity returns the identity of the directory.
func (k *Kernel) Identity() *datadir.Identity { return k.identity }

// IsMany returns KernelOptions.Many.
func (k *Kernel) IsMany() bool { return k.many }

// IsRemoved reports whether a group was removed from this host, and has not returned.
func (k *Kernel) IsRemoved(group uint64) bool { return k.placement.IsRemoved(group) }

// IsFrugal reports whether a state machine is a replica.Pinner, for which the log should take little disk space.
func (k *Kernel) IsFrugal() bool { return k.frugal.Load() }

// Load returns what the engines know about the whole host.
func (k *Kernel) Load() *engine.Load { return &k.load }

// Greeter returns what judges the greetings of other hosts.
func (k *Kernel) Greeter() *wire.Greeter { return k.greeter }

// MaybeFull receives a signal when CheckRoom has work.
func (k *Kernel) MaybeFull() <-chan struct{} { return k.maybeFull }

// Noted receives a signal when SaveNotes has work.
func (k *Kernel) Noted() <-chan struct{} { return k.noted }

func (k *Kernel) worker(group uint64) *Worker { return k.workers[workerOf(group, len(k.workers))] }

// workerOf returns the index of the worker that runs a group.
func workerOf(group uint64, workers int) int { return int(group % uint64(workers)) }

// Event posts a function to all workers.
func (k *Kernel) Event(f func(*engine.Engine)) {
	for _, w := range k.workers {
		w.Event(f)
	}
}

// MeasureLoad is called for each tick, with the number and the times of the log's writes.
func (k *Kernel) MeasureLoad(now raftlog.Stats) {
	if k.load.Measured(now.Writes-k.measured.Writes, now.Time-k.measured.Time) {
		k.measured = now
	}
	k.load.Waits(now.Waiting)
}

// SaveNotes stores new extents and times of comparisons. A failure is no reason to stop: the log reports a disk that is full or broken.
// But it signals Noted again, because an idle cluster sends no further extent.
func (k *Kernel) SaveNotes(last bool) {
	if err := errors.Join(k.auditor.Save(), k.compared.Save(last)); err != nil {
		k.logger.Debug("failed to save the last known log positions of the other members, "+
			"or the time of the last state comparison", "err", err)
		notify.Send(k.noted)
	}
}
