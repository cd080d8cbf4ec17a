// Package durable measures package replica, hashicorp/raft and dragonboat in the same scenarios.
// Three members on loopback TCP sync every write, each to its own storage. Each member has a
// process of its own, in which its clients run, too. The state machines only count commands.
//
// The parent process runs a scenario: see cluster.go, scenarios.go and groups.go. A child runs a
// member and its clients: see member.go and clients.go. The cores of package stack run in the same way: see stacks.go.
package durable

import (
	"fmt"
	"slices"
	"time"

	"github.com/raft/raft/compare/internal/child"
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
	// near is a round trip between the zones of a region, and far one between regions.
	near, far = 2 * ms, 40 * ms
)

var (
	all        = []string{Ours, Hashicorp, Dragonboat}
	withLimit  = []string{Ours, Hashicorp, Dragonboat, bareLimit}
	withGroups = []string{Ours, Dragonboat}
	alone      = []string{Ours}
)

// scenario is a measure.Case without its sides.
type scenario struct {
	measure.Case
	libraries []string
	run       func(*cluster)
	hasTurns  bool
}

// cases returns the scenarios as cases of one table. The members keep their files below dir.
func cases(dir string, scale measure.Scale, table string, scenarios ...scenario) (cases []measure.Case) {
	for _, s := range scenarios {
		s.Group = table
		for _, library := range s.libraries {
			sideWith := func(pause func(measure.Sample)) measure.Side {
				return measure.OnDisk(library, dir, func(dir string) (measure.Sample, error) {
					return runScenario(s.run, library, dir, scale, pause)
				})
			}
			side := sideWith(nil)
			if s.hasTurns {
				side.RunInTurns = func(pause func(measure.Sample)) (measure.Sample, error) { return sideWith(pause).Run() }
			}
			side.MayFail = library != s.libraries[0]
			side.Variant = library == bareLimit || library == ourReplica
			s.Sides = append(s.Sides, side)
		}
		cases = append(cases, s.Case)
	}
	return cases
}

// describe returns a scenario with one headline.
func describe(name, about, figure string, libraries []string, run func(*cluster)) scenario {
	s := scenario{Case: measure.Case{Name: name + ": " + about}, libraries: libraries, run: run}
	s.Headlines = []measure.Headline{{Figure: figure, Text: fmt.Sprintf("%s (`%s`)", about, name)}}
	return s
}

// and adds a headline for another figure.
func (s scenario) and(figure, text string) scenario {
	s.Headlines = append(s.Headlines, measure.Headline{Figure: figure, Text: "… " + text})
	return s
}

// against adds a headline that compares a figure with the best of these libraries.
func (s scenario) against(figure, text string, libraries ...string) scenario {
	s.Headlines = append(s.Headlines, measure.Headline{Figure: figure, Text: "… " + text, Against: libraries})
	return s
}

// andLimitAndMemory adds the headlines that put a bandwidth in proportion.
func (s scenario) andLimitAndMemory() scenario {
	return s.against(bandwidth, "beside only writing, syncing and sending the bytes", bareLimit).
		against(leaderPeak, leaderPeak+", beside dragonboat", Dragonboat).
		against(leaderPeak, "the same beside hashicorp/raft", Hashicorp)
}

// rounds sets the least number of rounds for the manual.
func (s scenario) rounds(n int) scenario {
	s.ManualRounds = n
	return s
}

// inTurns marks a scenario that ends with eachTurn, and whose cluster costs little while it waits.
func (s scenario) inTurns() scenario {
	s.hasTurns = true
	return s
}

// Settings describes the settings of the libraries for one group.
func Settings() string {
	return fmt.Sprintf("One group: package replica with its defaults, snapshots included; "+
		"hashicorp/raft with raft-wal, BatchApplyCh, MaxAppendEntries %d, a LogCache of %d, and MaxRPCsInFlight %d at 2 ms and %d at 40 ms; "+
		"dragonboat with tan, and one shard of each kind; both with goccy/go-json for structs; all with elections after 500 ms",
		hashicorpBatch, hashicorpCache, hashicorpInFlightNear, hashicorpInFlight)
}

// OneGroup returns the cases with one group. The members keep their files below dir.
func OneGroup(dir string) func(measure.Scale) []measure.Case {
	return func(scale measure.Scale) []measure.Case {
		return slices.Concat(
			cases(dir, scale, "Service: structs of 256 B, TLS, 3 members with a process each, synced",
				writes("service", "structs over TLS", service, 1).rounds(6),
				writes("service", "structs over TLS", service, 64).rounds(6),
				writes("service", "structs over TLS", service, 512).rounds(6).
					and(allocations, allocations),
				describe("service-2ms", "structs over TLS: writes of 48 clients on all members, with round trips of 2 ms", measure.Throughput, all, balanced).inTurns().rounds(6).
					and(mostlyReads, "calls, if 90 % are reads").
					and(mostlyReads+withBarrier, "the same, if hashicorp/raft reads with `Barrier`").
					and(mostlyReads+onLeader, "90 % reads, with all clients on the leader").
					and(mostlyReads+onLeader+withBarrier, "the same with `Barrier`").
					and(mostlyReads+withTokens, "on all members with `ReadAfter`, a weaker guarantee"),
			),
			cases(dir, scale, "Protobuf: the same data as messages, TLS, 3 members with a process each, synced",
				writes("protobuf", "protobuf over TLS", Config{Commands: messages, TLS: true}, 512),
			),
			cases(dir, scale, "The slowest calls: structs, TLS, snapshots of 10 MB in all libraries",
				describe("tail-15k", "p99.9 at 15,000 writes a second, with snapshots", load.P999, all, slowest).
					and(load.P99, load.P99),
			),
			cases(dir, scale, "Real sizes: a state of 64 MiB, snapshots in all libraries",
				describe("state-1k", "commands of 1 KiB, with a state of 64 MiB", bandwidth, all, withState(1<<10, 512)).
					and(writtenPerByte, writtenPerByte).and(loggedPerByte, loggedPerByte),
				describe("state-1024k", "commands of 1 MiB, with a state of 64 MiB", bandwidth, withLimit, withState(1<<20, 16)).
					and(writtenPerByte, writtenPerByte).and(loggedPerByte, loggedPerByte).andLimitAndMemory(),
			),
			cases(dir, scale, "Failover: 3 members with a process each, elections after 500 ms", failovers()...),
			cases(dir, scale, "Durable: writes of 256 B, 3 members with a process each, synced",
				writes("apart", "bytes without TLS", Config{}, 512),
			),
			cases(dir, scale, "Scenarios: one group, 3 members with a process each, synced",
				describe("ordered-0s", "writes of one goroutine, in order", measure.Throughput, all, ordered).inTurns(),
				describe("size-1024k", "commands of 1 MiB", bandwidth, withLimit, large(1<<20, 16)).inTurns().rounds(6).andLimitAndMemory(),
				describe("persistent-2ms", "writes of 64 clients to a database whose commits take 2 ms", measure.Throughput, all, onDisk(2*ms)).inTurns(),
				describe("latency-40ms", "a read on a follower, with round trips of 40 ms", followerRead, all, latency(far)).
					and(leaderWrite, "a write on the leader").
					and(followerWrite, "a write on a follower").
					and(leaderRead+duringWrites, "a read on the leader, while a follower takes writes").
					and(followerRead+duringWrites, "a read on a follower, meanwhile"),
				describe("catchup-log", "a follower catches up with 100,000 writes", caughtUp, all, catchUp).
					and(leaderGrowth, "growth of the leader's memory meanwhile"),
			),
		)
	}
}

// writes returns a point of a plot: the throughput of clients on the leader of one group.
func writes(name, about string, cfg Config, clients int) scenario {
	s := describe(fmt.Sprint(name, "-1x", clients), about+": writes of "+measure.Count(clients, "client", "clients"),
		measure.Throughput, all, apart(cfg, clients))
	s.Concurrency = clients
	return s.inTurns()
}

func failovers() (s []scenario) {
	if child.CanFreeze {
		s = append(s, describe("freeze-equal", "pause when the leader falls silent", firstWrite, all, silence).rounds(9))
	}
	return append(s, describe("kill-equal", "pause when the leader's process is killed", longestGap, all, failover))
}
