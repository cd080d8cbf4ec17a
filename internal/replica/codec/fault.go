package codec

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"
)

// fault is an error about one part of a command.
type fault struct {
	path []step // innermost first
	err  error  // completes a sentence that begins with the path
}

// step is a part of a path, such as ".Key" or "[3]".
type step struct {
	text string
	// blank takes the place of a text that comes from the command, and not from its type.
	blank string
}

func faultf(format string, args ...any) *fault { return &fault{err: fmt.Errorf(format, args...)} }

// maxSteps limits the steps of a path in a message.
const maxSteps = 12

func (f *fault) Error() string {
	return fmt.Sprint(f.place(func(s step) string { return s.text }), " ", f.err)
}

func (f *fault) place(text func(step) string) string {
	var steps []string
	for _, s := range slices.Backward(f.path) {
		steps = append(steps, text(s))
	}
	if len(steps) > maxSteps {
		steps = append(steps[:maxSteps], "...")
	}
	return "command" + strings.Join(steps, "")
}

func (f *fault) Unwrap() error { return f.err }

func (f *fault) inField(name string) *fault {
	f.path = append(f.path, step{text: "." + name})
	return f
}

// inName is inField for a name that the type does not declare. It may be the key of a map in the sender's type.
func (f *fault) inName(name string) *fault {
	f.path = append(f.path, step{text: fmt.Sprintf(".%.40s", name), blank: ".(a field)"})
	return f
}

// inElement takes an int for a position, and anything else for the key of a map.
func (f *fault) inElement(key any) *fault {
	s := step{text: fmt.Sprintf("[%.40s]", fmt.Sprint(key))}
	if _, isPosition := key.(int); !isPosition {
		s.blank = "[...]"
	}
	f.path = append(f.path, s)
	return f
}

func unknownField() *fault {
	return faultf("is set, but this version of the application does not know that field: run a version that has it")
}

// describe returns a short text for an addressable value. It does not follow pointers, which may
// form a cycle.
func describe(v reflect.Value) string {
	switch kind := v.Kind(); {
	case traitsOf(v.Type()).time:
		return timeAt(v).Format(time.DateTime + ".999999999 -07:00:00")
	case kind == reflect.String:
		return fmt.Sprintf("%.40q", v.String())
	case isScalar(kind):
		return fmt.Sprintf("%v(%v)", v.Type(), v)
	case kind == reflect.Slice || kind == reflect.Map:
		return fmt.Sprintf("a %v of length %d", v.Type(), v.Len())
	case kind == reflect.Struct || kind == reflect.Array:
		return fmt.Sprintf("a %v", v.Type())
	case v.IsZero():
		return "nil"
	case kind == reflect.Interface:
		return describe(addressable(v.Elem()))
	}
	return fmt.Sprintf("a %v", v.Type())
}
