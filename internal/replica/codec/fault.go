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
	path []string // steps such as ".Key" or "[3]", innermost first
	err  error    // completes a sentence that begins with the path
}

func faultf(format string, args ...any) *fault { return &fault{err: fmt.Errorf(format, args...)} }

// maxSteps limits the steps of a path in a message.
const maxSteps = 12

func (f *fault) Error() string {
	steps := slices.Clone(f.path)
	slices.Reverse(steps)
	if len(steps) > maxSteps {
		steps = append(steps[:maxSteps], "...")
	}
	return fmt.Sprintf("command%s %v", strings.Join(steps, ""), f.err)
}

func (f *fault) Unwrap() error { return f.err }

func (f *fault) inField(name string) *fault {
	f.path = append(f.path, "."+name)
	return f
}

func (f *fault) inElement(key any) *fault {
	f.path = append(f.path, fmt.Sprintf("[%.40s]", fmt.Sprint(key)))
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
