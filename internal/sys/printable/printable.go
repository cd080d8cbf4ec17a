// Package printable prints text from users, files and other processes so that it stays text: it begins no line of the
// output, and sends no control character to a terminal.
package printable

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// IsControl reports whether a character may move the cursor, or change the direction of text.
func IsControl(r rune) bool {
	return unicode.In(r, unicode.Cc, unicode.Bidi_Control, unicode.Zl, unicode.Zp)
}

// Line replaces control characters and invalid bytes with their escapes in Go, such as \n and \x1b.
func Line(text string) string { return Except(text, "") }

// Except is like Line, but keeps the given characters.
func Except(text, kept string) string {
	var b strings.Builder
	done := 0
	for i, r := range text {
		_, size := utf8.DecodeRuneInString(text[i:])
		invalid := r == utf8.RuneError && size == 1
		if invalid || IsControl(r) && !strings.ContainsRune(kept, r) {
			b.WriteString(text[done:i])
			b.WriteString(strings.Trim(strconv.Quote(text[i:i+size]), `"`))
			done = i + size
		}
	}
	if done == 0 {
		return text
	}
	return b.String() + text[done:]
}

// Own is text that the program has laid out itself, such as its help. Sprintf leaves it as it is.
type Own string

// Indented is for a text whose line ends may be the program's or a user's. It indents all lines but the first,
// unless they are indented already.
func Indented(text string) Own { return Own(indenter.Replace(Except(text, "\n\t"))) }

var indenter = strings.NewReplacer("\n  ", "\n  ", "\n", "\n  ")

// Sprintf is like fmt.Sprintf, but only the format and arguments of type Own lay the text out. Errors, which often
// have several lines, pass through Indented, and other arguments through Line.
func Sprintf(format string, args ...any) string {
	if false {
		_ = fmt.Sprintf(format, args...) // lets go vet check the callers
	}
	wrapped := make([]any, len(args))
	for i, value := range args {
		switch value.(type) {
		case Own, int: // an int may be the width of %*s
			wrapped[i] = value
		default:
			wrapped[i] = argument{value}
		}
	}
	return fmt.Sprintf(format, wrapped...)
}

// Fprintf writes the result of Sprintf. It ignores errors, as for output to a terminal or a bufio.Writer.
func Fprintf(w io.Writer, format string, args ...any) {
	_, _ = io.WriteString(w, Sprintf(format, args...))
}

type argument struct{ value any }

func (a argument) Format(f fmt.State, verb rune) {
	text := fmt.Sprintf(fmt.FormatString(f, verb), a.value)
	if _, isError := a.value.(error); isError {
		fmt.Fprint(f, Indented(text))
	} else {
		fmt.Fprint(f, Line(text))
	}
}

// WriteJSON writes a value as JSON and a line end. It also escapes the control characters that package json leaves
// in strings. Without indent, the JSON has one line.
func WriteJSON(w io.Writer, value any, indent string) error {
	var encoded bytes.Buffer
	e := json.NewEncoder(&encoded)
	e.SetIndent("", indent)
	if err := e.Encode(value); err != nil {
		return err
	}
	for text := encoded.Bytes(); ; {
		i := bytes.IndexFunc(text, func(r rune) bool { return r > '~' && IsControl(r) })
		if i < 0 {
			_, err := w.Write(text)
			return err
		}
		r, size := utf8.DecodeRune(text[i:])
		if _, err := fmt.Fprintf(w, `%s\u%04x`, text[:i], r); err != nil {
			return err
		}
		text = text[i+size:]
	}
}
