package main

import (
	"fmt"
	"maps"
	"math"
	"net/http"
	"slices"

	"github.com/anishathalye/porcupine"
)

type verb int

const (
	get verb = iota
	put
	// create writes if the key does not exist. swap writes if the key has a certain revision.
	create
	swap
	del
)

func (v verb) String() string { return [...]string{"get", "put", "create", "swap", "delete"}[v] }

var methods = map[verb]string{
	get: http.MethodGet, put: http.MethodPut, create: http.MethodPut, swap: http.MethodPut, del: http.MethodDelete,
}

// access is an operation on a key. No two writes have the same value, so the value that a read
// returns identifies the write that stored it.
type access struct {
	key      string
	verb     verb
	value    string // the value to write
	expected uint64 // the revision that a swap expects
	once     bool   // a write that must not be repeated if its outcome is unknown
}

func (a access) writes() bool { return a.verb == put || a.verb == create || a.verb == swap }

// seen is the result of an operation as the client has seen it.
type seen struct {
	// value is the value that was read, or "" if there was none.
	value string
	// revision is the key's revision after the operation, or 0 if the key does not exist. After an
	// unknown outcome, revision is also 0, unless withRevisions fills it in.
	revision uint64
	// refused: the condition was false, so the operation had no effect.
	refused bool
	// unknown: it is unknown whether the operation took effect.
	unknown bool
}

// keyState is the state of a key in the model.
type keyState struct {
	value    string // "" if the key does not exist
	revision uint64 // may be notKnown
	top      uint64 // the highest revision that the key has had
}

// notKnown stands for a revision that no client has seen: the answer to the write was lost, and its
// value was never read.
const notKnown = math.MaxUint64

// matches reports whether the key can have the revision that a client has seen. If so, it also
// returns h with that revision filled in.
func (h keyState) matches(revision uint64) (bool, keyState) {
	if h.revision != notKnown {
		return h.revision == revision, h
	}
	if revision <= h.top || revision == notKnown {
		return false, h
	}
	return true, keyState{h.value, revision, revision}
}

// written reports whether a write can have this result, and returns the state after it. Each write
// must have a higher revision than the one before.
func (h keyState) written(value string, out seen) (bool, keyState) {
	switch {
	case out.revision == 0 && out.unknown:
		return true, keyState{value, notKnown, h.top}
	case out.revision <= h.top:
		return false, h
	}
	return true, keyState{value, out.revision, out.revision}
}

// holds reports whether the condition of the operation is true in state h. A swap always expects a
// revision that a client has read. No client has read a revision that is notKnown, so a swap never
// matches it.
func (h keyState) holds(in access) bool {
	switch in.verb {
	case create:
		return h.value == ""
	case swap:
		return h.revision == in.expected
	default:
		return true
	}
}

// step is the specification of a key. It reports whether an operation can have this result in state
// h, and returns the next state.
func (h keyState) step(in access, out seen) (bool, keyState) {
	switch {
	case in.verb == get:
		ok, next := h.matches(out.revision)
		return ok && h.value == out.value, next
	case out.refused:
		ok, next := h.matches(out.revision)
		return ok && !next.holds(in), next
	case !h.holds(in):
		return out.unknown, h
	case in.verb == del:
		return true, keyState{top: h.top}
	default:
		return h.written(in.value, out)
	}
}

// register is the porcupine model of one key.
var register = porcupine.Model{
	Init: func() any { return keyState{} },
	Step: func(state, input, output any) (bool, any) {
		return state.(keyState).step(input.(access), output.(seen))
	},
	DescribeOperation: func(input, output any) string {
		in, out := input.(access), output.(seen)
		text := fmt.Sprintf("%v(%s", in.verb, in.key)
		if in.verb == swap {
			text += fmt.Sprintf(" at %d", in.expected)
		}
		if in.writes() {
			text += ", " + in.value
		}
		switch {
		case out.unknown:
			return text + ") = ?"
		case out.refused:
			return fmt.Sprintf("%s) refused at %d", text, out.revision)
		case in.verb == get:
			return fmt.Sprintf("%s) = %q at %d", text, out.value, out.revision)
		}
		return fmt.Sprintf("%s) at %d", text, out.revision)
	},
}

// withRevisions returns a copy of the history. In the copy, a write with an unknown outcome has the
// revision at which a client read its value, if any client did.
func withRevisions(history []porcupine.Operation) []porcupine.Operation {
	read := map[string]uint64{}
	for _, op := range history {
		if out := op.Output.(seen); op.Input.(access).verb == get && out.value != "" {
			read[out.value] = out.revision
		}
	}
	history = slices.Clone(history)
	for i, op := range history {
		in, out := op.Input.(access), op.Output.(seen)
		if out.unknown && in.writes() {
			out.revision = read[in.value]
			history[i].Output = out
		}
	}
	return history
}

// list is the answer to a list request. It has the revision of each key as of one log index. A
// missing key has revision 0.
type list struct {
	index     uint64
	revisions map[string]uint64
}

// tornLists describes each answer to a list request that is torn: it does not show the keys at a
// single moment. The histories of single keys would not reveal this fault.
//
// Each answer names the log index at which the keys were read. The answer is torn if it shows a
// write after that index, or misses a write up to that index.
func (w *clients) tornLists() []string {
	known, deleted := w.knownRevisions()
	var torn []string
	for _, l := range w.lists {
		for _, key := range slices.Sorted(maps.Keys(l.revisions)) {
			shown := l.revisions[key]
			if shown > l.index {
				torn = append(torn, fmt.Sprintf("the list as of %d shows %s at %d", l.index, key, shown))
			}
			for _, revision := range known[key] {
				missed := shown < revision && revision <= l.index
				if missed && (shown != 0 || !deleted[key]) {
					torn = append(torn, fmt.Sprintf("the list as of %d shows %s at %d, and not at %d", l.index, key, shown, revision))
				}
			}
		}
	}
	return torn
}

// knownRevisions returns, for each key, the revisions that clients have seen. It also returns the
// keys that a client has tried to delete.
func (w *clients) knownRevisions() (known map[string][]uint64, deleted map[string]bool) {
	known, deleted = map[string][]uint64{}, map[string]bool{}
	for key, history := range w.histories {
		for _, op := range history {
			if out := op.Output.(seen); out.revision != 0 {
				known[key] = append(known[key], out.revision)
			}
			if op.Input.(access).verb == del {
				deleted[key] = true
			}
		}
		slices.Sort(known[key])
		known[key] = slices.Compact(known[key])
	}
	return known, deleted
}
