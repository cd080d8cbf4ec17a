package replica

import (
	"encoding"
	"encoding/json"
	"fmt"
	"reflect"

	"google.golang.org/protobuf/proto"
)

type codec[C any] struct {
	// encode returns the given number of unused bytes, followed by the encoded command.
	encode func(room int, c C) ([]byte, error)
	// decode decodes a command. It does not change data.
	decode func(data []byte) (C, error)
}

// newCodec chooses the encoding by the type of the commands. []byte stays as it is. Other types
// use encoding.BinaryMarshaler, protobuf, or else JSON.
func newCodec[C any]() (codec[C], error) {
	typ := reflect.TypeFor[C]()
	var zero C
	switch any(zero).(type) {
	case []byte:
		return rawCodec[C](), nil
	case proto.Message:
		return protoCodec[C](typ), nil
	}
	if typ.Kind() == reflect.Interface {
		return codec[C]{}, fmt.Errorf("%w: commands of the interface type %v cannot be decoded: use a struct with a field for each kind of command", ErrConfig, typ)
	}
	_, marshals := any(zero).(encoding.BinaryMarshaler)
	target := typ // the type to decode into: for a pointer, the type that it points to
	if typ.Kind() == reflect.Pointer {
		target = typ.Elem()
	}
	unmarshals := reflect.PointerTo(target).Implements(reflect.TypeFor[encoding.BinaryUnmarshaler]())
	switch {
	case marshals && unmarshals:
		return binaryCodec[C](typ), nil
	case unmarshals && reflect.PointerTo(typ).Implements(reflect.TypeFor[encoding.BinaryMarshaler]()):
		return codec[C]{}, fmt.Errorf("%w: MarshalBinary of %v has a pointer receiver: give it a value receiver, or use *%[2]v as the type of the commands", ErrConfig, typ)
	case marshals || unmarshals:
		return codec[C]{}, fmt.Errorf("%w: commands of type %v have only one of MarshalBinary and UnmarshalBinary", ErrConfig, typ)
	}
	if field := lostField(typ, map[reflect.Type]bool{}); field != "" {
		return codec[C]{}, fmt.Errorf("%w: commands of type %v are encoded as JSON, which leaves out %s: "+
			"export it, or give the type MarshalBinary and UnmarshalBinary", ErrConfig, typ, field)
	}
	return jsonCodec[C](), nil
}

// lostField returns the name of an unexported field that JSON would leave out of a value of
// type t, or "". A field with the tag `json:"-"` does not count: it is left out on purpose.
func lostField(t reflect.Type, seen map[reflect.Type]bool) string {
	if seen[t] || marshalsItself(t) {
		return ""
	}
	seen[t] = true
	switch t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
		return lostField(t.Elem(), seen)
	case reflect.Struct:
		for i := range t.NumField() {
			f := t.Field(i)
			if f.Tag.Get("json") == "-" || f.Name == "_" {
				continue
			}
			if !f.IsExported() && !(f.Anonymous && f.Type.Kind() == reflect.Struct) {
				return fmt.Sprintf("the unexported field %s of %v", f.Name, t)
			}
			if lost := lostField(f.Type, seen); lost != "" {
				return lost
			}
		}
	}
	return ""
}

// marshalsItself reports whether the type has its own encoding for JSON.
func marshalsItself(t reflect.Type) bool {
	p := reflect.PointerTo(t)
	return p.Implements(reflect.TypeFor[json.Marshaler]()) || p.Implements(reflect.TypeFor[encoding.TextMarshaler]())
}

func rawCodec[C any]() codec[C] {
	return codec[C]{
		encode: func(room int, c C) ([]byte, error) { return behind(room, any(c).([]byte)), nil },
		decode: func(data []byte) (C, error) { return any(data).(C), nil },
	}
}

// behind returns a copy of data, preceded by `room` unused bytes.
func behind(room int, data []byte) []byte {
	b := make([]byte, room+len(data))
	copy(b[room:], data)
	return b
}

func jsonCodec[C any]() codec[C] {
	return codec[C]{
		encode: func(room int, c C) ([]byte, error) {
			data, err := json.Marshal(&c) // &c, because MarshalJSON may have a pointer receiver
			return behind(room, data), err
		},
		decode: func(data []byte) (c C, err error) {
			err = json.Unmarshal(data, &c)
			return c, err
		},
	}
}

func protoCodec[C any](typ reflect.Type) codec[C] {
	return codec[C]{
		encode: func(room int, c C) ([]byte, error) {
			m := any(c).(proto.Message)
			return proto.MarshalOptions{}.MarshalAppend(make([]byte, room, room+proto.Size(m)), m)
		},
		decode: func(data []byte) (C, error) {
			c := reflect.New(typ.Elem()).Interface()
			return c.(C), proto.Unmarshal(data, c.(proto.Message))
		},
	}
}

func binaryCodec[C any](typ reflect.Type) codec[C] {
	encode := func(room int, c C) ([]byte, error) {
		data, err := any(c).(encoding.BinaryMarshaler).MarshalBinary()
		return behind(room, data), err
	}
	decode := func(data []byte) (c C, err error) {
		err = any(&c).(encoding.BinaryUnmarshaler).UnmarshalBinary(data)
		return c, err
	}
	if typ.Kind() == reflect.Pointer {
		decode = func(data []byte) (C, error) {
			c := reflect.New(typ.Elem()).Interface()
			return c.(C), c.(encoding.BinaryUnmarshaler).UnmarshalBinary(data)
		}
	}
	return codec[C]{encode: encode, decode: decode}
}
