// Package databases measures raftsql beside PostgreSQL with two standbys, and SQLite without replication.
//
// Each of three sites is a process with clients and a member of raftsql. The first site has the leader, and is
// beside PostgreSQL's primary. Each measurement gets new tables. A failed request or a wrong table ends the run.
package databases

import (
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/raft/raft/compare/internal/measure"
	"github.com/raft/raft/compare/internal/proxy"
)

// The systems that are compared.
const (
	ours     = "raftsql"
	postgres = "postgres"
	sqlite   = "sqlite"
)

// The placements of the clients.
const (
	atLeader = "leader"
	atAll    = "all"
)

const (
	far         = 2 * time.Millisecond
	mostClients = 48
)

// Scenario is some work for all systems.
type Scenario struct {
	workload  string
	placement string
	clients   int
	distance  time.Duration // the round trip between two sites
}

// Scenarios lists all scenarios.
var Scenarios = []Scenario{
	{"insert", atLeader, 1, 0},
	{"insert", atLeader, mostClients, 0},
	{"transfer", atLeader, mostClients, 0},
	{"receipt", atLeader, mostClients, 0},
	{"web", atLeader, mostClients, 0},
	{"insert", atAll, 1, far},
	{"insert", atAll, mostClients, far},
	{"transfer", atAll, 1, far},
	{"transfer", atAll, mostClients, far},
	{"receipt", atAll, mostClients, far},
	{"web", atLeader, 1, far},
	{"web", atAll, mostClients, far},
}

// String returns the name of the scenario.
func (s Scenario) String() string {
	return fmt.Sprintf("%s-%s-%d-%dms", s.workload, s.placement, s.clients, s.distance.Milliseconds())
}

// Options say how to measure.
type Options struct {
	Postgres Postgres
	Dir      string // the databases are in a temporary directory below it
	Rounds   int
	Time     time.Duration // of one measurement; its warm-up adds a third
	Progress io.Writer
	Beside   string // another build of this program, or empty
}

// Settings returns the notes below the tables.
func (o Options) Settings() []string {
	return []string{
		"All systems sync each commit. Servers, clients and proxies share the processors and one disk; data below " + o.Dir,
		"raftsql is strictly serializable, and asks a majority once for the queries of each web request",
		o.Postgres.version + " waits for one of two standbys. It uses READ COMMITTED, and its primary answers queries alone. pgx caches statements, and sends no batches",
		"SQLite uses WAL, has one writing connection, caches no statements, and ignores placement and distance",
	}
}

// Run measures the scenarios. After a failure, it also returns the results of the distances that it has finished.
func Run(ctx context.Context, scenarios []Scenario, o Options) (all []measure.Result, _ error) {
	byDistance := map[time.Duration][]Scenario{}
	for _, s := range scenarios {
		byDistance[s.distance] = append(byDistance[s.distance], s)
	}
	for _, distance := range slices.Sorted(maps.Keys(byDistance)) {
		results, err := runAt(ctx, distance, byDistance[distance], o)
		if err != nil {
			return all, err
		}
		all = append(all, results...)
	}
	return all, nil
}

func runAt(ctx context.Context, distance time.Duration, scenarios []Scenario, o Options) ([]measure.Result, error) {
	title, err := describe(distance)
	if err != nil {
		return nil, err
	}
	c := &cluster{Options: o, distance: distance}
	defer c.stop()
	if err := c.start(ctx); err != nil {
		return nil, err
	}
	var cases []measure.Case
	for _, s := range scenarios {
		var sides []measure.Side
		for _, system := range []string{ours, postgres, sqlite} {
			run := func() (measure.Sample, error) { return c.measure(ctx, c.sites, s, system) }
			sides = append(sides, measure.Side{Library: system, Run: run})
		}
		if o.Beside != "" {
			run := func() (measure.Sample, error) { return c.measure(ctx, c.otherSites, s, ours) }
			sides = slices.Insert(sides, 1, measure.Side{Library: "the other build", Run: run, OtherBuild: true})
		}
		cases = append(cases, measure.Case{Group: title, Name: s.String(), Sides: sides})
	}
	results, _, err := measure.Run(cases, o.Rounds, o.Progress)
	return results, err
}

// describe returns the title of the table for a distance.
func describe(distance time.Duration) (string, error) {
	if distance == 0 {
		return "Sites on loopback", nil
	}
	measured, err := proxy.RealRoundTrip(distance, 50)
	return fmt.Sprintf("Sites with a measured round trip of %.2f ms", measured.Seconds()*1000), err
}
