package codec

import (
	"bytes"
	"encoding"
	"encoding/base64"
	"encoding/json"
	"fmt"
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
//   - It stops at MaxSize.
type writer struct {
	out   []byte
	depth int
	// unsure is set if only decoding can show whether the command arrives.
	unsure bool
	// zeros is set if mayHideZeros may hold for out. Most commands are spared that search.
	zeros bool
	pass  pass
	// spent is the sum of the calls of spend.
	spent  int64
	capped capped // for ownJSON, which then allocates none
}

// pass is the purpose for which a writer walks through a command. Most commands need only the first.
type pass uint8

const (
	// attempt writes the command, unless that takes costly work: see spend.
	attempt pass = iota
	// final writes a command whose draft fits.
	final
	// draft only shows whether the command may fit. It sorts no keys, and does not call markIgnored.
	draft
	// plainDraft is the draft of a part that package json will write, so it has the fields that are zero.
	plainDraft
)

const (
	// safeDepth is a depth of nesting that is far below the limits of the decoders.
	safeDepth = 1000
	// maxDepth stops the writer in a cycle. No command that exceeds it could be used.
	maxDepth = 50_000
	// maxSpent limits the costly work of an attempt, in bytes.
	maxSpent = 256 << 10
)

// unusedMark stands between a name and its colon if the field is zero. It is white space, so
// decoders ignore it.
const unusedMark = '\t'

// exactMark ends a command in which a field may look like zero without being zero, as [0] or "0" do. It says
// that such a field is used, unless it has unusedMark. Earlier versions write no such mark, and have applied
// their commands with these fields. So a log replays as it was applied.
const exactMark = ' '

func tooDeep() *fault { return faultf("is nested too deeply or contains itself: flatten it") }

// command writes a whole command in place of the former one.
func (w *writer) command(v reflect.Value, l *layout) *fault {
	write := func(p pass) *fault {
		*w = writer{out: w.out[:0], pass: p}
		return w.value(v, l)
	}
	bad := write(attempt)
	if bad == nil || bad.err != errNeedsDraft {
		return bad
	}
	if bad := write(draft); bad != nil {
		return bad
	}
	return write(final)
}

// reserve fails if the command is too large with n more bytes.
func (w *writer) reserve(n int) *fault {
	if n > MaxSize-len(w.out) {
		return tooLarge(len(w.out) + n)
	}
	return nil
}

// spend announces work on n bytes that costs far more than writing them, such as sorting a map. Much of it is done
// only for a command whose draft fits.
func (w *writer) spend(n int64) *fault {
	if w.spent += n; w.spent > maxSpent && w.pass == attempt {
		return &fault{err: errNeedsDraft}
	}
	return nil
}

func (w *writer) value(v reflect.Value, l *layout) *fault {
	if len(w.out) > MaxSize {
		return tooLarge(len(w.out))
	}
	switch l.form {
	case formOpaque:
		return w.opaque(v, l)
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
	if w.depth > maxDepth {
		return tooDeep()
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
		if bad := w.reserve(base64.StdEncoding.EncodedLen(v.Len())); bad != nil {
			return bad
		}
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

func (w *writer) scalar(v reflect.Value) *fault {
	switch {
	case v.Kind() == reflect.String:
		return w.string(v.String())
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
			return w.marshal(receiverOf(v)) // needs an exponent, or is not finite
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
	if w.pass == plainDraft {
		return w.delegate(v)
	}
	text := v.Bytes()
	if text == nil {
		return faultf("is nil, but would be decoded as the JSON text null: leave it out, or pass null")
	}
	trimmed := bytes.TrimSpace(text)
	if bad := w.reserve(len(trimmed)); bad != nil {
		return bad
	}
	if !json.Valid(text) {
		return w.delegate(v) // explains what is wrong
	}
	w.out = append(w.out, trimmed...)
	w.zeros = true
	// The number of brackets limits the depth.
	w.unsure = w.unsure || bytes.Count(text, []byte("["))+bytes.Count(text, []byte("{")) > safeDepth
	return nil
}

func (w *writer) entries(m reflect.Value, l *layout) *fault {
	if w.pass >= draft {
		return w.unsortedEntries(m, l)
	}
	type named struct {
		name  string
		value reflect.Value
	}
	const sizeOfNamed = 40
	if bad := w.spend(int64(m.Len()) * int64(sizeOfNamed+l.elem.typ.Size())); bad != nil {
		return bad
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
		name, bad := w.name(key)
		if bad != nil {
			return bad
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
		if bad := w.entry(e.name, e.value, l.elem); bad != nil {
			return bad
		}
	}
	w.close('}')
	return nil
}

// unsortedEntries needs memory for only one entry at a time.
func (w *writer) unsortedEntries(m reflect.Value, l *layout) *fault {
	key := reflect.New(l.key.typ).Elem()
	var value reflect.Value
	if l.values != nil {
		value = reflect.New(l.elem.typ).Elem()
	}
	w.out = append(w.out, '{')
	for i := m.MapRange(); i.Next(); {
		key.SetIterKey(i)
		if l.values != nil {
			value.SetIterValue(i)
		} else {
			value = i.Value()
		}
		name, bad := w.name(key)
		if bad == nil {
			bad = w.entry(name, value, l.elem)
		}
		if bad != nil {
			return bad
		}
	}
	w.close('}')
	return nil
}

func (w *writer) entry(name string, value reflect.Value, l *layout) *fault {
	if bad := w.string(name); bad != nil {
		return bad
	}
	w.out = append(w.out, ':')
	if bad := w.value(value, l); bad != nil {
		return bad.inElement(fmt.Sprintf("%.40q", name))
	}
	w.out = append(w.out, ',')
	return nil
}

// name returns the name for the key of a map.
func (w *writer) name(key reflect.Value) (string, *fault) {
	name, err := keyName(key)
	if err != nil {
		return "", faultf("has a key that cannot be encoded: %w", err)
	}
	return name, w.spend(int64(len(name)))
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
		if f.simple && w.pass != plainDraft {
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
		unused := w.pass != plainDraft && isBlank(v, f.layout)
		omitted := (f.omitEmpty || f.omitZero) && f.omits(v)
		switch {
		case f.anchor && w.pass != plainDraft && !usesPointer(s, l, f.pointer):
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
	return w.string(text)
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
