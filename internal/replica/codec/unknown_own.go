package codec

import (
	"bytes"
	"encoding/json"
	"maps"
	"reflect"
	"slices"
)

// findIgnored is findUnknown for a type with its own methods for JSON. No layout tells which names
// these methods know, so it tries them out. A name is unknown if it is missing when the decoded
// value is encoded again, and if the value decodes the same without it. So a method may still
// accept the former name of a field.
//
// Fields that markIgnored has marked count as unused, and so do those for which isZero holds. Unless exact
// is set, looksZero is enough.
func findIgnored(text []byte, typ reflect.Type, exact bool) *fault {
	kept := recode(text, typ)
	if kept == nil || bytes.Equal(kept, text) {
		return nil
	}
	s := ignoredSearch{typ: typ, sent: parse(text), kept: kept, known: map[string]bool{}, marked: map[string]bool{}}
	s.unused = looksZero
	if exact {
		s.unused = isZero
	}
	for name, end := range names(text) {
		s.marked[name] = s.marked[name] || text[end] == unusedMark
	}
	return s.value(s.sent, parse(kept))
}

// recode decodes a text into a value of the type, and encodes that. It returns nil if this fails.
func recode(text []byte, typ reflect.Type) (again []byte) {
	defer func() { _ = recover() }() // a stored command must decode even if it cannot be encoded
	v := reflect.New(typ).Interface()
	if unmarshal(text, v) == nil {
		again, _ = json.Marshal(v)
	}
	return again
}

// parse returns the tree of a valid JSON text.
func parse(text []byte) (tree any) {
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	_ = d.Decode(&tree) // cannot fail for a valid text
	return tree
}

type ignoredSearch struct {
	typ    reflect.Type
	sent   any             // the tree of the whole text
	kept   []byte          // the result of recode for the whole text
	marked map[string]bool // names that the sender has marked as unused
	unused func(tree any) bool
	known  map[string]bool // names that have an effect although the type does not write them
}

// value compares a part of the sent tree with the same part of the kept one.
func (s *ignoredSearch) value(sent, kept any) *fault {
	switch sent := sent.(type) {
	case []any:
		kept, _ := kept.([]any)
		for i := range min(len(sent), len(kept)) {
			if bad := s.value(sent[i], kept[i]); bad != nil {
				return bad.inElement(i)
			}
		}
	case map[string]any:
		if kept, ok := kept.(map[string]any); ok {
			return s.object(sent, kept)
		}
	}
	return nil
}

func (s *ignoredSearch) object(sent, kept map[string]any) *fault {
	for _, name := range slices.Sorted(maps.Keys(sent)) {
		if part, ok := kept[name]; ok {
			if bad := s.value(sent[name], part); bad != nil {
				return bad.inName(name)
			}
		} else if !s.marked[name] && !s.unused(sent[name]) && !s.hasEffect(sent, name) {
			return unknownField().inName(name)
		}
	}
	return nil
}

// maxTrials limits the names that are tried out, because each trial decodes the whole text. More
// names than that are the keys of a map, which the type has rewritten.
const maxTrials = 16

// hasEffect reports whether the whole text decodes differently without this name of the object.
func (s *ignoredSearch) hasEffect(object map[string]any, name string) bool {
	if len(s.known) == maxTrials {
		return true
	}
	if !s.known[name] {
		use := nameUse{name: name, objects: []map[string]any{object}}
		s.known[name] = !bytes.Equal(recode(use.leftOut(s.sent), s.typ), s.kept)
	}
	return s.known[name]
}
