package main

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

// operation is a read of a counter, or an addition of 1. Both return the value of the counter. An
// addition that got no answer has the value 0; it may take effect at any time after its start, or
// never. Reads without an answer are not recorded.
type operation struct {
	adds       bool
	value      int
	start, end time.Duration
}

// checkHistory returns an error if the operations on a counter are not linearizable. Each addition
// adds 1, so the counter goes through all values in order. For each value, checkHistory computes
// the earliest and the latest time at which the counter can have reached it. No search over the
// possible orders of the operations is needed.
func checkHistory(history []operation) error {
	last := 0
	for _, o := range history {
		last = max(last, o.value)
	}
	added := make([]int, last+1)
	earliest, latest := make([]time.Duration, last+2), make([]time.Duration, last+1)
	for v := range latest {
		latest[v] = 1<<63 - 1
	}
	var unanswered []time.Duration
	for _, o := range history {
		switch {
		case o.adds && o.value == 0:
			unanswered = append(unanswered, o.start)
			continue
		case o.adds:
			added[o.value]++
			earliest[o.value] = max(earliest[o.value], o.start)
		default:
			earliest[o.value+1] = max(earliest[o.value+1], o.start)
		}
		latest[o.value] = min(latest[o.value], o.end)
	}
	for v := last - 1; v > 0; v-- {
		latest[v] = min(latest[v], latest[v+1])
	}
	slices.Sort(unanswered)
	for v := 1; v <= last; v++ {
		earliest[v] = max(earliest[v], earliest[v-1])
		switch {
		case added[v] > 1:
			return fmt.Errorf("%d additions returned the same value, %d", added[v], v)
		case earliest[v] >= latest[v]:
			return fmt.Errorf("the counter was at least %d at %v, and less in an operation that began at %v", v, latest[v], earliest[v])
		case added[v] == 1:
		case len(unanswered) == 0 || unanswered[0] >= latest[v]:
			return fmt.Errorf("the counter was at least %d at %v, but there were fewer additions", v, latest[v])
		default:
			unanswered = unanswered[1:]
		}
	}
	return nil
}

func TestCheckHistory(t *testing.T) {
	add := func(value int, start, end time.Duration) operation { return operation{true, value, start, end} }
	read := func(value int, start, end time.Duration) operation { return operation{false, value, start, end} }
	for _, c := range []struct {
		name         string
		linearizable bool
		history      []operation
	}{
		{"in order", true, []operation{read(0, 0, 1), add(1, 1, 2), read(1, 3, 4), add(2, 5, 6), read(2, 7, 8)}},
		{"concurrent additions", true, []operation{add(2, 0, 9), add(1, 0, 9), read(0, 1, 2), read(1, 3, 4), read(2, 5, 6)}},
		{"an addition without an answer that took effect", true, []operation{add(0, 0, 1), read(0, 2, 3), read(1, 4, 5), add(2, 6, 7)}},
		{"an addition without an answer or effect", true, []operation{add(0, 0, 1), add(1, 2, 3), read(1, 4, 5)}},
		{"a lost addition", false, []operation{add(1, 0, 1), read(0, 2, 3)}},
		{"a lost addition whose value is returned again", false, []operation{add(1, 0, 1), add(1, 2, 3)}},
		{"an addition applied twice", false, []operation{add(1, 0, 1), read(2, 2, 3)}},
		{"an addition applied before it began", false, []operation{read(1, 0, 1), add(1, 2, 3)}},
		{"a value that only a later addition could explain", false, []operation{read(1, 0, 1), add(0, 2, 3)}},
		{"a read of an earlier value", false, []operation{add(1, 0, 9), read(1, 1, 2), read(0, 3, 4)}},
		{"additions out of order", false, []operation{add(2, 0, 1), add(1, 2, 3)}},
	} {
		assert.Equal(t, c.linearizable, checkHistory(c.history) == nil, c.name)
	}
}
