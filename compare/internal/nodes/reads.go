package nodes

import (
	"context"
	"fmt"

	"github.com/raft/raft/compare/internal/load"
	"github.com/raft/raft/compare/internal/measure"
)

// Reads returns cases in which clients ask for the index of a linearizable read. The links have no delay.
func Reads(scale measure.Scale) []measure.Case {
	return []measure.Case{
		readers{role: "leader", clients: 1, reads: 20_000}.asCase(scale),
		readers{role: "leader", clients: 64, reads: 100_000}.asCase(scale),
		readers{role: "follower", clients: 1, reads: 20_000}.asCase(scale),
		readers{role: "follower", clients: 64, reads: 100_000}.asCase(scale),
	}
}

// readers are the clients of one member.
type readers struct {
	role           string
	clients, reads int
}

func (r readers) asCase(scale measure.Scale) measure.Case {
	name := fmt.Sprintf("reads-%s-%d", r.role, r.clients)
	about := fmt.Sprintf("linearizable reads of %s on a %s", measure.Count(r.clients, "client", "clients"), r.role)
	c := measure.Case{
		ManualRounds: 6,
		Group:        "Reads: three Nodes in memory",
		Name:         name + ": " + about,
		Sides:        sides(r.run, scale, ours, etcdSame),
		Headlines:    []measure.Headline{{Figure: measure.Throughput, Text: fmt.Sprintf("%s (`%s`)", about, name)}},
	}
	if r.clients > 1 {
		c.Sides = append(c.Sides, sides(r.run, scale, etcdBatched)...)
		c.Headlines = append(c.Headlines, measure.Headline{
			Figure: measure.Throughput, Text: "… if etcd's caller does not batch reads", Against: []string{etcdSame},
		})
	}
	return c
}

func (r readers) run(start starter, scale measure.Scale) (measure.Sample, error) {
	reads := scale.Of(r.reads)
	var figures []measure.Figure
	c := &cluster{network: network{capacity: 1 << 15}, tick: longTick}
	err := c.run(start, func() (err error) {
		id, committed := c.leader.Load(), c.appliedByLeader()
		if r.role == "follower" {
			id = id%voters + 1
		}
		figures, err = load.Run(r.clients, reads, func(ctx context.Context, _, _ int) error {
			index, err := c.members[id-1].readIndex(ctx)
			if err == nil && index < committed {
				return fmt.Errorf("a read got index %d, but %d is committed", index, committed)
			}
			return err
		})
		return err
	})
	return measure.Sample{Work: measure.Work{Done: uint64(reads)}, Figures: figures}, err
}
