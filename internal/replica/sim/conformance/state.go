package conformance

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"
)

// state is a value taken apart, so that it can be kept and compared. Its keys are paths, such as
// Bank.accounts["a"].Balance. It leaves out zero fields, so nil and empty are the same.
type state map[string]leaf

// leaf is a number, text or other value without parts.
type leaf struct {
	place
	text string
	// isType: text is the type of the value in an `any`.
	isType bool
}

// place says where a value is.
type place struct {
	path string
	// field is the path without keys and indexes, such as Bank.accounts.Balance.
	field string
	// name is the entry for Subject.Local that excludes this place.
	name string
	// listed: the place is inside a map, slice or array.
	listed bool
}

func (p place) inField(name string) place {
	return place{path: p.path + "." + name, field: p.field + "." + name, name: name, listed: p.listed}
}

func (p place) inElement(key string) place {
	p.path = p.path + "[" + key + "]"
	p.listed = true
	return p
}

func root(name string) place { return place{path: name, field: name, name: name} }

// within reports whether field is outer, or a part of it.
func within(field, outer string) bool {
	rest, ok := strings.CutPrefix(field, outer)
	return ok && (rest == "" || rest[0] == '.')
}

const (
	// Of a longer map or slice, a state holds only the length.
	maxElements = 2000
	// A walk gives up after maxVisits values, and goes no deeper than maxDepth.
	maxVisits = 100_000
	maxDepth  = 32
)

// walker takes a value apart.
type walker struct {
	// habits is set for a machine, and nil for plain data such as a result. In a machine, the walker
	// keeps away from handles, from the inside of other modules' types, and from shared memory.
	habits *habits
	out    state
	// open are the struct types that the walker is inside of. It does not enter them again, because
	// equal contents can give trees and linked lists different shapes.
	open          []reflect.Type
	visits, depth int
}

// takeApart returns the state of v, which is empty if v is too large.
func takeApart(name string, v any, h *habits) state {
	w := walker{habits: h, out: state{}}
	if v != nil {
		w.walk(root(name), addressable(reflect.ValueOf(v)))
	}
	if w.visits > maxVisits {
		return state{}
	}
	return w.out
}

// fields returns the fields of the live machine. The state is empty if it is not safe to read them.
func (c *instance) fields() state {
	c.flush()
	if h := c.t.habits; !h.background {
		all := takeApart(h.name, c.machine, h)
		maps.DeleteFunc(all, func(_ string, l leaf) bool { return slices.Contains(h.setByAt, l.field) })
		return all
	}
	return state{}
}

func addressable(v reflect.Value) reflect.Value {
	copied := reflect.New(v.Type()).Elem()
	copied.Set(v)
	return copied
}

// fieldOf returns a field of an addressable struct, even an unexported one.
func fieldOf(v reflect.Value, i int) reflect.Value {
	f := v.Field(i)
	return reflect.NewAt(f.Type(), f.Addr().UnsafePointer()).Elem()
}

func (w *walker) put(p place, text string) { w.out[p.path] = leaf{place: p, text: text} }

// walk records an addressable value.
func (w *walker) walk(p place, v reflect.Value) {
	w.visits++
	if w.visits > maxVisits || w.depth > maxDepth || w.habits.isShared(v) {
		return
	}
	w.depth++
	defer func() { w.depth-- }()
	switch v.Kind() {
	case reflect.Func, reflect.Chan, reflect.UnsafePointer, reflect.Uintptr:
	case reflect.Pointer:
		if !v.IsNil() {
			w.element(p, v.Elem(), v.Elem().Kind() != reflect.Struct)
		}
	case reflect.Interface:
		if v.IsNil() {
			return
		}
		if v.NumMethod() == 0 {
			w.out[p.path+".(type)"] = leaf{place: p, text: v.Elem().Type().String(), isType: true}
		}
		w.walk(p, addressable(v.Elem()))
	case reflect.Struct:
		w.structure(p, v)
	case reflect.Map, reflect.Slice, reflect.Array:
		w.container(p, v)
	default:
		if !v.IsZero() {
			w.put(p, scalar(v))
		}
	}
}

// element records a value. If exists is set, it also records a zero or empty one.
func (w *walker) element(p place, v reflect.Value, exists bool) {
	if exists {
		w.put(p, cmp.Or(scalar(v), "present"))
	}
	w.walk(p, v)
}

// scalar returns the text of a value without parts, and otherwise "". It calls none of its methods.
func scalar(v reflect.Value) string {
	switch {
	case v.Kind() == reflect.String:
		return strconv.Quote(v.String())
	case v.Kind() == reflect.Bool:
		return strconv.FormatBool(v.Bool())
	case v.CanInt():
		return strconv.FormatInt(v.Int(), 10)
	case v.CanUint():
		return strconv.FormatUint(v.Uint(), 10)
	case v.CanFloat():
		return strconv.FormatFloat(v.Float(), 'f', -1, v.Type().Bits())
	case v.CanComplex():
		return fmt.Sprint(v.Complex())
	}
	return ""
}

func (w *walker) container(p place, v reflect.Value) {
	switch {
	case v.Len() == 0 || v.Kind() == reflect.Array && v.IsZero():
	case v.Len() > maxElements:
		w.put(p, fmt.Sprintf("%d elements", v.Len()))
	case v.Kind() == reflect.Map:
		for key, value := range v.Seq2() {
			w.entry(p, key, value)
		}
	case v.Type().Elem().Kind() == reflect.Uint8:
		w.put(p, strconv.Quote(string(v.Bytes())))
	default:
		for i := range v.Len() {
			w.element(p.inElement(strconv.Itoa(i)), v.Index(i), v.Kind() == reflect.Slice)
		}
	}
}

func (w *walker) entry(p place, key, value reflect.Value) {
	text := scalar(key)
	if text == "" {
		outer := w.out
		w.out = state{}
		w.walk(root(""), addressable(key))
		text, w.out = w.out.text(""), outer
	}
	w.element(p.inElement(text), addressable(value), true)
}

func (w *walker) structure(p place, v reflect.Value) {
	typ := v.Type()
	if w.standard(p, v) || slices.Contains(w.open, typ) {
		return
	}
	w.open = append(w.open, typ)
	include := counts
	if w.habits == nil {
		if message, ok := messageOf(v.Addr().Interface()); ok {
			w.put(p, message)
			include = countsInError
		}
	}
	for i := range typ.NumField() {
		f, value := typ.Field(i), fieldOf(v, i)
		if !include(f) || w.skipsField(f, value) {
			continue
		}
		inner := p.inField(f.Name)
		if w.habits != nil && f.Tag.Get("json") == "-" {
			w.habits.omitted[inner.field] = true
		}
		w.walk(inner, value)
	}
	w.open = w.open[:len(w.open)-1]
}

// skipsField reports whether a field of a machine is private to a foreign package, or a handle.
func (w *walker) skipsField(f reflect.StructField, value reflect.Value) bool {
	if w.habits == nil || f.Anonymous {
		return false
	}
	foreign := !f.IsExported() && !w.habits.owns(f.PkgPath)
	return foreign || isHandle(value)
}

// standard records a struct of the standard library by its meaning. It returns false for others.
func (w *walker) standard(p place, v reflect.Value) bool {
	if text, ok := valueOf(v); ok {
		if text != "" {
			w.put(p, text)
		}
		return true
	}
	switch x := v.Addr().Interface().(type) {
	case *sync.Map:
		for key, value := range x.Range {
			w.entry(p, reflect.ValueOf(&key).Elem(), reflect.ValueOf(&value).Elem())
		}
	default:
		pkg := v.Type().PkgPath()
		if i := v.NumField() - 1; pkg == "sync/atomic" && i >= 0 {
			w.walk(p, fieldOf(v, i)) // the last field holds the value
		}
		return pkg == "sync/atomic" || pkg == "sync" || strings.HasSuffix(pkg, "protobuf/internal/impl") ||
			strings.HasSuffix(pkg, "protobuf/runtime/protoimpl")
	}
	return true
}

// isHandle reports whether v is a file, database, logger or the like. Its inside is not state.
func isHandle(v reflect.Value) bool {
	for _, x := range []any{v.Addr().Interface(), pointerIn(v)} {
		switch x.(type) {
		case io.Closer, io.Writer, slog.Handler, interface{ Close() }, interface{ Printf(string, ...any) }, interface{ Logf(string, ...any) }:
			return true
		}
	}
	return false
}

// pointerIn returns the value of a pointer or interface, and otherwise nil.
func pointerIn(v reflect.Value) any {
	if v.Kind() == reflect.Pointer || v.Kind() == reflect.Interface {
		return v.Interface()
	}
	return nil
}

// leavesOf returns the paths of the leaves within a field, in order.
func (s state) leavesOf(field string) (paths []string) {
	for path, l := range s {
		if within(l.field, field) {
			paths = append(paths, path)
		}
	}
	slices.Sort(paths)
	return paths
}

// text returns the contents of a field as one text.
func (s state) text(field string) string {
	var parts []string
	for _, path := range s.leavesOf(field) {
		parts = append(parts, strings.TrimPrefix(path+"="+s[path].text, "."))
	}
	return strings.Join(parts, " ")
}

// fromJSON takes apart a snapshot that consists of JSON objects or arrays. It returns nil for others.
func fromJSON(data []byte) state {
	text := bytes.TrimSpace(data)
	opensContainer := len(text) > 0 && (text[0] == '{' || text[0] == '[')
	if !opensContainer {
		return nil
	}
	decoder := json.NewDecoder(bytes.NewReader(data))
	decoder.UseNumber()
	s := state{}
	for i := 0; ; i++ {
		var tree any
		if err := decoder.Decode(&tree); errors.Is(err, io.EOF) {
			return s
		} else if err != nil {
			return nil
		}
		p := root(snapshotRoot)
		if i > 0 {
			p = p.inElement(strconv.Itoa(i))
		}
		s.addJSON(p, tree)
	}
}

func (s state) addJSON(p place, tree any) {
	switch tree := tree.(type) {
	case nil:
	case map[string]any:
		for key, value := range tree {
			inner := p.inField(key)
			if p.field != snapshotRoot {
				inner.name = p.name // deeper keys may be data
			}
			s.addJSON(inner, value)
		}
	case []any:
		for i, part := range tree {
			s.addJSON(p.inElement(strconv.Itoa(i)), part)
		}
	case json.Number:
		s[p.path] = leaf{place: p, text: tree.String()}
	default:
		s[p.path] = leaf{place: p, text: fmt.Sprintf("%#v", tree)}
	}
}
