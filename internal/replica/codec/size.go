package codec

import (
	"errors"
	"fmt"
)

// An oversized command is refused at about the cost of one that has MaxSize, however large it is. A small value can
// have an encoding of any size, because it may refer to one part many times.

// MaxSize limits the bytes of an encoded command. Decode has no limit.
const MaxSize = 16 << 20

// TooLargeError says that the encoding of a command exceeds MaxSize.
type TooLargeError struct {
	size  int
	exact bool // otherwise the encoding has stopped at size
}

func (e *TooLargeError) Error() string {
	if e.exact {
		return fmt.Sprintf("the command has %d bytes, more than the limit of %d", e.size, MaxSize)
	}
	return fmt.Sprintf("the command has at least %d bytes, more than the limit of %d", e.size, MaxSize)
}

// CheckSize returns a *TooLargeError if an encoding of this size is too large.
func CheckSize(size int) error {
	if size > MaxSize {
		return &TooLargeError{size: size, exact: true}
	}
	return nil
}

// tooLarge is the fault of a walk that has found at least `size` bytes.
func tooLarge(size int) *fault { return &fault{err: &TooLargeError{size: size}} }

// refusal returns the error of Encode for a fault. The size belongs to the whole command, so its error names no part.
func (f *fault) refusal() error {
	if whole, is := f.err.(*TooLargeError); is {
		return whole
	}
	return f
}

// errNeedsDraft ends the first attempt of a writer: see writer.spend.
var errNeedsDraft = errors.New("needs a draft")

// compactSize returns the size of a JSON text without its white space, and with the escapes of json.Marshal for <, >
// and &. It stops counting beyond MaxSize.
func compactSize(text []byte) (size int) {
	inString, escaped := false, false
	for _, b := range text {
		switch {
		case escaped:
			escaped = false
		case b == '\\':
			escaped = true
		case b == '"':
			inString = !inString
		case b == '<' || b == '>' || b == '&':
			size += longestEscape - 1
		case b <= ' ' && !inString:
			continue
		}
		if size++; size > MaxSize {
			break
		}
	}
	return size
}
