package codec

import (
	"bytes"
	"encoding/json"
	"strings"
)

// findUnknown returns the first part of a valid JSON text for which the layout has no place: a
// field that the sender has used, or an element beyond the end of an array.
//
// Decoder.DisallowUnknownFields cannot do this. It accepts a name that differs in case, and refuses
// names that a MarshalJSON method adds.
func findUnknown(data []byte, l *layout) *fault {
	s := scanner{data: data, exact: data[len(data)-1] == exactMark}
	return s.value(l)
}

// scanner reads a JSON text. It relies on the text being valid.
type scanner struct {
	data  []byte
	at    int
	exact bool // the command ends with exactMark
}

// next passes over white space and separators, and returns the next byte.
func (s *scanner) next() byte {
	for {
		if b := s.data[s.at]; b > ' ' && b != ',' && b != ':' {
			return b
		}
		s.at++
	}
}

func (s *scanner) value(l *layout) *fault {
	for l.form == formPointer && s.next() != 'n' {
		l = l.elem
	}
	first := s.next()
	isObject, isArray := first == '{', first == '['
	switch {
	case isObject && (l.form == formStruct || l.form == formMap):
		return s.object(l)
	case isArray && (l.form == formSlice || l.form == formArray):
		return s.array(l)
	case (isObject || isArray) && l.form == formOpaque && l.custom:
		start := s.at
		s.skip()
		return findIgnored(s.data[start:s.at], l.typ, s.exact)
	}
	s.skip()
	return nil
}

func (s *scanner) array(l *layout) *fault {
	s.at++
	for i := 0; s.next() != ']'; i++ {
		if l.form == formArray && i == l.typ.Len() {
			return faultf("has more than the %d elements that the array holds in this version of the application: "+
				"run a version with a longer array", l.typ.Len())
		}
		if bad := s.value(l.elem); bad != nil {
			return bad.inElement(i)
		}
	}
	s.at++
	return nil
}

func (s *scanner) object(l *layout) *fault {
	s.at++
	for s.next() != '}' {
		name := s.string()
		if l.form == formStruct {
			if bad := s.field(l, unquote(name)); bad != nil {
				return bad
			}
		} else if bad := s.value(l.elem); bad != nil {
			return bad.inElement(string(name))
		}
	}
	s.at++
	return nil
}

// field reads the value of a struct's field, whose name was just read.
func (s *scanner) field(l *layout, name []byte) *fault {
	if known := l.byName[string(name)]; known != nil {
		if bad := s.value(known); bad != nil {
			return bad.inField(string(name))
		}
		return nil
	}
	harmless := s.data[s.at] == unusedMark
	for i := range l.fields {
		// Package json has stored the value in a field whose name differs only in case.
		harmless = harmless && !strings.EqualFold(l.fields[i].name, string(name))
	}
	if !harmless {
		return unknownField().inName(string(name))
	}
	s.skip()
	return nil
}

// string reads a string, and returns it with its quotes.
func (s *scanner) string() []byte {
	start := s.at
	for escaped := true; escaped; {
		s.at += 1 + bytes.IndexByte(s.data[s.at+1:], '"')
		escaped = false
		for i := s.at - 1; s.data[i] == '\\'; i-- {
			escaped = !escaped
		}
	}
	s.at++
	return s.data[start:s.at]
}

func unquote(quoted []byte) []byte {
	if bytes.IndexByte(quoted, '\\') < 0 {
		return quoted[1 : len(quoted)-1]
	}
	var text string
	_ = json.Unmarshal(quoted, &text) // cannot fail for a valid string
	return []byte(text)
}

// skip passes over one value.
func (s *scanner) skip() {
	for depth := 0; ; {
		switch s.next() {
		case '"':
			s.string()
		case '{', '[':
			depth++
			s.at++
		case '}', ']':
			depth--
			s.at++
		default:
			s.literal()
		}
		if depth == 0 {
			return
		}
	}
}

// literal passes over a number, true, false or null.
func (s *scanner) literal() {
	for s.at < len(s.data) && !endsLiteral(s.data[s.at]) {
		s.at++
	}
}

// endsLiteral reports whether b is white space, or punctuation that may follow a value.
func endsLiteral(b byte) bool {
	return b <= ' ' || b == ',' || b == '}' || b == ']'
}
