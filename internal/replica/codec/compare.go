package codec

import (
	"bytes"
	"cmp"
	"fmt"
	"math"
	"reflect"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"
)

// compare returns the first difference between a given command and the one that has arrived, or
// nil. Both are addressable. binary says that the command's MarshalBinary has encoded it.
//
// These differences do not count:
//   - nil against an empty slice or map, and the addresses behind pointers;
//   - the monotonic reading of a time, and the name of its zone;
//   - fields with the tag `json:"-"`;
//   - the representation of a type with its own encoding: see ownEncoding.
func compare(given, arrived reflect.Value, binary bool) *fault {
	var c comparer
	if !binary {
		return c.values(given, arrived)
	}
	if given.Kind() == reflect.Pointer {
		if given.IsNil() {
			return changed(given, arrived)
		}
		given, arrived = given.Elem(), arrived.Elem()
	}
	if given.Type() == timeType {
		return c.values(given, arrived)
	}
	return c.ownEncoding(given, arrived, marshalBinary)
}

// comparer walks through two addressable values of one type. a is given, and b has arrived.
type comparer struct {
	visits visits
	// doubts belongs to the innermost value with its own encoding. It is nil outside such values.
	doubts *doubts
}

// doubts are differences in fields that may be caches.
type doubts struct {
	unexported *fault
	excluded   *fault // in a field with the tag `json:"-"`
}

func changed(a, b reflect.Value) *fault {
	remedy := "use a value that survives encoding and decoding, or fix the type's encoding"
	switch {
	case a.Kind() == reflect.Interface:
		remedy = "give the field a concrete type"
	case a.Kind() == reflect.String && !utf8.ValidString(a.String()):
		remedy = "use a []byte for text that is not valid UTF-8"
	}
	if at := differsAt(a, b); at > 0 {
		return faultf("is %.40q from byte %d on, but would be decoded as %.40q: %s", a.String()[at:], at, b.String()[at:], remedy)
	}
	return faultf("is %s, but would be decoded as %s: %s", describe(a), describe(b), remedy)
}

// differsAt returns where two strings begin to differ, if describe would not show that. Otherwise it returns 0.
func differsAt(a, b reflect.Value) (at int) {
	if a.Kind() != reflect.String || describe(a) != describe(b) {
		return 0
	}
	x, y := a.String(), b.String()
	for at < min(len(x), len(y)) {
		_, size := utf8.DecodeRuneInString(x[at:])
		if !strings.HasPrefix(y[at:], x[at:at+size]) || size == 1 && x[at] >= utf8.RuneSelf {
			break
		}
		at += size
	}
	return at
}

func (c *comparer) values(a, b reflect.Value) *fault {
	if isScalar(a.Kind()) && sameScalar(a, b) {
		return nil
	}
	t := traitsOf(a.Type())
	if t.marshal != nil {
		return c.ownEncoding(a, b, t.marshal)
	}
	return c.parts(a, b, t)
}

func sameScalar(a, b reflect.Value) bool {
	same := func(x, y float64) bool { return x == y || math.IsNaN(x) && math.IsNaN(y) }
	switch {
	case a.CanFloat():
		return same(a.Float(), b.Float())
	case a.CanComplex():
		return same(real(a.Complex()), real(b.Complex())) && same(imag(a.Complex()), imag(b.Complex()))
	}
	return a.Equal(b)
}

// ownEncoding compares values of a type that encodes itself. If their parts differ, the type's
// method Equal or Cmp decides. Without such a method, the exported fields must be the same. The
// other fields may be caches, so it is enough that both values have the same encoding.
func (c *comparer) ownEncoding(a, b reflect.Value, marshal marshalFunc) *fault {
	t, outer := traitsOf(a.Type()), c.doubts
	var d doubts
	c.doubts = &d
	diff := c.parts(a, b, t)
	c.doubts = outer
	switch {
	case diff == nil && d == doubts{}:
		return nil
	case t.equal != nil && t.equal(a, b):
		return nil
	case diff != nil:
		return diff
	}
	if d.unexported != nil && (t.equal != nil || encodesOneField(a, t, marshal)) {
		return d.unexported
	}
	x, xOK := marshal(a)
	y, yOK := marshal(b)
	if t.holdsMap { // the encoding may follow the random order of the map
		slices.Sort(x)
		slices.Sort(y)
	}
	if xOK && yOK && bytes.Equal(x, y) {
		return nil
	}
	return cmp.Or(d.unexported, d.excluded)
}

// encodesOneField reports whether v has the encoding of a field that it embeds. Then its method is
// promoted from that field, and knows nothing of the other fields.
func encodesOneField(v reflect.Value, t *traits, marshal marshalFunc) bool {
	for i, f := range t.fields {
		if !f.Anonymous {
			continue
		}
		if embedded := reflect.Indirect(fieldOf(v, i)); embedded.IsValid() {
			if part, ok := marshal(embedded); ok {
				if whole, _ := marshal(v); bytes.Equal(part, whole) {
					return true
				}
			}
		}
	}
	return false
}

// parts compares two values by their contents.
func (c *comparer) parts(a, b reflect.Value, t *traits) *fault {
	same := false
	switch kind := a.Kind(); {
	case t.time:
		same = c.sameTime(*timeAt(a), *timeAt(b))
	case t.message:
		same = proto.Equal(a.Addr().Interface().(proto.Message), b.Addr().Interface().(proto.Message))
	case isScalar(kind):
		same = sameScalar(a, b)
	case kind == reflect.Struct:
		return c.fields(a, b, t)
	case kind == reflect.Array || kind == reflect.Slice:
		return c.elements(a, b)
	case kind == reflect.Map:
		return c.entries(a, b)
	case a.IsNil() || b.IsNil():
		same = a.IsNil() == b.IsNil()
	case kind == reflect.Pointer:
		same = a.Pointer() == b.Pointer() || c.visits.again(a, b)
		if !same {
			return c.values(a.Elem(), b.Elem())
		}
	case kind == reflect.Interface:
		if a.Elem().Type() == b.Elem().Type() {
			return c.values(addressable(a.Elem()), addressable(b.Elem()))
		}
	default:
		same = true // functions and channels have no contents
	}
	if same {
		return nil
	}
	return changed(a, b)
}

// sameTime compares the instants and the offsets. A type's own encoding may store only the instant,
// which then arrives in UTC.
func (c *comparer) sameTime(a, b time.Time) bool {
	_, given := a.Zone()
	_, arrived := b.Zone()
	if !a.Equal(b) {
		return false
	}
	if given == arrived {
		return true
	}
	inOwnEncoding := c.doubts != nil
	return arrived == 0 && (inOwnEncoding || a.IsZero())
}

func (c *comparer) fields(a, b reflect.Value, t *traits) *fault {
	for i := range t.fields {
		f := &t.fields[i]
		if f.Name == "_" || c.doubts == nil && isExcluded(f) {
			continue
		}
		x, y := fieldOf(a, i), fieldOf(b, i)
		diff := c.values(x, y)
		switch {
		case diff == nil:
		case isExcluded(f):
			c.doubts.excluded = diff.inField(f.Name)
		case c.doubts != nil && !f.IsExported() && !f.Anonymous && mayBeCache(x, y):
			c.doubts.unexported = diff.inField(f.Name)
		default:
			return explainLoss(diff, y, t).inField(f.Name)
		}
	}
	return nil
}

// mayBeCache reports whether two different values of an unexported field may be a cache, or two
// representations of the same data. A number, text or time that turns into another one is neither.
func mayBeCache(a, b reflect.Value) bool {
	return a.IsZero() || b.IsZero() || !isScalar(a.Kind()) && !isTime(a.Type())
}

// explainLoss names the likely cause if a struct with embedded fields has lost a value.
func explainLoss(diff *fault, arrived reflect.Value, parent *traits) *fault {
	embeds := slices.ContainsFunc(parent.fields, func(f reflect.StructField) bool { return f.Anonymous })
	if embeds && arrived.IsZero() {
		diff.err = fmt.Errorf("%w (an embedded type can hide other fields from the encoder, through promoted methods "+
			"or conflicting field names: make it a named field)", diff.err)
	}
	return diff
}

func (c *comparer) elements(a, b reflect.Value) *fault {
	switch {
	case a.Len() != b.Len():
		return changed(a, b)
	case a.Type().Elem().Kind() == reflect.Uint8 && bytes.Equal(a.Bytes(), b.Bytes()):
		return nil
	case a.Kind() == reflect.Slice && c.visits.again(a, b):
		return nil
	}
	for i := range a.Len() {
		if diff := c.values(a.Index(i), b.Index(i)); diff != nil {
			return diff.inElement(i)
		}
	}
	return nil
}

type entry struct{ key, value reflect.Value }

func (c *comparer) entries(a, b reflect.Value) *fault {
	if a.Len() != b.Len() {
		return changed(a, b)
	}
	if c.visits.again(a, b) {
		return nil
	}
	var strays map[string][]entry
	for key, value := range a.Seq2() {
		arrived := b.MapIndex(key)
		if !arrived.IsValid() {
			if strays == nil {
				strays = straysOf(b, a)
			}
			arrived = c.takeStray(strays, addressable(key))
		}
		if !arrived.IsValid() {
			return faultf("would be decoded without the key %s: use map keys that survive encoding, such as valid UTF-8",
				describe(addressable(key)))
		}
		if diff := c.values(addressable(value), addressable(arrived)); diff != nil {
			return diff.inElement(describe(addressable(key)))
		}
	}
	return nil
}

// straysOf returns the entries of b whose keys a lacks, by the fingerprints of the keys. Such a key
// may still be the same as one of a: == tells times and pointers apart by their addresses.
func straysOf(b, a reflect.Value) map[string][]entry {
	strays := map[string][]entry{}
	for key, value := range b.Seq2() {
		if !a.MapIndex(key).IsValid() {
			e := entry{key: addressable(key), value: value}
			mark := fingerprint(e.key)
			strays[mark] = append(strays[mark], e)
		}
	}
	return strays
}

// takeStray removes the entry with the same key, and returns its value if there is one.
func (c *comparer) takeStray(strays map[string][]entry, key reflect.Value) reflect.Value {
	mark := fingerprint(key)
	for i, e := range strays[mark] {
		if c.values(key, e.key) == nil {
			strays[mark] = slices.Delete(strays[mark], i, i+1)
			return e.value
		}
	}
	return reflect.Value{}
}

// fingerprint returns a text that is equal for keys that are the same. It keeps the search for a
// key short.
func fingerprint(key reflect.Value) (text string) {
	key = reflect.Indirect(key)
	if !key.IsValid() {
		return ""
	}
	t := traitsOf(key.Type())
	if t.time {
		return timeAt(key).UTC().String()
	}
	for i := range t.fields {
		if f := &t.fields[i]; f.IsExported() && !isExcluded(f) && isTime(f.Type) {
			text += fingerprint(fieldOf(key, i))
		}
	}
	return text
}
