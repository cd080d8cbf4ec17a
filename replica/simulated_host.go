package replica

import (
	"bufio"
	"context"
	"errors"
	"log/slog"
	"slices"
	"strconv"
	"time"

	"github.com/raft/raft/internal/replicasim"
	"github.com/raft/raft/raftlog"
)

// simulatedHost replaces the types host and worker in simulations. The simulator chooses when each
// part of their work runs.
type simulatedHost struct {
	create    func(dir string) simulatedMachine
	fs        raftlog.FS
	log       *raftlog.Log
	placement *placement
	identity  *identity
	greeter   *greeter
	version   replicasim.Version
	dial      func(address string) replicasim.Host
	peers     map[uint64]*simulatedPeer
	reader    *bufio.Reader
	saving    []func() // the effects saveDirs, which wait for the next tick
	workers   []*simulatedWorker
	load      ownLoad // shared by all workers
	neighbour idleGroup
	members   map[*group]*simulatedMember
	calls     []*simulatedCall // the unfinished ones

	// waiting are the batches for the next write. writing are those of the current write.
	waiting, writing []simulatedBatch
	submitted        int           // the number of batches so far
	attempted        int           // the number of batches whose write has ended, with or without success
	waited           time.Duration // the total time of the writes since the load was last measured
	measured         uint64        // the number of these writes
	full             bool          // the log was full at the last tick
	ticks            int           // the number of ticks so far
}

type simulatedWorker struct {
	engine  *engine
	in      input
	refused refusedBatches
}

func (w *simulatedWorker) event(f func(*engine)) { w.in.events = append(w.in.events, f) }

type simulatedBatch struct {
	*batch
	worker *simulatedWorker
}

// openSimulated is the simulated counterpart of openHost.
func openSimulated(o replicasim.HostOptions, create func(dir string) simulatedMachine) (replicasim.Host, error) {
	if err := checkLog(o.FS, "."); err != nil {
		return nil, err
	}
	var h *simulatedHost
	log, err := raftlog.Open("log", raftlog.Options{
		FS: o.FS, ID: o.ID, Synchronous: true, FileSize: 64 << 10, CacheSize: 4 << 10, Logger: slog.New(slog.DiscardHandler),
		OnDamage: func(g *raftlog.Group) { h.worker(g.ID()).event(func(e *engine) { e.damaged(g) }) },
	})
	if err != nil {
		return nil, err
	}
	h = &simulatedHost{
		create: create, fs: o.FS, log: log, neighbour: idleGroup{Neighbour: o.Neighbour, log: log},
		members: map[*group]*simulatedMember{}, version: o.Version, dial: o.Dial, peers: map[uint64]*simulatedPeer{},
	}
	if h.identity, err = openIdentity(o.FS, ".", identityRecord{ID: o.ID, DirID: o.DirID}, log); err != nil {
		return nil, err
	}
	h.greeter = &greeter{self: remote{id: o.ID, dirID: h.identity.get().DirID, priority: o.Priority, address: o.Address}, dirOf: h.identity.dirOf}
	if o.Version != replicasim.Earlier {
		h.greeter.self.features = allFeatures
	}
	if err := h.neighbour.check(); err != nil {
		return nil, err
	}
	if h.placement, err = openPlacement(log, o.FS, "."); err != nil {
		return nil, err
	}
	workers := max(o.Workers, 1)
	for i := range workers {
		e := newEngine(h.greeter.self, h.identity.dirOf)
		e.rests, e.many, e.load, e.workerIndex, e.workerCount = o.Rests, o.Many, &h.load, uint64(i), uint64(workers)
		e.snapshots.most = 1 // one snapshot at a time, so that even the few simulated groups must queue
		h.workers = append(h.workers, &simulatedWorker{engine: e})
	}
	return h, nil
}

func (h *simulatedHost) worker(group uint64) *simulatedWorker {
	return h.workers[workerOf(group, len(h.workers))]
}

// Start does the same as host.start.
func (h *simulatedHost) Start(o replicasim.MemberOptions) (_ replicasim.Member, err error) {
	release, err := h.placement.claim(o.Group)
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			release()
		}
	}()
	w := h.worker(o.Group)
	if err := errors.Join(h.placement.checkSettled(o.Group, &w.refused), h.placement.checkKnown(o.Group)); err != nil {
		return nil, err
	}
	files, err := openSnapshotDir(h.fs, snapshotPath(".", o.Group), o.Group)
	if err != nil {
		return nil, err
	}
	machine := h.create(o.Dir)
	m := &simulatedMember{
		simulatedMachine: machine, host: h, worker: w, release: release,
		observed: &observedMachine{anyMachine: machine, synced: o.Synced}, slots: newLimit(maxCalls),
	}
	quiet := slog.New(slog.DiscardHandler)
	m.group, err = openGroup(context.Background(), groupConfig{
		self: w.engine.self, id: o.Group, log: h.log.Group(o.Group), interval: o.SnapshotBytes, random: o.Random, logger: quiet, coreLogger: quiet,
	}, files, m.observed)
	if err != nil {
		machine.Close()
		return nil, err
	}
	m.applied = m.group.applyingIndex
	r := m.group.runner
	r.event = w.event
	r.report = func(a applied) { w.in.applied = append(w.in.applied, a) }
	r.spawn = func(f func()) { m.tidy = append(m.tidy, func() error { f(); return nil }) }
	h.members[m.group] = m
	h.reach(o.Members, false)
	w.event(func(e *engine) { e.admit(m.group, entrance{members: o.Members, join: o.Join}) })
	return m, nil
}

// Remove does the same as Host.Remove.
func (h *simulatedHost) Remove(group uint64) error {
	release, err := h.placement.claim(group)
	if err == nil {
		defer release()
	} else if !errors.Is(err, ErrRemoved) {
		return err
	}
	return h.placement.remove(group, &h.worker(group).refused, func(b *raftlog.Batch) error { return h.log.Write(b) })
}

func (h *simulatedHost) Groups() ([]uint64, error) {
	groups := slices.DeleteFunc(h.log.Groups(), func(id uint64) bool { return isPage(id) || id == idleGroupID })
	names, err := h.fs.List("snapshots")
	for _, name := range names {
		if id, err := strconv.ParseUint(name, 10, 64); err == nil {
			groups = append(groups, id)
		}
	}
	slices.Sort(groups)
	return slices.Compact(groups), err
}

func (h *simulatedHost) event(f func(*engine)) {
	for _, w := range h.workers {
		w.event(f)
	}
}

func (h *simulatedHost) Tick() {
	for _, save := range h.saving {
		save()
	}
	h.saving = nil
	for _, w := range h.workers {
		w.in.ticked = true
		for _, g := range w.engine.order {
			h.members[g].tick()
		}
	}
	if h.load.measured(h.measured, h.waited) {
		h.waited, h.measured = 0, 0
	}
	h.watchRoom()
}

// watchRoom does the same as host.watchRoom.
func (h *simulatedHost) watchRoom() {
	why := h.log.Full()
	if h.ticks++; why != nil && h.ticks%roomTries == 0 {
		why = h.log.MakeRoom()
	}
	if h.full != (why != nil) {
		h.full = why != nil
		h.event(func(e *engine) { e.setFull(why) })
	}
	if why == nil {
		for _, w := range h.workers {
			for _, b := range w.refused.batches {
				h.submit(w, b)
			}
			w.refused.batches = nil
		}
	}
}

func (h *simulatedHost) submit(w *simulatedWorker, b *batch) {
	h.waiting = append(h.waiting, simulatedBatch{batch: b, worker: w})
	h.submitted++
}

func (h *simulatedHost) Step() (sent []replicasim.Frames) {
	for _, w := range h.workers {
		in := w.in
		w.in = input{}
		out := w.engine.step(&in)
		for _, e := range out.effects {
			named(e, h.reach)
		}
		for _, f := range out.frames {
			if len(f.buf) == 0 {
				continue
			}
			if frames, ok := h.send(f.route, f.buf); ok {
				sent = append(sent, frames)
			}
		}
		for _, b := range out.batches {
			h.submit(w, b)
		}
		for _, t := range out.tasks {
			h.members[t.g].submit(t)
		}
		for _, e := range out.effects {
			h.perform(w, e)
		}
	}
	h.calls = slices.DeleteFunc(h.calls, func(c *simulatedCall) bool { return !c.noteTag() })
	return sent
}

// perform does the same as host.perform.
func (h *simulatedHost) perform(w *simulatedWorker, e effect) {
	switch e := e.(type) {
	case saveDirs:
		h.saving = append(h.saving, func() {
			err := h.identity.note(e.dirs)
			w.event(func(en *engine) { en.dirsSaved(e.dirs, err) })
		})
	case viewChanged:
		h.members[e.g].view = e.view
	case fetchSnapshot:
		h.members[e.g].wanted = &e
	case dropSnapshots:
		m := h.members[e.g]
		m.tidy = append(m.tidy, func() error { return m.group.runner.files.keepOnly(e.keep) })
	case groupEnded:
		m := h.members[e.g]
		m.err, m.lastWrite = e.err, h.submitted
	}
}

func (h *simulatedHost) BeginWrite() bool {
	h.writing, h.waiting = h.waiting, nil
	return len(h.writing) > 0
}

// EndWrite writes the batches like a raftlog.Writer.
func (h *simulatedHost) EndWrite(took time.Duration) error {
	batches := make([]*raftlog.Batch, len(h.writing))
	for i, b := range h.writing {
		batches[i] = &b.Batch
	}
	err := h.log.Write(batches...)
	refused := err != nil && h.log.Err() == nil
	for _, b := range h.writing {
		if refused && len(h.writing) > 1 {
			err = h.log.Write(&b.Batch)
		}
		if w := b.worker; err == nil {
			w.refused.written(b.batch)
			w.in.written = append(w.in.written, b.batch)
		} else if !w.refused.take(b.batch, err) {
			return err
		}
	}
	h.attempted += len(h.writing)
	h.writing = nil
	h.waited, h.measured = h.waited+took, h.measured+1
	return nil
}

func (h *simulatedHost) Fill(size int) error { return h.neighbour.fill(size) }
