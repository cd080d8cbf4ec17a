package replica

import "github.com/raft/raft/internal/replica/codec"

// Codec encodes values of type T as [Member.Do] encodes commands, with the same guarantees: see Commands in the
// package comment. It is useful for a state machine whose commands carry values of many types. A Codec is safe for
// concurrent use.
type Codec[T any] struct{ codec codec.Codec[T] }

// NewCodec returns the Codec for T, or an error that explains why T cannot be used as a command type.
func NewCodec[T any]() (*Codec[T], error) {
	c, err := codec.New[T]()
	if err != nil {
		return nil, err
	}
	return &Codec[T]{c}, nil
}

// Encode returns the encoding of value. It fails if the value would not survive a round trip through Decode, or if its
// encoding exceeds the limit of a command, 16 MiB. Decode accepts any size.
//
// For example, Encode rejects more than 10,000 levels of nesting, a nil json.RawMessage that is not a struct field,
// a struct that embeds time.Time and has other fields, and two embedded structs with the same field. It also
// rejects a protobuf message that is nil or has unknown fields or enum values. If your Marshal method rounds a value,
// give its type an Equal method for the round-trip check.
//
// Empty and nil slices or maps count as equal, and a json.RawMessage may lose white space. A nil protobuf message
// in a list, map or oneof is decoded as an empty message.
func (c *Codec[T]) Encode(value T) ([]byte, error) { return c.codec.Encode(0, value) }

// Decode decodes the output of Encode. It fails if data contains a field that T does not have, or a value that a
// protobuf enum of T does not have. The returned value may share memory with data.
//
// In a type with its own JSON methods, Decode ignores unknown fields whose value is null, false, 0, "", [] or the
// zero time, or a pointer to such a value.
func (c *Codec[T]) Decode(data []byte) (T, error) {
	value, err := c.DecodeOpen(data)
	if err == nil {
		err = c.codec.CheckEnums(data, value)
	}
	return value, err
}

// DecodeOpen is like Decode, but treats protobuf enums as open: it accepts any number. Use it for data that was stored
// before Encode began to refuse unknown enum values.
func (c *Codec[T]) DecodeOpen(data []byte) (T, error) { return c.codec.Decode(data, true) }
