//go:build slow

package conformance

import (
	"container/heap"
	"encoding/gob"
	"io"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/assert"
)

// queue is a correct machine whose memory looks different after Restore: its heap and its tree get
// another shape, and its list of free jobs is gone.
type queue struct {
	jobs   map[string]*job
	byRank ranking
	names  *branch
	free   []*job
	total  int
}

type job struct {
	name           string
	rank, position int
}

type branch struct {
	name        string
	weight      uint64
	left, right *branch
}

func (b *branch) with(name string) *branch {
	switch {
	case b == nil:
		return &branch{name: name, weight: rand.Uint64()}
	case name < b.name:
		b.left = b.left.with(name)
	case name > b.name:
		b.right = b.right.with(name)
	}
	return b
}

type ranking []*job

func (r ranking) Len() int { return len(r) }

func (r ranking) Less(i, j int) bool {
	return r[i].rank < r[j].rank || r[i].rank == r[j].rank && r[i].name < r[j].name
}

func (r ranking) Swap(i, j int) { r[i], r[j] = r[j], r[i]; r[i].position, r[j].position = i, j }

func (r *ranking) Push(x any) { x.(*job).position = len(*r); *r = append(*r, x.(*job)) }

func (r *ranking) Pop() any {
	last := (*r)[len(*r)-1]
	*r = (*r)[:len(*r)-1]
	return last
}

func (q *queue) Apply(o order) (first string) {
	if j := q.jobs[o.Item]; j != nil {
		heap.Remove(&q.byRank, j.position)
		delete(q.jobs, o.Item)
		q.free, q.total = append(q.free, j), q.total-j.rank
	}
	if o.Count > 0 {
		j := &job{}
		if n := len(q.free); n > 0 {
			j, q.free = q.free[n-1], q.free[:n-1]
		}
		j.name, j.rank = o.Item, o.Count
		q.jobs[o.Item], q.names, q.total = j, q.names.with(o.Item), q.total+o.Count
		heap.Push(&q.byRank, j)
	}
	if len(q.byRank) == 0 {
		return ""
	}
	return q.byRank[0].name
}

func (q *queue) Snapshot() (func(io.Writer) error, error) {
	var orders []order
	for _, j := range q.jobs {
		orders = append(orders, order{Item: j.name, Count: j.rank})
	}
	return func(w io.Writer) error { return gob.NewEncoder(w).Encode(orders) }, nil
}

func (q *queue) Restore(r io.Reader) error {
	*q = queue{jobs: map[string]*job{}}
	var orders []order
	err := gob.NewDecoder(r).Decode(&orders)
	for _, o := range orders {
		q.Apply(o)
	}
	return err
}

func TestOtherLayoutAfterRestorePasses(t *testing.T) {
	assert.Nil(t, begin(t, Subject[*queue, order, string]{
		New: func(string) *queue { return &queue{jobs: map[string]*job{}} }, Command: randomOrder,
		Read: func(q *queue) any { return q.total },
	}))
}
