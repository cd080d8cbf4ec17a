package codec

import (
	"encoding"
	"encoding/json"
	"errors"
	"reflect"
	"sync"
)

// Package json knows no limit. So the writer hands it only values whose size is known.

// opaque writes a value as json.Marshal would, and marks the names that its Unmarshal method ignores.
func (w *writer) opaque(v reflect.Value, l *layout) *fault {
	w.unsure, w.zeros = true, true
	start := len(w.out)
	if bad := w.delegate(v); bad != nil || !l.custom || w.pass >= draft {
		return bad
	}
	if bad := w.spend(int64(len(w.out) - start)); bad != nil {
		return bad
	}
	w.out = append(w.out[:start], markIgnored(w.out[start:], l)...)
	return nil
}

// delegate writes exactly the text of json.Marshal.
func (w *writer) delegate(v reflect.Value) *fault {
	if v.Kind() == reflect.Interface {
		return w.dynamic(v)
	}
	switch own := receiverOf(v).(type) {
	case json.Marshaler:
		return w.ownJSON(own, v.Type())
	case encoding.TextMarshaler:
		if !jsonV2 || !traitsOf(v.Type()).ownV2 {
			return w.ownText(own)
		}
		return w.marshal(own)
	}
	if v.Type() == numberType {
		if bad := w.reserve(v.Len()); bad != nil {
			return bad
		}
	}
	if l := bareLayout(v.Type()); l.form != formOpaque && !writesV2(v.Type()) {
		return w.measured(v, l)
	}
	return w.marshal(receiverOf(v))
}

// writesV2 reports whether package json encodes a type by its method MarshalJSONTo.
func writesV2(t reflect.Type) bool {
	if jsonV2 && t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	return jsonV2 && traitsOf(t).hasMarshalTo
}

// receiverOf returns the value whose methods package json would call.
func receiverOf(v reflect.Value) any {
	if v.CanAddr() {
		v = v.Addr()
	}
	return v.Interface()
}

// dynamic writes the value in an interface.
func (w *writer) dynamic(v reflect.Value) *fault {
	if v.IsNil() {
		w.out = append(w.out, "null"...)
		return nil
	}
	v = v.Elem()
	switch t := v.Type(); t {
	case stringType, floatType, boolType:
		return w.scalar(v)
	case listType, objectType: // the writer's own rules concern only structs and raw messages
		return w.value(v, bareLayout(t))
	}
	if v.Kind() == reflect.Pointer && v.IsNil() {
		return w.marshal(nil)
	}
	return w.delegate(v)
}

// The types that package json decodes into an interface.
var (
	stringType = reflect.TypeFor[string]()
	floatType  = reflect.TypeFor[float64]()
	boolType   = reflect.TypeFor[bool]()
	listType   = reflect.TypeFor[[]any]()
	objectType = reflect.TypeFor[map[string]any]()
)

// measured lets package json write a value without Marshal methods, if a draft of it fits.
func (w *writer) measured(v reflect.Value, l *layout) *fault {
	outer, start := w.pass, len(w.out)
	w.pass = plainDraft
	bad := w.value(v, l)
	w.pass = outer
	if bad != nil || outer == plainDraft {
		return bad
	}
	w.out = w.out[:start]
	return w.marshal(receiverOf(v))
}

var bareLayouts sync.Map // from reflect.Type to *layout

// bareLayout returns the layout that a type would have without its own methods. Those of its parts still count.
func bareLayout(t reflect.Type) *layout {
	if known, ok := bareLayouts.Load(t); ok {
		return known.(*layout)
	}
	l := &layout{typ: t}
	if t != numberType {
		(&layouts{known: map[reflect.Type]*layout{}}).byKind(l)
	}
	bareLayouts.Store(t, l)
	return l
}

// marshal lets package json write a value.
func (w *writer) marshal(value any) *fault {
	data, err := json.Marshal(value)
	if err != nil {
		return faultf("cannot be encoded: %w", err)
	}
	w.out = append(w.out, data...)
	w.zeros = true
	return w.reserve(0)
}

// ownText calls MarshalText itself. With jsonV2, package json would prefer AppendText, even if the type only embeds it.
func (w *writer) ownText(own encoding.TextMarshaler) *fault {
	text, err := own.MarshalText()
	if err != nil {
		return faultf("cannot be encoded: %w", err)
	}
	if bad := w.reserve(len(text)); bad != nil {
		return bad
	}
	return w.string(string(text))
}

// ownJSON lets package json check and compact the result of MarshalJSON, if that fits.
func (w *writer) ownJSON(own json.Marshaler, t reflect.Type) *fault {
	if writesV2(t) {
		return w.marshal(own)
	}
	w.capped = capped{own: own, written: len(w.out)}
	bad := w.marshal(&w.capped)
	w.capped.own = nil // the workspace must not keep the command alive
	if bad == nil {
		return nil
	}
	if large, is := errors.AsType[*TooLargeError](bad); is {
		return &fault{err: large}
	}
	if failed, is := errors.AsType[*json.MarshalerError](bad); is {
		return faultf("cannot be encoded: MarshalJSON of %v: %w", t, failed.Err)
	}
	return bad
}

// capped refuses the result of a MarshalJSON method before package json copies it.
type capped struct {
	own     json.Marshaler
	written int // the bytes before it in the command
}

func (c *capped) MarshalJSON() ([]byte, error) {
	text, err := c.own.MarshalJSON()
	if err == nil && len(text) > (MaxSize-c.written)/longestEscape {
		if size := c.written + compactSize(text); size > MaxSize {
			return nil, &TooLargeError{size: size}
		}
	}
	return text, err
}
