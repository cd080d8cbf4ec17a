package inmem

import (
	"context"
	"encoding/binary"
	"errors"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/raft/raft/compare/internal/load"
	"github.com/raft/raft/compare/internal/measure"
	"github.com/raft/raft/internal/notify"
)

// nodes are three members, each with its own goroutine. The first member leads.
type nodes struct {
	members [3]node
	counts  [3]*load.Counter
	// Each caller that waits for its proposals has a channel in callers. The channel receives a
	// value when the leader has applied one of the caller's proposals. Payload i belongs to caller
	// i % len(callers).
	callers []chan struct{}
	leads   chan struct{} // receives a value when the first member leads
	loops   errgroup.Group
	ctx     context.Context // cancelled to stop the loops
	cancel  context.CancelFunc
}

// node has the methods that the members of both libraries have in common.
type node interface {
	Campaign(ctx context.Context) error
	Propose(ctx context.Context, data []byte) error
	Stop()
}

// startNodes starts the members and their loops by calling the function start. Then it waits until
// the first member leads.
func startNodes(proposals int, start func(*nodes) error) (*nodes, error) {
	g := &nodes{leads: make(chan struct{}, 1)}
	g.ctx, g.cancel = context.WithCancel(context.Background())
	for i := range g.counts {
		g.counts[i] = load.NewCounter(proposals)
	}
	if err := start(g); err != nil {
		return nil, err
	}
	for {
		_ = g.members[0].Campaign(g.ctx) // fails until the member has applied the initial configuration
		select {
		case <-g.leads:
			return g, nil
		case <-time.After(10 * time.Millisecond):
		}
	}
}

// led tells startNodes that the first member leads. It must not block, because startNodes receives
// only one value.
func (g *nodes) led() {
	notify.Send(g.leads)
}

func (g *nodes) stop() error {
	g.cancel()
	for _, n := range g.members {
		n.Stop()
	}
	return g.loops.Wait()
}

// applied counts a command that member i has applied. For the leader, member 0, it also wakes the
// caller that waits for the command.
func (g *nodes) applied(i int, data []byte) {
	g.counts[i].Add(data)
	if n := uint64(len(g.callers)); i == 0 && n > 0 {
		g.callers[binary.BigEndian.Uint64(data)%n] <- struct{}{}
	}
}

// callers are goroutines that make one proposal after another.
type callers struct {
	n int
	// If patient is set, each caller proposes again only after the leader has applied the caller's
	// previous proposal.
	patient bool
}

func (c callers) String() string {
	if c.patient {
		return measure.Count(c.n, "goroutine", "goroutines") + ", waiting for each"
	}
	return measure.Count(c.n, "goroutine", "goroutines")
}

// Node measures proposals through raft.Node, the API with goroutines. The measurement ends when all
// members have applied the proposals.
func Node(scale measure.Scale) (cases []measure.Case) {
	for _, by := range []callers{{n: 1}, {n: 64}, {n: 512}, {1, true}, {64, true}, {512, true}} {
		n := scale.Batches(131_072, 512)
		c := measure.Case{
			Group: "Node: one committed proposal through the goroutine interface, 3 members, 64 B",
			Name:  by.String(),
			Sides: []measure.Side{
				nodeSide(Ours, n, by, startOurNodes),
				nodeSide(Etcd, n, by, startEtcdNodes),
			},
		}
		if !by.patient {
			c.Concurrency = by.n // the plot shows only cases with a Concurrency
		}
		cases = append(cases, c)
	}
	return cases
}

func nodeSide(library string, n int, by callers, start func(*nodes) error) measure.Side {
	return measure.Side{Library: library, Run: func() (measure.Sample, error) {
		g, err := startNodes(n, start)
		if err != nil {
			return measure.Sample{}, err
		}
		sample, err := proposeAll(g, n, by)
		return sample, errors.Join(err, g.stop())
	}}
}

func proposeAll(g *nodes, n int, by callers) (measure.Sample, error) {
	ctx, cancel := context.WithTimeout(context.Background(), load.Patience)
	defer cancel()
	data := measure.Payloads(n, 64)
	if by.patient {
		for range by.n {
			g.callers = append(g.callers, make(chan struct{}, 1))
		}
	}
	var work measure.Work
	figures, err := measure.Cost(n, func() (err error) {
		calls, ctx := errgroup.WithContext(ctx)
		for k := range by.n {
			calls.Go(func() error { return by.proposeShare(ctx, g, k, data) })
		}
		if err := calls.Wait(); err != nil {
			return err
		}
		work, err = load.Agreed(g.counts[:]...)
		return err
	})
	throughput := measure.Figure{Name: measure.Throughput, Unit: "/s", More: true, Value: 1e9 / figures[0].Value}
	return measure.Sample{Work: work, Figures: append([]measure.Figure{throughput}, figures...)}, err
}

// proposeShare makes the proposals that belong to caller k.
func (c callers) proposeShare(ctx context.Context, g *nodes, k int, data [][]byte) error {
	for i := k; i < len(data); i += c.n {
		if err := g.members[0].Propose(ctx, data[i]); err != nil {
			return err
		}
		if c.patient {
			select {
			case <-g.callers[k]:
			case <-ctx.Done():
				return ctx.Err()
			}
		}
	}
	return nil
}
