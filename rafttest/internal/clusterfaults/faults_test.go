package clusterfaults

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/raft/raft/internal/testing/garble"
	"github.com/raft/raft/raftlog/memfs"
)

// fault makes a fault on a random server, or arms a trap there.
type fault func(*run, *server)

// faults are equally likely.
var faults = []fault{
	(*run).cutOff, (*run).breakConnections, (*run).halfOpen, (*run).blackHole, (*run).deliverLate, (*run).delay, (*run).oneWay,
	(*run).garble, (*run).garble,
	(*run).pause, (*run).lull, (*run).handOver,
	(*run).crash, (*run).crashAll, (*run).restart,
	(*run).cutPower, (*run).failDisk, (*run).failSnapshots,
	(*run).spoilTransfer, (*run).spoilTransfer, (*run).cutPowerInTransfer, (*run).cutPowerInTransfer, (*run).failDiskInTransfer,
}

func (r *run) cutOff(s *server) {
	r.notef("member %d is cut off", s.id)
	r.net.CutOff(s.id)
	r.healAt = time.Now().Add(r.between(200, 2000))
}

func (r *run) breakConnections(s *server) {
	r.notef("the connections from member %d break", s.id)
	for _, c := range r.wires.from(s.id) {
		pick(r.random, c, c.Peer()).Break()
	}
}

func (r *run) halfOpen(s *server) {
	if conns := r.wires.from(s.id); len(conns) > 0 {
		c := pick(r.random, conns...)
		r.notef("a connection from member %d to %d falls silent for ever", s.id, c.Peer().Server())
		silence(c)
	}
}

// blackHole breaks the connections of a member. Its new ones fall silent before their greeting.
func (r *run) blackHole(s *server) {
	r.breakConnections(s)
	d := r.between(100, 400)
	r.notef("for %v, new connections from member %d fall silent for ever", d, s.id)
	r.wires.swallow(s.id, d)
}

// deliverLate holds frames back, and breaks their connections at the sender. So the frames arrive
// after those of the next connections.
func (r *run) deliverLate(s *server) {
	late, conns := r.between(700, 2500), r.wires.from(s.id)
	r.notef("the connections from member %d break, and deliver their last frames in %v", s.id, late)
	for _, c := range conns {
		c.Peer().Hold(late)
	}
	time.Sleep(r.between(100, 300))
	for _, c := range conns {
		c.Break()
	}
}

func (r *run) delay(s *server) {
	delay, d := r.between(30, 400), r.between(500, 3000)
	r.notef("bytes to member %d take %v, for %v", s.id, delay, d)
	r.wires.update(slowLink{to: s.id, delay: delay, until: time.Now().Add(d)})
}

func (r *run) oneWay(s *server) {
	to, d := pick(r.random, r.servers...).id, r.between(300, 2000)
	if to == s.id {
		r.notef("no bytes from member %d arrive for %v", s.id, d)
		to = 0
	} else {
		r.notef("no bytes from member %d to %d arrive for %v", s.id, to, d)
	}
	r.wires.update(slowLink{from: s.id, to: to, until: time.Now().Add(d)})
}

func (r *run) garble(s *server) {
	name := pick(r.random, slices.Sorted(maps.Keys(garble.Faults))...)
	r.notef("a tenth of the writes of member %d will have this fault: %s", s.id, name)
	r.wires.garble(s.id, garble.Faults[name])
}

// pause freezes the connections of a member, and its worker at its next change of role.
func (r *run) pause(s *server) {
	d := r.between(200, 2000)
	r.notef("member %d pauses for %v", s.id, d)
	r.wires.update(slowLink{from: s.id, until: time.Now().Add(d)}, slowLink{to: s.id, until: time.Now().Add(d)})
	s.locked(func() { s.stall = d })
}

// lull lets groups rest, if Quiesce is set.
func (r *run) lull(s *server) {
	if r.Quiesce {
		d := r.between(1000, 3000)
		r.notef("the clients pause for %v", d)
		s.locked(func() { r.idleUntil = time.Now().Add(d) })
	}
}

func (r *run) handOver(s *server) {
	if m := s.member(r.random.IntN(len(r.histories))); m != nil {
		r.notef("member %d asks to lead", s.id)
		r.background.Go(func() {
			ctx, cancel := context.WithTimeout(r.ctx, time.Second)
			defer cancel()
			_ = m.Lead(ctx, s.id) // other faults may prevent it
		})
	}
}

func (r *run) crash(s *server) {
	r.notef("member %d loses power", s.id)
	s.losePower(r.between(0, 1500))
}

func (r *run) crashAll(s *server) {
	s.arm(trap{later: r.random.IntN(10), err: memfs.ErrPower, everywhere: true})
}

func (r *run) restart(s *server) {
	if pick(r.random, true, false) || !r.net.Running(s.id) {
		r.notef("member %d is killed", s.id)
		s.kill(r.between(0, 500))
		return
	}
	r.notef("member %d is stopped", s.id)
	err := r.net.Stop(s.id)
	var hurt bool
	if s.locked(func() { hurt = s.hurt }); err != nil && !hurt {
		r.failf("member %d has failed by itself: Close: %v", s.id, err)
	}
	s.ended(r.between(0, 500))
}

// cutPower cuts the power while a file is written, or soon after.
func (r *run) cutPower(s *server) {
	s.arm(trap{name: pick(r.random, ".log", ".snap.tmp", ".snap.tmp", ".spare", ".new"), later: r.random.IntN(16), err: memfs.ErrPower})
}

// failDisk makes an operation fail, most often a sync. Its data stay in the cache, and a power
// failure some time later shows whether the member has relied on them.
func (r *run) failDisk(s *server) {
	t := pick(r.random,
		trap{kind: memfs.Sync, name: ".log"}, trap{kind: memfs.Sync, name: ".log"}, trap{kind: memfs.Sync, name: ".snap.tmp"},
		trap{kind: memfs.Sync, name: pick(r.random, "identity.json", ".spare")}, trap{kind: memfs.SyncDir}, trap{later: r.random.IntN(30)})
	t.err, t.then = errDisk, &trap{later: r.random.IntN(80), err: memfs.ErrPower}
	s.arm(t)
}

// failSnapshots makes the syncs for several snapshots in a row fail. Then it cuts the power.
func (r *run) failSnapshots(s *server) {
	name, t := ".snap.tmp", trap{later: r.random.IntN(30), err: memfs.ErrPower}
	if r.Persistent {
		name = "database"
	}
	for range 3 * len(r.histories) {
		t = trap{kind: memfs.Sync, name: name, err: errDisk, then: new(t)}
	}
	s.arm(t)
}

// exhaustDescriptors sometimes leaves a process without free file descriptors. That must not end it.
func (r *run) exhaustDescriptors() {
	if r.shortages.IntN(8) > 0 {
		return
	}
	s, d := pick(r.shortages, r.servers...), time.Duration(100+r.shortages.IntN(2000))*time.Millisecond
	r.notef("member %d can open no file for %v", s.id, d)
	s.locked(func() { s.exhaustedUntil = time.Now().Add(d) })
}

// lag keeps a member down until it will probably need a snapshot.
func (r *run) lag(s *server) {
	r.notef("member %d is killed, and falls behind", s.id)
	s.kill(r.between(800, 1600))
}

func (r *run) spoilTransfer(s *server) {
	fault := pick(r.random, transferBreaks, transferHangs, transferFlips)
	r.notef("most transfers of snapshots to member %d will %s", s.id, fault)
	r.wires.spoilTransfers(s.id, fault)
	r.lag(s)
}

// cutPowerInTransfer cuts the power while a snapshot arrives, right after that, or inside Restore.
func (r *run) cutPowerInTransfer(s *server) {
	t := pick(r.random, trap{name: ".part", later: r.random.IntN(8)}, trap{kind: memfs.Rename, name: ".part", later: r.random.IntN(16)})
	if r.Persistent && r.random.IntN(3) == 0 {
		t = trap{kind: opRestore, later: r.random.IntN(4)}
	}
	t.err = memfs.ErrPower
	s.arm(t)
	r.lag(s)
}

func (r *run) failDiskInTransfer(s *server) {
	then := &trap{kind: memfs.Rename, name: ".part", later: 4 + r.random.IntN(10), err: memfs.ErrPower}
	s.arm(trap{kind: pick(r.random, memfs.Sync, memfs.Sync, memfs.Write, memfs.Rename), name: ".part", later: r.random.IntN(3) / 2, err: errDisk, then: then})
	r.lag(s)
}
