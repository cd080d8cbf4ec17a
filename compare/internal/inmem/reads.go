package inmem

import (
	"fmt"

	"github.com/raft/raft/compare/internal/measure"
)

// Reads measures linearizable reads on the leader of three members.
func Reads(scale measure.Scale) (cases []measure.Case) {
	for _, lease := range []bool{false, true} {
		for _, at := range []int{1, 256} {
			how := "by a quorum"
			if lease {
				how = "by lease"
			}
			cases = append(cases, measure.Case{
				Group: "Reads: the index of one linearizable read, 3 members",
				Name:  fmt.Sprintf("%s, %d at a time", how, at),
				Sides: sides(options{members: 3, leaseReads: lease}, func(g *group) (measure.Sample, error) {
					return readAll(g, scale.Batches(65_536, at), at)
				}),
			})
		}
	}
	return cases
}

func readAll(g *group, n, at int) (measure.Sample, error) {
	// Send some heartbeats before the reads, because their answers give the leader its lease.
	for range 4 {
		g.members[0].Tick()
		if err := g.settle(); err != nil {
			return measure.Sample{}, err
		}
	}
	figures, err := measure.Cost(n, func() error {
		for range n / at {
			for range at {
				if err := g.members[0].read(); err != nil {
					return err
				}
			}
			if err := g.settle(); err != nil {
				return err
			}
		}
		return nil
	})
	if answered := g.members[0].done().answered; err == nil && answered != n {
		err = fmt.Errorf("%d of %d reads were answered", answered, n)
	}
	return measure.Sample{Work: measure.Work{Done: uint64(n)}, Figures: figures}, err
}
