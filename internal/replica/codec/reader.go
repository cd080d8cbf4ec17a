package codec

import (
	"bytes"
	"encoding"
	"encoding/json"
	"reflect"
	"slices"
	"strconv"
)

// reader decodes the usual output of the writer in one pass: known fields in their order, without white space.
//
// It never refuses a command. Its methods report false for anything else, valid or not, and then unmarshal
// decides. If it does read a command, the result is that of unmarshal and pinZones, and findUnknown would
// find nothing. The result shares no memory with the data.
type reader struct {
	data  []byte
	at    int
	depth int
	// unescaped is the buffer for strings with escapes.
	unescaped []byte
}

// alwaysUnusual reports whether even the zero value is written with a part at which the reader gives up.
func alwaysUnusual(l *layout) bool {
	if l.form == formOpaque {
		return l.custom && !l.fromText
	}
	return slices.ContainsFunc(l.fields, func(f field) bool {
		alwaysWritten := f.pointer == nil && !f.omitEmpty && !f.omitZero
		return alwaysWritten && alwaysUnusual(f.layout)
	})
}

// command decodes the whole text into v, which is zero and addressable.
func (r *reader) command(data []byte, v reflect.Value, l *layout) bool {
	r.data, r.at, r.depth = data, 0, 0
	ok := r.value(v, l)
	r.take(exactMark)
	r.data = nil
	return ok && r.at == len(data)
}

// take passes over the next byte if it is b.
func (r *reader) take(b byte) bool {
	if uint(r.at) < uint(len(r.data)) && r.data[r.at] == b {
		r.at++
		return true
	}
	return false
}

// takeText passes over the text if it comes next.
func (r *reader) takeText(text string) bool {
	if rest := r.data[r.at:]; len(rest) >= len(text) && string(rest[:len(text)]) == text {
		r.at += len(text)
		return true
	}
	return false
}

func (r *reader) value(v reflect.Value, l *layout) bool {
	switch l.form {
	case formScalar:
		return r.scalar(v)
	case formTime:
		return r.time(v)
	case formRaw:
		return r.raw(v)
	case formOpaque:
		return l.fromText && r.ownText(v)
	}
	if l.lossy || r.depth > safeDepth {
		return false
	}
	r.depth++
	ok := r.container(v, l)
	r.depth--
	return ok
}

func (r *reader) container(v reflect.Value, l *layout) bool {
	switch {
	case l.form == formStruct:
		return r.fields(v, l)
	case l.form == formArray:
		return r.array(v, l)
	case r.takeText("null"):
		return true
	case l.form == formSlice:
		return r.slice(v, l)
	case l.form == formMap:
		return r.entries(v, l)
	case l.form == formBytes:
		return r.bytes(v)
	}
	v.Set(reflect.New(l.elem.typ))
	return r.value(v.Elem(), l.elem)
}

// fields reads each field at most once. Package json would merge the values of a repeated name.
func (r *reader) fields(s reflect.Value, l *layout) bool {
	if !r.take('{') {
		return false
	}
	if r.take('}') {
		return true
	}
	for i := range l.fields {
		f := &l.fields[i]
		var ok bool
		switch {
		case !f.simple && r.takeText(f.label):
			ok = r.field(f.reach(s), f)
		case !f.simple || !r.takeText(f.head):
			continue
		default:
			ok = r.scalar(s.Field(f.index[0]))
		}
		if !ok {
			return false
		}
		if !r.take(',') {
			return r.take('}')
		}
	}
	return false
}

// field reads the rest of a field after its name.
func (r *reader) field(v reflect.Value, f *field) bool {
	r.take(unusedMark)
	switch {
	case !r.take(':') || !v.CanSet():
		return false
	case f.quoted:
		return r.quoted(v, f.layout)
	}
	return r.value(v, f.layout)
}

// quoted reads a number or a boolean inside a string.
func (r *reader) quoted(v reflect.Value, l *layout) bool {
	if quotable := l.form == formScalar && v.Kind() != reflect.String; !quotable {
		return false
	}
	return r.take('"') && r.scalar(v) && r.take('"')
}

func (r *reader) array(v reflect.Value, l *layout) bool {
	if !r.take('[') {
		return false
	}
	for i := range v.Len() {
		if i > 0 && !r.take(',') {
			return false
		}
		if !r.value(v.Index(i), l.elem) {
			return false
		}
	}
	return r.take(']')
}

// A slice begins with room for firstElements, as far as they fit into firstBytes. More would save allocations, but
// a state machine that keeps the slice keeps that room, too.
const (
	firstElements = 4
	firstBytes    = 64
)

// firstCapacities returns the capacities that package json gives a slice of 1, 2, ... elements, as far as its first
// room reaches. The reader gives the same ones, because a state machine that appends to the slice may depend on them.
func firstCapacities(t reflect.Type) []int {
	capacities := make([]int, min(firstElements, firstBytes/max(1, int(t.Elem().Size()))))
	v := reflect.New(t).Elem()
	for i := range capacities {
		v.Grow(1)
		v.SetLen(i + 1)
		capacities[i] = v.Cap()
	}
	return capacities
}

func (r *reader) slice(v reflect.Value, l *layout) bool {
	if !r.take('[') {
		return false
	}
	if r.take(']') {
		v.Set(reflect.MakeSlice(l.typ, 0, 0))
		return true
	}
	if n := len(l.capacities); n > 0 {
		v.Grow(l.capacities[n-1])
	}
	for i := 0; ; i++ {
		if i == v.Cap() {
			v.Grow(1)
		}
		v.SetLen(i + 1)
		if !r.value(v.Index(i), l.elem) {
			return false
		}
		if !r.take(',') {
			if i < len(l.capacities) {
				v.SetCap(l.capacities[i])
			}
			return r.take(']')
		}
	}
}

func (r *reader) entries(m reflect.Value, l *layout) bool {
	if !r.take('{') {
		return false
	}
	m.Set(reflect.MakeMap(l.typ))
	if r.take('}') {
		return true
	}
	key := reflect.New(l.key.typ).Elem()
	value := reflect.New(l.elem.typ).Elem()
	for {
		named := key.Kind() == reflect.String && r.scalar(key) || r.quoted(key, l.key)
		if !named || !r.take(':') || !r.value(value, l.elem) {
			return false
		}
		m.SetMapIndex(key, value)
		if !r.take(',') {
			return r.take('}')
		}
		value.SetZero()
	}
}

func (r *reader) bytes(v reflect.Value) bool {
	text, ok := r.plainString()
	return ok && setBase64(v, text) == nil
}

func (r *reader) time(v reflect.Value) bool {
	t := timeAt(v)
	text, ok := r.plainString()
	if !ok || t.UnmarshalText(text) != nil {
		return false
	}
	*t = pinned(*t)
	return true
}

// ownText calls UnmarshalText. It passes a copy, in case the method keeps the text.
func (r *reader) ownText(v reflect.Value) bool {
	text, ok := r.string()
	return ok && v.Addr().Interface().(encoding.TextUnmarshaler).UnmarshalText(bytes.Clone(text)) == nil
}

// raw reads a json.RawMessage. It only finds the end, and lets package json check the text.
func (r *reader) raw(v reflect.Value) bool {
	start := r.at
	for depth := 0; r.at < len(r.data); {
		b := r.data[r.at]
		if depth == 0 && endsLiteral(b) {
			break
		}
		switch b {
		case '"':
			if _, ok := r.string(); !ok {
				return false
			}
			continue
		case '[', '{':
			depth++
			if depth > safeDepth {
				return false
			}
		case ']', '}':
			depth--
		}
		r.at++
	}
	v.SetBytes(bytes.Clone(r.data[start:r.at]))
	return json.Valid(v.Bytes())
}

func (r *reader) scalar(v reflect.Value) bool {
	switch {
	case v.Kind() == reflect.String:
		text, ok := r.string()
		v.SetString(string(text))
		return ok
	case v.Kind() == reflect.Bool:
		v.SetBool(r.takeText("true"))
		return v.Bool() || r.takeText("false")
	case v.CanInt():
		negative := r.take('-')
		size, ok := r.natural()
		n := int64(size)
		if negative {
			n = -n
		}
		v.SetInt(n)
		return ok && n < 0 == negative && v.Int() == n
	case v.CanUint():
		n, ok := r.natural()
		v.SetUint(n)
		return ok && v.Uint() == n
	}
	return r.float(v)
}

// digits reads decimal digits, and appends them to those of n. The result may overflow.
func (r *reader) digits(n uint64) (result uint64, count int) {
	for _, b := range r.data[r.at:] {
		b -= '0'
		if b > 9 {
			break
		}
		n, count = n*10+uint64(b), count+1
	}
	r.at += count
	return n, count
}

// natural reads a number without a sign or leading zeros.
func (r *reader) natural() (uint64, bool) {
	const largest = "18446744073709551615"
	if r.take('0') {
		return 0, true
	}
	n, count := r.digits(0)
	if count == len(largest) {
		fits := string(r.data[r.at-count:r.at]) <= largest
		return n, fits
	}
	return n, count > 0 && count < len(largest)
}

// powersOfTen are exact as a float64, and so is each whole number below the last one.
var powersOfTen = [...]float64{1, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9, 1e10, 1e11, 1e12, 1e13, 1e14, 1e15}

func (r *reader) float(v reflect.Value) bool {
	start := r.at
	negative := r.take('-')
	var n uint64
	var whole, decimals int
	if !r.take('0') {
		n, whole = r.digits(0)
		if whole == 0 {
			return false
		}
	}
	if r.take('.') {
		n, decimals = r.digits(n)
		if decimals == 0 {
			return false
		}
	}
	if r.take('e') {
		_ = r.take('-') || r.take('+')
		r.digits(0)
	} else if whole+decimals < len(powersOfTen) && v.Kind() == reflect.Float64 {
		f := float64(n) / powersOfTen[decimals] // both are exact, so the quotient is rounded correctly
		if negative {
			f = -f
		}
		v.SetFloat(f)
		return true
	}
	f, err := strconv.ParseFloat(string(r.data[start:r.at]), v.Type().Bits())
	v.SetFloat(f)
	return err == nil
}
