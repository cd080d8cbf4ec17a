// Package textfile reads the text files that people hand to a program, such as tokens, certificates and scripts.
package textfile

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// Small is the limit for tokens, lists, certificates and keys, in bytes.
const Small = 16 << 20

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
	data, err := io.ReadAll(io.LimitReader(decoded, int64(limit)+1))
	valid, _, hasNUL := bytes.Cut(data, []byte{0})
	switch {
	case len(data) > limit:
		return "", tooLarge(name, limit)
	case hasNUL || errors.Is(err, encoding.ErrInvalidUTF8):
		line := 1 + strings.Count(UnifyLineEnds(string(valid)), "\n")
		return "", fmt.Errorf("%s: line %d: %w: save it as UTF-8", name, line, ErrNotText)
	case err != nil:
		return "", fmt.Errorf("%s: %w", name, err)
	}
	return string(data), nil
}

func tooLarge(name string, limit int) error {
	return fmt.Errorf("%s: %w of %.4g MiB", name, ErrTooLarge, float64(limit)/(1<<20))
}

// CR CR LF is what a second conversion to CRLF leaves.
var lineEnds = strings.NewReplacer("\r\r\n", "\n", "\r\n", "\n", "\r", "\n")

// UnifyLineEnds makes LF the end of each line.
func UnifyLineEnds(text string) string { return lineEnds.Replace(text) }
