package inmem

import (
	"errors"
	"runtime"

	"github.com/raft/raft/compare/internal/measure"
)

const idleGroup = "Idle: three members with nothing to do"

// never is a number of ticks that no measurement reaches, as long as measure.Scale is at most 60.
const never = 1 << 28

// Idle measures the cost of idle members.
func Idle(scale measure.Scale) []measure.Case {
	quiet := options{members: 3, electionTicks: 2 * never, heartbeatTicks: never}
	ticks := scale.Of(4_000_000)
	rounds := scale.Of(100_000)
	groups := scale.Of(2_000)
	return []measure.Case{
		{
			Group: idleGroup, Name: "memory of one member, of " + measure.Number(groups) + " groups",
			Sides:     sidesOf(func(lib library) (measure.Sample, error) { return lib.memory(groups) }),
			Headlines: []measure.Headline{{Figure: memberBytes, Text: "memory of an idle `RawNode`, without its storage"}},
		},
		{
			Group: idleGroup, Name: "tick of a leader, no heartbeat due",
			Sides:     sides(quiet, func(g *group) (measure.Sample, error) { return tick(g, ticks, false) }),
			Headlines: []measure.Headline{{Figure: measure.Time, Text: "… tick of a leader without a heartbeat to send"}},
		},
		{
			Group: idleGroup, Name: "round of heartbeats",
			Sides:     sides(options{members: 3}, func(g *group) (measure.Sample, error) { return tick(g, rounds, true) }),
			Headlines: []measure.Headline{{Figure: measure.Time, Text: "… round of heartbeats, which each tick begins by default"}},
		},
	}
}

// tick measures n ticks of the leader. If the parameter settle is set, it also measures the messages
// that the ticks cause.
func tick(g *group, n int, settle bool) (measure.Sample, error) {
	m := g.members[0]
	figures, err := measure.Cost(n, func() error {
		for range n {
			m.Tick()
			if !settle {
				continue
			}
			if err := g.settle(); err != nil {
				return err
			}
		}
		return nil
	})
	return measure.Sample{Work: measure.Work{Done: uint64(n)}, Figures: figures}, err
}

const (
	memberBytes  = "memory without storage"
	storageBytes = "memory of MemoryStorage"
	wholeBytes   = "memory with MemoryStorage"
)

// idleTicks is the number of ticks for which a group is idle before its memory is measured. In a
// real program, that many ticks take a few seconds.
const idleTicks = 70

func restOn(g *group) error {
	for range idleTicks {
		for _, m := range g.members {
			m.Tick()
		}
		if err := g.settle(); err != nil {
			return err
		}
	}
	return nil
}

// memory measures the heap that members and their storages use. Then it frees the members, and
// measures the storages alone.
func (lib library) memory(groups int) (measure.Sample, error) {
	members := make([]any, 0, 3*groups)
	disks := make([]any, 0, 3*groups)
	empty := measure.Heap()
	for range groups {
		g, err := lib.open(options{members: 3})
		if err != nil {
			return measure.Sample{}, err
		}
		if err := errors.Join(commitAll(g, measure.Payloads(4, 64), 1), g.compact(), restOn(g)); err != nil {
			return measure.Sample{}, err
		}
		for _, m := range g.members {
			node, disk := m.parts()
			members, disks = append(members, node), append(disks, disk)
		}
	}
	full := measure.Heap()
	n := float64(len(members))
	clear(members)
	storages := measure.Heap()
	runtime.KeepAlive(members)
	runtime.KeepAlive(disks)
	return measure.Sample{
		Work: measure.Work{Done: uint64(n)},
		Figures: []measure.Figure{
			{Name: memberBytes, Unit: "B", Value: (float64(full) - float64(storages)) / n},
			{Name: storageBytes, Unit: "B", Value: (float64(storages) - float64(empty)) / n},
			{Name: wholeBytes, Unit: "B", Value: (float64(full) - float64(empty)) / n},
		},
	}, nil
}
