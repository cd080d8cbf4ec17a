// Package durable measures package replica, hashicorp/raft and dragonboat in the same scenarios.
// Three members on loopback TCP sync every write, each to its own storage. Each member has a
// process of its own, in which its clients run, too. The state machines only count commands.
//
// The parent process runs a scenario: see cluster.go, scenarios.go and groups.go. A child runs a
// member and its clients: see member.go and clients.go.
package durable

import (
	"fmt"
	"time"

	"github.com/raft/raft/compare/internal/load"
	"github.com/raft/raft/compare/internal/measure"
)

// The names of the libraries in the tables.
const (
	Ours       = "this library"
	Hashicorp  = "hashicorp/raft"
	Dragonboat = "dragonboat"
)

const (
	members = 3
	// valueSize is the usual size of a command in bytes.
	valueSize = 256
	ms        = time.Millisecond
)

var (
	all        = []string{Ours, Hashicorp, Dragonboat}
	withGroups = []string{Ours, Dragonboat}
	alone      = []string{Ours}
)

// scenario is a measure.Case without its sides.
type scenario struct {
	measure.Case
	libraries []string
	run       func(*cluster)
}

// cases returns the scenarios as cases of one table. The members keep their files below dir.
func cases(dir string, scale measure.Scale, table string, scenarios ...scenario) (cases []measure.Case) {
	for _, s := range scenarios {
		s.Group = table
		for _, library := range s.libraries {
			side := measure.OnDisk(library, dir, func(dir string) (measure.Sample, error) {
				return runScenario(s.run, library, dir, scale)
			})
			side.MayFail = library != Ours
			s.Sides = append(s.Sides, side)
		}
		cases = append(cases, s.Case)
	}
	return cases
}

// describe returns a scenario with one headline. If ratio is not 0, it is the goal for the figure
// against the best other library.
func describe(name, about, figure string, ratio float64, libraries []string, run func(*cluster)) scenario {
	s := scenario{Case: measure.Case{Name: name + ": " + about}, libraries: libraries, run: run}
	s.Headlines = []measure.Headline{{Figure: figure, Text: fmt.Sprintf("%s (`%s`)", about, name)}}
	if ratio > 0 {
		s.Goals = []measure.Goal{{Figure: figure, Against: measure.Best, Ratio: ratio}}
	}
	return s
}

// and adds a headline for another figure.
func (s scenario) and(figure, text string) scenario {
	s.Headlines = append(s.Headlines, measure.Headline{Figure: figure, Text: "… " + text})
	return s
}

// atMost adds a limit for a figure as a goal.
func (s scenario) atMost(figure string, limit float64) scenario {
	s.Goals = append(s.Goals, measure.Goal{Figure: figure, AtMost: limit})
	return s
}

// Settings describes the settings of the libraries for one group.
func Settings() string {
	return fmt.Sprintf("One group: package replica with its defaults, snapshots included; "+
		"hashicorp/raft with raft-wal, BatchApplyCh, MaxAppendEntries %d, a LogCache of %d, and MaxRPCsInFlight %d at 40 ms; "+
		"dragonboat with tan, and one shard of each kind; all with elections after 500 ms", hashicorpBatch, hashicorpCache, hashicorpInFlight)
}

// OneGroup returns the cases with one group. The members keep their files below dir.
func OneGroup(dir string) func(measure.Scale) []measure.Case {
	const far = 40 * ms
	return func(scale measure.Scale) []measure.Case {
		var writes []scenario
		for _, w := range []struct {
			clients int
			goal    float64
		}{{1, 0}, {64, 2.5}, {512, 2}} {
			s := describe(fmt.Sprint("apart-1x", w.clients), "writes of "+measure.Count(w.clients, "client", "clients"),
				measure.Throughput, w.goal, all, apart(1, w.clients))
			s.Concurrency = w.clients
			writes = append(writes, s)
		}
		return append(cases(dir, scale, "Durable: writes of 256 B, 3 members with a process each, synced", writes...),
			cases(dir, scale, "Scenarios: one group, 3 members with a process each, synced",
				describe("ordered-0s", "writes of one goroutine, in order", measure.Throughput, 1.5, all, ordered(0)),
				describe("ordered-40ms", "the same with round trips of 40 ms", measure.Throughput, 0.97, all, ordered(far)),
				describe("size-64k", "commands of 64 KiB", bandwidth, 1.2, all, large(64<<10, 64)),
				describe("size-1024k", "commands of 1 MiB", bandwidth, 1.2, all, large(1<<20, 16)),
				describe("persistent-2ms", "writes of 64 clients to a database whose commits take 2 ms", measure.Throughput, 10, all, onDisk(2*ms)).
					and(atRate+load.P50, "median latency at 5,000 writes a second"),
				describe("latency-40ms", "a read on a follower, with round trips of 40 ms", "read on a follower", 0, all, latency(far)).
					and("write on the leader", "a write on the leader").
					atMost("read on a follower", 1.05),
				describe("kill-equal", "pause when the leader's process is killed", longestGap, 10, all, failover),
				describe("catchup-log", "a follower catches up with 100,000 writes", caughtUp, 0, all, catchUp).
					and(leaderGrowth, "growth of the leader's memory meanwhile").atMost(leaderGrowth, 32),
			)...)
	}
}

// Restarts returns a case in which a member applies a long log again.
func Restarts(dir string) func(measure.Scale) []measure.Case {
	return func(scale measure.Scale) []measure.Case {
		return cases(dir, scale, "Restart: until everything is applied again", scenario{
			Case: measure.Case{Name: "grow-log-1000k: a follower with a log of 1,000,000 writes"}, libraries: all, run: restartWithLog,
		})
	}
}
