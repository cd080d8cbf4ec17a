// Package codec turns the commands of package replica into bytes, and back. It gives four
// guarantees:
//
//   - A command that Encode accepts decodes to the same command (compare.go).
//   - A decoded time does not depend on the zone of the host (zones.go).
//   - A strict Decode fails if the sender has used a field that the type lacks (unknown.go, proto.go).
//   - Refusing an oversized command costs about as much as encoding the largest one (size.go).
//
// The bytes are plain JSON, protobuf or the result of MarshalBinary, without a header. Usual JSON is written
// and read in one pass, by a layout for each type (writer.go, reader.go). Package json does the rest,
// unless it would decode by other rules than those of Go 1.26 (classic.go).
package codec

import (
	"bytes"
	"encoding"
	"fmt"
	"reflect"
	"sync"

	"google.golang.org/protobuf/proto"
)

// Codec encodes and decodes commands of type C. Any goroutine may use it. The zero Codec
// works if C is []byte.
type Codec[C any] struct {
	format *format[C] // nil for []byte
}

// format is the encoding of one type.
type format[C any] struct {
	// marshal returns `room` unused bytes, followed by the encoded command. safe means that the
	// command certainly decodes to the same command.
	marshal   func(room int, c C) (data []byte, safe bool, err error)
	unmarshal func(data []byte) (C, error)
	// read does the work of unmarshal, unknown and pinZones in one pass. It reports false if the data are
	// unusual. It is nil for other encodings than JSON, and if it would always report false.
	read func(data []byte) (C, bool)
	// unknown finds a field in data that unmarshal has passed over when it returned c. It is nil if
	// the encoding has no fields.
	unknown func(data []byte, c C) *fault
	// unknownEnum finds a value in c that its enum lacks. It is nil if C can hold no protobuf enum.
	unknownEnum func(data []byte, c C) *fault
	// binary is set if the command's MarshalBinary is used.
	binary bool
	times  timeSource
}

// formats maps the reflect.Type of C to its *format[C]. The groups of a host share it.
var formats sync.Map

// New chooses the encoding by the type of the commands. []byte stays as it is. Other types use
// protobuf, encoding.BinaryMarshaler, or else JSON. The error says why C cannot be used.
func New[C any]() (Codec[C], error) {
	typ := reflect.TypeFor[C]()
	if typ == reflect.TypeFor[[]byte]() {
		return Codec[C]{}, nil
	}
	if f, ok := formats.Load(typ); ok {
		return Codec[C]{f.(*format[C])}, nil
	}
	f, err := chooseFormat[C](typ)
	if err == nil {
		formats.Store(typ, f)
	}
	return Codec[C]{f}, err
}

func chooseFormat[C any](typ reflect.Type) (*format[C], error) {
	if typ.Kind() == reflect.Interface {
		return nil, fmt.Errorf("commands of the interface type %v cannot be decoded: use a struct with a field for each kind of command", typ)
	}
	if implements[proto.Message](typ) {
		return protoFormat[C](typ), nil
	}
	target := typ // the type to decode into: for a pointer, the type that it points to
	if typ.Kind() == reflect.Pointer {
		target = typ.Elem()
	}
	marshals := implements[encoding.BinaryMarshaler](typ)
	unmarshals := implements[encoding.BinaryUnmarshaler](reflect.PointerTo(target))
	switch {
	case marshals && unmarshals:
		return binaryFormat[C](typ, target), nil
	case unmarshals && implements[encoding.BinaryMarshaler](reflect.PointerTo(typ)):
		return nil, fmt.Errorf("MarshalBinary of %v has a pointer receiver: give it a value receiver, or use *%[1]v as the type of the commands", typ)
	case marshals || unmarshals:
		return nil, fmt.Errorf("commands of type %v have only one of MarshalBinary and UnmarshalBinary: implement both, or neither", typ)
	}
	if field := lostField(typ, map[reflect.Type]bool{}); field != "" {
		return nil, fmt.Errorf("commands of type %v are encoded as JSON, which leaves out %s: export that field, or "+
			"implement MarshalBinary and UnmarshalBinary on the command type", typ, field)
	}
	return jsonFormat[C](typ), nil
}

// Encode returns `room` unused bytes, followed by the encoded command. It fails if a strict Decode
// or CheckEnums would fail, if Decode would return another command, or if a method of the command panics.
// If the encoding exceeds MaxSize, the error is a *TooLargeError.
func (c Codec[C]) Encode(room int, command C) ([]byte, error) {
	if c.format == nil {
		return behind(room, any(command).([]byte))
	}
	return c.format.encode(room, command)
}

// Decode decodes a command. It does not change data, but the command may refer to them.
//
// If strict is set, a field that C lacks is an error. Set it only for data from Encode: other
// writers do not show which fields the sender has left unused.
func (c Codec[C]) Decode(data []byte, strict bool) (C, error) {
	if c.format == nil {
		return any(data).(C), nil
	}
	return c.format.decode(data, strict)
}

// CheckEnums fails if a command has a value that its protobuf enum lacks. data is its encoding. Call it only for data from
// this Encode: that of 0.14 accepted any number.
func (c Codec[C]) CheckEnums(data []byte, command C) error {
	if c.format == nil {
		return nil
	}
	return c.format.checkEnums(data, command)
}

func (f *format[C]) checkEnums(data []byte, c C) error {
	if f.unknownEnum != nil {
		if unknown := f.unknownEnum(data, c); unknown != nil {
			return unknown
		}
	}
	return nil
}

// SharesData reports whether a decoded command may refer to the data that Decode was given.
func (c Codec[C]) SharesData() bool { return c.format == nil || c.format.binary }

func (f *format[C]) encode(room int, c C) (data []byte, err error) {
	defer func() {
		if reason := recover(); reason != nil {
			data, err = nil, fmt.Errorf("encoding or decoding a command of type %T panics: %v", c, reason)
		}
	}()
	data, safe, err := f.marshal(room, c)
	if err == nil && !safe {
		err = f.check(c, data[room:])
	}
	if err == nil {
		err = f.checkEnums(data[room:], c)
	}
	if err != nil {
		return nil, err
	}
	return data, nil
}

// check decodes data as a member would, and compares the result with the given command.
func (f *format[C]) check(given C, data []byte) error {
	arrived, err := f.decode(bytes.Clone(data), true) // a copy, in case UnmarshalBinary writes to it
	if err != nil {
		return fmt.Errorf("the command was refused, because no member could decode it after encoding: %w: change "+
			"the value that fails to decode, or store that value in a []byte field", err)
	}
	if diff := compare(reflect.ValueOf(&given).Elem(), reflect.ValueOf(&arrived).Elem(), f.binary); diff != nil {
		return diff
	}
	return nil
}

func (f *format[C]) decode(data []byte, strict bool) (C, error) {
	if f.read != nil {
		if c, ok := f.read(data); ok {
			return c, nil
		}
	}
	return f.decodeInSteps(data, strict)
}

// decodeInSteps decodes any data, and is the only source of refusals.
func (f *format[C]) decodeInSteps(data []byte, strict bool) (C, error) {
	c, err := f.unmarshal(data)
	if err != nil {
		return c, err
	}
	if strict && f.unknown != nil {
		if unknown := f.unknown(data, c); unknown != nil {
			return c, unknown
		}
	}
	if f.times != noTimes {
		c = f.pinZones(c, data)
	}
	return c, nil
}

// behind returns a copy of data, preceded by `room` unused bytes. It fails if data is too large.
func behind(room int, data []byte) ([]byte, error) {
	if err := CheckSize(len(data)); err != nil {
		return nil, err
	}
	b := make([]byte, room+len(data), room+len(data)+1) // the spare byte shows that no other entry shares the array
	copy(b[room:], data)
	return b, nil
}

// binaryFormat uses the methods of the command. target is typ, or the type that it points to.
func binaryFormat[C any](typ, target reflect.Type) *format[C] {
	f := &format[C]{binary: true, times: timesIn(target)}
	f.marshal = func(room int, c C) ([]byte, bool, error) {
		data, err := any(c).(encoding.BinaryMarshaler).MarshalBinary()
		if err == nil {
			data, err = behind(room, data)
		}
		return data, false, err
	}
	f.unmarshal = func(data []byte) (c C, err error) {
		err = any(&c).(encoding.BinaryUnmarshaler).UnmarshalBinary(data)
		return c, err
	}
	if typ != target {
		f.unmarshal = func(data []byte) (C, error) {
			c := reflect.New(target).Interface()
			return c.(C), c.(encoding.BinaryUnmarshaler).UnmarshalBinary(data)
		}
	}
	return f
}

// Must is like New, for one of our own types. It panics if that cannot be used.
func Must[C any]() Codec[C] {
	c, err := New[C]()
	if err != nil {
		panic(err)
	}
	return c
}
