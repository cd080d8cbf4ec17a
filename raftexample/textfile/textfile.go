// Package textfile reads small text files that people write for the program, such as tokens and
// certificates. It accepts the encodings and line ends of common editors.
package textfile

import (
	"bytes"

	"github.com/raft/raft/internal/textfile"
)

// Read reads a file and converts it with Decode. Errors include the path.
func Read(path string) ([]byte, error) { return lines(textfile.Read(path, textfile.Small)) }

// Decode returns the text as UTF-8 without a byte-order mark, with \n as the line end. A
// byte-order mark in data shows whether the text is UTF-8 or UTF-16.
func Decode(data []byte) ([]byte, error) {
	return lines(textfile.ReadFrom("body", bytes.NewReader(data), 2*len(data)))
}

func lines(text string, err error) ([]byte, error) { return []byte(textfile.UnifyLineEnds(text)), err }
