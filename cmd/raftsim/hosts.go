package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strconv"
	"time"

	"github.com/raft/raft/internal/replica/sim/replicasim"
	"github.com/raft/raft/internal/replica/sim/simhost"
	"github.com/raft/raft/raftlog/memfs"
)

const hostsHelp = `raftsim hosts runs the code of package replica on many simulated hosts with many idle
groups of three members, stops one host, and says how long its groups had no leader
and what that cost the other hosts. 1,000 hosts with 100,000 groups take 6 GB and some
minutes.

  raftsim hosts -hosts 100 -groups 10000
  raftsim hosts -hosts 1000 -groups 100000 -near 20

  -hosts N       hosts                                          (100)
  -groups N      groups                                         (10000)
  -near N        a host shares groups with the next N hosts only, and with as many
                 before it; 0 for any                           (0)
  -seed N        seed for group placement                       (1)
`

// roundsPerTick is the number of message deliveries in a tick of 50 ms. So a message takes 5 ms.
const roundsPerTick = 10

// fleet is a simulation of many hosts.
type fleet struct {
	hosts  []*fleetHost // host id is at index id-1
	groups []fleetGroup
	// frames[i] counts the packets that hosts[i] has sent in this tick. A packet holds one or more
	// messages.
	frames []int
}

type fleetHost struct {
	sim     *simhost.Host // nil if it is stopped
	members []*simhost.Member
	inbox   []simhost.Frames
}

// fleetGroup is a group and the hosts of its members.
type fleetGroup struct {
	on      [3]uint64
	members [3]*simhost.Member
}

// nothing is a state machine without state.
type nothing struct{}

func (nothing) Apply(struct{}) struct{} { return struct{}{} }
func (nothing) Snapshot() (func(io.Writer) error, error) {
	return func(io.Writer) error { return nil }, nil
}
func (nothing) Restore(io.Reader) error { return nil }

func hostsCommand(ctx context.Context, args []string, std streams) (int, error) {
	set := newFlags("hosts", hostsHelp, std)
	var hosts, groups, near int
	var seed uint64
	countVar(set, &hosts, "hosts", 100)
	countVar(set, &groups, "groups", 10_000)
	countVar(set, &near, "near", 0)
	numberVar(set, &seed, "seed", 1)
	if err := parseFlags(set, args); err != nil {
		return 0, err
	}
	switch {
	case hosts < 4:
		return 0, errors.New("-hosts must be 4 or more")
	case groups < 1:
		return 0, errors.New("-groups must be 1 or more")
	case near != 0 && near < 2:
		return 0, errors.New("-near must be 0, or 2 or more: a group has three members")
	}
	random := rand.New(rand.NewPCG(seed, 0))
	f, err := newFleet(hosts)
	if err != nil {
		return 0, err
	}
	for i := range groups {
		if err := f.start(uint64(i)+1, place(random, hosts, near), random); err != nil {
			return 0, err
		}
		if i%100 == 99 || i == groups-1 { // tick after every 100 groups, to spread out their elections
			if err := f.tick(ctx); err != nil {
				return 0, err
			}
		}
		if i%10_000 == 9_999 {
			std.complainf("raftsim: %d of %d groups have started\n", i+1, groups)
		}
	}
	std.complainf("raftsim: waiting until all groups have leaders and are idle\n")
	if _, err := f.until(ctx, f.calm); err != nil {
		return 0, err
	}
	calm := slices.Max(f.frames)
	led := f.led(1)
	f.hosts[0].sim = nil
	busiest := 0
	ticks, err := f.until(ctx, func() bool {
		busiest = max(busiest, slices.Max(f.frames))
		return f.led(0) == 0
	})
	if err != nil {
		return 0, err
	}
	const tick = 50 * time.Millisecond // the default of replica.Config
	std.sayf("%d hosts, %d groups of 3 members: a host has members of %d groups and shares them with up to %d other hosts\n",
		hosts, groups, 3*groups/hosts, f.neighbours())
	std.sayf("a host with idle groups sends up to %d packets of messages a tick\n", calm)
	std.sayf("host 1 stopped, which led %d groups: all had another leader after %v\n", led, time.Duration(ticks)*tick)
	std.sayf("meanwhile, another host sent up to %d packets a tick\n", busiest)
	return exitPass, nil
}

// place chooses three hosts for a group.
func place(random *rand.Rand, hosts, near int) (on [3]uint64) {
	first := random.IntN(hosts)
	reach := hosts - 1
	if near != 0 {
		reach = min(near, reach)
	}
	second := random.IntN(reach)
	third := random.IntN(reach - 1)
	if third >= second {
		third++
	}
	return [3]uint64{uint64(first) + 1, uint64((first+second+1)%hosts) + 1, uint64((first+third+1)%hosts) + 1}
}

func newFleet(hosts int) (*fleet, error) {
	machines, err := replicasim.New[nothing, struct{}, struct{}](func(string) nothing { return nothing{} })
	if err != nil {
		return nil, err
	}
	f := &fleet{frames: make([]int, hosts)}
	for i := range hosts {
		sim, err := simhost.Open(machines, simhost.Options{
			ID: uint64(i) + 1, DirID: fleetAddress(uint64(i) + 1), Address: fleetAddress(uint64(i) + 1), Dial: f.dial,
			FS: memfs.New(), Many: true, Rests: true, Neighbour: &simhost.Neighbour{First: 1},
		})
		if err != nil {
			return nil, err
		}
		f.hosts = append(f.hosts, &fleetHost{sim: sim})
	}
	return f, nil
}

func fleetAddress(host uint64) string { return strconv.FormatUint(host, 10) }

func (f *fleet) dial(address string) *simhost.Host {
	id, _ := strconv.Atoi(address) // made by fleetAddress
	return f.hosts[id-1].sim
}

func (f *fleet) start(id uint64, on [3]uint64, random *rand.Rand) error {
	g := fleetGroup{on: on}
	addresses := map[uint64]string{}
	for _, host := range on {
		addresses[host] = fleetAddress(host)
	}
	for i, host := range on {
		h := f.hosts[host-1]
		m, err := h.sim.Start(simhost.MemberOptions{Group: id, Members: addresses, Random: rand.New(rand.NewPCG(random.Uint64(), id))})
		if err != nil {
			return err
		}
		g.members[i] = m
		h.members = append(h.members, m)
	}
	f.groups = append(f.groups, g)
	return nil
}

// tick simulates one tick on all hosts, and delivers their messages.
func (f *fleet) tick(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	clear(f.frames)
	for _, h := range f.hosts {
		if h.sim != nil {
			h.sim.Tick()
		}
	}
	for range roundsPerTick {
		for i, h := range f.hosts {
			if h.sim == nil {
				continue
			}
			if err := f.handle(uint64(i)+1, h); err != nil {
				return err
			}
		}
	}
	return nil
}

func (f *fleet) handle(id uint64, h *fleetHost) error {
	for _, frames := range h.inbox {
		if err := h.sim.Receive(frames.Connection, frames.Bytes); err != nil {
			return err
		}
	}
	h.inbox = h.inbox[:0]
	for _, frames := range h.sim.Step() {
		f.frames[id-1]++
		if to := f.hosts[frames.To-1]; to.sim != nil {
			frames.Bytes = slices.Clone(frames.Bytes)
			to.inbox = append(to.inbox, frames)
		}
	}
	if h.sim.BeginWrite() {
		if err := h.sim.EndWrite(time.Millisecond); err != nil {
			return err
		}
	}
	for _, m := range h.members {
		if m.Jobs(simhost.Apply) > 0 {
			if err := m.Run(simhost.Apply); err != nil {
				return err
			}
		}
	}
	return nil
}

// mostTicks is the largest number of ticks that the simulation waits for a condition.
const mostTicks = 10_000

// until simulates ticks until done returns true, and returns their number.
func (f *fleet) until(ctx context.Context, done func() bool) (int, error) {
	for ticks := range mostTicks {
		if done() {
			return ticks, nil
		}
		if err := f.tick(ctx); err != nil {
			return 0, err
		}
	}
	return 0, fmt.Errorf("after %d ticks, %d groups have no leader", mostTicks, f.led(0))
}

// calm reports whether all groups have a leader and rest, that is, send no heartbeats.
func (f *fleet) calm() bool {
	for i := range f.groups {
		for _, m := range f.groups[i].members {
			if v := m.View(); v.Lead == 0 || !v.Resting {
				return false
			}
		}
	}
	return true
}

// led returns how many groups the host with id by leads. If by is 0, it returns how many groups
// have no running leader.
func (f *fleet) led(by uint64) (n int) {
	for i := range f.groups {
		if f.leader(&f.groups[i]) == by {
			n++
		}
	}
	return n
}

func (f *fleet) leader(g *fleetGroup) uint64 {
	for i, host := range g.on {
		if f.hosts[host-1].sim != nil && g.members[i].View().Lead == host {
			return host
		}
	}
	return 0
}

// neighbours returns the largest number of other hosts with which one host shares groups.
func (f *fleet) neighbours() int {
	share := map[[2]uint64]bool{}
	neighbours := make([]int, len(f.hosts))
	for _, g := range f.groups {
		for _, a := range g.on {
			for _, b := range g.on {
				if pair := [2]uint64{a, b}; a != b && !share[pair] {
					share[pair] = true
					neighbours[a-1]++
				}
			}
		}
	}
	return slices.Max(neighbours)
}
