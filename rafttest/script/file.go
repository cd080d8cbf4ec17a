package script

import (
	"bufio"
	"cmp"
	"fmt"
	"os"
	"regexp"
	"strings"
	"unicode"

	"github.com/raft/raft/internal/sys/textfile"
)

var firstLineEnd = regexp.MustCompile(`\r{0,2}\n|\r`)

// plainText returns text with LF as its line end, and without trailing spaces.
func plainText(text string) string {
	var plain strings.Builder
	plain.Grow(len(text))
	for line := range strings.Lines(textfile.UnifyLineEnds(text)) {
		plain.WriteString(strings.TrimRightFunc(line, unicode.IsSpace))
		if strings.HasSuffix(line, "\n") {
			plain.WriteByte('\n')
		}
	}
	return plain.String()
}

// copyPlain copies a script as plain text with the same line numbers, and returns the line end of the original.
func copyPlain(from, to string) (lineEnd string, _ error) {
	original, err := textfile.Read(from, textfile.Large)
	if err != nil {
		return "", err
	}
	text, number := plainText(original), 0
	for line := range strings.SplitSeq(text, "\n") {
		if number++; len(line) >= bufio.MaxScanTokenSize { // datadriven would take it for the end of the file
			return "", fmt.Errorf("%s:%d: a line must be shorter than %d bytes", from, number, bufio.MaxScanTokenSize)
		}
	}
	return cmp.Or(firstLineEnd.FindString(original), "\n"), os.WriteFile(to, []byte(text), 0o600)
}

// copyBack copies a plain script, and gives the copy this line end.
func copyBack(from, to, lineEnd string) error {
	text, err := textfile.Read(from, textfile.Large)
	if err != nil {
		return err
	}
	return os.WriteFile(to, []byte(strings.ReplaceAll(text, "\n", lineEnd)), 0o644)
}
