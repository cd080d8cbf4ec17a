package clusterfaults

import (
	"cmp"
	"fmt"
	"slices"
	"sort"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// history holds what the machines of a group have applied, and what its clients have seen.
//
// The state of a machine is the list of its commands. So the order of the commands is known, and each
// answer names a place in that order. Checking linearizability then needs no search.
type history struct {
	mu sync.Mutex
	// order holds the commands. The state of each machine must be a prefix of it.
	order []uint64
	calls []call
	clock int // counts the beginnings and ends of calls, because many happen at the same time
}

type callKind string

const (
	kindDo    callKind = "Do"
	kindRead  callKind = "Read"
	kindStale callKind = "ReadStale"
)

type outcome int

const (
	answered outcome = iota
	noEffect
	unknown
)

// moment is the beginning or end of a call.
type moment struct {
	count int
	time  time.Duration
}

type call struct {
	kind    callKind
	member  uint64
	command uint64        // for kindDo
	maxAge  time.Duration // for kindStale
	outcome outcome
	// length is the number of commands in the state that was read, or in the state after the command.
	length     int
	begin, end moment
}

func (c call) String() string {
	name := string(c.kind)
	switch c.kind {
	case kindDo:
		name += fmt.Sprintf("(%x)", c.command)
	case kindStale:
		name += fmt.Sprintf("(%v)", c.maxAge)
	}
	return fmt.Sprintf("%s on member %d from %v to %v, with a state of %d commands", name, c.member, c.begin.time, c.end.time, c.length)
}

func (h *history) now(began time.Time) moment {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.clock++
	return moment{count: h.clock, time: time.Since(began)}
}

func (h *history) record(c call) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.calls = append(h.calls, c)
}

// observe compares the state of a machine with the order, from an offset on, and extends the order.
func (h *history) observe(state []uint64, from int) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	for i := from; i < len(state); i++ {
		if i == len(h.order) {
			h.order = append(h.order, state[i])
		} else if h.order[i] != state[i] {
			return fmt.Errorf("the machines differ: command number %d is %x here, and was %x elsewhere", i+1, state[i], h.order[i])
		}
	}
	return nil
}

// check returns an error unless the calls are linearizable, and their errors were true.
func (h *history) check() error {
	places := map[uint64]int{}
	for i, command := range h.order {
		if places[command] != 0 {
			return fmt.Errorf("a command is applied twice: %x is number %d and number %d", command, places[command], i+1)
		}
		places[command] = i + 1
	}
	var ended, effective []call
	for _, c := range h.calls {
		place := places[c.command]
		switch {
		case c.outcome == answered && c.kind == kindDo && place != c.length:
			return fmt.Errorf("a result is wrong: %v, but the command is number %d", c, place)
		case c.outcome == answered:
			ended, effective = append(ended, c), append(effective, c)
		case c.outcome == noEffect && place != 0:
			return fmt.Errorf("a command is applied in spite of ErrNoEffect: %v", c)
		case place != 0:
			c.length = place
			effective = append(effective, c)
		}
	}
	return checkOrder(ended, effective)
}

// checkOrder checks that no effective call goes back behind a state that an ended call has seen before.
func checkOrder(ended, effective []call) error {
	slices.SortFunc(ended, func(a, b call) int { return cmp.Compare(a.end.count, b.end.count) })
	// newest[i] has seen the newest state among the first i ended calls.
	newest := make([]call, len(ended)+1)
	for i, c := range ended {
		if newest[i+1] = newest[i]; c.length > newest[i].length {
			newest[i+1] = c
		}
	}
	for _, c := range effective {
		before := newest[sort.Search(len(ended), func(i int) bool {
			if c.kind == kindStale {
				return ended[i].end.time >= c.begin.time-c.maxAge
			}
			return ended[i].end.count > c.begin.count
		})]
		switch {
		case c.kind == kindStale && c.length < before.length:
			return fmt.Errorf("a stale read is too old: %v, after %v", c, before)
		case c.length < before.length, c.kind == kindDo && c.length == before.length:
			return fmt.Errorf("the calls are not linearizable: %v, after %v", c, before)
		}
	}
	return nil
}

func TestHistoryCheck(t *testing.T) {
	during := func(begin, end int, c call) call {
		c.begin, c.end = moment{begin, time.Duration(begin)}, moment{end, time.Duration(end)}
		return c
	}
	first := during(10, 20, call{kind: kindDo, command: 7, length: 1})
	for _, tt := range []struct {
		name   string
		order  []uint64
		second call
		want   string
	}{
		{"a read during a command", []uint64{7}, during(15, 30, call{kind: kindRead}), ""},
		{"a read misses a command", []uint64{7}, during(21, 30, call{kind: kindRead}), "not linearizable"},
		{"a read sees the future", []uint64{7}, during(1, 9, call{kind: kindRead, length: 1}), "not linearizable"},
		{"a stale read within its age", []uint64{7}, during(25, 30, call{kind: kindStale, maxAge: 5}), ""},
		{"a stale read beyond its age", []uint64{7}, during(26, 30, call{kind: kindStale, maxAge: 5}), "too old"},
		{"an unknown outcome takes effect late", []uint64{7, 8}, during(1, 2, call{kind: kindDo, command: 8, outcome: unknown}), ""},
		{"an unknown outcome has no effect", []uint64{7}, during(1, 2, call{kind: kindDo, command: 8, outcome: unknown}), ""},
		{"a refused command is applied", []uint64{7, 8}, during(1, 2, call{kind: kindDo, command: 8, outcome: noEffect}), "ErrNoEffect"},
		{"commands change places", []uint64{7, 8}, during(1, 2, call{kind: kindDo, command: 8, length: 2}), "not linearizable"},
		{"an answered command is lost", []uint64{7}, during(21, 22, call{kind: kindDo, command: 8, length: 2}), "result is wrong"},
		{"a command is applied twice", []uint64{7, 7}, during(1, 2, call{kind: kindRead}), "twice"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			err := (&history{order: tt.order, calls: []call{first, tt.second}}).check()
			if tt.want == "" {
				require.NoError(t, err)
			} else {
				require.ErrorContains(t, err, tt.want)
			}
		})
	}
}
