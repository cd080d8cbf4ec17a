package simhost

import (
	"bufio"
	"context"
	"errors"
	"log/slog"
	"slices"
	"strconv"
	"time"

	"github.com/raft/raft/internal/replica/belonging"
	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/internal/replica/host"
	"github.com/raft/raft/internal/replica/snapshot"
	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/internal/replicasim"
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
	// Workers is the number of workers that share the groups; 0 means 1.
	Workers int
	// Priority is replica.Config.Priority.
	Priority int
	// Rests: idle groups send no heartbeats, as with replica.Config.Quiesce.
	Rests bool
	// VerifyTicks is replica.Config.VerifyEvery, in ticks.
	VerifyTicks uint64
	// Neighbour is a group that does not run, but has entries in the host's log. nil means none.
	Neighbour *Neighbour
}

// Version is the version of the protocol that a host speaks.
type Version int

const (
	// Current is the version of this library.
	Current Version = iota
	// Earlier imitates commit 127d18f5. It has no wire.Features and no wire.Extents, and skips the frames that are newer.
	Earlier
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
	log       *raftlog.Log
	placement *host.Placement
	identity  *host.Identity
	witness   *host.Witness
	greeter   *wire.Greeter
	version   Version
	many      bool // Options.Many
	dial      func(address string) *Host
	peers     map[uint64]*peer
	received  map[uint64]uint64 // counts the messages of the bulk lane, by their sender
	reader    *bufio.Reader
	atTick    []func() // the ends of the effects SaveDirs, StoreLoss and Identify, which wait for the next tick
	listed    []string // Options.Peers
	workers   []*worker
	load      engine.Load // shared by all workers
	neighbour idleGroup
	members   map[*engine.Group]*Member
	stopping  []*Member // those that wait for another member to lead
	calls     []*Call   // the unfinished ones

	// waiting are the batches for the next write. writing are those of the current write.
	waiting, writing []pendingBatch
	writingAt        int           // the tick at which the current write began
	submitted        int           // the number of batches so far
	attempted        int           // the number of batches whose write has ended, with or without success
	waited           time.Duration // the total time of the writes since the load was last measured
	measured         uint64        // the number of these writes
	full             bool          // the log was full at the last tick
	ticks            int           // the number of ticks so far
	steps            int           // the number of calls of Step
}

type worker struct {
	engine  *engine.Engine
	in      engine.Input
	refused host.RefusedBatches
}

func (w *worker) event(f func(*engine.Engine)) { w.in.Events = append(w.in.Events, f) }

type pendingBatch struct {
	batch  *engine.Batch
	worker *worker
}

// Open opens a host, like replica.NewHost and replica.Open do.
func Open(machines replicasim.Machines, o Options) (*Host, error) {
	if err := host.CheckLog(o.FS, "."); err != nil {
		return nil, err
	}
	var h *Host
	log, err := raftlog.Open("log", raftlog.Options{
		FS: o.FS, ID: o.ID, Synchronous: true, FileSize: 64 << 10, CacheSize: 4 << 10, Logger: slog.New(slog.DiscardHandler),
		OnDamage: func(g *raftlog.Group) { h.worker(g.ID()).event(func(e *engine.Engine) { e.Damaged(g) }) },
	})
	if err != nil {
		return nil, err
	}
	h = &Host{
		machines: machines, fs: o.FS, log: log, neighbour: idleGroup{Neighbour: o.Neighbour, log: log},
		members: map[*engine.Group]*Member{}, version: o.Version, dial: o.Dial, peers: map[uint64]*peer{}, listed: o.Peers, many: o.Many,
		received: map[uint64]uint64{},
	}
	if h.identity, err = host.OpenIdentity(o.FS, ".", host.IdentityRecord{ID: o.ID, DirID: o.DirID}, log); err != nil {
		return nil, err
	}
	h.greeter = &wire.Greeter{Self: wire.Remote{ID: o.ID, DirID: h.identity.Get().DirID, Priority: o.Priority, Address: o.Address}, DirOf: h.identity.DirOf, Run: o.Run, Peers: len(o.Peers) > 0}
	if h.witness, err = host.OpenWitness(h.identity); err != nil {
		return nil, err
	}
	if err := h.identity.Get().CheckHost(); err != nil {
		return nil, err
	}
	var synced func() uint64
	if o.Version != Earlier {
		h.greeter.Self.Features = wire.AllFeatures
		h.greeter.Extents = h.witness.Extents(log, func(proof error) { h.event(func(e *engine.Engine) { e.WentBack(proof) }) })
		synced = h.greeter.Extents.Synced
	}
	if err := h.neighbour.check(); err != nil {
		return nil, err
	}
	if h.placement, err = host.OpenPlacement(log, o.FS, "."); err != nil {
		return nil, err
	}
	workers := max(o.Workers, 1)
	for i := range workers {
		e := engine.New(engine.Config{
			Self: h.greeter.Self, Dirs: h.identity.DirOf, Synced: synced, Rests: o.Rests, Many: o.Many, Worker: uint64(i), Workers: uint64(workers), Load: &h.load,
			VerifyTicks: o.VerifyTicks, Tick: tick, Contact: h.contact, Received: func(from uint64) uint64 { return h.received[from] },
			MostSaving:    1, // one snapshot at a time, so that even the few simulated groups must queue
			LeastRetained: 1, // so that the few simulated commands reach the limit
		})
		h.workers = append(h.workers, &worker{engine: e})
	}
	return h, nil
}

func (h *Host) worker(group uint64) *worker {
	return h.workers[host.WorkerOf(group, len(h.workers))]
}

// Start starts a member of a group, like replica.Start. Each member has its own state machine.
func (h *Host) Start(o MemberOptions) (_ *Member, err error) {
	release, err := h.placement.Claim(o.Group)
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			release()
		}
	}()
	w := h.worker(o.Group)
	if err := errors.Join(h.placement.CheckSettled(o.Group, &w.refused), h.placement.CheckKnown(o.Group), h.identity.Get().CheckGroup(o.Group)); err != nil {
		return nil, err
	}
	files, err := snapshot.OpenDir(h.fs, snapshot.Path(".", o.Group), o.Group)
	if err != nil {
		return nil, err
	}
	machine, err := h.machines.Copy(o.Dir)
	if err != nil {
		return nil, err
	}
	m := &Member{
		machine: machine, log: h.log.Group(o.Group), host: h, worker: w, release: release, summaryAt: -1,
		observed: observe(machine.Hosted(), machine.NewResult, o.Synced), slots: host.NewLimit(host.MaxCalls),
	}
	quiet := slog.New(slog.DiscardHandler)
	m.group, err = host.OpenGroup(context.Background(), engine.GroupConfig{
		Self: h.greeter.Self.ID, ID: o.Group, Log: m.log, Interval: o.SnapshotBytes, Many: h.many, Random: o.Random, Logger: quiet, CoreLogger: quiet,
	}, files, m.observed)
	if err != nil {
		machine.Close()
		return nil, err
	}
	m.applied = m.group.Handed()
	m.runner = host.RunnerOf(m.group)
	m.runner.Connect(host.RunnerHooks{
		Event:  w.event,
		Report: func(a engine.Applied) { w.in.Applied = append(w.in.Applied, a) },
		Jobs:   &host.SimulatedJobs{Spawn: m.spawn, Await: m.await},
	})
	h.members[m.group] = m
	h.reach(o.Members, false)
	w.event(func(e *engine.Engine) {
		e.Admit(m.group, belonging.Entrance{Members: o.Members, Join: o.Join, Peers: h.listed, Drawn: len(h.listed) > 0, NonVoter: o.NonVoter, Former: o.Former})
	})
	return m, nil
}

// Remove removes the data of a group, like replica.Host.Remove.
func (h *Host) Remove(group uint64) error {
	release, err := h.placement.Claim(group)
	if err == nil {
		defer release()
	} else if !errors.Is(err, engine.ErrRemoved) {
		return err
	}
	return h.placement.Remove(group, &h.worker(group).refused, func(b *raftlog.Batch) error { return h.log.Write(b) })
}

// Groups returns the numbers of the groups that have data on this host.
func (h *Host) Groups() ([]uint64, error) {
	groups := slices.DeleteFunc(h.log.Groups(), func(id uint64) bool { return host.IsPage(id) || id == idleGroupID })
	names, err := h.fs.List("snapshots")
	for _, name := range names {
		if id, err := strconv.ParseUint(name, 10, 64); err == nil {
			groups = append(groups, id)
		}
	}
	slices.Sort(groups)
	return slices.Compact(groups), err
}

func (h *Host) event(f func(*engine.Engine)) {
	for _, w := range h.workers {
		w.event(f)
	}
}

// Tick gives the host a tick. A single call also stands for all ticks that a suspended host
// has missed.
func (h *Host) Tick() {
	for _, end := range h.atTick {
		end()
	}
	h.atTick = nil
	for _, w := range h.workers {
		w.in.Ticked = true
	}
	h.stopping = slices.DeleteFunc(h.stopping, (*Member).tickStopping)
	if h.load.Measured(h.measured, h.waited) {
		h.waited, h.measured = 0, 0
	}
	if len(h.writing) > 0 {
		h.load.Waits(time.Duration(h.ticks-h.writingAt) * tick)
	}
	h.watchRoom()
	if h.ticks%host.WitnessTicks == 0 {
		_ = h.witness.Save() // the next attempt follows
	}
}

// Synced returns how far the synced data of this host reach.
func (h *Host) Synced() uint64 { return h.log.Stats().Synced }

// watchRoom does the same as Host.watchRoom.
func (h *Host) watchRoom() {
	why := h.log.Full()
	if h.ticks++; why != nil && h.ticks%host.RoomTries == 0 {
		why = h.log.MakeRoom()
	}
	if h.full != (why != nil) {
		h.full = why != nil
		h.event(func(e *engine.Engine) { e.SetFull(why) })
	}
	if why == nil {
		for _, w := range h.workers {
			for _, b := range w.refused.Again() {
				h.submit(w, b)
			}
		}
	}
}

func (h *Host) submit(w *worker, b *engine.Batch) {
	h.waiting = append(h.waiting, pendingBatch{batch: b, worker: w})
	h.submitted++
}

// Step lets all members handle their inputs. The returned frames are valid until the next Step.
func (h *Host) Step() (sent []Frames) {
	h.steps++
	for _, w := range h.workers {
		in := w.in
		w.in = engine.Input{}
		out := w.engine.Step(&in)
		for _, e := range out.Effects {
			host.NamedAddresses(e, h.reach)
		}
		for _, f := range out.Frames {
			if len(f.Bytes) == 0 {
				continue
			}
			if frames, ok := h.send(f.Route, f.Bytes); ok {
				sent = append(sent, frames)
			}
		}
		for _, b := range out.Batches {
			h.submit(w, b)
		}
		for _, t := range out.Tasks {
			h.members[t.Group].submit(t)
		}
		for _, e := range out.Effects {
			h.perform(w, e)
		}
	}
	h.calls = slices.DeleteFunc(h.calls, func(c *Call) bool { return !c.noteTag() })
	return sent
}

// perform does the same as Host.perform.
func (h *Host) perform(w *worker, e engine.Effect) {
	switch e := e.(type) {
	case engine.SaveDirs:
		h.atTick = append(h.atTick, func() {
			err := h.identity.Note(e.Dirs)
			h.verify()
			w.event(func(en *engine.Engine) { en.DirsSaved(e.Dirs, err) })
		})
	case engine.Witnessed:
		h.witness.Note(e.Host, e.Extent)
	case engine.StoreLoss:
		h.atTick = append(h.atTick, func() {
			err := h.identity.StoreLoss(e)
			w.event(func(en *engine.Engine) { en.LossStored(e, err) })
		})
	case engine.Identify:
		h.identify(e.Address)
	case engine.ViewChanged:
		h.members[e.Group].view = e.View
	case engine.FetchSnapshot:
		h.members[e.Group].wanted = &e
	case engine.DropSnapshots:
		m := h.members[e.Group]
		m.tidy = append(m.tidy, tidyJob{drop: &e})
	case engine.GroupEnded:
		m := h.members[e.Group]
		m.err, m.lastWrite = e.Err, h.submitted
	}
}

// BeginWrite begins to write all pending records to the log. It returns false if there are none.
func (h *Host) BeginWrite() bool {
	h.writing, h.waiting, h.writingAt = h.waiting, nil, h.ticks
	return len(h.writing) > 0
}

// EndWrite makes the write that has begun durable. took is its duration.
func (h *Host) EndWrite(took time.Duration) error {
	batches := make([]*raftlog.Batch, len(h.writing))
	for i, b := range h.writing {
		batches[i] = &b.batch.Batch
	}
	err := h.log.Write(batches...)
	refused := err != nil && h.log.Err() == nil
	for _, b := range h.writing {
		if refused && len(h.writing) > 1 {
			err = h.log.Write(&b.batch.Batch)
		}
		if w := b.worker; err == nil {
			w.refused.Written(b.batch)
			w.in.Written = append(w.in.Written, b.batch)
		} else if !w.refused.Take(b.batch, err) {
			return err
		}
	}
	h.attempted += len(h.writing)
	h.writing = nil
	h.waited, h.measured = h.waited+took, h.measured+1
	return nil
}

// Fill appends an entry of this size to the log of Options.Neighbour.
func (h *Host) Fill(size int) error { return h.neighbour.fill(size) }
