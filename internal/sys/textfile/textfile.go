// Package textfile reads the text files that people hand to a program, such as tokens, certificates and scripts.
package textfile

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"github.com/raft/raft/internal/sys/fileread"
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
	ErrTooLarge = fileread.ErrTooLarge
	// ErrNotText says that the input has a NUL character, or is neither UTF-8 nor UTF-16 with a byte-order mark.
	ErrNotText = errors.New("the input is not valid UTF-8 text")
)

// Read is ReadFrom for the file at path.
func Read(path string, limit int) (string, error) {
	f, err := Open(path)
	if err != nil {
		return "", err
	}
	defer f.Close()
	return f.Text(limit)
}

// File is an open file, whose beginning can be checked before the rest is read.
type File struct {
	*bufio.Reader
	file *os.File
}

// Open opens a file, which may be a pipe.
func Open(path string) (*File, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	return &File{Reader: bufio.NewReader(f), file: f}, nil
}

// Close closes the file.
func (f *File) Close() error { return f.file.Close() }

// MayBeginWith reports false if the first bytes show that none of the prefixes follows the preamble: see SkipPreamble.
func (f *File) MayBeginWith(prefixes ...string) bool {
	head, _ := f.Peek(f.Size()) // Text reports an error
	text, _, _ := transform.Bytes(unicode.BOMOverride(transform.Nop), head)
	body := SkipPreamble(string(text))
	return slices.ContainsFunc(prefixes, func(p string) bool { return strings.HasPrefix(body, p) || strings.HasPrefix(p, body) })
}

// Text is like ReadFrom, but refuses a file by its size if it can.
func (f *File) Text(limit int) (string, error) {
	info, err := f.file.Stat()
	if err != nil {
		return "", err
	}
	least := info.Size() - int64(len("\ufeff"))
	if mark, _ := f.Peek(2); bytes.Equal(mark, []byte{0xff, 0xfe}) || bytes.Equal(mark, []byte{0xfe, 0xff}) {
		least /= 2 // UTF-16
	}
	if least <= int64(limit) {
		if text, err := read(f.file.Name(), f, limit, int(min(info.Size(), int64(limit)))); !errors.Is(err, ErrTooLarge) {
			return text, err
		}
	}
	return "", fileread.TooLarge(f.file.Name(), info.Size(), int64(limit))
}

// ReadFrom returns the text of r as UTF-8, without a byte-order mark. It keeps the line ends. The limit counts the bytes
// of the result, so it is the same for each encoding. Errors begin with name.
func ReadFrom(name string, r io.Reader, limit int) (string, error) {
	expected := 0
	if text, is := r.(*strings.Reader); is {
		expected = min(text.Len(), limit)
	}
	return read(name, r, limit, expected)
}

// read needs no second copy of a text that has at most the expected bytes.
func read(name string, r io.Reader, limit, expected int) (string, error) {
	decoded := transform.NewReader(r, transform.Chain(unicode.BOMOverride(transform.Nop), encoding.UTF8Validator))
	in := bufio.NewReader(io.LimitReader(decoded, int64(limit)+1))
	var first strings.Builder
	var rest []string
	first.Grow(expected)
	size, err := 0, bufio.ErrBufferFull
	for err == bufio.ErrBufferFull {
		var piece []byte
		piece, err = in.ReadSlice(0) // stopping at a NUL refuses binary data at once, whatever the limit
		if size += len(piece); size <= expected {
			first.Write(piece)
		} else {
			rest = append(rest, string(piece))
		}
	}
	if size > limit {
		return "", fileread.TooLarge(name, 0, int64(limit))
	}
	text := strings.Join(slices.Insert(rest, 0, first.String()), "")
	switch {
	case err == nil || errors.Is(err, encoding.ErrInvalidUTF8):
		line := 1 + strings.Count(UnifyLineEnds(text), "\n")
		return "", fmt.Errorf("%s: line %d: %w: save it as UTF-8, in at most %s", name, line, ErrNotText, mebibytes(limit))
	case err != io.EOF:
		return "", fmt.Errorf("%s: %w", name, err)
	}
	return text, nil
}

func mebibytes(n int) string { return fmt.Sprintf("%.4g MiB", float64(n)/(1<<20)) }

// CR CR LF is what a second conversion to CRLF leaves.
var lineEnds = strings.NewReplacer("\r\r\n", "\n", "\r\n", "\n", "\r", "\n")

// UnifyLineEnds makes LF the end of each line.
func UnifyLineEnds(text string) string {
	if !strings.Contains(text, "\r") {
		return text // Replace would copy it
	}
	return lineEnds.Replace(text)
}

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
