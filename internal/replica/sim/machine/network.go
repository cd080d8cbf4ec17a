package machine

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/raft/raft/internal/replica/sim/simhost"
)

// address returns an address of a host. All ports from machineHost.port on lead to that host.
func (r *machineRun) address(host uint64, port int) string {
	return fmt.Sprintf("%s-%d:%d", r.name, host, port)
}

func portOf(address string) int {
	_, text, _ := strings.Cut(address, ":")
	port, _ := strconv.Atoi(text)
	return port
}

// reach returns the running host that h reaches at an address, or nil.
func (r *machineRun) reach(h *machineHost, address string) *machineHost {
	if r.resolve != nil {
		return r.resolve(h, address)
	}
	name, rest, _ := strings.Cut(strings.TrimPrefix(address, aliasPrefix), "-")
	number, _, _ := strings.Cut(rest, ":")
	id, _ := strconv.ParseUint(number, 10, 64) // 0 for the address of a stranger
	site := r
	if name != r.name {
		site = r.beside
	}
	if site != nil && site.reused == id {
		site = site.beside
	}
	if site == nil {
		return nil
	}
	if site == r && r.isCut(h.id, id) {
		return nil
	}
	if to := site.host(id); to != nil && to.isUp() && portOf(address) >= to.port && to.hasName(address) {
		return to
	}
	return nil
}

// isUp reports whether the host runs and has power.
func (h *machineHost) isUp() bool { return h.sim != nil && !h.off }

// relocate restarts a host at a new port, and closes its former ones. It does not wait until the log
// has the new address, so the others must learn it from the greetings of the host. That needs stored
// directory ids, and one side that has stayed: so only one founder moves, in a cluster that gets no new members.
func (r *machineRun) relocate(g *machineGroup, id uint64, down int) {
	h := r.host(id)
	if h == nil || h.sim == nil || !h.single {
		return
	}
	getsNewMembers := r.plan.has(eventAdd, eventReplace, eventObserver, eventJoiners, eventWipe, eventDamage)
	if r.plan.unnamed || r.plan.beside || getsNewMembers {
		return
	}
	oneHasMoved := slices.ContainsFunc(r.hosts, func(h *machineHost) bool { return h.port > 1 })
	stillBootstrapping := slices.ContainsFunc(g.members, func(m *machineMember) bool { return !m.begun })
	if oneHasMoved || stillBootstrapping {
		return
	}
	h.port = r.now
	r.crash(h, false, down)
}

// A machineLink holds the frames on their way from one host to another. Each lane keeps
// the order of its frames.
type machineLink struct {
	from  *machineHost
	lanes [simhost.Lanes][]delivery
}

type delivery struct {
	due int
	simhost.Frames
}

// backlog returns the steps until all present frames are due.
func (l *machineLink) backlog(now int) (steps int) {
	for _, lane := range l.lanes {
		if n := len(lane); n > 0 {
			steps = max(steps, lane[n-1].due-now)
		}
	}
	return steps
}

func (h *machineHost) linkFrom(from *machineHost) *machineLink {
	for _, link := range h.incoming {
		if link.from == from {
			return link
		}
	}
	h.incoming = append(h.incoming, &machineLink{from: from})
	return h.incoming[len(h.incoming)-1]
}

// breakConnections drops all frames on their way between two hosts. It tells the hosts that frames
// may be lost.
func (r *machineRun) breakConnections(a, b *machineHost) {
	for _, pair := range [][2]*machineHost{{a, b}, {b, a}} {
		pair[0].linkFrom(pair[1]).lanes = [simhost.Lanes][]delivery{}
		if pair[0].sim != nil && a != b {
			pair[0].sim.Lost(pair[1].id)
			pair[0].active = true
		}
	}
}

// seemsGone usually lets a host conclude that the process of another one has ended.
func (r *machineRun) seemsGone(gone, to *machineHost) {
	if to.sim != nil && r.plan.noise(uint64(r.now), to.id, 40)%4 > 0 {
		to.sim.Rejected(gone.id)
	}
}

// isCut reports whether host a cannot connect to host b.
func (r *machineRun) isCut(a, b uint64) bool {
	return r.now < r.cut[[2]uint64{min(a, b), max(a, b)}] || r.isBarred(a, b)
}

func (r *machineRun) send(h *machineHost, frames []simhost.Frames) {
	for _, f := range frames {
		to := r.reach(h, f.Address)
		if to == nil {
			continue // the host has lost its power while it answered a greeting
		}
		lane := &to.linkFrom(h).lanes[f.Lane]
		due := to.run.now + 1 + int(r.plan.noise(uint64(r.now), h.id, f.To)%3) + r.distance(h, to)
		if r.now < h.lagUntil {
			due += int(r.plan.noise(uint64(r.now), h.id, f.To, 1) % 100)
		}
		if n := len(*lane); n > 0 {
			due = max(due, (*lane)[n-1].due)
		}
		*lane = append(*lane, delivery{due: due, Frames: f})
	}
}

func (r *machineRun) deliver(h *machineHost) error {
	for _, link := range h.incoming {
		for i := range link.lanes {
			lane := &link.lanes[i]
			for len(*lane) > 0 && (*lane)[0].due <= r.now {
				if i != simhost.ControlLane && dropsLarge(link.from, h) {
					break
				}
				next := (*lane)[0]
				if err := h.sim.Receive(next.Connection, next.Bytes); err != nil {
					return err
				}
				*lane = (*lane)[1:]
				h.active = true
			}
		}
	}
	return nil
}
