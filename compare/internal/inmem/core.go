package inmem

import (
	"fmt"
	"slices"

	"github.com/raft/raft/compare/internal/measure"
)

// compactEvery is the number of proposals after which the logs are compacted.
const compactEvery = 8192

// Core measures the cost of committing proposals through RawNode, the API without goroutines.
func Core(scale measure.Scale) []measure.Case {
	return []measure.Case{coreCase(scale, 1), coreCase(scale, 256)}
}

// coreCase commits proposals in batches. The parameter at is the number of proposals in a batch.
func coreCase(scale measure.Scale, at int) measure.Case {
	const members, size = 3, 64
	var more []library
	if at > 1 {
		more = []library{{name: EtcdBatched, start: startEtcdBatched}}
	}
	return measure.Case{
		Group: "Core: one committed proposal, the work of all members added up",
		Name:  fmt.Sprintf("%s, %d at a time, %d B", measure.Count(members, "member", "members"), at, size),
		Sides: sides(options{members: members}, func(g *group) (measure.Sample, error) {
			return commit(g, scale.Batches(131_072, at), at, size)
		}, more...),
		Headlines: []measure.Headline{{Figure: measure.Time, Text: fmt.Sprintf("the core in memory: a proposal, %d at a time", at)}},
	}
}

// commit measures n proposals, which it makes in batches. The parameter at is the number of
// proposals in a batch. All members apply a batch before the next one begins.
func commit(g *group, n, at, size int) (measure.Sample, error) {
	// The first commits allocate memory that later ones reuse, so they are not measured.
	warmUp := 4 * at
	if err := commitAll(g, measure.Payloads(warmUp, size), at); err != nil {
		return measure.Sample{}, err
	}
	data := measure.Payloads(n, size)
	figures, err := measure.Cost(n, func() error {
		for part := range slices.Chunk(data, compactEvery) {
			if err := commitAll(g, part, at); err != nil {
				return err
			}
			if err := g.compact(); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return measure.Sample{}, err
	}
	work, err := g.agreed()
	if err == nil && work.Done != uint64(n+warmUp) {
		err = fmt.Errorf("%d of %d proposals were applied", work.Done, n+warmUp)
	}
	return measure.Sample{Work: work, Figures: figures}, err
}

// commitAll proposes the values in batches. After each batch, it waits until all members have
// applied that batch.
func commitAll(g *group, data [][]byte, at int) error {
	for batch := range slices.Chunk(data, at) {
		for _, d := range batch {
			if err := g.members[0].Propose(d); err != nil {
				return err
			}
		}
		if err := g.settle(); err != nil {
			return err
		}
	}
	return nil
}
