package driver

import (
	"reflect"
	"runtime"
	"slices"
	"strings"

	"github.com/ncruces/go-sqlite3"
	"github.com/ncruces/go-sqlite3/vfs"
)

// A statement on a wrong guess sees rows that no transaction should see. So it must not reach the program's code.
// Many programs use OnConnect only for pragmas, and these may still guess.
//
// Package sqlite3 does not list the callbacks of a connection, so this file reads private fields. It assumes the worst
// if a later version has other ones.

// handlesOf returns the places in which package sqlite3 keeps functions, collations, modules and tokenizers.
func handlesOf(raw *sqlite3.Conn) (places []int, known bool) {
	handles := privateField(raw, "wrp", "handles")
	if !handles.IsValid() || handles.Type() != reflect.TypeFor[[]any]() {
		return nil, false
	}
	for i := range handles.Len() {
		if h := handles.Index(i); !h.IsNil() && !isBuiltIn(h.Elem()) {
			places = append(places, i)
		}
	}
	return places, true
}

// isBuiltIn reports whether a handle is a file, or one of the functions that package sqlite3 gives each connection.
func isBuiltIn(handle reflect.Value) bool {
	if t := handle.Type(); t == reflect.TypeFor[sqlite3.ScalarFunction]() {
		return strings.HasPrefix(runtime.FuncForPC(handle.Pointer()).Name(), t.PkgPath()+".")
	}
	return handle.Type().Implements(reflect.TypeFor[vfs.File]())
}

// hasHooks ignores the fields with these names. It also ignores a busy handler, which is never called.
func hasHooks(raw *sqlite3.Conn, ignored ...string) bool {
	for field, value := range reflect.ValueOf(raw).Elem().Fields() {
		if value.Kind() == reflect.Func && !value.IsNil() && field.Name != "busy" && !slices.Contains(ignored, field.Name) {
			return true
		}
	}
	return false
}

// isBare reports whether a new connection has no callbacks. sqlite3.AutoExtension may have added some.
func isBare(raw *sqlite3.Conn) bool {
	handles, known := handlesOf(raw)
	return known && len(handles) == 0 && !hasHooks(raw)
}

// onConnect runs the program's functions, and notes whether they leave callbacks.
func (c *conn) onConnect(functions []func(*sqlite3.Conn) error) error {
	before, _ := handlesOf(c.raw)
	for _, f := range functions {
		if err := f(c.raw); err != nil {
			return err
		}
		c.collector.install()
	}
	after, _ := handlesOf(c.raw)
	hooked := hasHooks(c.raw, "authorizer", "preupdate") || c.collector.ofProgram != nil
	c.callsProgram = c.callsProgram || hooked || !slices.Equal(before, after)
	return nil
}

// privateField follows a path of fields. The result is not valid if there is no such path.
func privateField(raw *sqlite3.Conn, path ...string) reflect.Value {
	v := reflect.ValueOf(raw)
	for _, name := range path {
		v = reflect.Indirect(v)
		if v.Kind() != reflect.Struct {
			return reflect.Value{}
		}
		v = v.FieldByName(name)
	}
	return v
}
