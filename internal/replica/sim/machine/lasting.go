package machine

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/raft/raft/raftlog/memfs"
)

// These faults last while the rest works. They hit host M, or the host of the group's leader if M is 0, for N steps.
const (
	faultDown     = "down"           // the host is off
	faultStuck    = "stuck-disk"     // no write ends
	faultSlow     = "slow-disk"      // a write takes X steps
	faultAllSlow  = "slow-disks"     // the same on all hosts
	faultFull     = "full-disk"      // the disk is full, and so is the log
	faultMachine  = "stuck-machine"  // the machine of the group applies nothing
	faultSnapshot = "stuck-snapshot" // no snapshot of the group ends
	faultFiles    = "no-snapshots"   // no snapshot file can be written, not even that of a restore
	faultLargeIn  = "large-in"       // large packets to the host are dropped. If X is odd, its connections time out because of that
	faultLargeOut = "large-out"      // the same for packets from the host
	faultLarge    = "large"          // the same in both directions
	faultFlap     = "flap"           // the links of the host fail for X steps, again and again
	faultApart    = "apart"          // the host and a follower cannot reach each other
	faultHidden   = "hidden"         // a follower cannot connect to the host, as with an old address in a cache
	faultFar      = "far"            // packets from and to the host take X steps more, and some must be sent again
)

// With faultReads, no read of old entries ends. Only trialReads causes it.
const faultReads = "stuck-reads"

var lastingKinds = []string{
	faultDown, faultStuck, faultSlow, faultAllSlow, faultFull, faultMachine, faultSnapshot, faultFiles,
	faultLargeIn, faultLargeOut, faultLarge, faultFlap, faultApart, faultHidden, faultFar,
}

const (
	// timeoutSteps is the time after which a connection without progress is given up.
	timeoutSteps = 100 * stepsPerTick
	// One in lossEvery packets of faultFar is sent again, after resendSteps and a round trip.
	lossEvery, resendSteps = 50, 20
	// silentSteps is the time without an answer after which a member counts as silent.
	silentSteps = 20 * stepsPerTick
)

type lastingFault struct {
	kind         string
	group        *machineGroup
	host, other  *machineHost // other is the far end of a single link, or nil
	size         int          // the argument X
	since, until int
	named        bool // the status has had to name the fault
	// stalls has, by the host at its other end, the latest time in which a link of faultFar waited for lost packets.
	stalls map[uint64]stall
	// Until this step, members may rightly report a silence that such a stall has caused.
	silentUntil int
	// slowWrites counts the writes of each host during faultAllSlow. At measuredAt, a host last completed writesToMeasure.
	slowWrites map[uint64]int
	measuredAt int
}

type stall struct{ since, until int }

func (f *lastingFault) String() string {
	if f.other != nil {
		return fmt.Sprintf("%s of hosts %d and %d since step %d", f.kind, f.host.id, f.other.id, f.since)
	}
	return fmt.Sprintf("%s of host %d since step %d", f.kind, f.host.id, f.since)
}

// newFault returns the fault of an event, or nil if the members that it needs do not run.
func (r *machineRun) newFault(e machineEvent) *lastingFault {
	g := r.inSlot(e.group)
	if g == nil {
		return nil
	}
	m := g.chosen(e.member)
	if m == nil {
		return nil
	}
	f := &lastingFault{kind: e.what, group: g, host: m.host, size: int(e.other), since: r.now, until: r.now + e.length}
	if f.kind == faultApart || f.kind == faultHidden {
		v := g.newest()
		followers := slices.DeleteFunc(slices.Clone(v.Voters), func(id uint64) bool { return id == v.Lead || id == m.host.id })
		if len(followers) == 0 {
			return nil
		}
		f.other = r.host(followers[f.size%len(followers)])
	}
	return f
}

// chosen returns the member on a host, or the leader for 0. It returns nil unless that member runs.
func (g *machineGroup) chosen(host uint64) *machineMember {
	if host == 0 {
		host = g.newest().Lead
	}
	if m := g.member(host); m != nil && m.sim != nil && g.has(m) {
		return m
	}
	return nil
}

func (r *machineRun) inflict(f *lastingFault) {
	r.lasting = append(r.lasting, f)
	switch f.kind {
	case faultDown:
		r.crash(f.host, f.size%2 == 0, f.until-r.now)
	case faultApart, faultHidden:
		r.breakConnections(f.host, f.other)
	}
}

// keepFaults ends the faults whose time is over, and does what the others need at this step.
func (r *machineRun) keepFaults() {
	r.lasting = slices.DeleteFunc(r.lasting, func(f *lastingFault) bool { return r.now >= f.until })
	for _, f := range r.lasting {
		h, age := f.host, r.now-f.since
		switch f.kind {
		case faultFull:
			h.fs.Capacity = 1
			h.fullUntil = r.now + 1
			if h.sim != nil && !h.sim.Full() {
				r.performEvent(machineEvent{what: eventFill, member: h.id, length: 20_000})
			}
		case faultFlap:
			if up := 20*stepsPerTick + f.size%7*20; age%(f.size+up) == 1 {
				for _, other := range r.hosts {
					r.cut[[2]uint64{min(h.id, other.id), max(h.id, other.id)}] = r.now + f.size
					r.breakConnections(h, other)
				}
			}
		case faultLargeIn, faultLargeOut, faultLarge:
			if f.size%2 == 1 && age%timeoutSteps == 0 {
				for _, other := range r.hosts {
					r.breakConnections(h, other)
				}
			}
		}
	}
}

// suffers returns a fault of one of these kinds that the host has, or nil.
func (h *machineHost) suffers(kinds ...string) *lastingFault {
	for _, f := range h.run.lasting {
		if (f.host == h || f.kind == faultAllSlow) && slices.Contains(kinds, f.kind) {
			return f
		}
	}
	return nil
}

// suffers reports whether the member has a fault of a kind that hits only one group.
func (m *machineMember) suffers(kind string) bool {
	f := m.host.suffers(kind)
	return f != nil && f.group == m.group
}

// isBarred reports whether a fault of their link keeps one host from connecting to another.
func (r *machineRun) isBarred(from, to uint64) bool {
	return slices.ContainsFunc(r.lasting, func(f *lastingFault) bool {
		return f.other != nil &&
			(f.other.id == from && f.host.id == to || f.kind == faultApart && f.host.id == from && f.other.id == to)
	})
}

// dropsLarge reports whether large packets are dropped on this way. Each command and each snapshot counts as large, so
// that the fault does not depend on the machine. As in TCP, the rest of the connection waits behind such a packet.
func dropsLarge(from, to *machineHost) bool {
	return from.suffers(faultLargeOut, faultLarge) != nil || to.suffers(faultLargeIn, faultLarge) != nil
}

// distance draws the steps that faultFar adds to the way of a packet.
func (r *machineRun) distance(from, to *machineHost) int {
	for _, h := range []*machineHost{from, to} {
		if f := h.suffers(faultFar); f != nil {
			if r.plan.noise(uint64(r.now), from.id, to.id, 400)%lossEvery == 0 {
				delay := 3*f.size + resendSteps
				f.noteLoss(from.id+to.id-h.id, r.now, delay)
				return delay
			}
			return f.size
		}
	}
	return 0
}

// noteLoss finds out whether several lost packets in a row delay an answer for so long that its sender counts as silent.
func (f *lastingFault) noteLoss(other uint64, now, delay int) {
	if f.stalls == nil {
		f.stalls = map[uint64]stall{}
	}
	s, roundTrip := f.stalls[other], 2*f.size
	if now > s.until+roundTrip {
		s.since = now
	}
	s.until = now + delay
	f.stalls[other] = s
	if s.until-s.since+roundTrip >= silentSteps {
		f.silentUntil = s.until + echoSteps
	}
}

// maySeemSilent reports whether lost packets have just made a sound member silent.
func (r *machineRun) maySeemSilent() bool {
	return slices.ContainsFunc(r.lasting, func(f *lastingFault) bool { return r.now < f.silentUntil })
}

var errNoSnapshots = errors.New("simulated fault: the snapshot directory cannot be written")

// refuses reports whether faultFiles lets an operation of the disk fail.
func (h *machineHost) refuses(op memfs.Op) bool {
	return h.suffers(faultFiles) != nil && op.Kind == memfs.Write && strings.Contains(op.Name, "snapshots")
}
