package script

import (
	"bufio"
	"cmp"
	"fmt"
	"os"
	"regexp"
	"strings"
	"unicode"
)

const byteOrderMark = "\ufeff"

// lineEnd also matches CR CR LF, which a second conversion to CRLF leaves.
var lineEnd = regexp.MustCompile(`\r*\n|\r`)

// format is how an editor has saved a script.
type format struct{ mark, lineEnd string }

// plainText returns text with LF as its line end, and without trailing spaces.
func plainText(text string) string {
	lines := lineEnd.Split(text, -1)
	for i, line := range lines {
		lines[i] = strings.TrimRightFunc(line, unicode.IsSpace)
	}
	return strings.Join(lines, "\n")
}

// copyPlain copies a script as plain text with the same line numbers, and returns the format of the original.
func copyPlain(from, to string) (format, error) {
	data, err := os.ReadFile(from)
	if err != nil {
		return format{}, err
	}
	text, marked := strings.CutPrefix(string(data), byteOrderMark)
	if strings.HasPrefix(text, "\xff\xfe") || strings.HasPrefix(text, "\xfe\xff") {
		return format{}, fmt.Errorf("%s is in UTF-16: save it as UTF-8", from)
	}
	f := format{lineEnd: cmp.Or(lineEnd.FindString(text), "\n")}
	if marked {
		f.mark = byteOrderMark
	}
	text = plainText(text)
	for i, line := range strings.Split(text, "\n") {
		if len(line) >= bufio.MaxScanTokenSize { // datadriven would take it for the end of the file
			return format{}, fmt.Errorf("%s:%d: a line must be shorter than %d bytes", from, i+1, bufio.MaxScanTokenSize)
		}
	}
	return f, os.WriteFile(to, []byte(text), 0o600)
}

// copyBack copies a plain script, and gives the copy this format.
func (f format) copyBack(from, to string) error {
	data, err := os.ReadFile(from)
	if err != nil {
		return err
	}
	text := f.mark + strings.ReplaceAll(string(data), "\n", f.lineEnd)
	return os.WriteFile(to, []byte(text), 0o644)
}
