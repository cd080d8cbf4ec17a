package machine

import (
	"errors"
	"math/rand/v2"
	"slices"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/sim/simhost"
	"github.com/raft/raft/raftlog/memfs"
)

// This file has the fault that sets a host back to an older copy of its disk. Only an auditor can notice that: another
// member that has heard of later writes, and answers within an election timeout. So the fault makes sure of one.

const (
	eventImage = "image" // host M is killed, its disk is copied, and it starts again after N steps
	// Host M starts from that copy, cut off from its auditor for N steps. If X is odd, that has had a power cut.
	// After M has ended, as eventWipe.
	eventRevert = "revert"
)

var imageKinds = []string{eventImage, eventRevert}

const (
	// auditorSteps is enough for a host to hear of a write, and to store that.
	auditorSteps = 25 * stepsPerTick
	// longestMute leaves a host a second attempt to connect before it stops waiting for an auditor.
	longestMute = 4 * stepsPerTick
	// holdSteps is enough for several elections, in which a host that holds back must not vote.
	holdSteps = 60 * stepsPerTick
)

// addImages gives some plans a pair of these events. Like addPrograms, it has random numbers of its own.
func (p *machinePlan) addImages() {
	rng := rand.New(rand.NewPCG(p.seed, 3))
	if rng.IntN(5) > 0 || len(p.events) < 2 {
		return
	}
	host := 1 + rng.Uint64N(p.founders)
	first := rng.IntN(len(p.events) - 1)
	second := first + 1 + rng.IntN(min(20, len(p.events)-first-1))
	p.events = slices.Insert(p.events, second, machineEvent{
		at:     p.events[second].at,
		what:   eventRevert,
		member: host,
		other:  rng.Uint64N(2),
		length: rng.IntN(longestMute),
	})
	p.events = slices.Insert(p.events, first, machineEvent{
		at:     p.events[first].at,
		what:   eventImage,
		member: host,
		length: 1 + rng.IntN(10),
	})
}

// image is a copy of all that a host and its machines have stored.
type image struct {
	fs        *memfs.FS
	neighbour simhost.Neighbour
	synced    uint64
	members   []memberImage // in the order of machineHost.members
	started   bool          // the host runs on this copy
}

type memberImage struct {
	dir        string
	addresses  map[uint64]string
	term, vote uint64
}

func (i *image) runs() bool { return i != nil && i.started }

// takesPart reports whether all members of a host run as members of their groups.
func (h *machineHost) takesPart() bool {
	if !h.isUp() || h.wiped || len(h.members) == 0 {
		return false
	}
	for _, m := range h.members {
		runs := m.sim != nil && m.begun && !m.stopped
		if !runs || m.group.over {
			return false
		}
		if m.sim.View().Ended || !m.group.has(m) {
			return false
		}
	}
	return true
}

func (r *machineRun) takeImage(h *machineHost, down int) {
	if !h.takesPart() {
		return
	}
	i := &image{neighbour: h.neighbour, synced: h.sim.Synced()}
	for _, m := range h.members {
		term, vote := m.sim.Vote()
		i.members = append(i.members, memberImage{addresses: m.sim.View().Members, term: term, vote: vote})
	}
	r.crash(h, false, down)
	for n, m := range h.members {
		if r.persistent {
			i.members[n].dir = r.copyDir(m.dir)
		}
	}
	i.fs = h.fs.Clone()
	h.image = i
}

// auditorOf returns a host that shares all groups with h, as it did when the image was taken; or nil.
func (r *machineRun) auditorOf(h *machineHost) *machineHost {
	if h.image == nil || !h.takesPart() {
		return nil
	}
	groupsChanged := len(h.members) != len(h.image.members)
	if groupsChanged || !r.mayLose(h) {
		return nil
	}
	for _, w := range r.hosts {
		eligible := w != h && w.takesPart()
		if eligible && r.sharesAllGroups(h, w) {
			return w
		}
	}
	return nil
}

// sharesAllGroups reports whether h and w list each other in each group of h, and h's image lists w too.
func (r *machineRun) sharesAllGroups(h, w *machineHost) bool {
	for n, m := range h.members {
		other := m.group.member(w.id)
		if other == nil {
			return false
		}
		listEachOther := other.sim.View().Members[h.id] != "" && m.sim.View().Members[w.id] != ""
		if !listEachOther || h.image.members[n].addresses[w.id] == "" {
			return false
		}
	}
	return true
}

// revert starts a host from its image. It must end without a vote, and must not start again. If the auditor has
// moved since, it must hold back until the operator replaces it.
func (r *machineRun) revert(h *machineHost, how uint64, mute int) {
	w := r.auditorOf(h)
	if w == nil || h.sim.Synced() == h.image.synced {
		return
	}
	for _, host := range []*machineHost{h, w} {
		host.stalledUntil, host.lagUntil, host.fullUntil, host.powerIn = 0, 0, 0, -1
		delete(r.flaky, host.id)
	}
	r.lasting = slices.DeleteFunc(r.lasting, func(f *lastingFault) bool { return f.kind == faultName && (f.host == h || f.host == w) })
	pair := [2]uint64{min(h.id, w.id), max(h.id, w.id)}
	delete(r.cut, pair)
	r.pass(w.linkFrom(h).backlog(r.now) + auditorSteps)
	if r.auditorOf(h) != w {
		return
	}
	if how%2 == 1 {
		r.crash(w, true, 0)
	}
	r.cut[pair] = r.now + mute
	r.startFromImage(h)
	ended := false
	r.waitUntil(func() bool {
		ended = r.watchImage(h)
		return ended || h.holdsBackFor(w)
	}, "stop a host that runs on an older copy of its disk")
	for end := r.now + holdSteps; !ended && r.now < end && r.failure == nil; ended = r.watchImage(h) {
		r.step()
	}
	r.crash(h, true, noTimeout)
	if ended {
		if _, err := simhost.Open(r.machines, r.hostOptions(h)); !errors.Is(err, raft.ErrDataLoss) {
			r.fail(OneHistory, "host %d has detected that its disk is an older copy, so each restart must fail with ErrDataLoss, but the error is %v",
				h.id, err)
		}
	}
	for _, m := range h.members {
		m.startAt = 0
	}
	h.image = nil
	r.lose(h, 1)
}

// holdsBackFor reports whether the image lacks the present address of its auditor, and all its members say that they
// may be older copies. They cannot know more: a copy of the whole cluster would call from another address, too.
func (h *machineHost) holdsBackFor(auditor *machineHost) bool {
	for n, m := range h.members {
		moved := portOf(h.image.members[n].addresses[auditor.id]) < auditor.port
		if !moved || m.sim == nil || m.sim.Status().UnreadyCause != base.CauseOlderCopy {
			return false
		}
	}
	return true
}

func (r *machineRun) pass(steps int) {
	for end := r.now + steps; r.now < end && r.failure == nil; {
		r.step()
	}
}

func (r *machineRun) startFromImage(h *machineHost) {
	r.crash(h, false, 0)
	i := h.image
	i.fs.Fault = h.fs.Fault
	i.fs.Capacity = 0
	i.started = true
	h.fs, h.neighbour = i.fs, i.neighbour
	for n, m := range h.members {
		m.dir, m.synced = i.members[n].dir, ""
	}
}

// watchImage checks that no member on an image has voted. It reports whether all have ended.
func (r *machineRun) watchImage(h *machineHost) (ended bool) {
	ended = true
	for n, m := range h.members {
		ended = ended && m.startAt == noTimeout
		if m.sim == nil {
			continue
		}
		stored := h.image.members[n]
		term, vote := m.sim.Vote()
		changed := term != stored.term || vote != stored.vote
		if vote != 0 && changed {
			r.fail(OneHistory, "%v has voted in term %d, although its disk is an older copy that may lack an earlier vote", m, term)
		}
	}
	return ended
}
