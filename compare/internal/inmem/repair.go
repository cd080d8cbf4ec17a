package inmem

import (
	"fmt"
	"slices"

	"github.com/raft/raft/compare/internal/measure"
)

const repairGroup = "Repair: one of three members gets the log of the leader"

// tail is the number of entries that a member lacks, or that conflict with the leader's.
const tail = 100_000

const (
	duration   = "duration"
	messages   = "messages"
	roundTrips = "round trips to find where the logs part"
)

// Repair measures how a leader repairs a follower's log that is too short or has conflicts.
func Repair(scale measure.Scale) []measure.Case {
	entries := scale.Batches(tail, 100)
	name := func(what string) string { return measure.Number(entries) + " entries " + what }
	return []measure.Case{
		{
			Group: repairGroup, Name: name("behind"),
			Sides: sides(options{members: 3}, func(g *group) (measure.Sample, error) { return catchUp(g, entries) }),
		},
		{
			Group: repairGroup, Name: name("differ, of one term"),
			Sides: repairSides(entries, 1),
		},
		{
			Group: repairGroup, Name: name("differ, of 100 terms"),
			Sides: repairSides(entries, 100),
		},
	}
}

func catchUp(g *group, entries int) (measure.Sample, error) {
	g.cut = 3
	if err := commitAll(g, measure.Payloads(entries, 64), 100); err != nil {
		return measure.Sample{}, err
	}
	return reconnect(g, entries)
}

// history lists the terms of a log's entries, from index 2 on. An empty snapshot has index 1.
type history []uint64

// prefix is the number of entries that all logs have in common. It is also the commit index.
const prefix = 100

// histories returns the logs of three members. After the common prefix, member 3 has only even
// terms, and members 1 and 2 have only odd ones. So the logs conflict at every later index.
func histories(entries, terms int) []history {
	leader := history(slices.Repeat([]uint64{1}, prefix))
	follower := slices.Clone(leader)
	for i := range entries {
		term := uint64(2 + 2*(i*terms/entries))
		follower = append(follower, term)
		leader = append(leader, term+1)
	}
	return []history{leader, leader, follower}
}

func repairSides(entries, terms int) []measure.Side {
	return sidesOf(func(lib library) (measure.Sample, error) {
		g := &group{cut: 3}
		for i, log := range histories(entries, terms) {
			m, err := lib.restart(g, uint64(i+1), log)
			if err != nil {
				return measure.Sample{}, err
			}
			g.members = append(g.members, m)
		}
		if err := g.elect(); err != nil {
			return measure.Sample{}, err
		}
		return reconnect(g, prefix+entries)
	})
}

// reconnect ends the isolation of member 3, and measures the repair of its log. At the end, all
// members must have applied the given number of entries.
func reconnect(g *group, entries int) (measure.Sample, error) {
	g.cut = 0
	sent, rejected := g.sent, g.rejected
	leader, follower := g.members[0].done(), g.members[2].done()
	cost, err := measure.Cost(1, func() error {
		for range 10 {
			g.members[0].Tick()
			if err := g.settle(); err != nil {
				return err
			}
			if follower.applied == leader.applied {
				return nil
			}
		}
		return fmt.Errorf("after ten heartbeats member 3 has applied %+v, not %+v", follower.applied, leader.applied)
	})
	if err != nil {
		return measure.Sample{}, err
	}
	work, err := g.agreed()
	if err == nil && work.Done != uint64(entries) {
		err = fmt.Errorf("%d of %d entries were applied", work.Done, entries)
	}
	return measure.Sample{Work: work, Figures: []measure.Figure{
		{Name: duration, Unit: "ms", Value: cost[0].Value / 1e6},
		{Name: messages, Value: float64(g.sent - sent)},
		{Name: roundTrips, Value: float64(g.rejected - rejected + 1)},
	}}, err
}
