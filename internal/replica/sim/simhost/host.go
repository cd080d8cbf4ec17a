package simhost

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/raft/raft/internal/replica/datadir"
	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/internal/replica/host"
	"github.com/raft/raft/internal/replica/kernel"
	"github.com/raft/raft/internal/replica/private"
	"github.com/raft/raft/internal/replica/runner"
	"github.com/raft/raft/internal/replica/sim/replicasim"
	"github.com/raft/raft/raftlog"
)

// Options configure a simulated host.
type Options struct {
	ID uint64
	// DirID is the directory id that the host gets if its disk is empty.
	DirID string
	// Run must be new for each start.
	Run string
	// Address is where the host says that it listens.
	Address string
	// Peers is replica.Config.Peers, sorted. The host then runs one group, whose Members name only itself.
	Peers []string
	// Dial returns the running host that this one reaches at an address, or nil.
	Dial    func(address string) *Host
	Version Version
	// FS is the host's file system. State machines that keep their state on disk do not use it.
	FS raftlog.FS
	// Many is set for a host of many groups (replica.NewHost), not of a single one (replica.Open).
	Many bool
	// Unasked: the host waits for Host.Bootstrap. Otherwise it has that request from its start.
	Unasked bool
	// Workers is the number of workers that share the groups; 0 means 1.
	Workers int
	// Priority is replica.Config.Priority.
	Priority int
	// Program is replica.Config.Version.
	Program uint64
	// Rests: idle groups send no heartbeats, as with replica.Config.Quiesce.
	Rests bool
	// VerifyTicks is replica.Config.VerifyEvery, in ticks. 0 means never.
	VerifyTicks uint64
	// MostTaken takes the place of the 16 MiB by which the log of a damaged member usually grows, unless it is 0.
	MostTaken int64
	// LargeBatches gives the state machines as many entries at once as on a real host.
	LargeBatches bool
	// Neighbour is a group that does not run, but has entries in the host's log. nil means none.
	Neighbour *Neighbour
	// SlowReads lets the caller perform a leader's reads of old entries: see Host.TakeFetches. Otherwise they take no time.
	SlowReads bool
}

// Version is the version of the protocol that a host speaks.
type Version int

const (
	// Current is the version of this library.
	Current Version = iota
	// Later also sends frames of an unknown kind.
	Later
)

// tick is the time that a call of Host.Tick stands for.
const tick = 50 * time.Millisecond

// Host runs members of groups. Its time, disk and network are simulated. It works only during
// calls of its methods and of its members' methods.
type Host struct {
	machines  replicasim.Machines
	fs        raftlog.FS
	kernel    *kernel.Kernel
	workers   []*kernel.Worker
	network   *network
	writer    writer
	neighbour idleGroup
	clock     clock
	members   map[*engine.Group]*Member
	stopping  []*Member // those that wait for another member to lead
	calls     []*Call   // the unfinished ones
	ticked    bool      // since the last Step
	steps     int       // the number of calls of Step
	slowReads bool
	fetches   []*EntryFetch // those that have begun, and that TakeFetches has not returned
	// watchesRoom: the next tick calls CheckRoom without a signal.
	watchesRoom bool
}

// Open opens a host, like replica.NewHost and replica.Open do.
func Open(machines replicasim.Machines, o Options) (*Host, error) {
	k, err := kernel.Open(o.config(), kernel.Options{
		Many: o.Many, DirID: o.DirID, DrawnID: o.ID, Run: o.Run,
		MostFetching: 2, // so that even the few simulated groups must queue
		Log:          raftlog.Options{FS: o.FS, ID: o.ID, Synchronous: true, FileSize: 64 << 10, CacheSize: o.cacheSize()},
	})
	if err != nil {
		return nil, err
	}
	h := &Host{machines: machines, fs: o.FS, kernel: k, neighbour: idleGroup{Neighbour: o.Neighbour, log: k.Log()}, members: map[*engine.Group]*Member{}}
	h.slowReads = o.SlowReads
	if err := h.neighbour.check(); err != nil {
		return nil, err
	}
	h.network = newNetwork(k.TransportConfig(), &h.clock, o)
	h.workers = k.Attach(driver{h}, h.network, &h.writer, engine.Config{
		Workers: uint64(max(o.Workers, 1)), Contact: h.network.Contact, Clock: h.clock.now,
		MostSaving:    1, // one snapshot at a time, so that even the few simulated groups must queue
		LeastRetained: 1, // so that the few simulated commands reach the limit
		MostTaken:     o.MostTaken,
		ApplyBudget:   o.applyBudget(),
		Checked:       true,
	})
	if !o.Unasked {
		k.Bootstrap()
	}
	return h, nil
}

func (o *Options) applyBudget() int64 {
	if o.LargeBatches {
		return 0 // the default
	}
	return 1 << 10 // so that the few simulated groups use it up
}

func (o *Options) cacheSize() int64 {
	if o.SlowReads {
		return 512 // a few entries, so that many reads need the disk
	}
	return 4 << 10
}

func (o *Options) config() kernel.Config {
	cfg := kernel.Config{
		Dir: ".", Tick: tick, Priority: o.Priority, Version: o.Program, Quiesce: o.Rests, VerifyEvery: cmp.Or(time.Duration(o.VerifyTicks)*tick, -1), Logger: slog.New(slog.DiscardHandler),
		// Dial is never called. It allows addresses of any form.
		Dial: func(context.Context, string) (net.Conn, error) { return nil, errors.ErrUnsupported },
	}
	if len(o.Peers) > 0 {
		cfg.Address, cfg.Peers = o.Address, o.Peers
	} else {
		cfg.ID, cfg.Members = o.ID, map[uint64]string{o.ID: o.Address}
	}
	return cfg
}

// Start starts a member of a group, like replica.Start. Each member has its own state machine.
func (h *Host) Start(o MemberOptions) (*Member, error) {
	launch, err := h.kernel.Claim(kernel.Group{ID: o.Group, Members: o.Members, Join: o.Join})
	if err != nil {
		return nil, err
	}
	launch.Entrance.NonVoter, launch.Entrance.Former = o.NonVoter, o.Former
	machine := h.machines.Copy(o.Dir)
	m := &Member{
		machine: machine, host: h, worker: launch.Worker, release: launch.Release, summaryAt: -1,
		observed: observe(machine.Hosted(), machine.NewResult, o.Synced), slots: host.NewLimit(host.MaxCalls),
	}
	m.observed.disk, m.observed.mayDiverge = cmp.Or(o.Disk, &Disk{}), o.MayDiverge
	m.observed.resumes = o.Resumes
	if m.observed.Persistent() == nil {
		m.observed.disk.Taint = 0
	}
	m.observed.now = o.Now
	if o.Now == nil {
		m.observed.now = func() time.Duration { return 0 }
	}
	m.group, err = launch.Open(context.Background(), m.observed, kernel.LaunchOptions{
		SnapshotBytes: o.SnapshotBytes, Random: o.Random, Jobs: &runner.SimulatedJobs{Spawn: m.spawn, Await: m.await, Now: m.observed.now, Clock: m.observed.clock},
	})
	if err != nil {
		machine.Close()
		launch.Release()
		return nil, private.Reveal(err)
	}
	m.log, m.applied, m.runner = h.kernel.Log().Group(o.Group), m.group.Handed(), runner.Of(m.group)
	m.noteDamage()
	m.observed.restores = 0
	hard, _, _ := m.log.InitialState() // an error ends the member
	m.commitAtStart = hard.GetCommit()
	h.members[m.group] = m
	launch.Admit()
	return m, nil
}

// Bootstrap is like replica.Host.Bootstrap.
func (h *Host) Bootstrap() { h.kernel.Bootstrap() }

// Remove removes the data of a group, if it has any, like replica.Host.Remove.
func (h *Host) Remove(group uint64) error {
	return h.kernel.RemoveData(group, func() error { return nil }, func(b *raftlog.Batch) error { return h.kernel.Log().Write(b) })
}

// Groups returns the numbers of the groups that have data on this host.
func (h *Host) Groups() ([]uint64, error) {
	groups := slices.DeleteFunc(h.kernel.Log().Groups(), func(id uint64) bool { return datadir.IsPage(id) || id == idleGroupID })
	names, err := h.fs.List("snapshots")
	if errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	for _, name := range names {
		if id, err := strconv.ParseUint(name, 10, 64); err == nil {
			groups = append(groups, id)
		}
	}
	slices.Sort(groups)
	return slices.Compact(groups), err
}

// Tick gives the host a tick. A single call also stands for all ticks that a suspended host
// has missed.
func (h *Host) Tick() {
	h.clock.tick()
	h.ticked = true
	h.stopping = slices.DeleteFunc(h.stopping, (*Member).tickStopping)
	h.kernel.MeasureLoad(h.writer.statsAt(h.clock.ticks))
	if h.watchesRoom || isSignalled(h.kernel.MaybeFull()) {
		h.watchesRoom = h.kernel.CheckRoom(h.clock.ticks)
	}
	if h.clock.ticks%datadir.AuditorTicks == 0 && isSignalled(h.kernel.Noted()) {
		h.kernel.SaveNotes(false)
	}
}

// isSignalled takes a signal, if one waits.
func isSignalled(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// Synced returns how far the synced data of this host reach.
func (h *Host) Synced() uint64 { return h.kernel.Log().Stats().Synced }

// Step lets all members handle their inputs. The returned frames are valid until the next Step.
func (h *Host) Step() (sent []Frames) {
	h.steps++
	h.stepWorkers()
	for !h.slowReads && len(h.fetches) > 0 {
		for _, f := range h.TakeFetches() {
			f.Read()
			f.Finish()
		}
		h.stepWorkers()
	}
	sent, h.network.sent = h.network.sent, nil
	h.calls = slices.DeleteFunc(h.calls, func(c *Call) bool { return !c.noteTag() })
	return sent
}

func (h *Host) stepWorkers() {
	for _, w := range h.workers {
		w.Step(func(in *engine.Input) { in.Ticked = h.ticked })
	}
	h.ticked = false
}

// EntryFetch is a leader's read of old entries.
type EntryFetch = kernel.EntryFetch

// TakeFetches returns the reads that have begun since the last call. Call Read and then Finish of each, at any
// time before the host crashes.
func (h *Host) TakeFetches() (begun []*EntryFetch) {
	begun, h.fetches = h.fetches, nil
	return begun
}

// BeginWrite begins to write all pending records to the log. It returns false if there are none.
func (h *Host) BeginWrite() bool { return h.writer.begin(h.clock.ticks) }

// EndWrite makes the write that has begun durable. took is its duration. An error means that the log has failed.
func (h *Host) EndWrite(took time.Duration) error { return h.writer.end(h.kernel.Log(), took) }

// Receive gives the host frames that have arrived on a Frames.Connection.
func (h *Host) Receive(connection any, b []byte) error {
	return h.network.receive(connection.(*link), b)
}

// Lost tells the host that its connections with another host have broken.
func (h *Host) Lost(id uint64) { h.network.disconnect(id) }

// Rejected may follow Lost. The host tries to connect again, and finds the port closed, as if that process had ended.
func (h *Host) Rejected(id uint64) { h.network.reject(id) }

// Fill appends an entry of this size to the log of Options.Neighbour.
func (h *Host) Fill(size int) error {
	err := h.neighbour.fill(size)
	h.watchesRoom = h.watchesRoom || h.kernel.Log().Full() != nil // a running group would send that signal
	return err
}
