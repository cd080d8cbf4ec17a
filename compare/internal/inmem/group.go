package inmem

import (
	"fmt"
	"slices"

	"github.com/raft/raft/compare/internal/measure"
)

// group is a cluster in memory. The first member leads.
type group struct {
	members []member
}

// member is a group member, run by one of the libraries. Its exported methods are a RawNode's.
type member interface {
	Campaign() error
	Propose(data []byte) error
	Tick()
	HasReady() bool
	handle() error
	leads() bool
	step(message any) error
	// compact removes the applied entries from the log.
	compact() error
	done() *results
	// parts returns the library's own objects for the member and its storage.
	parts() (node, disk any)
}

type results struct {
	applied measure.Work
}

func (r *results) done() *results { return r }

// options are the settings of a group that differ between measurements.
type options struct {
	members                       int
	electionTicks, heartbeatTicks int
}

type library struct {
	name string
	// start starts a member of a new group.
	start func(g *group, id uint64, o options) (member, error)
}

var libraries = []library{
	{Ours, startOurs},
	{Etcd, startEtcd},
}

// open starts a group, and makes the first member the leader.
func (lib library) open(o options) (*group, error) {
	g := &group{}
	for id := range uint64(o.members) {
		m, err := lib.start(g, id+1, o)
		if err != nil {
			return nil, err
		}
		g.members = append(g.members, m)
	}
	return g, g.elect()
}

// elect makes the first member the leader.
func (g *group) elect() error {
	if err := g.settle(); err != nil {
		return err
	}
	if err := g.members[0].Campaign(); err != nil {
		return err
	}
	if err := g.settle(); err != nil {
		return err
	}
	if !g.members[0].leads() {
		return fmt.Errorf("member 1 does not lead after its campaign")
	}
	return nil
}

// settle delivers messages until there are none left.
func (g *group) settle() error {
	for moved := true; moved; {
		moved = false
		for _, m := range g.members {
			for m.HasReady() {
				moved = true
				if err := m.handle(); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

func (g *group) compact() error {
	for _, m := range g.members {
		if err := m.compact(); err != nil {
			return err
		}
	}
	return nil
}

// agreed returns the work that all members have applied. It fails if they applied different work.
func (g *group) agreed() (measure.Work, error) {
	first := g.members[0].done().applied
	for i, m := range g.members {
		if w := m.done().applied; w != first {
			return w, fmt.Errorf("member %d has applied %+v, member 1 %+v", i+1, w, first)
		}
	}
	return first, nil
}

// sides returns a Side for each of the usual libraries, and for each of the given additional ones.
// A Side starts a group, and passes it to the function run.
func sides(o options, run func(*group) (measure.Sample, error), more ...library) []measure.Side {
	return sidesOf(func(lib library) (measure.Sample, error) {
		g, err := lib.open(o)
		if err != nil {
			return measure.Sample{}, err
		}
		return run(g)
	}, more...)
}

// sidesOf is like sides, but the function run must start the group itself.
func sidesOf(run func(library) (measure.Sample, error), more ...library) (res []measure.Side) {
	for _, lib := range slices.Concat(libraries, more) {
		res = append(res, measure.Side{Library: lib.name, Run: func() (measure.Sample, error) { return run(lib) }})
	}
	return res
}
