package durable

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/raft/raft/compare/internal/load"
	"github.com/raft/raft/compare/internal/measure"
)

// manyGroups are the numbers of groups in the cases with idle, killed or restarted hosts.
// Dragonboat cannot run 10,000 groups.
var manyGroups = []int{1_000, 10_000}

// Groups measures three hosts with many groups: writes of 256 bytes, idle groups, and a host that
// is killed or restarted. The hosts keep their files below dir. If separate is true, each
// measurement has a process of its own.
func Groups(dir string, separate bool) func(measure.Scale) []measure.Case {
	return func(scale measure.Scale) (cases []measure.Case) {
		for _, w := range []struct {
			groups, clients, writes int
			goal                    measure.Goal
		}{
			{64, 64, 50_000, measure.Goal{Against: Dragonboat, Ratio: 4}},
			{64, 512, 150_000, measure.Goal{Against: Dragonboat, Ratio: 4}},
			{512, 64, 50_000, measure.Goal{Against: Dragonboat, Ratio: 5}},
			{512, 512, 150_000, measure.Goal{Against: Dragonboat, Ratio: 5}},
			{4096, 512, 150_000, measure.Goal{AtLeast: 40_000}},
		} {
			w.goal.Figure = measure.Throughput
			warmUp, writes := scale.Of(warmUpWrites), max(scale.Of(w.writes), 8)
			cases = append(cases, groupCase(dir, "Groups: a write of 256 B, 3 hosts on loopback, synced", w.groups,
				fmt.Sprintf("%d clients", w.clients), []measure.Goal{w.goal},
				func(lib hostLibrary, dir string) (measure.Sample, error) {
					return lib.writes(dir, w.groups, w.clients, warmUp, writes)
				}))
		}
		for _, most := range manyGroups {
			groups := max(scale.Of(most), members)
			add := func(name string, goals []measure.Goal, run func(lib hostLibrary, dir string) (measure.Sample, error)) {
				if most < slices.Max(manyGroups) {
					goals = nil
				}
				cases = append(cases, groupCase(dir, "Groups: 3 hosts with many groups", groups, name, goals, run))
			}
			add("idle", []measure.Goal{{Figure: idleTime, AtMost: 20}, {Figure: idleMemory, AtMost: 5 << 10}},
				func(lib hostLibrary, dir string) (measure.Sample, error) { return lib.idle(dir, groups, scale) })
			add("a host is killed", []measure.Goal{{Figure: allLed, AtMost: 2_000}},
				func(lib hostLibrary, dir string) (measure.Sample, error) { return lib.killed(dir, groups, scale) })
			add("a host restarts", []measure.Goal{{Figure: allServed, AtMost: 10_000}},
				func(lib hostLibrary, dir string) (measure.Sample, error) { return lib.restarted(dir, groups) })
		}
		if separate {
			for _, c := range cases {
				for i := range c.Sides {
					side := &c.Sides[i]
					side.Run = apart(groupSide{Scale: scale, Table: c.Group, Case: c.Name, Library: side.Library, Parent: dir})
				}
			}
		}
		return cases
	}
}

// groupCase returns a measure.Case for the libraries that can run this number of groups.
func groupCase(
	dir, table string, groups int, name string, goals []measure.Goal, run func(lib hostLibrary, dir string) (measure.Sample, error),
) measure.Case {
	c := measure.Case{Group: table, Name: measure.Number(groups) + " groups, " + name, Goals: goals}
	for _, lib := range hostLibraries {
		if groups > lib.most {
			continue
		}
		side := measure.OnDisk(lib.name, dir, func(dir string) (measure.Sample, error) { return run(lib, dir) })
		side.MayFail = lib.name != Ours
		c.Sides = append(c.Sides, side)
	}
	return c
}

// GroupSettings describes the settings of the libraries for many groups.
func GroupSettings() string {
	return "Groups: package replica with Quiesce; dragonboat with GetSmallMemLogDBConfig, one shard instead of 16, " +
		"pre-vote and check-quorum, heartbeats as often as those of package replica, Quiesce for idle groups, and at most 1,000 groups: " +
		"with 4,096, it took more than 22 GB of memory and had not finished after four minutes"
}

// writes measures writes by clients to several groups. Successive writes go to different groups.
func (lib hostLibrary) writes(dir string, groups, clients, warmUp, writes int) (measure.Sample, error) {
	var led measure.Figure
	sample, err := library{lib.name, func(dir string, counters []*load.Counter) (cluster, error) {
		h, err := lib.startHosts(dir, counters, hostConfig{Groups: groups})
		if err != nil {
			return nil, err
		}
		led = h.mostLed()
		return h, nil
	}}.run(dir, clients, warmUp, writes)
	sample.Figures = append(sample.Figures, led)
	return sample, err
}

const (
	idleTime   = "processor time a second, all hosts"
	idleMemory = "memory of a member"
	allLed     = "until all groups have a leader again"
	allServed  = "until all groups serve again"
)

// The method with starts a cluster of hosts, and writes one value to each group. Then it calls f.
func (lib hostLibrary) with(dir string, cfg hostConfig, f func(*hosts) ([]measure.Figure, error)) (_ measure.Sample, err error) {
	counters := make([]*load.Counter, members)
	if cfg.Child != 0 {
		counters = counters[1:]
	}
	for i := range counters {
		counters[i] = load.NewCounter(cfg.Groups)
	}
	begun := time.Now()
	h, err := lib.startHosts(dir, counters, cfg)
	if err != nil {
		return measure.Sample{}, err
	}
	defer func() { err = errors.Join(err, h.stop()) }()
	figures := []measure.Figure{milliseconds("until all groups have a leader at first", time.Since(begun)), h.mostLed()}
	if err := h.writeEach(); err != nil {
		return measure.Sample{}, err
	}
	work, err := load.Agreed(counters...)
	if err != nil {
		return measure.Sample{}, err
	}
	more, err := f(h)
	return measure.Sample{Work: work, Figures: append(more, figures...)}, err
}

func (h *hosts) writeEach() error {
	values := measure.Payloads(h.config.Groups, valueSize)
	_, err := load.Run(min(warmUpClients, len(values)), len(values), func(ctx context.Context, _, i int) error {
		return h.write(ctx, values[i])
	})
	return err
}

func milliseconds(name string, d time.Duration) measure.Figure {
	return measure.Figure{Name: name, Unit: "ms", Value: float64(d.Milliseconds())}
}

const (
	// rest is how long groups are idle before their cost is measured, or before a host is killed.
	rest = 15 * time.Second
	// idleSeconds is how long the cost of idle groups is measured.
	idleSeconds = 10
)

func (lib hostLibrary) idle(dir string, groups int, scale measure.Scale) (measure.Sample, error) {
	empty := measure.Memory()
	return lib.with(dir, hostConfig{Groups: groups, Quiesce: true}, func(*hosts) ([]measure.Figure, error) {
		scale.Sleep(rest)
		seconds := scale.Of(idleSeconds)
		costs, err := measure.Cost(seconds, func() error {
			time.Sleep(time.Duration(seconds) * time.Second)
			return nil
		})
		return []measure.Figure{
			{Name: idleTime, Unit: "ms", Value: measure.Find(costs, measure.CPU).Value / 1e6},
			{Name: idleMemory, Unit: "B", Value: float64(measure.Memory()-empty) / float64(members*groups)},
		}, err
	})
}

// killed kills the process of a host, and measures the time until all groups have a leader again.
func (lib hostLibrary) killed(dir string, groups int, scale measure.Scale) (measure.Sample, error) {
	return lib.with(dir, hostConfig{Groups: groups, Child: members}, func(h *hosts) ([]measure.Figure, error) {
		scale.Sleep(rest)
		led := h.led()[members]
		if err := h.child.kill(); err != nil {
			return nil, err
		}
		begun := time.Now()
		err := h.waitLeaders(members)
		return []measure.Figure{
			milliseconds(allLed, time.Since(begun)), {Name: "groups that had to elect", Value: float64(led)},
		}, err
	})
}

// restarted restarts a host, and measures the time until that host has served a linearizable read in
// each group.
func (lib hostLibrary) restarted(dir string, groups int) (measure.Sample, error) {
	return lib.with(dir, hostConfig{Groups: groups}, func(h *hosts) ([]measure.Figure, error) {
		if err := h.running[members].stop(); err != nil {
			return nil, err
		}
		delete(h.running, members)
		applied := load.NewCounter(groups)
		begun := time.Now()
		if err := h.open(members); err != nil {
			return nil, err
		}
		opened := time.Since(begun)
		if err := startGroups(h.running[members], groups, applied); err != nil {
			return nil, err
		}
		started := time.Since(begun)
		_, err := load.Run(min(warmUpClients, groups), groups, func(ctx context.Context, _, i int) error {
			return h.running[members].read(ctx, uint64(i+1))
		})
		served := time.Since(begun)
		if err == nil {
			_, err = applied.Wait()
		}
		return []measure.Figure{
			milliseconds(allServed, served), milliseconds("until its log is open", opened),
			milliseconds("until its members are started", started),
		}, err
	})
}
