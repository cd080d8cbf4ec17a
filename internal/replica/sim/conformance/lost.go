package conformance

import (
	"go/token"
	"regexp"
	"slices"
	"strings"
)

// A field that Apply changes and Restore does not set is lost. That is a mistake, unless the field
// is a cache, a metric, or part of the way in which the state is laid out. This file tells them
// apart. If in doubt, it excuses the field: the results and reads are still compared.

// lostField returns the outermost field on the way to the given one that Restore has left as New
// made it, or "".
func (j journey) lostField(field string) string {
	for end := strings.IndexByte(field, '.'); end >= 0 && end < len(field); {
		end += 1 + strings.IndexByte(field[end+1:]+".", '.')
		if outer := field[:end]; j.restored.text(outer) == j.blank.text(outer) {
			return outer
		}
	}
	return ""
}

func lastName(field string) string { return field[strings.LastIndexByte(field, '.')+1:] }

var (
	wordPattern = regexp.MustCompile(`[A-Z]?[a-z]+|[A-Z]+`)
	// localWords are the words by which programmers mark fields that are not state.
	localWords = strings.Fields("cache caches cached memo lru stat stats metric metrics hits misses applies applied calls " +
		"logger debug trace buf buffer scratch tmp temp pool dirty")
)

// looksLocal reports whether the author of a field has kept it out of the state on purpose: it has
// the tag `json:"-"`, or an unexported name such as sumCache.
func (t *Tester) looksLocal(field string) bool {
	for omitted := range t.habits.omitted {
		if within(field, omitted) {
			return true
		}
	}
	for _, name := range strings.Split(field, ".")[1:] {
		isLocal := func(word string) bool { return slices.Contains(localWords, strings.ToLower(word)) }
		if !token.IsExported(name) && slices.ContainsFunc(wordPattern.FindAllString(name, -1), isLocal) {
			return true
		}
	}
	return false
}

const (
	// A lost field is watched during watchLength commands, with a snapshot after each watchStride.
	watchLength = 120
	watchStride = 8
)

// isExcused reports whether it is harmless that a snapshot after these commands loses a field.
func (t *Tester) isExcused(field string, before []command) bool {
	excused, known := t.excused[field]
	if !known {
		more := t.commands(0, watchLength)
		excused = t.isLayout(field, before, more) || t.isRebuilt(field, before, more) || t.isSetUp(field, before, more)
		t.excused[field] = excused
	}
	return excused
}

// isLayout reports whether a field describes how the state is laid out, like the head of a ring
// buffer. That is so if Restore sets it in other states, or arranges a container next to it anew.
func (t *Tester) isLayout(field string, before, more []command) bool {
	original := t.start(before...)
	defer original.close()
	parent := field[:strings.LastIndexByte(field, '.')]
	for commands := range slices.Chunk(more, watchStride) {
		original.applyAll(commands)
		trip := t.travel(original)
		if trip.restored.text(field) != trip.blank.text(field) {
			return true
		}
		for _, d := range trip.differences {
			atMostOneDeeper := strings.Count(d.field, ".") <= strings.Count(field, ".")+1
			neighbour := within(d.field, parent) && !within(d.field, field) && atMostOneDeeper
			if !neighbour || !d.listed || d.isType {
				continue
			}
			local := t.isLocal(d.field) || t.looksLocal(d.field)
			if !local && trip.lostField(d.field) == "" {
				return true
			}
		}
	}
	return false
}

// travel takes the state of a machine through a snapshot.
func (t *Tester) travel(original *instance) journey {
	taken := original.snapshot()
	c := t.start()
	defer c.close()
	trip := journey{blank: c.fields()}
	c.restore(taken)
	trip.restored = c.fields()
	trip.differences = differences(original.fields(), trip.restored)
	return trip
}

// isRebuilt reports whether a field behaves like a cache. A read or a command rebuilds it from the
// restored state, or a command throws it away.
func (t *Tester) isRebuilt(field string, before, more []command) bool {
	original := t.start(before...)
	defer original.close()
	restored := t.startFrom(original.snapshot())
	defer restored.close()
	// empty gets only the later commands. If they alone make the field right, they overwrite it.
	empty := t.start()
	defer empty.close()
	blank := empty.fields().text(field)
	original.read()
	restored.read()
	last := original.fields()
	if last.text(field) == restored.fields().text(field) {
		return true
	}
	if token.IsExported(lastName(field)) {
		return false
	}
	for _, cmd := range more {
		original.apply(cmd)
		restored.apply(cmd)
		empty.apply(cmd)
		now := original.fields()
		text := now.text(field)
		if text == restored.fields().text(field) && text != empty.fields().text(field) {
			return true
		}
		if text == blank && isWhole(last, field) && last.text(field) != blank {
			return true
		}
		last = now
	}
	return false
}

// isWhole reports whether a field holds more than one element of a container, or no container.
func isWhole(s state, field string) bool {
	elements := map[string]bool{}
	for _, path := range s.leavesOf(field) {
		if !s[path].listed {
			return true
		}
		element, _, _ := strings.Cut(path, "]")
		elements[element] = true
	}
	return len(elements) > 1
}

// isSetUp reports whether any first command gives an unexported field its value, as if New did.
func (t *Tester) isSetUp(field string, before, more []command) bool {
	after := func(commands ...command) string {
		c := t.start(commands...)
		defer c.close()
		return c.fields().text(field)
	}
	want := after(append(slices.Clone(before), more...)...)
	return !token.IsExported(lastName(field)) &&
		!slices.ContainsFunc(more[:2*watchStride], func(cmd command) bool { return after(cmd) != want })
}
