package private

import (
	"fmt"
	"reflect"
	"unicode/utf8"
)

// mostPrinted limits the elements and bytes of a value that package fmt gets, because that prints all of it.
const mostPrinted = 16 * MaxMessage

// MessageOf returns the text of an error or of the value of a panic, cut to MaxMessage. It does not copy all of a long one.
func MessageOf(reason any) (message string) {
	defer func() {
		if recover() != nil { // package fmt describes a method that panics
			message = MessageOf(fmt.Sprint(reason))
		}
	}()
	switch reason := reason.(type) {
	case string:
		return cut(reason)
	case error:
		return cut(reason.Error())
	case []byte:
		return cut(reason)
	case fmt.Stringer:
		return cut(reason.String())
	}
	if remaining(reflect.Indirect(reflect.ValueOf(reason)), mostPrinted) < 0 {
		return cut(fmt.Sprintf("a %T that is too large to print", reason))
	}
	return cut(fmt.Sprint(reason))
}

// remaining subtracts the elements and bytes of a value from a budget, and stops below 0. Like package fmt, it
// follows no pointer.
func remaining(v reflect.Value, budget int) int {
	budget--
	switch v.Kind() {
	case reflect.String:
		budget -= v.Len()
	case reflect.Interface:
		budget = remaining(v.Elem(), budget)
	case reflect.Struct:
		for i := 0; i < v.NumField() && budget >= 0; i++ {
			budget = remaining(v.Field(i), budget)
		}
	case reflect.Slice, reflect.Array:
		for i := 0; i < v.Len() && budget >= 0; i++ {
			budget = remaining(v.Index(i), budget)
		}
	case reflect.Map:
		for i := v.MapRange(); budget >= 0 && i.Next(); {
			budget = remaining(i.Value(), remaining(i.Key(), budget))
		}
	}
	return budget
}

// cut limits a text to MaxMessage bytes. It splits no character.
func cut[T string | []byte](text T) string {
	if len(text) <= MaxMessage {
		return string(text)
	}
	note := fmt.Sprintf("... (cut from %d bytes)", len(text))
	end := MaxMessage - len(note)
	for least := end - utf8.UTFMax; end > least && !utf8.RuneStart(text[end]); {
		end--
	}
	return string(text[:end]) + note
}
