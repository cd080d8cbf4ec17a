package codec

import (
	"bytes"
	"encoding"
	"encoding/json"
	"net/url"
	"reflect"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"
)

var (
	timeType   = reflect.TypeFor[time.Time]()
	rawType    = reflect.TypeFor[json.RawMessage]()
	numberType = reflect.TypeFor[json.Number]()
	urlType    = reflect.TypeFor[url.URL]()
)

// traits are the facts about a type that the walks through a command need. Their functions take
// addressable values.
type traits struct {
	time    bool // time.Time, or a type defined from it
	message bool // the struct of a protobuf message
	// holdsTime and holdsMap are set if a value may contain one, at any depth.
	holdsTime, holdsMap bool
	fields              []reflect.StructField
	// jsonFields returns the result of fieldsOf for a struct.
	jsonFields func() []field
	// ownV2 is set if package json encodes the type, and decodes it by its method UnmarshalJSONFrom.
	ownV2 bool
	// hasMarshalTo is set if the type has the method MarshalJSONTo.
	hasMarshalTo bool
	// marshal calls the type's own encoding. It is nil if there is none.
	marshal marshalFunc
	// equal is the type's own idea of equality, or nil.
	equal func(a, b reflect.Value) bool
}

// marshalFunc encodes an addressable value. It reports false if it cannot.
type marshalFunc func(reflect.Value) ([]byte, bool)

var knownTraits sync.Map // from reflect.Type to *traits

func traitsOf(t reflect.Type) *traits {
	if known, ok := knownTraits.Load(t); ok {
		return known.(*traits)
	}
	tr := &traits{
		time:      isTime(t),
		message:   isMessage(reflect.PointerTo(t)),
		holdsTime: holds(t, isTime, map[reflect.Type]bool{}),
		holdsMap:  holds(t, func(t reflect.Type) bool { return t.Kind() == reflect.Map }, map[reflect.Type]bool{}),
		equal:     equalOf(t),
	}
	if t.Kind() == reflect.Struct {
		tr.fields = slices.Collect(t.Fields())
		tr.jsonFields = sync.OnceValue(func() []field {
			fields, _ := fieldsOf(t)
			return fields
		})
	}
	if marshalsItself(t) || unmarshalsItself(t) {
		_, tr.ownV2 = reflect.PointerTo(t).MethodByName("UnmarshalJSONFrom")
	}
	_, tr.hasMarshalTo = reflect.PointerTo(t).MethodByName("MarshalJSONTo")
	switch p := reflect.PointerTo(t); {
	case t == timeType: // its Equal ignores the offset
	case implements[json.Marshaler](p):
		tr.marshal = marshalBy(json.Marshaler.MarshalJSON)
	case implements[encoding.TextMarshaler](p):
		tr.marshal = marshalBy(encoding.TextMarshaler.MarshalText)
	case implements[encoding.BinaryMarshaler](p):
		tr.marshal = marshalBinary
	}
	knownTraits.Store(t, tr)
	return tr
}

var marshalBinary = marshalBy(encoding.BinaryMarshaler.MarshalBinary)

func marshalBy[I any](method func(I) ([]byte, error)) marshalFunc {
	return func(v reflect.Value) ([]byte, bool) {
		m, ok := reflect.TypeAssert[I](v.Addr())
		if !ok {
			return nil, false
		}
		data, err := method(m)
		return bytes.Clone(data), err == nil // the method may reuse its buffer
	}
}

// equalOf looks for a method Equal or Cmp that takes a t or a *t. A method that is promoted from
// an embedded field takes another type, so it does not count.
func equalOf(t reflect.Type) func(a, b reflect.Value) bool {
	switch {
	case t == rawType:
		return func(a, b reflect.Value) bool { return sameJSON(a.Bytes(), b.Bytes()) }
	case t.Kind() == reflect.Struct && t.ConvertibleTo(urlType):
		text := func(v reflect.Value) string { return (*url.URL)(v.Addr().UnsafePointer()).String() }
		return func(a, b reflect.Value) bool { return text(a) == text(b) }
	}
	p := reflect.PointerTo(t)
	if m, ok := p.MethodByName("Equal"); ok && compares(m, t, reflect.Bool) {
		return func(a, b reflect.Value) bool { return callWith(m, a, b).Bool() }
	}
	if m, ok := p.MethodByName("Cmp"); ok && compares(m, t, reflect.Int) {
		return func(a, b reflect.Value) bool { return callWith(m, a, b).Int() == 0 }
	}
	return nil
}

func compares(m reflect.Method, t reflect.Type, result reflect.Kind) bool {
	f := m.Type
	takesOwnType := f.NumIn() == 2 && (f.In(1) == t || f.In(1) == f.In(0)) // In(0) is the receiver
	return takesOwnType && f.NumOut() == 1 && f.Out(0).Kind() == result
}

func callWith(m reflect.Method, a, b reflect.Value) reflect.Value {
	if m.Type.In(1) != b.Type() {
		b = b.Addr()
	}
	return m.Func.Call([]reflect.Value{a.Addr(), b})[0]
}

// sameJSON reports whether two texts differ only in white space and in escapes for HTML.
func sameJSON(a, b json.RawMessage) bool {
	compact := func(text json.RawMessage) []byte {
		if len(text) == 0 {
			return []byte("null")
		}
		data, err := json.Marshal(text)
		if err != nil {
			return text
		}
		return data
	}
	return bytes.Equal(bytes.TrimSpace(a), b) || bytes.Equal(compact(a), compact(b))
}

func implements[I any](t reflect.Type) bool { return t.Implements(reflect.TypeFor[I]()) }

func isTime(t reflect.Type) bool { return t.Kind() == reflect.Struct && t.ConvertibleTo(timeType) }

// isMessage reports whether t is a pointer to a protobuf message, and not to a struct that only
// embeds one.
func isMessage(t reflect.Type) (is bool) {
	if t.Kind() != reflect.Pointer || !implements[proto.Message](t) {
		return false
	}
	defer func() { _ = recover() }() // an embedded message may be nil
	m := reflect.New(t.Elem()).Interface().(proto.Message).ProtoReflect()
	return m.Descriptor() != nil && reflect.TypeOf(m.Interface()) == t
}

func isScalar(k reflect.Kind) bool {
	isBoolOrNumber := k >= reflect.Bool && k <= reflect.Complex128
	return isBoolOrNumber || k == reflect.String
}

// holds reports whether a value of type t may contain a value of a wanted type.
func holds(t reflect.Type, wanted func(reflect.Type) bool, seen map[reflect.Type]bool) bool {
	if seen[t] {
		return false
	}
	seen[t] = true
	if wanted(t) {
		return true
	}
	switch t.Kind() {
	case reflect.Interface:
		return true
	case reflect.Pointer, reflect.Slice, reflect.Array:
		return holds(t.Elem(), wanted, seen)
	case reflect.Map:
		return holds(t.Key(), wanted, seen) || holds(t.Elem(), wanted, seen)
	case reflect.Struct:
		for i := range t.NumField() {
			if holds(t.Field(i).Type, wanted, seen) {
				return true
			}
		}
	}
	return false
}

// fieldOf returns a field of an addressable struct. The result can be read and set even if the field
// is unexported.
func fieldOf(v reflect.Value, i int) reflect.Value {
	f := v.Field(i)
	if f.CanSet() {
		return f
	}
	return reflect.NewAt(f.Type(), f.Addr().UnsafePointer()).Elem()
}

// addressable returns an addressable copy of v.
func addressable(v reflect.Value) reflect.Value {
	c := reflect.New(v.Type()).Elem()
	c.Set(v)
	return c
}

// timeAt returns the time in an addressable value whose type satisfies isTime.
func timeAt(v reflect.Value) *time.Time { return (*time.Time)(v.Addr().UnsafePointer()) }

// visits ends a walk through a cyclic value.
type visits struct {
	count int
	seen  map[visit]bool
}

type visit struct {
	typ    reflect.Type
	a, b   uintptr
	length int
}

// freeVisits is the number of visits that are not recorded. Most commands need no more.
const freeVisits = 64

// again records a visit to two pointers, maps or slices. It reports whether they were visited
// before.
func (s *visits) again(a, b reflect.Value) bool {
	s.count++
	if s.count <= freeVisits {
		return false
	}
	v := visit{typ: a.Type(), a: a.Pointer(), b: b.Pointer()}
	if a.Kind() == reflect.Slice {
		v.length = a.Len()
	}
	if s.seen[v] {
		return true
	}
	if s.seen == nil {
		s.seen = map[visit]bool{}
	}
	s.seen[v] = true
	return false
}
