package codec

import (
	"encoding"
	"encoding/json"
	"fmt"
	"reflect"
)

// layout says how a type appears in JSON.
type layout struct {
	typ    reflect.Type
	form   form
	elem   *layout // of a pointer, slice, array or map
	key    *layout // of a map
	fields []field
	byName map[string]*layout
	// lossy is set if JSON may lose a part of the value, for example a field that another one hides.
	lossy bool
	// custom is set if the zero value contains a value with its own encoding. Such a value is always
	// written, because its Unmarshal method may do more than leave it zero.
	custom bool
	// fromText is set if package json decodes the value by its UnmarshalText, and it holds no time.
	fromText bool
	// capacities is the result of firstCapacities for a slice.
	capacities []int
	// values is the type of a slice into which the writer copies the values of a map. It is nil if package json may
	// encode a part of them, because that calls other methods for an addressable value.
	values reflect.Type
	// effective is for markIgnored.
	effective effective
}

type form uint8

const (
	// formOpaque: package json encodes the value, and only decoding shows whether it arrives.
	formOpaque form = iota
	formScalar
	formBytes
	formTime
	formRaw
	formPointer
	formSlice
	formArray
	formMap
	formStruct
)

// layouts builds the layouts of a command's type and its parts.
type layouts struct {
	known map[reflect.Type]*layout
	times timeSource
	// limited is set if a part can lack room for data of another version: a struct, an array, or
	// a type with its own encoding.
	limited bool
}

func (s *layouts) of(t reflect.Type) *layout {
	if l := s.known[t]; l != nil {
		return l
	}
	l := &layout{typ: t}
	s.known[t] = l
	switch {
	case t == timeType:
		l.form = formTime
		s.times = max(s.times, standardTimes)
	case t == rawType:
		l.form = formRaw
	case t == numberType:
	case marshalsItself(t) || unmarshalsItself(t):
		l.custom = true
		s.limited = true
		s.times = max(s.times, timesIn(t))
		p := reflect.PointerTo(t)
		l.fromText = t.Name() != "" && implements[encoding.TextUnmarshaler](p) && !implements[json.Unmarshaler](p) && timesIn(t) == noTimes
	default:
		s.byKind(l)
	}
	return l
}

// byKind completes the layout of a type without regard to its methods.
func (s *layouts) byKind(l *layout) {
	switch t, kind := l.typ, l.typ.Kind(); {
	case isScalar(kind) && kind != reflect.Complex64 && kind != reflect.Complex128:
		l.form = formScalar
	case kind == reflect.Pointer:
		// Behind a named pointer type, package json calls Marshal methods but no Unmarshal methods.
		l.form = formPointer
		l.lossy = t.Name() != ""
		l.elem = s.of(t.Elem())
	case kind == reflect.Slice && t.Elem().Kind() == reflect.Uint8 && !marshalsItself(t.Elem()):
		l.form = formBytes
	case kind == reflect.Slice:
		l.form = formSlice
		l.capacities = firstCapacities(t)
		l.elem = s.of(t.Elem())
	case kind == reflect.Array:
		l.form = formArray
		l.custom = holdsCustom(t)
		s.limited = true
		l.elem = s.of(t.Elem())
	case kind == reflect.Map && isKey(t.Key()):
		l.form, l.key = formMap, s.of(t.Key())
		l.lossy = l.key.form != formScalar
		l.elem = s.of(t.Elem())
		isInterface := func(t reflect.Type) bool { return t.Kind() == reflect.Interface }
		if !holdsCustom(t.Elem()) && !holds(t.Elem(), isInterface, map[reflect.Type]bool{}) {
			l.values = reflect.SliceOf(t.Elem())
		}
	case kind == reflect.Struct:
		l.form = formStruct
		l.custom = holdsCustom(t)
		s.limited = true
		l.fields, l.lossy = fieldsOf(t)
		l.byName = map[string]*layout{}
		for i := range l.fields {
			f := &l.fields[i]
			f.layout = s.of(f.typ)
			f.simple = f.layout.form == formScalar && len(f.index) == 1 && !f.quoted && !f.oddName && f.ownZero == nil
			l.byName[f.name] = f.layout
		}
	}
}

// holdsCustom reports whether the zero value of t contains a value with its own encoding.
func holdsCustom(t reflect.Type) bool {
	switch {
	case t == timeType || t == rawType:
	case marshalsItself(t) || unmarshalsItself(t):
		return true
	case t.Kind() == reflect.Array:
		return holdsCustom(t.Elem())
	case t.Kind() == reflect.Struct:
		for i := range t.NumField() {
			if f := t.Field(i); !isExcluded(&f) && holdsCustom(f.Type) {
				return true
			}
		}
	}
	return false
}

// isKey reports whether package json can encode a map with keys of type t.
func isKey(t reflect.Type) bool {
	k := t.Kind()
	isInteger := k >= reflect.Int && k <= reflect.Uintptr
	return k == reflect.String || isInteger || implements[encoding.TextMarshaler](t)
}

// marshalsItself reports whether the type has its own encoding for JSON.
func marshalsItself(t reflect.Type) bool { return hasMarshal(reflect.PointerTo(t)) }

func hasMarshal(t reflect.Type) bool {
	return implements[json.Marshaler](t) || implements[encoding.TextMarshaler](t)
}

func unmarshalsItself(t reflect.Type) bool {
	p := reflect.PointerTo(t)
	return implements[json.Unmarshaler](p) || implements[encoding.TextUnmarshaler](p)
}

// lostField returns the name of an unexported field that JSON would leave out of a value of
// type t, or "".
func lostField(t reflect.Type, seen map[reflect.Type]bool) string {
	if seen[t] || marshalsItself(t) {
		return ""
	}
	seen[t] = true
	switch t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
		return lostField(t.Elem(), seen)
	case reflect.Struct:
		for i := range t.NumField() {
			f := t.Field(i)
			if isExcluded(&f) || f.Name == "_" {
				continue
			}
			if !f.IsExported() && !(f.Anonymous && f.Type.Kind() == reflect.Struct) {
				return fmt.Sprintf("the unexported field %s of %v", f.Name, t)
			}
			if lost := lostField(f.Type, seen); lost != "" {
				return lost
			}
		}
	}
	return ""
}
