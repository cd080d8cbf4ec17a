package conformance

import (
	"cmp"
	"fmt"
	"math/big"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"time"

	"google.golang.org/protobuf/proto"
)

// Equal reports whether two results or reads mean the same. It is reflect.DeepEqual, except that:
//   - a nil slice or map equals an empty one, and NaN equals NaN;
//   - times, protobuf messages and the numbers of math/big are compared by their values;
//   - errors are compared by their messages, and by exported fields that hold no stack;
//   - functions and channels differ only if one of them is nil.
func Equal(want, have any) bool {
	return reflect.DeepEqual(want, have) || firstMismatch(want, have) == nil
}

// Where says where two unequal values differ, as an addition to a text that shows both. Their texts
// may be the same, because they are shortened and leave out types. It returns "" if they say it all.
func Where(want, have any) string {
	m := firstMismatch(want, have)
	if m == nil {
		return ""
	}
	alreadyShown := m.path == "" && m.want == show(want) && m.have == show(have)
	if alreadyShown && m.want != m.have {
		return ""
	}
	return " (" + difference{place: root("value" + m.path), want: m.want, have: m.have}.String() + ")"
}

// mismatch is a place at which two values differ. A text is "" if that value has nothing there.
type mismatch struct{ path, want, have string }

func (m *mismatch) below(step string) *mismatch {
	m.path = step + m.path
	return m
}

func mismatchOf(want, have string) *mismatch {
	if want == have {
		return nil
	}
	return &mismatch{want: want, have: have}
}

func firstMismatch(want, have any) *mismatch {
	return matcher{}.match(reflect.ValueOf(&want).Elem(), reflect.ValueOf(&have).Elem())
}

// matcher compares addressable values of one type. It holds the references that it has found equal
// or is still comparing, so that a cycle ends.
type matcher map[references]bool

type references struct {
	want, have uintptr
	length     int
	typ        reflect.Type
}

func (seen matcher) match(want, have reflect.Value) (m *mismatch) {
	kind := want.Kind()
	if kind == reflect.Pointer || kind == reflect.Map || kind == reflect.Slice {
		pair := references{want: want.Pointer(), have: have.Pointer(), typ: want.Type()}
		if kind == reflect.Slice {
			pair.length = want.Len()
			if pair.length != have.Len() {
				return mismatchOf(strconv.Itoa(want.Len()), strconv.Itoa(have.Len())).below(".(length)")
			}
		}
		if seen[pair] {
			return nil
		}
		seen[pair] = true
		defer func() { seen[pair] = m == nil }()
	}
	switch kind {
	case reflect.Pointer, reflect.Interface, reflect.Func, reflect.Chan:
		return seen.targets(want, have)
	case reflect.Struct:
		return seen.structs(want, have)
	case reflect.Map:
		return seen.maps(want, have)
	case reflect.Slice, reflect.Array:
		for i := range want.Len() {
			if m := seen.match(want.Index(i), have.Index(i)); m != nil {
				return m.below("[" + strconv.Itoa(i) + "]")
			}
		}
		return nil
	case reflect.UnsafePointer:
		return mismatchOf(fmt.Sprint(want), fmt.Sprint(have))
	}
	if want.Equal(have) {
		return nil
	}
	return mismatchOf(scalar(want), scalar(have)) // NaN has the same text as NaN
}

// targets compares values that may be nil.
func (seen matcher) targets(want, have reflect.Value) *mismatch {
	switch {
	case want.IsNil() || have.IsNil():
		return mismatchOf(presence(want), presence(have))
	case want.Kind() == reflect.Pointer:
		return seen.match(want.Elem(), have.Elem())
	case want.Kind() != reflect.Interface:
		return nil
	}
	want = addressable(want.Elem())
	have = addressable(have.Elem())
	if want.Type() == have.Type() {
		return seen.match(want, have)
	}
	if w, ok := messageOf(want.Interface()); ok {
		if h, ok := messageOf(have.Interface()); ok {
			return mismatchOf(w, h)
		}
	}
	name := want.Type().String()
	return cmp.Or(mismatchOf(name, have.Type().String()), mismatchOf(name, "another "+name)).below(".(type)")
}

func presence(v reflect.Value) string {
	switch {
	case v.IsNil():
		return "nil"
	case v.Kind() == reflect.Interface:
		v = v.Elem()
	}
	return "a " + v.Type().String()
}

func (seen matcher) structs(want, have reflect.Value) *mismatch {
	if w, ok := valueOf(want); ok {
		h, _ := valueOf(have)
		return mismatchOf(w, h)
	}
	if isProtobuf(want) {
		w := want.Addr().Interface().(proto.Message)
		h := have.Addr().Interface().(proto.Message)
		if proto.Equal(w, h) {
			return nil
		}
		return cmp.Or(seen.fields(want, have, reflect.StructField.IsExported), mismatchOf(fmt.Sprint(w), fmt.Sprint(h)),
			mismatchOf("the same message", "another message"))
	}
	w, wantIsError := messageOf(want.Addr().Interface())
	h, haveIsError := messageOf(have.Addr().Interface())
	if wantIsError && haveIsError {
		return cmp.Or(mismatchOf(w, h), seen.fields(want, have, countsInError))
	}
	return seen.fields(want, have, counts)
}

func (seen matcher) fields(want, have reflect.Value, include func(reflect.StructField) bool) *mismatch {
	for i := range want.NumField() {
		if f := want.Type().Field(i); include(f) {
			if m := seen.match(fieldOf(want, i), fieldOf(have, i)); m != nil {
				return m.below("." + f.Name)
			}
		}
	}
	return nil
}

// maps returns the mismatch with the lowest key, so that a failure has the same text in each run.
func (seen matcher) maps(want, have reflect.Value) (first *mismatch) {
	type entry struct{ key, value reflect.Value }
	note := func(key reflect.Value, m *mismatch) {
		if m != nil {
			m.below("[" + cmp.Or(scalar(key), show(key.Interface())) + "]")
			if first == nil || m.path < first.path {
				first = m
			}
		}
	}
	var extra []entry
	for key, value := range have.Seq2() {
		if !want.MapIndex(key).IsValid() {
			extra = append(extra, entry{key: addressable(key), value: addressable(value)})
		}
	}
	for key, value := range want.Seq2() {
		key, value = addressable(key), addressable(value)
		if other := have.MapIndex(key); other.IsValid() {
			note(key, seen.match(value, addressable(other)))
			continue
		}
		// Keys such as times, pointers and NaN can mean the same without being ==.
		i := -1
		if key.CanFloat() || scalar(key) == "" {
			i = slices.IndexFunc(extra, func(e entry) bool { return seen.match(key, e.key) == nil && seen.match(value, e.value) == nil })
		}
		if i < 0 {
			note(key, &mismatch{want: cmp.Or(scalar(value), "present")})
			continue
		}
		extra = slices.Delete(extra, i, i+1)
	}
	if first == nil {
		for _, e := range extra {
			note(e.key, &mismatch{have: cmp.Or(scalar(e.value), "present")})
		}
	}
	return first
}

// valueOf returns the meaning of an addressable struct that is a time or a number. It is "" for zero.
func valueOf(v reflect.Value) (text string, ok bool) {
	switch x := v.Addr().Interface().(type) {
	case *time.Time:
		if !x.IsZero() {
			text = x.UTC().Format(time.RFC3339Nano)
		}
	case *big.Int:
		text = x.String()
	case *big.Rat:
		text = x.RatString()
	case *big.Float:
		text = x.Text('g', -1)
	default:
		return "", false
	}
	if text == "0" {
		return "", true
	}
	return text, true
}

// isProtobuf reports whether an addressable struct is a message, and does not just embed one.
func isProtobuf(v reflect.Value) bool {
	_, ok := v.Addr().Interface().(proto.Message)
	return ok && !slices.ContainsFunc(slices.Collect(v.Type().Fields()), func(f reflect.StructField) bool { return f.Anonymous })
}

// messageOf returns the quoted message of an error. It returns false for other values, and if Error
// panics, as it does for a struct that embeds a nil error.
func messageOf(v any) (text string, ok bool) {
	err, ok := v.(error)
	ok = ok && recovered(func() error { text = strconv.Quote(err.Error()); return nil }) == nil
	return text, ok
}

// counts reports whether a field has a meaning. Protobuf notes the size of a message as it encodes it.
func counts(f reflect.StructField) bool { return f.Name != "sizeCache" && f.Name != "XXX_sizecache" }

var stackName = regexp.MustCompile(`Stack|Trace|Frame|Caller|^PCs?$`)

// countsInError reports whether a field of an error has a meaning beside the message.
func countsInError(f reflect.StructField) bool {
	return f.IsExported() && !stackName.MatchString(f.Name)
}
