package machine

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"

	"github.com/raft/raft/internal/replica/sim/simhost"
)

// machinePlan lists the events of a run, such as requests and faults. The run depends only on its
// plan. The events are independent of each other, so shrinking can remove any of them.
type machinePlan struct {
	seed uint64
	// founders is the number of hosts at the beginning. Their ids are 1, 2 and so on.
	founders uint64
	// groups is the number of groups that exist at the same time. If there are several, a group may
	// begin with members on only some of the hosts.
	groups uint64
	// snapshotBytes is the value of replica.Config.SnapshotBytes.
	snapshotBytes int64
	// rests is the value of replica.Config.Quiesce: whether idle groups stop their heartbeats.
	rests bool
	// beside: another cluster with the same ids runs on the network, and dials an address that this
	// one has taken over. earlier: the groups may have data of an earlier release, and hosts are upgraded.
	beside, earlier bool
	unnamed         bool // the groups begin without an id (unnamed.go)
	peers           bool // the members have replica.Config.Peers (peers.go)
	trials          bool // the events are lasting faults and trials (trials.go)
	slowReads       bool // a leader's reads of old entries take time (slow_reads.go)
	onRequest       bool // a bootstrap waits for an operator (peers_request.go)
	supervised      bool // a member that is refused after the loss of its disk starts again and again
	brief           bool // the run ends with its last event (aims_growth.go)
	rounds          bool // the trials are rounds of aimed faults (aims_trials.go)
	resumes         bool // a state machine on disk is a replica.Resumer (repairs.go)
	lastSnapshots   bool // the run includes checkSnapshots
	// nonVoter is the number of the server that has replica.Config.NonVoter, or 0.
	nonVoter uint64
	// verifyTicks is the value of replica.Config.VerifyEvery.
	verifyTicks uint64
	// mostTaken is simhost.Options.MostTaken. Unless it is 0, the run includes checkCorruptMajority.
	mostTaken int64
	events    []machineEvent
}

// machineEvent is a request or a fault at a step of the clock. Its fields are:
//   - what: the kind of the event;
//   - group: the slot of the affected group (machineGroup.slot);
//   - member, other and length: arguments, whose meaning depends on the kind;
//   - aim: unless it is zero, the event waits for a moment (aims.go).
type machineEvent struct {
	at            int
	what          string
	group         uint64
	member, other uint64
	length        int
	aim           aim
}

// The kinds of events. In their comments, M, X and N stand for the values of the fields member,
// other and length.
const (
	eventDo      = "do"      // a client sends command number X to M, and gives up after N steps
	eventRead    = "read"    // a client reads from M
	eventStale   = "stale"   // a client reads from M, and accepts a state that is N steps old
	eventKill    = "kill"    // the process of host M ends, and starts again after N steps
	eventPower   = "power"   // host M loses power after X disk operations
	eventStall   = "stall"   // the process of host M is suspended for N steps
	eventSlow    = "slow"    // the disk of host M is slow for N steps
	eventHang    = "hang"    // the state machine of member M does nothing for N steps
	eventCut     = "cut"     // hosts M and X cannot reach each other for N steps
	eventBreak   = "break"   // the connections between hosts M and X break
	eventLag     = "lag"     // frames from host M are slow for N steps
	eventAdd     = "add"     // M is asked to add the new member X
	eventReplace = "replace" // M is asked to replace member N by the new member X
	eventRemove  = "remove"  // M is asked to remove member X
	eventMove    = "move"    // M is asked to change the address of member X, which may restart there after N steps
	eventLead    = "lead"    // M is asked to make member X the leader
	eventFull    = "full"    // the disk of host M is full for N steps
	eventFill    = "fill"    // another group writes N bytes to the log of host M
	eventStop    = "stop"    // member M, but not its host, stops, and starts again after N steps
	eventRenew   = "renew"   // the group is removed, and a new one with the id X replaces it

	eventJoiners  = "joiners"  // N new members from X on start at once, and name each other in their Members
	eventWipe     = "wipe"     // host M loses its disk, and starts again after N steps
	eventDamage   = "damage"   // host M stops. Its newest log file is deleted (X is even) or cut; then as eventWipe
	eventStranger = "stranger" // a stranger tells M, in the name of host X, that it was removed
	eventForeign  = "foreign"  // M is asked to add member X of the other cluster
	eventUpgrade  = "upgrade"  // host M restarts after N steps: with a later version, or back with this one
)

var eventKinds = []string{
	eventDo, eventRead, eventStale, eventKill, eventPower, eventStall, eventSlow, eventCut, eventBreak, eventLag,
	eventAdd, eventReplace, eventRemove, eventMove, eventLead, eventFull, eventFill, eventStop, eventRenew,
	eventJoiners, eventWipe, eventDamage, eventStranger, eventForeign, eventUpgrade, eventHang,
}

// ofHost lists the kinds of events that affect all groups of a host.
var ofHost = []string{eventKill, eventPower, eventStall, eventSlow, eventCut, eventBreak, eventLag, eventFull, eventFill, eventWipe, eventDamage, eventUpgrade}

// mostMachineHosts limits the number of hosts in a run, removed ones included.
const mostMachineHosts = 7

func newPlan(seed uint64) *machinePlan {
	rng := rand.New(rand.NewPCG(seed, 1))
	p := &machinePlan{seed: seed, groups: 1, founders: []uint64{3, 3, 3, 3, 1, 2, 5}[rng.IntN(7)], snapshotBytes: 200 + rng.Int64N(3000)}
	p.rests = rng.IntN(3) == 0
	p.slowReads = p.hasSlowReads()
	p.lastSnapshots = p.noise(73)%2 == 0 // the other runs keep their long logs for the last checks
	defer p.addReturns()
	defer p.unname()
	defer p.addLasting()
	defer p.addAliases()
	defer p.addImages()
	defer p.addPrograms()
	if p.noise(20)%25 == 0 {
		return newLonePlan(p, rng)
	}
	if rng.IntN(3) == 0 {
		p.groups = 2 + rng.Uint64N(4)
		p.founders = 3 + rng.Uint64N(3)
	}
	w := &planWriter{
		machinePlan: p,
		rng:         rng,
		hosts:       p.founders,
		last:        p.groups,
		placed:      map[uint64][]uint64{},
		at:          100,
		pace:        1 + rng.IntN(25),
	}
	for _, slot := range p.slots() {
		w.placed[slot] = p.foundersOf(slot)
	}
	w.chooseFaults()
	w.busy = rng.IntN(4) == 0
	for n := range uint64(30+rng.IntN(130)) * (1 + p.groups) / 2 {
		w.write(n)
	}
	return p
}

// chooseFaults gives a run only some kinds of faults, but many faults of each kind.
func (w *planWriter) chooseFaults() {
	rng := w.rng
	w.beside = rng.IntN(5) == 0
	w.earlier = !w.beside && rng.IntN(6) == 0
	for _, kind := range eventKinds[3:] {
		chosen := rng.IntN(3) == 0
		switch kind {
		case eventStop, eventRenew:
			chosen = chosen && w.groups > 1
		case eventWipe, eventDamage:
			chosen = chosen && rng.IntN(3) == 0
		case eventForeign:
			chosen = w.beside
		case eventUpgrade:
			chosen = w.earlier
		}
		if chosen {
			w.faults = append(w.faults, kind)
		}
	}
	switch rng.IntN(16) {
	case 0, 1:
		w.faults = []string{eventKill, eventReplace, eventRemove} // with these, a member may restart after all others were replaced
	case 2:
		w.faults = []string{eventAdd, eventAdd, eventReplace, eventCut, eventWipe} // a cluster grows, and loses a founder
	}
	if rng.IntN(3) == 0 {
		w.at = 1 // faults hit the bootstrap
	}
}

type planWriter struct {
	*machinePlan
	rng    *rand.Rand
	hosts  uint64              // the number of hosts so far
	placed map[uint64][]uint64 // by machineGroup.slot: the hosts that have or had a member
	last   uint64              // the highest group id so far
	faults []string
	// busy: another group also writes to the logs of the hosts. This makes the logs long enough to
	// test that old log files are recycled.
	busy     bool
	at, pace int
}

func (w *planWriter) write(n uint64) {
	rng := w.rng
	w.at += rng.IntN(2 * w.pace)
	if w.rests && rng.IntN(12) == 0 {
		w.at += rng.IntN(600) // often long enough for a group to rest
	}
	slots := w.slots()
	e := machineEvent{at: w.at, what: eventDo, group: slots[rng.IntN(len(slots))]}
	placed := w.placed[e.group]
	e.member = placed[rng.IntN(len(placed))]
	e.other = placed[rng.IntN(len(placed))]
	switch roll := rng.IntN(100); {
	case roll < 12:
		e.what = eventRead
	case roll < 16:
		e.what = eventStale
	case roll < 40 && w.busy:
		e.what = eventFill
	case roll < 62 && len(w.faults) > 0:
		e.what = w.faults[rng.IntN(len(w.faults))]
	}
	if slices.Contains(ofHost, e.what) {
		e.group = 0
		e.member = 1 + rng.Uint64N(w.hosts)
		e.other = 1 + rng.Uint64N(w.hosts)
	}
	e.length = 1 + rng.IntN([]int{10, 100, 500}[rng.IntN(3)])
	switch e.what {
	case eventKill, eventHang:
		if rng.IntN(4) == 0 {
			e.length *= 5
		}
	case eventDo:
		e.other = n + 1
		if rng.IntN(8) > 0 {
			e.length = noTimeout
		}
	case eventPower:
		e.other = rng.Uint64N(12)
	case eventAdd, eventReplace:
		e.length = int(e.other)
		e.other = w.newHost(placed)
		if e.other == 0 {
			return
		}
		if !slices.Contains(placed, e.other) {
			w.placed[e.group] = append(placed, e.other)
		}
	case eventJoiners:
		e.other = slices.Max(placed) + 1
		e.length = min(2+rng.IntN(3), mostMachineHosts+1-int(e.other))
		if e.length == 0 {
			return
		}
		w.hosts = max(w.hosts, e.other+uint64(e.length)-1)
	case eventWipe, eventDamage:
		if rng.IntN(3) > 0 {
			return // few clusters would survive many of these
		}
	case eventStranger:
		e.other = 1 + rng.Uint64N(mostMachineHosts+1)
	case eventForeign:
		e.other = w.founders + 1
	case eventFill:
		e.length = 1000 + rng.IntN(50_000)
	case eventRenew:
		w.last++
		e.other, w.placed[e.group] = w.last, w.foundersOf(w.last)
	}
	w.events = append(w.events, e)
}

// newHost returns a host for a new member, or 0 if no host is free. Sometimes it deliberately
// returns an invalid host: one on which the group already has or had a member.
func (w *planWriter) newHost(placed []uint64) uint64 {
	if w.rng.IntN(8) == 0 {
		return placed[w.rng.IntN(len(placed))] // an invalid choice, to test that the group refuses it
	}
	var free []uint64
	for id := uint64(1); id <= min(w.hosts+1, mostMachineHosts); id++ {
		if !slices.Contains(placed, id) {
			free = append(free, id)
		}
	}
	if len(free) == 0 {
		return 0
	}
	id := free[w.rng.IntN(len(free))]
	w.hosts = max(w.hosts, id)
	return id
}

// workers returns the number of workers on each host. With a single group, a host has one worker.
func (p *machinePlan) workers() int { return 1 + int(min(p.groups-1, p.noise(9)%3)) }

// slots returns the numbers that events use to refer to groups: 1, 2 and so on. If the plan has a
// single group, its number is 0.
func (p *machinePlan) slots() []uint64 {
	if p.groups == 1 {
		return []uint64{0}
	}
	var slots []uint64
	for id := range p.groups {
		slots = append(slots, id+1)
	}
	return slots
}

// foundersOf returns the hosts on which a group begins.
func (p *machinePlan) foundersOf(group uint64) (hosts []uint64) {
	const trialFounders, skipOneIn, skipSalt = 3, 4, 7
	for id := uint64(1); id <= p.founders; id++ {
		required := group == 0 || p.trials && id <= trialFounders
		if required || p.noise(group, id, skipSalt)%skipOneIn > 0 {
			hosts = append(hosts, id)
		}
	}
	if len(hosts) == 0 {
		return []uint64{1 + group%p.founders}
	}
	return hosts
}

// noTimeout is a number of steps that no run reaches. It serves as an endless wait.
const noTimeout = 1_000_000

// text formats the plan for parsePlan. After each eventDo, it adds command(n) as a comment, where n
// is the number of the event's command.
func (p *machinePlan) text(command func(n uint64) string) string {
	var b strings.Builder
	fmt.Fprintf(&b, "seed %d, %d members, snapshots after %d bytes", p.seed, p.founders, p.snapshotBytes)
	mention := func(applies bool, text string) {
		if applies {
			b.WriteString(text)
		}
	}
	mention(p.groups > 1, fmt.Sprintf(groupsSign, p.groups))
	mention(p.rests, restsSign)
	mention(p.peers, peersSign)
	mention(p.trials, trialsSign)
	mention(p.rounds, aimedTrialsSign)
	mention(p.nonVoter > 0, fmt.Sprintf(nonVoterSign+"%d", p.nonVoter))
	mention(p.beside, besideSign)
	mention(p.earlier, earlierSign)
	mention(p.unnamed, unnamedSign)
	mention(p.slowReads, slowReadsSign)
	mention(p.onRequest, onRequestSign)
	mention(p.brief, briefSign)
	mention(p.supervised, supervisedSign)
	mention(p.resumes, resumesSign)
	mention(p.lastSnapshots, lastSnapshotsSign)
	mention(p.mostTaken > 0, fmt.Sprintf(takenSign+"%d bytes", p.mostTaken))
	mention(p.verifyTicks > 0, fmt.Sprintf(verifySign+"%d ticks", p.verifyTicks))
	b.WriteByte('\n')
	for _, e := range p.events {
		fmt.Fprintf(&b, "%d %s %d %d %d", e.at, e.what, e.member, e.other, e.length)
		mention(e.group != 0, fmt.Sprintf(groupSign+"%d", e.group))
		mention(e.aim.moment != "", aimSign+e.aim.String())
		if e.what == eventDo || e.what == eventDecide {
			fmt.Fprintf(&b, commentSign+" %s", strings.NewReplacer("\n", " ", "`", "'").Replace(command(e.other)))
		}
		b.WriteByte('\n')
	}
	return b.String()
}

const (
	commentSign = " #"
	groupSign   = " group "
	groupsSign  = ", %d groups"
	restsSign   = ", idle groups rest"
	besideSign  = ", beside another cluster"
	verifySign  = ", verified every "
	earlierSign = ", from an earlier version"
	unnamedSign = ", without an id"

	supervisedSign = ", supervised"
	slowReadsSign  = ", slow reads"
	takenSign      = ", corrupt members take "

	resumesSign       = ", corrupt members resume"
	lastSnapshotsSign = ", with snapshots at the end"
)

func parsePlan(text string) (*machinePlan, error) {
	lines := strings.Split(strings.TrimSpace(text), "\n")
	p := &machinePlan{
		groups:  1,
		peers:   strings.Contains(lines[0], peersSign),
		trials:  strings.Contains(lines[0], trialsSign),
		unnamed: strings.Contains(lines[0], unnamedSign),
	}
	if _, err := fmt.Sscanf(lines[0], "seed %d, %d members, snapshots after %d bytes", &p.seed, &p.founders, &p.snapshotBytes); err != nil {
		return nil, fmt.Errorf("rafttest: Machine.Schedule has the invalid first line %q (copy the schedule unchanged from a failure): %w",
			lines[0], err)
	}
	p.rests = strings.Contains(lines[0], restsSign)
	p.slowReads = strings.Contains(lines[0], slowReadsSign)
	p.onRequest = strings.Contains(lines[0], onRequestSign)
	p.supervised = strings.Contains(lines[0], supervisedSign)
	p.resumes = strings.Contains(lines[0], resumesSign)
	p.lastSnapshots = strings.Contains(lines[0], lastSnapshotsSign)
	p.brief = strings.Contains(lines[0], briefSign)
	p.rounds = strings.Contains(lines[0], aimedTrialsSign)
	p.beside = strings.Contains(lines[0], besideSign)
	p.earlier = strings.Contains(lines[0], earlierSign)
	if _, rest, found := strings.Cut(lines[0], " bytes"); found {
		_, _ = fmt.Sscanf(rest, groupsSign, &p.groups) // the number of groups is optional, and defaults to 1
	}
	if _, rest, found := strings.Cut(lines[0], verifySign); found {
		if _, err := fmt.Sscan(rest, &p.verifyTicks); err != nil {
			return nil, fmt.Errorf("rafttest: Machine.Schedule has an invalid verification interval in its first line %q (copy the schedule unchanged "+
				"from a failure): %w", lines[0], err)
		}
	}
	if _, rest, found := strings.Cut(lines[0], nonVoterSign); found {
		if _, err := fmt.Sscanf(rest, "%d", &p.nonVoter); err != nil {
			return nil, fmt.Errorf("rafttest: Machine.Schedule has an invalid non-voter in its first line %q (copy the schedule unchanged from a failure): %w", lines[0], err)
		}
	}
	if _, rest, found := strings.Cut(lines[0], takenSign); found {
		if _, err := fmt.Sscan(rest, &p.mostTaken); err != nil {
			return nil, fmt.Errorf("rafttest: Machine.Schedule has an invalid log limit in its first line %q (copy the schedule unchanged from a failure): %w", lines[0], err)
		}
	}
	for _, line := range lines[1:] {
		var e machineEvent
		event, _, _ := strings.Cut(line, commentSign)
		event, aimText, aimed := strings.Cut(event, aimSign)
		event, group, named := strings.Cut(strings.TrimSpace(event), groupSign)
		_, err := fmt.Sscanf(event, "%d %s %d %d %d", &e.at, &e.what, &e.member, &e.other, &e.length)
		if err == nil && named {
			e.group, err = strconv.ParseUint(group, 10, 64)
		}
		if err == nil && aimed {
			e.aim, err = parseAim(aimText)
		}
		if err != nil {
			return nil, fmt.Errorf("rafttest: Machine.Schedule has the invalid line %q (copy the schedule unchanged from a failure): %w",
				line, err)
		}
		if known := slices.Concat(eventKinds, []string{eventFlaky, eventRetire}, programKinds, imageKinds, aliasKinds, rotKinds, loadKinds, nameKinds, volumeKinds, lastingKinds, trialKinds, aimedTrialKinds); !slices.Contains(known, e.what) {
			return nil, fmt.Errorf("rafttest: Machine.Schedule has the unknown event %q (copy the schedule unchanged from a failure); the known events are %v", e.what, known)
		}
		p.events = append(p.events, e)
	}
	return p, nil
}

// lossless reports whether the plan's faults only cause delays. If so, every client must get a result.
func (p *machinePlan) lossless() bool {
	return !p.earlier &&
		!p.trials &&
		!p.has(eventKill, eventPower, eventAdd, eventReplace, eventRemove, eventMove, eventFull, eventStop, eventRenew, eventWipe, eventDamage, eventForeign,
			eventObserver, eventDemote, eventPromote, eventImage, eventLate, eventShift, eventMislist)
}

// has reports whether the plan has an event of one of these kinds.
func (p *machinePlan) has(kinds ...string) bool {
	return slices.ContainsFunc(p.events, func(e machineEvent) bool { return slices.Contains(kinds, e.what) })
}

// versionOf returns the version with which a host begins.
func (p *machinePlan) versionOf(host uint64) simhost.Version {
	if p.noise(host, 12)%8 == 0 {
		return simhost.Later
	}
	return simhost.Current
}

// noise returns a pseudo-random number that depends only on the seed and the arguments.
func (p *machinePlan) noise(of ...uint64) uint64 {
	x := p.seed
	for _, v := range of {
		x = (x ^ v) + 0x9e3779b97f4a7c15
		x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
		x = (x ^ x>>27) * 0x94d049bb133111eb
		x ^= x >> 31
	}
	return x
}
