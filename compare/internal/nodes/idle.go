package nodes

import (
	"errors"
	"runtime"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/raft/raft/compare/internal/measure"
)

const nodeBytes = "heap and stack, with MemoryStorage"

// Idle returns the case that measures the memory of a Node.
func Idle(scale measure.Scale) []measure.Case {
	return []measure.Case{{
		Group: "Idle: three Nodes with nothing to do", Name: "memory of one Node",
		Sides:     sides(idleMemory, scale, ours, etcdSame),
		Headlines: []measure.Headline{{Figure: nodeBytes, Text: "memory of an idle `Node`: heap, stack and `MemoryStorage`"}},
	}}
}

// idleMemory measures the memory that is freed when the members stop. Their callers' goroutines have ended before.
func idleMemory(start starter, scale measure.Scale) (measure.Sample, error) {
	clusters := make([]*cluster, scale.Of(200))
	var running errgroup.Group
	running.SetLimit(4) // with more, the stacks of ended goroutines would leave gaps that count as used
	for i := range clusters {
		c := &cluster{network: network{capacity: 16}, tick: time.Millisecond}
		clusters[i] = c
		running.Go(func() error {
			err := c.start(start)
			time.Sleep(70 * c.tick)
			return errors.Join(err, c.halt())
		})
	}
	err := running.Wait()
	with := measure.Memory()
	for _, c := range clusters {
		c.stopMembers()
	}
	freed := float64(with) - float64(measure.Memory())
	runtime.KeepAlive(clusters)
	nodes := voters * len(clusters)
	return measure.Sample{
		Work:    measure.Work{Done: uint64(nodes)},
		Figures: []measure.Figure{{Name: nodeBytes, Unit: "B", Value: freed / float64(nodes)}},
	}, err
}
