package codec

import (
	"bytes"
	"iter"
	"maps"
	"slices"
	"sync"
)

// A MarshalJSON method may add a derived field, which decoding ignores. A member would take it for an
// unknown field if its own MarshalJSON leaves it out, for example because that depends on the time.
// So the sender marks such fields as unused.

// effective holds the names that are known to have an effect when a type is decoded.
type effective struct {
	mu    sync.Mutex
	names map[string]bool
}

// maxEffective limits these names. A type with more of them has a map, whose keys are not worth a trial.
const maxEffective = 256

func (e *effective) needsTrial(name string) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return len(e.names) < maxEffective && !e.names[name]
}

func (e *effective) add(name string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.names == nil {
		e.names = map[string]bool{}
	}
	e.names[name] = true
}

// markIgnored returns the JSON text of a type with its own methods, with unusedMark after each name
// that has no effect on decoding.
func markIgnored(text []byte, l *layout) []byte {
	untried := false
	for name := range names(text) {
		untried = untried || l.effective.needsTrial(name)
	}
	if !untried {
		return text
	}
	s := ignoredSearch{typ: l.typ, sent: parse(text), kept: recode(text, l.typ), known: map[string]bool{}}
	s.tryAll(s.sent, &l.effective)
	var marked []byte
	done := 0
	for name, end := range names(text) {
		if has, tried := s.known[name]; tried && !has {
			marked, done = append(append(marked, text[done:end]...), unusedMark), end
		}
	}
	return append(marked, text[done:]...)
}

// tryAll tries out the names in a part of the sent tree, unless their effect is known.
func (s *ignoredSearch) tryAll(tree any, e *effective) {
	switch tree := tree.(type) {
	case []any:
		for _, part := range tree {
			s.tryAll(part, e)
		}
	case map[string]any:
		for _, name := range slices.Sorted(maps.Keys(tree)) {
			if len(s.known) < maxTrials && e.needsTrial(name) && !looksZero(tree[name]) && s.hasEffect(tree, name) {
				e.add(name)
			}
			s.tryAll(tree[name], e)
		}
	}
}

// names yields each name of an object in a valid JSON text, and the offset after its closing quote.
func names(text []byte) iter.Seq2[string, int] {
	return func(yield func(string, int) bool) {
		for s := (scanner{data: text}); ; {
			skipped := bytes.IndexByte(text[s.at:], '"')
			if skipped < 0 {
				return
			}
			s.at += skipped
			quoted := s.string()
			if bytes.HasPrefix(bytes.TrimLeft(text[s.at:], " \t\r\n"), []byte(":")) && !yield(string(unquote(quoted)), s.at) {
				return
			}
		}
	}
}
