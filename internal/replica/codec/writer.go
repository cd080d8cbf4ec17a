package codec

import (
	"bytes"
	"encoding"
	"encoding/base64"
	"encoding/json"
	"math"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"
)

// writer writes the JSON that json.Marshal would write, with these differences:
//
//   - It leaves out fields that are zero, or marks them with unusedMark. So a member that lacks a
//     field can tell whether the sender has used it.
//   - It keeps the text of a json.RawMessage.
//   - It notes whether it has written anything that may not arrive.
type writer struct {
	out   []byte
	depth int
	// unsure is set if only decoding can show whether the command arrives.
	unsure bool
	// zeros is set if mayHideZeros may hold for out. Most commands are spared that search.
	zeros bool
}

const (
	// safeDepth is a depth of nesting that is far below the limits of the decoders.
	safeDepth = 1000
	// maxDepth and maxBytes stop the writer in a cycle. No command that exceeds one could be used.
	maxDepth = 50_000
	maxBytes = 64 << 20
)

// unusedMark stands between a name and its colon if the field is zero. It is white space, so
// decoders ignore it.
const unusedMark = '\t'

// exactMark ends a command in which a field may look like zero without being zero, as [0] or "0" do. It says
// that such a field is used, unless it has unusedMark. Earlier versions write no such mark, and have applied
// their commands with these fields. So a log replays as it was applied.
const exactMark = ' '

func tooDeep() *fault { return faultf("is nested too deeply or contains itself: flatten it") }

func (w *writer) value(v reflect.Value, l *layout) *fault {
	switch l.form {
	case formOpaque:
		w.unsure = true
		start := len(w.out)
		bad := w.delegate(v)
		if bad == nil && l.custom {
			w.out = append(w.out[:start], markIgnored(w.out[start:], l)...)
		}
		return bad
	case formScalar:
		return w.scalar(v)
	case formTime:
		return w.time(v)
	case formRaw:
		return w.raw(v)
	case formBytes, formPointer, formSlice, formMap:
		if v.IsNil() {
			w.out = append(w.out, "null"...)
			return nil
		}
	}
	switch {
	case w.depth > maxDepth:
		return tooDeep()
	case len(w.out) > maxBytes:
		return faultf("exceeds the encoded size limit of %d bytes: the command is too large or contains itself", maxBytes)
	}
	w.unsure = w.unsure || l.lossy || w.depth > safeDepth
	w.depth++
	bad := w.container(v, l)
	w.depth--
	return bad
}

func (w *writer) container(v reflect.Value, l *layout) *fault {
	switch l.form {
	case formBytes:
		w.out = append(base64.StdEncoding.AppendEncode(append(w.out, '"'), v.Bytes()), '"')
		return nil
	case formPointer:
		start := len(w.out)
		bad := w.value(v.Elem(), l.elem)
		w.unsure = w.unsure || string(w.out[start:]) == "null" // arrives as a nil pointer
		return bad
	case formMap:
		return w.entries(v, l)
	case formStruct:
		return w.fields(v, l)
	}
	w.out = append(w.out, '[')
	for i := range v.Len() {
		if bad := w.value(v.Index(i), l.elem); bad != nil {
			return bad.inElement(i)
		}
		w.out = append(w.out, ',')
	}
	w.close(']')
	return nil
}

// close ends an array or object. It replaces the comma after the last element.
func (w *writer) close(bracket byte) {
	if last := len(w.out) - 1; w.out[last] == ',' {
		w.out = w.out[:last]
	}
	w.zeros = w.zeros || endsWithZero(w.out)
	w.out = append(w.out, bracket)
}

// delegate lets package json write the value.
func (w *writer) delegate(v reflect.Value) *fault {
	data, err := marshal(v)
	if err != nil {
		return faultf("cannot be encoded: %w", err)
	}
	w.out = append(w.out, data...)
	w.zeros = true
	return nil
}

func (w *writer) scalar(v reflect.Value) *fault {
	switch {
	case v.Kind() == reflect.String:
		w.string(v.String())
	case v.Kind() == reflect.Bool:
		w.out = strconv.AppendBool(w.out, v.Bool())
	case v.CanInt():
		w.out = strconv.AppendInt(w.out, v.Int(), 10)
	case v.CanUint():
		w.out = strconv.AppendUint(w.out, v.Uint(), 10)
	default:
		size := math.Abs(v.Float())
		plainDecimal := size == 0 || size > 1e-5 && size < 1e20
		if !plainDecimal {
			return w.delegate(v) // needs an exponent, or is not finite
		}
		w.out = strconv.AppendFloat(w.out, v.Float(), 'f', -1, v.Type().Bits())
	}
	return nil
}

func (w *writer) time(v reflect.Value) *fault {
	t, _ := reflect.TypeAssert[time.Time](v)
	out, err := t.AppendText(append(w.out, '"'))
	if err != nil {
		return faultf("cannot be encoded: %w", err)
	}
	_, offset := t.Zone()
	w.out = append(out, '"')
	w.unsure = w.unsure || offset%60 != 0 // RFC 3339 has no seconds in offsets
	return nil
}

func (w *writer) raw(v reflect.Value) *fault {
	text := v.Bytes()
	if text == nil {
		return faultf("is nil, but would be decoded as the JSON text null: leave it out, or pass null")
	}
	if !json.Valid(text) {
		return w.delegate(v) // explains what is wrong
	}
	w.out = append(w.out, bytes.TrimSpace(text)...)
	w.zeros = true
	// The number of brackets limits the depth.
	w.unsure = w.unsure || bytes.Count(text, []byte("["))+bytes.Count(text, []byte("{")) > safeDepth
	return nil
}

func (w *writer) entries(m reflect.Value, l *layout) *fault {
	type named struct {
		name  string
		value reflect.Value
	}
	all := make([]named, 0, 8) // on the stack
	all = slices.Grow(all, m.Len())
	key := reflect.New(l.key.typ).Elem()
	var values reflect.Value
	if l.values != nil {
		values = reflect.MakeSlice(l.values, m.Len(), m.Len())
	}
	for i := m.MapRange(); i.Next(); {
		key.SetIterKey(i)
		name, err := keyName(key)
		if err != nil {
			return faultf("has a key that cannot be encoded: %w", err)
		}
		e := named{name: name}
		if values.IsValid() {
			e.value = values.Index(len(all))
			e.value.SetIterValue(i)
		} else {
			e.value = i.Value()
		}
		all = append(all, e)
	}
	slices.SortFunc(all, func(a, b named) int { return strings.Compare(a.name, b.name) })
	w.out = append(w.out, '{')
	for _, e := range all {
		w.string(e.name)
		w.out = append(w.out, ':')
		if bad := w.value(e.value, l.elem); bad != nil {
			return bad.inElement(strconv.Quote(e.name))
		}
		w.out = append(w.out, ',')
	}
	w.close('}')
	return nil
}

func keyName(key reflect.Value) (string, error) {
	if key.Kind() == reflect.String {
		return key.String(), nil
	}
	m, marshals := reflect.TypeAssert[encoding.TextMarshaler](key)
	switch {
	case marshals && key.Kind() == reflect.Pointer && key.IsNil():
		return "", nil
	case marshals:
		text, err := m.MarshalText()
		return string(text), err
	case key.CanInt():
		return strconv.FormatInt(key.Int(), 10), nil
	}
	return strconv.FormatUint(key.Uint(), 10), nil
}

func (w *writer) fields(s reflect.Value, l *layout) *fault {
	w.out = append(w.out, '{')
	for i := range l.fields {
		f := &l.fields[i]
		if f.simple {
			if v := s.Field(f.index[0]); !isBlank(v, f.layout) {
				w.out = append(w.out, f.head...)
				if bad := w.scalar(v); bad != nil {
					return bad.inField(f.name)
				}
				w.out = append(w.out, ',')
			}
			continue
		}
		v, ok := f.in(s)
		if !ok {
			continue
		}
		unused := isBlank(v, f.layout)
		omitted := (f.omitEmpty || f.omitZero) && f.omits(v)
		switch {
		case f.anchor && !usesPointer(s, l, f.pointer):
			unused = false
		case omitted:
			w.unsure = w.unsure || f.omitZero && !unused // by the type's own IsZero
			continue
		case unused && !f.layout.custom:
			continue
		}
		w.out = append(w.out, f.label...)
		w.zeros = w.zeros || f.oddName
		if unused {
			w.out = append(w.out, unusedMark)
		}
		w.out = append(w.out, ':')
		if bad := w.field(v, f); bad != nil {
			return bad.inField(f.name)
		}
		w.out = append(w.out, ',')
	}
	w.close('}')
	return nil
}

// field writes the value of a field, inside a string if the tag asks for that.
func (w *writer) field(v reflect.Value, f *field) *fault {
	start := len(w.out)
	if bad := w.value(v, f.layout); bad != nil || !f.quoted {
		return bad
	}
	v = reflect.Indirect(v)
	if !v.IsValid() {
		return nil
	}
	ownEncoding := hasMarshal(v.Type()) || v.CanAddr() && marshalsItself(v.Type())
	if ownEncoding {
		return nil
	}
	text := string(w.out[start:])
	w.out = w.out[:start]
	w.string(text)
	return nil
}

// usesPointer reports whether the struct s uses a field behind this embedded pointer.
func usesPointer(s reflect.Value, l *layout, pointer []int) bool {
	for i := range l.fields {
		if f := &l.fields[i]; slices.Equal(f.pointer, pointer) {
			if v, _ := f.in(s); !isBlank(v, f.layout) && !f.omits(v) {
				return true
			}
		}
	}
	return false
}

// isBlank reports whether the value is zero. Unlike reflect.Value.IsZero, it passes over fields
// that JSON leaves out on purpose, and it tells -0 from 0.
func isBlank(v reflect.Value, l *layout) bool {
	switch {
	case v.CanFloat():
		return math.Float64bits(v.Float()) == 0
	case l.form == formArray:
		for i := range v.Len() {
			if !isBlank(v.Index(i), l.elem) {
				return false
			}
		}
		return true
	case l.form == formStruct:
		for i := range l.fields {
			f := &l.fields[i]
			if part, ok := f.in(v); ok && (f.pointer != nil || !isBlank(part, f.layout)) {
				return false
			}
		}
		return !l.lossy || v.IsZero()
	}
	return v.IsZero()
}
