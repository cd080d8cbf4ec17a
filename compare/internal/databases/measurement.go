package databases

import (
	"context"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/raft/raft/compare/internal/child"
	"github.com/raft/raft/compare/internal/load"
	"github.com/raft/raft/compare/internal/measure"
)

// Load is the work of some clients. Each sends requests without a pause, and at least one.
type Load struct {
	System, Workload string
	Clients          int
	Time             time.Duration
}

// Outcome is the result of a Load.
type Outcome struct {
	Elapsed   time.Duration
	Latencies []time.Duration // one for each request
	Events    int             // the number of inserted rows
}

// add adds the requests of another outcome, but not its time.
func (o *Outcome) add(other Outcome) {
	o.Latencies = append(o.Latencies, other.Latencies...)
	o.Events += other.Events
}

func (o *Outcome) figures() []measure.Figure {
	sorted := slices.Sorted(slices.Values(o.Latencies))
	return []measure.Figure{
		{Name: measure.Throughput, Unit: "/s", More: true, Value: float64(len(sorted)) / o.Elapsed.Seconds()},
		{Name: load.P99, Unit: "ms", Value: load.Percentile(sorted, 99).Seconds() * 1000},
	}
}

// measure runs a scenario once, on new tables, and verifies their content.
func (c *cluster) measure(ctx context.Context, sites []*child.Process, s Scenario, system string) (none measure.Sample, _ error) {
	ctx, cancel := context.WithTimeout(ctx, 2*c.Time+patience)
	defer cancel()
	if system == sqlite {
		sites = sites[:1]
	}
	busy := sites
	if s.placement == atLeader {
		busy = sites[:1]
	}
	if err := call(ctx, sites[0], "CreateTables", system); err != nil {
		return none, err
	}
	l := Load{System: system, Workload: s.workload, Clients: s.clients, Time: c.Time / 3}
	warmUp, err := spread(ctx, busy, l)
	if err != nil {
		return none, err
	}
	l.Time = c.Time
	o, err := spread(ctx, busy, l)
	if err != nil {
		return none, err
	}
	for _, site := range sites {
		if err := call(ctx, site, "Verify", Expected{System: system, Events: warmUp.Events + o.Events}); err != nil {
			return none, err
		}
	}
	if err := call(ctx, sites[0], "CheckRoles", true); err != nil {
		return none, err
	}
	return measure.Sample{Figures: o.figures()}, call(ctx, sites[0], "DropTables", system)
}

// spread divides the clients among the sites.
func spread(ctx context.Context, sites []*child.Process, l Load) (Outcome, error) {
	if l.Clients < len(sites) {
		return goRound(ctx, sites, l)
	}
	l.Clients /= len(sites)
	return together(len(sites), func(i int) (Outcome, error) { return child.Call[Outcome](ctx, sites[i], "Site.Load", l) })
}

// goRound is one client that sends each request to the next site. Its way to the site is not timed.
func goRound(ctx context.Context, sites []*child.Process, l Load) (Outcome, error) {
	return repeat(time.Now().Add(l.Time), func(i int) (Outcome, error) {
		return child.Call[Outcome](ctx, sites[i%len(sites)], "Site.Request", l)
	})
}

// repeat calls f at least once, and then until the end. The times of the calls add up.
func repeat(end time.Time, f func(i int) (Outcome, error)) (sum Outcome, _ error) {
	for i := 0; i == 0 || time.Now().Before(end); i++ {
		o, err := f(i)
		if err != nil {
			return sum, err
		}
		sum.add(o)
		sum.Elapsed += o.Elapsed
	}
	return sum, nil
}

// together makes n concurrent calls of f. The longest time counts.
func together(n int, f func(i int) (Outcome, error)) (sum Outcome, _ error) {
	outcomes := make([]Outcome, n)
	var calls errgroup.Group
	for i := range outcomes {
		calls.Go(func() (err error) {
			outcomes[i], err = f(i)
			return err
		})
	}
	err := calls.Wait()
	for _, o := range outcomes {
		sum.add(o)
		sum.Elapsed = max(sum.Elapsed, o.Elapsed)
	}
	return sum, err
}
