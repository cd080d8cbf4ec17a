package program

import (
	"bytes"
	"cmp"
	"maps"
	"math/rand/v2"
	"slices"
)

// A bit may flip only in a settled span: one in which no correct program takes it for a torn write and so loses a
// promise. Which spans are settled follows from the way in which the program writes that kind of file.

// layout is such a way.
type layout int

const (
	// writtenOnce files never change after their first sync, or under their last name.
	writtenOnce layout = iota
	// inSlots files have one or two small values, which are overwritten in place.
	inSlots
	// appended is any other file.
	appended
)

const maxSlots = 2

func (h *fileHabits) layout() layout {
	switch {
	case !h.changes:
		return writtenOnce
	case h.replaces && len(h.offsets) <= maxSlots && h.longest <= sectorSize:
		return inSlots
	}
	return appended
}

// target is a file with settled spans.
type target struct {
	*fileLedger
	layout  layout
	settled []span
}

// targets returns the files of one kind that have settled spans, the newest last. The caller holds the mutex.
func (l *ledger) targets(s *server, kind string) (targets []target) {
	files := l.disks[s]
	for _, f := range files {
		if f.kind != kind {
			continue
		}
		h := l.habitsOf(f)
		t := target{fileLedger: f, layout: h.layout()}
		switch t.layout {
		case writtenOnce:
			t.settled = f.settledOnce(files)
		case inSlots:
			t.settled = f.settledSlots(h)
		case appended:
			t.settled = f.settledAppends()
		}
		if len(t.settled) > 0 {
			targets = append(targets, t)
		}
	}
	slices.SortFunc(targets, func(a, b target) int { return cmp.Compare(max(a.created, a.renamed), max(b.created, b.renamed)) })
	return targets
}

// kindsOn returns the kinds of the files in which a server has synced data.
func (l *ledger) kindsOn(s *server) []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	kinds := map[string]bool{}
	for _, f := range l.disks[s] {
		if slices.ContainsFunc(f.spans, isSynced) {
			kinds[f.kind] = true
		}
	}
	return slices.Sorted(maps.Keys(kinds))
}

func (l *ledger) hasTargets(s *server, kind string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.targets(s, kind)) > 0
}

// settledOnce returns the whole file or nothing. A file that was synced before it got its name cannot be torn.
// Without a rename it can, so later files must prove that it is not. If it holds a promise, such as a vote, only its
// successor can do so: a fallback to its predecessor would leave no trace in the other files.
func (f *fileLedger) settledOnce(files fileLedgers) []span {
	if len(f.spans) == 0 || slices.ContainsFunc(f.spans, isUnsynced) {
		return nil
	}
	var synced uint64
	var promises bool
	for _, s := range f.spans {
		synced = max(synced, s.synced)
		promises = promises || s.promises
	}
	if synced < f.renamed {
		return f.spans
	}
	isLater := func(s span) bool { return isSynced(s) && s.written > synced }
	for _, other := range files {
		if (other.kind == f.kind || !promises) && slices.ContainsFunc(other.spans, isLater) {
			return f.spans
		}
	}
	return nil
}

// settledSlots returns each slot that is the only copy of its value, or whose loss breaks no promise. The newer of two
// slots may look torn, and so may a file that takes turns with another one.
func (f *fileLedger) settledSlots(h *fileHabits) []span {
	slots := slices.DeleteFunc(slices.Clone(f.spans), func(s span) bool { return !slices.Contains(h.offsets, s.offset) })
	if len(slots) != len(h.offsets) || slices.ContainsFunc(slots, isUnsynced) {
		return nil
	}
	newest := slices.MaxFunc(slots, func(a, b span) int { return cmp.Compare(a.written, b.written) })
	isOnlyCopy := len(slots) == 1 && h.repeats
	return slices.DeleteFunc(slots, func(s span) bool { return s.written == newest.written && s.promises && !isOnlyCopy })
}

// settledAppends returns the spans that two more follow, each written after the sync of the one before, and synced.
// One would prove that the span is not torn. The second is for programs that sync a record in two parts, or that
// prepare a record before the last sync has returned.
func (f *fileLedger) settledAppends() (settled []span) {
	// These are the latest writes further on in the file: of any synced span, and of one that another follows.
	var latest, latestFollowed uint64
	for _, s := range slices.Backward(f.spans) {
		if isUnsynced(s) {
			continue
		}
		if latestFollowed > s.synced {
			settled = append(settled, s)
		}
		if latest > s.synced {
			latestFollowed = max(latestFollowed, s.written)
		}
		latest = max(latest, s.written)
	}
	slices.Reverse(settled)
	return settled
}

// aim is the sort of byte that a flip looks for. It takes the next sort if the file has none.
type aim int

const (
	// atKey is the last byte of a question. The file probably still parses, but a client gets a wrong answer.
	atKey aim = iota
	// atText is a letter or digit amid others.
	atText
	// atAny is any byte but zero. Zeros are mostly free space, or the high bytes of a length that a program may allocate.
	atAny
	// atHead is the first such byte of a write, which is often a length. Its highest bit flips.
	atHead
)

// bit is a place in a span.
type bit struct {
	span
	index int
	mask  byte
}

// choose prefers the end of a log, because a snapshot probably covers the rest.
func (t target) choose(want aim, questions []string, rng *rand.Rand) (_ bit, found bool) {
	const recent = 4
	spans := t.settled
	if t.layout == appended && want != atAny {
		spans = spans[max(0, len(spans)-recent):]
	}
	for {
		var b bit
		candidates := 0
		for _, s := range spans {
			indexes := want.indexesIn(s.data, questions)
			candidates += len(indexes)
			if len(indexes) > 0 && rng.IntN(candidates) < len(indexes) { // so each candidate has the same chance
				b = bit{span: s, index: pick(rng, indexes...)}
			}
		}
		if candidates > 0 {
			b.mask = want.mask(b.data[b.index], rng)
			return b, true
		}
		if want >= atAny {
			return bit{}, false
		}
		want++
	}
}

func (a aim) indexesIn(data []byte, questions []string) (indexes []int) {
	if a == atKey {
		for _, question := range questions {
			if i := bytes.LastIndex(data, []byte(question)); i >= 0 && len(question) > 1 && question[len(question)-1] != 0 {
				indexes = append(indexes, i+len(question)-1)
			}
		}
		return indexes
	}
	for i, b := range data {
		switch {
		case b == 0:
		case a == atHead:
			return []int{i}
		case a == atAny || i > 0 && isAlphanumeric(data[i-1]) && isAlphanumeric(b):
			indexes = append(indexes, i)
		}
	}
	return indexes
}

// mask keeps text a text, so that only a checksum shows the flip.
func (a aim) mask(b byte, rng *rand.Rand) byte {
	switch {
	case a == atHead:
		return 0x80
	case a == atAny:
		return 1 << rng.IntN(8)
	case isAlphanumeric(b) && !isAlphanumeric(b^1):
		return 2
	}
	return 1
}

func isAlphanumeric(b byte) bool {
	return '0' <= b && b <= '9' || 'a' <= b|0x20 && b|0x20 <= 'z'
}
