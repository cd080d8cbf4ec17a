package codec

import (
	"reflect"
	"slices"
	"strings"
	"time"
	"unicode"
)

// field is a field of a struct in JSON. It may belong to an embedded struct.
type field struct {
	name   string
	label  string // the name in quotes
	index  []int  // as for reflect.Value.FieldByIndex
	typ    reflect.Type
	layout *layout
	// These come from the tag. tagged means that it gives the name.
	tagged, omitEmpty, omitZero, quoted bool
	// pointer is the index of the innermost embedded pointer on the way to the field, or nil.
	pointer []int
	// anchor is set for the first field behind each embedded pointer. JSON has no other way to show
	// that the pointer is not nil, so this field is written if none of its siblings is.
	anchor bool
	// simple is set for a scalar that is not embedded, and needs no special treatment for its tag. Most fields are.
	simple bool
	// oddName is set if mayHideZeros may take the name for a value.
	oddName bool
	// head is the label and the colon of a field that is used.
	head string
	// ownZero is the method IsZero of the field's type, or nil.
	ownZero func(reflect.Value) bool
}

// isExcluded reports whether the program leaves the field out on purpose.
func isExcluded(f *reflect.StructField) bool { return f.Tag.Get("json") == "-" }

// fieldsOf returns the fields of a struct by the rules of package json in Go 1.26. lossy means that they do
// not cover the whole struct.
func fieldsOf(t reflect.Type) (fields []field, lossy bool) {
	var s fieldSearch
	s.add(t, nil, nil, []reflect.Type{t})
	for _, f := range s.found {
		hidden := slices.ContainsFunc(s.found, func(other field) bool { return other.hides(&f) })
		if !hidden {
			fields = append(fields, f)
		}
	}
	lossy = s.lossy || len(fields) < len(s.found)
	for _, pointer := range s.pointers {
		i := slices.IndexFunc(fields, func(f field) bool { return slices.Equal(f.pointer, pointer) })
		if i < 0 {
			lossy = true
			continue
		}
		fields[i].anchor = true
	}
	return fields, lossy
}

// hides reports whether f keeps another field out of JSON. Two fields can hide each other.
func (f *field) hides(other *field) bool {
	if f.name != other.name || slices.Equal(f.index, other.index) {
		return false
	}
	if len(f.index) != len(other.index) {
		return len(f.index) < len(other.index)
	}
	return f.tagged || !other.tagged
}

// fieldSearch collects the fields of a struct and of the structs that it embeds.
type fieldSearch struct {
	found    []field
	pointers [][]int // the indexes of the embedded pointers
	lossy    bool
}

// add adds the fields of the struct t at this index. outer lists t and the structs that embed it.
func (s *fieldSearch) add(t reflect.Type, index, pointer []int, outer []reflect.Type) {
	for i := range t.NumField() {
		sf := t.Field(i)
		if isExcluded(&sf) || sf.Name == "_" {
			continue
		}
		target := sf.Type
		if target.Kind() == reflect.Pointer && target.Name() == "" {
			target = target.Elem()
		}
		f := newField(&sf, target)
		f.index = append(slices.Clone(index), i)
		f.pointer = pointer
		embedded := sf.Anonymous && target.Kind() == reflect.Struct
		switch {
		case !sf.IsExported() && !embedded:
			s.lossy = true
		case f.tagged || !embedded:
			s.found = append(s.found, f)
		case slices.Contains(outer, target):
			s.lossy = true
		case target != sf.Type:
			s.pointers = append(s.pointers, f.index)
			s.add(target, f.index, f.index, append(outer, target))
		default:
			s.add(target, f.index, pointer, append(outer, target))
		}
	}
}

// newField reads the tag of a field. target is its type, or the type that it points to.
func newField(sf *reflect.StructField, target reflect.Type) field {
	parts := strings.Split(sf.Tag.Get("json"), ",")
	name, options := parts[0], parts[1:]
	invalid := func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("!#$%&()*+-./:;<=>?@[]^_{|}~ ", r)
	}
	f := field{
		name:      sf.Name,
		typ:       sf.Type,
		tagged:    name != "" && !strings.ContainsFunc(name, invalid),
		omitEmpty: slices.Contains(options, "omitempty"),
		omitZero:  slices.Contains(options, "omitzero"),
		quoted:    slices.Contains(options, "string") && isScalar(target.Kind()),
	}
	if f.tagged {
		f.name = name
	}
	f.label = `"` + f.name + `"`
	f.oddName = f.name == "0" || strings.ContainsAny(f.name, "]}")
	f.head = f.label + ":"
	f.ownZero = zeroMethod(f.typ)
	return f
}

// zeroMethod returns a function that calls the method IsZero of a type, or nil.
func zeroMethod(t reflect.Type) func(reflect.Value) bool {
	type zeroer interface{ IsZero() bool }
	switch {
	case t == timeType: // without an allocation
		return func(v reflect.Value) bool {
			at, _ := reflect.TypeAssert[time.Time](v)
			return at.IsZero()
		}
	case implements[zeroer](t):
		return func(v reflect.Value) bool { return v.Interface().(zeroer).IsZero() }
	case implements[zeroer](reflect.PointerTo(t)):
		return func(v reflect.Value) bool { return addressable(v).Addr().Interface().(zeroer).IsZero() }
	}
	return nil
}

// in returns the field's value in a struct. It reports false if an embedded pointer is nil.
func (f *field) in(v reflect.Value) (reflect.Value, bool) {
	for _, i := range f.index {
		if v.Kind() == reflect.Pointer {
			if v.IsNil() {
				return v, false
			}
			v = v.Elem()
		}
		v = v.Field(i)
	}
	return v, true
}

// reach returns the field's value in an addressable struct. It allocates the embedded pointers on the way.
// If one is unexported, it returns that pointer, which cannot be set.
func (f *field) reach(v reflect.Value) reflect.Value {
	for _, i := range f.index {
		if v.Kind() == reflect.Pointer {
			if !v.CanSet() {
				return v
			}
			if v.IsNil() {
				v.Set(reflect.New(v.Type().Elem()))
			}
			v = v.Elem()
		}
		v = v.Field(i)
	}
	return v
}

// omits reports whether the field's tag leaves this value out.
func (f *field) omits(v reflect.Value) bool {
	if f.omitEmpty {
		switch v.Kind() {
		case reflect.Array, reflect.Slice, reflect.Map:
			if v.Len() == 0 {
				return true
			}
		case reflect.Struct:
		default:
			if isBlank(v, f.layout) {
				return true
			}
		}
	}
	if !f.omitZero {
		return false
	}
	switch kind := v.Kind(); {
	case (kind == reflect.Pointer || kind == reflect.Interface) && v.IsNil():
		return true
	case f.ownZero != nil:
		return f.ownZero(v)
	}
	return isBlank(v, f.layout)
}
