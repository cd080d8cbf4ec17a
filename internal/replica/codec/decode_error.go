package codec

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
)

// DecodeError is an error of Decode or CheckEnums for someone other than the command's sender. Its text is made only of
// our own words and of names from the command's type, because decoders quote values and the keys of maps.
type DecodeError struct {
	text  string
	cause error
}

// NewDecodeError describes the error of a Codec for C.
func NewDecodeError[C any](cause error) *DecodeError {
	place, foreign := "command", cause
	if f, ok := cause.(*fault); ok {
		place = f.place(func(s step) string { return cmp.Or(s.blank, s.text) })
		if foreign = errors.Unwrap(f.err); foreign == nil {
			return &DecodeError{text: fmt.Sprint(place, " ", f.err), cause: cause}
		}
	}
	what := fmt.Sprintf("is no valid encoding of a %v (%T)", reflect.TypeFor[C](), foreign)
	if wrong, is := errors.AsType[*json.UnmarshalTypeError](foreign); is {
		what = fmt.Sprintf("has a value that does not fit the type %v", wrong.Type)
	}
	return &DecodeError{text: place + " " + what + ": run a version of the application that can decode it", cause: cause}
}

func (e *DecodeError) Error() string { return e.text }

// Unwrap returns the decoder's own error.
func (e *DecodeError) Unwrap() error { return e.cause }
