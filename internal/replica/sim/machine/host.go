package machine

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"syscall"
	"time"

	"github.com/raft/raft/internal/replica/sim/simhost"
	"github.com/raft/raft/raftlog/memfs"
	"github.com/raft/raft/replica"
)

// machineHost is a process and its disk.
type machineHost struct {
	run     *machineRun
	id      uint64
	sim     *simhost.Host // nil if it is down
	members []*machineMember
	// single: the host runs a member of only one group, and ends when this member is removed.
	single  bool
	lives   uint64
	startAt int
	port    int  // the port that the host names in its greetings
	aliased bool // it names its alias there (aliases.go)
	version simhost.Version
	// wiped: the host has lost its disk, and runs with an empty one.
	wiped     bool
	incoming  []*machineLink // the frames on their way to this host
	fs        *memfs.FS
	neighbour simhost.Neighbour
	image     *image // the latest copy of the disk, or nil
	// powerIn is the number of disk operations until the power fails, or -1 if it does not fail.
	powerIn int
	off     bool // the power has failed
	// The steps at which the faults eventStall, eventSlow, eventLag and eventFull end on this host.
	stalledUntil, slowUntil, lagUntil, fullUntil int
	lastTick                                     int // the last tick passed to the host
	// writeBegan and writeEnds are the steps at which the current write to the log began and will end.
	// If no write is in progress, writeEnds is 0.
	writeBegan, writeEnds int
	reads                 []*slowRead // in progress
	// leastWrite is the least number of steps for a write on a disk without a fault.
	leastWrite int
	// After staleWrites more writes, and from the step staleUntil on, faultAllSlow explains no report about the disk.
	// The first such fault that still counts began at staleSince.
	staleWrites, staleUntil, staleSince int
	// logIsCapped: the disk has no room for a further file of the log, but it has for a snapshot.
	logIsCapped bool
	// active: the host has work to do.
	active bool
}

func (r *machineRun) host(id uint64) *machineHost {
	if id == 0 || id > uint64(len(r.hosts)) {
		return nil
	}
	return r.hosts[id-1]
}

// addHost returns the host with this id. It first creates all missing hosts up to this id.
func (r *machineRun) addHost(id uint64) *machineHost {
	for uint64(len(r.hosts)) < id {
		h := &machineHost{run: r, id: uint64(len(r.hosts)) + 1, single: r.plan.groups == 1, powerIn: -1, port: 1}
		h.version = r.plan.versionOf(h.id)
		h.newDisk()
		r.hosts = append(r.hosts, h)
	}
	return r.hosts[id-1]
}

func (h *machineHost) newDisk() {
	h.fs = memfs.New()
	h.fs.SeparateDirs = true
	h.fs.DirExists = func(string) bool { return false }
	h.neighbour = simhost.Neighbour{First: 1}
	h.fullUntil = 0
	h.fs.Windows = (h.run.plan.seed+h.id)%3 == 0 // draws no random number, so a schedule keeps its meaning
	h.fs.Fault = func(op memfs.Op) error {
		if h.refuses(op) {
			return errNoSnapshots
		}
		if h.logIsCapped && op.Kind == memfs.Write && isNewLogFile(op.Name) {
			return syscall.ENOSPC
		}
		if h.powerIn < 0 {
			return h.flake(op)
		}
		h.powerIn--
		if h.powerIn >= 0 {
			return nil
		}
		h.off = true
		return memfs.ErrPower
	}
}

// over reports whether h is a single-group host that has ended because its member was removed.
func (h *machineHost) over() bool {
	return h.single && !slices.ContainsFunc(h.members, func(m *machineMember) bool { return !m.gone })
}

func (r *machineRun) start(h *machineHost) {
	h.lives++
	h.off, h.active, h.lastTick, h.writeEnds = false, true, r.ticks(h), 0
	h.reads = nil
	sim, err := simhost.Open(r.machines, r.hostOptions(h))
	if err == nil {
		h.sim = sim
		err = r.checkRemoved(h)
	}
	if h.off {
		r.crash(h, true, 10)
	} else if errors.Is(err, errFlaky) {
		r.crash(h, false, 10)
	} else if err != nil {
		r.fail(Recovers, "host %d fails to restart: %v", h.id, err)
	}
}

func (r *machineRun) hostOptions(h *machineHost) simhost.Options {
	o := simhost.Options{
		ID: h.id, DirID: fmt.Sprintf("%s-%d-%d", r.name, h.id, h.lives), Address: r.ownAddress(h), Version: h.version,
		Run: fmt.Sprint(h.lives), Program: h.lives, Priority: r.plan.priorityOf(h.id),
		FS: h.fs, Many: !h.single, Workers: r.plan.workers(), Rests: r.plan.rests, Neighbour: &h.neighbour,
		SlowReads: r.plan.slowReads, MostTaken: r.plan.mostTaken, LargeBatches: r.plan.has(loadKinds...),
		Dial: func(address string) *simhost.Host {
			if to := r.reach(h, address); to != nil {
				to.active = true
				return to.sim
			}
			return nil
		},
	}
	if r.plan.verifyTicks > 0 && r.verifiable() {
		o.VerifyTicks = r.plan.verifyTicks
	}
	return o
}

// checkRemoved checks each group that was removed from h: its data must be gone from h, and it must
// not be able to start there again without Join.
func (r *machineRun) checkRemoved(h *machineHost) error {
	left, err := h.sim.Groups()
	for _, m := range h.members {
		if !m.removed || m.lost != nil || err != nil {
			continue
		}
		if slices.Contains(left, m.group.id) {
			r.fail(Recovers, "%v was removed, but its data has reappeared on its host", m)
		}
		o := r.options(m)
		o.Join = false
		if _, err := h.sim.Start(o); !errors.Is(err, replica.ErrRemoved) {
			r.fail(Recovers, "%v was removed, so starting it without Join must fail with ErrRemoved, but the error is %v", m, err)
		}
	}
	return err
}

// crash ends the process of a host. The parameter down is the number of steps until the restart. If
// power is set, the crash is a power failure, and the disk may lose data that were not synced.
func (r *machineRun) crash(h *machineHost, power bool, down int) {
	power = power || h.off
	for _, m := range h.members {
		if m.sim != nil {
			m.group.truth.checkApplied(m) // a persistent machine may keep what it has applied in this step
			m.group.truth.ended(m, replica.ErrUnknownOutcome)
			m.close()
		}
	}
	h.sim = nil
	h.startAt = r.now + down
	h.off = false
	h.powerIn = -1
	h.incoming = nil
	for _, other := range r.hosts {
		r.breakConnections(h, other)
		if !power && down != noTimeout { // the checks at the end of a run need hosts that only fall silent
			r.seemsGone(h, other)
		}
	}
	if !power {
		h.fs.Kill()
		return
	}
	noise := r.plan.noise(h.id, h.lives, 1)
	h.fs.PowerFailure(rand.New(rand.NewPCG(noise, 0)), float64(noise%3)/2)
	for _, m := range h.members {
		losesCommits := m.state.disk.Dropped || r.plan.noise(h.id, h.lives, 6, m.group.id)%2 != 0
		if r.persistent && !r.closes && losesCommits {
			m.dir = r.copyDir(m.synced)
			m.state.disk.Dropped = false // the cache that hid the loss is gone, so the database writes those data again
		}
	}
}

// ticks returns the time on a host's clock, in ticks. The speeds of the clocks
// differ by up to a tenth.
func (r *machineRun) ticks(h *machineHost) int {
	return r.now * (100 + int(r.plan.noise(h.id, 2)%11)) / (105 * stepsPerTick)
}

// tick gives a host a tick, if its clock has advanced.
func (r *machineRun) tick(h *machineHost) {
	if ticks := r.ticks(h); ticks > h.lastTick {
		h.sim.Tick()
		h.lastTick, h.active = ticks, true
	}
}

// work performs one step of a running host: it passes ticks, messages and finished writes to the
// host and its members, and sends their messages.
func (r *machineRun) work(h *machineHost) {
	r.tick(h)
	r.read(h)
	err := errors.Join(r.deliver(h), r.write(h))
	for _, m := range h.members {
		if err == nil && !h.off {
			err = r.tend(m)
		}
	}
	if h.off {
		r.crash(h, true, 5+int(r.plan.noise(h.id, h.lives, 3)%200))
		return
	}
	if err != nil {
		r.fail(Recovers, "host %d gets an unexpected error while it starts or runs its members: %v", h.id, err)
		return
	}
	stepped := h.active
	if stepped {
		h.active = false
		r.send(h, h.sim.Step())
	}
	for _, m := range h.members {
		if m.sim != nil {
			if stepped {
				r.checkBelongs(m)
			}
			m.group.truth.observe(m)
			r.checkEnded(m)
		}
	}
	if h.over() {
		h.sim = nil
	}
}

// write begins a write to the log if data are waiting. It completes the current write at step
// h.writeEnds.
func (r *machineRun) write(h *machineHost) error {
	if h.writeEnds == 0 && h.sim.BeginWrite() {
		h.writeBegan, h.writeEnds = r.now, r.now+r.writeDelay(h)
	}
	if h.writeEnds == 0 || r.now < h.writeEnds || h.suffers(faultStuck) != nil {
		return nil
	}
	h.writeEnds, h.active = 0, true
	if f := h.suffers(faultAllSlow); f != nil && h.writeBegan >= f.since {
		f.noteSlowWrite(h, r.now)
	}
	return h.sim.EndWrite(time.Duration(r.now-h.writeBegan) * stepLength)
}

// writeDelay draws the number of steps that a write to a host's log takes.
func (r *machineRun) writeDelay(h *machineHost) int {
	noise := int(r.plan.noise(uint64(r.now), h.id, 0) % 1000)
	r.noteAverage(h)
	if f := h.suffers(faultSlow, faultAllSlow); f != nil {
		return f.size + noise%4
	}
	if r.now < h.slowUntil {
		return noise % 100
	}
	return h.leastWrite + noise%4
}
