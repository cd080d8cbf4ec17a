// Package textfile reads the text files that people hand to a program, such as tokens, certificates and scripts.
package textfile

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// These limits are in bytes.
const (
	// Small is for tokens, lists, certificates and keys.
	Small = 16 << 20
	// Large is for what our own tools write: reports, scripts, schedules and traces.
	Large = 1 << 30
)

var (
	// ErrTooLarge says that a text exceeds the caller's limit.
	ErrTooLarge = errors.New("the input is larger than the limit")
	// ErrNotText says that the input has a NUL character, or is neither UTF-8 nor UTF-16 with a byte-order mark.
	ErrNotText = errors.New("the input is not valid UTF-8 text")
)

// Read is ReadFrom for the file at path.
func Read(path string, limit int) (string, error) {
	f, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return "", err
	}
	if info.Size()/2-1 > int64(limit) { // too large even as UTF-16
		return "", tooLarge(path, limit)
	}
	return ReadFrom(path, f, limit)
}

// ReadFrom returns the text of r as UTF-8, without a byte-order mark. It keeps the line ends. The limit counts the bytes
// of the result, so it is the same for each encoding. Errors begin with name.
func ReadFrom(name string, r io.Reader, limit int) (string, error) {
	decoded := transform.NewReader(r, transform.Chain(unicode.BOMOverride(transform.Nop), encoding.UTF8Validator))
	// Stopping at a NUL refuses binary data at once, whatever the limit.
	text, err := bufio.NewReader(io.LimitReader(decoded, int64(limit)+1)).ReadString(0)
	switch {
	case len(text) > limit:
		return "", tooLarge(name, limit)
	case err == nil || errors.Is(err, encoding.ErrInvalidUTF8):
		line := 1 + strings.Count(UnifyLineEnds(text), "\n")
		return "", fmt.Errorf("%s: line %d: %w: save it as UTF-8, in at most %s", name, line, ErrNotText, mebibytes(limit))
	case err != io.EOF:
		return "", fmt.Errorf("%s: %w", name, err)
	}
	return text, nil
}

func tooLarge(name string, limit int) error {
	return fmt.Errorf("%s: %w of %s", name, ErrTooLarge, mebibytes(limit))
}

func mebibytes(n int) string { return fmt.Sprintf("%.4g MiB", float64(n)/(1<<20)) }

// CR CR LF is what a second conversion to CRLF leaves.
var lineEnds = strings.NewReplacer("\r\r\n", "\n", "\r\n", "\n", "\r", "\n")

// UnifyLineEnds makes LF the end of each line.
func UnifyLineEnds(text string) string { return lineEnds.Replace(text) }

// SkipPreamble returns text without its leading white space and its leading comments, which are lines that begin with #.
func SkipPreamble(text string) string {
	for {
		text = strings.TrimLeft(text, " \t\r\n")
		if !strings.HasPrefix(text, "#") {
			return text
		}
		text = strings.TrimLeftFunc(text, func(r rune) bool { return r != '\r' && r != '\n' })
	}
}
