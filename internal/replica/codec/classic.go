package codec

import (
	"encoding/json"
	"reflect"
	"slices"
	"strings"
)

// unmarshal has the result of json.Unmarshal in Go 1.26, whichever Go has built the member.
//
// With jsonV2, package json has other rules for tags, methods and the keys of maps. It would silently leave
// fields empty that other members set, and that the same member has set before it was rebuilt.
func unmarshal(data []byte, pointer any) error {
	if jsonV2 {
		return unmarshalClassic(data, pointer)
	}
	return json.Unmarshal(data, pointer)
}

// unmarshalClassic decodes any text into a zero value by the rules of Go 1.26. Only its errors have other words.
func unmarshalClassic(data []byte, pointer any) error {
	if !json.Valid(data) {
		return json.Unmarshal(data, new(any)) // explains what is wrong
	}
	c := classic{scanner{data: data}}
	if bad := c.value(place{Value: reflect.ValueOf(pointer).Elem(), methods: true}); bad != nil {
		return bad
	}
	return nil
}

// classic walks through the objects and arrays of a valid JSON text. Type place decodes all other values.
type classic struct{ in scanner }

// text passes over the next value, and returns it.
func (c *classic) text() []byte {
	c.in.next()
	start := c.in.at
	c.in.skip()
	return c.in.data[start:c.in.at]
}

func (c *classic) value(p place) *fault {
	first := c.in.next()
	if first != '{' && first != '[' {
		return p.store(c.text())
	}
	p = p.target()
	switch kind := p.Kind(); {
	case p.decodesItself():
	case first == '{' && kind == reflect.Struct:
		return c.fields(p.Value)
	case first == '{' && kind == reflect.Map:
		return c.entries(p.Value)
	case first == '[' && kind == reflect.Slice:
		return c.slice(p.Value)
	case first == '[' && kind == reflect.Array:
		return c.array(p.Value)
	}
	return p.store(c.text())
}

func (c *classic) fields(s reflect.Value) *fault {
	fields := traitsOf(s.Type()).jsonFields()
	c.in.at++
	for c.in.next() != '}' {
		name := string(unquote(c.text()))
		i := slices.IndexFunc(fields, func(f field) bool { return f.name == name })
		if i < 0 {
			i = slices.IndexFunc(fields, func(f field) bool { return strings.EqualFold(f.name, name) })
		}
		if i < 0 {
			c.in.skip()
		} else if bad := c.field(s, &fields[i]); bad != nil {
			return bad.inField(name)
		}
	}
	c.in.at++
	return nil
}

func (c *classic) field(s reflect.Value, f *field) *fault {
	v := f.reach(s)
	if v.Kind() == reflect.Pointer && !v.CanSet() {
		return faultf("cannot be decoded, because it is reached through an embedded pointer to an unexported type: export that type")
	}
	if !f.quoted || c.in.next() == 'n' {
		return c.value(placeOf(v))
	}
	text := c.text()
	inner, ok := contentOf(text)
	if !ok || len(inner) == 0 {
		return misfit(text, v)
	}
	return placeOf(v).store(inner)
}

func (c *classic) entries(m reflect.Value) *fault {
	key := reflect.New(m.Type().Key()).Elem()
	value := reflect.New(m.Type().Elem()).Elem()
	storeKey := keyDecoder(key)
	if storeKey == nil {
		return misfit(c.text(), m)
	}
	if m.IsNil() {
		m.Set(reflect.MakeMap(m.Type()))
	}
	c.in.at++
	for c.in.next() != '}' {
		name := c.text()
		bad := c.value(placeOf(value))
		if bad == nil {
			bad = storeKey(place{Value: key, methods: true}, name)
		}
		if bad != nil {
			return bad.inElement(string(name))
		}
		m.SetMapIndex(key, value)
		key = reflect.New(key.Type()).Elem() // a method may have kept the former one
		value.SetZero()
	}
	c.in.at++
	return nil
}

// slice decodes into the elements that v has. It has some if the name of a field is repeated.
func (c *classic) slice(v reflect.Value) *fault {
	v.SetLen(0)
	c.in.at++
	for i := 0; c.in.next() != ']'; i++ {
		v.Grow(1)
		v.SetLen(i + 1)
		if bad := c.value(placeOf(v.Index(i))); bad != nil {
			return bad.inElement(i)
		}
	}
	c.in.at++
	if v.Len() == 0 {
		v.Set(reflect.MakeSlice(v.Type(), 0, 0))
	}
	return nil
}

func (c *classic) array(v reflect.Value) *fault {
	c.in.at++
	for i := range v.Len() {
		if c.in.next() == ']' {
			v.Index(i).SetZero()
		} else if bad := c.value(placeOf(v.Index(i))); bad != nil {
			return bad.inElement(i)
		}
	}
	for c.in.next() != ']' {
		c.in.skip()
	}
	c.in.at++
	return nil
}
