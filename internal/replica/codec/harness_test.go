package codec

import "google.golang.org/protobuf/types/known/structpb"

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func encode[C any](c C) ([]byte, error) { return must(New[C]()).Encode(0, c) }

func decode[C any](data []byte) (C, error) { return must(New[C]()).Decode(data, true) }

// send encodes a command and decodes it again.
func send[C any](c C) (arrived C, err error) {
	data, err := encode(c)
	if err != nil {
		return arrived, err
	}
	return must(decode[C](data)), nil
}

// try returns the error of Encode.
func try[C any](c C) error {
	_, err := send(c)
	return err
}

// nested returns a message that contains 2*depth messages, one inside the other.
func nested(depth int) *structpb.Value {
	v := structpb.NewNullValue()
	for range depth {
		v = structpb.NewListValue(&structpb.ListValue{Values: []*structpb.Value{v}})
	}
	return v
}
