// Package textfile reads small text files that people write for the program, such as tokens and
// certificates. It accepts the encodings and line ends of common editors.
package textfile

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"slices"
	"unicode/utf16"
	"unicode/utf8"
)

// The byte-order mark in each encoding.
const (
	markUTF8    = "\xef\xbb\xbf"
	markUTF16LE = "\xff\xfe"
	markUTF16BE = "\xfe\xff"
)

// Read reads a file and converts it with Decode. Errors include the path.
func Read(path string) ([]byte, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	text, err := Decode(data)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return text, nil
}

// Decode is ToUTF8, and also makes \n the line end.
func Decode(data []byte) ([]byte, error) {
	text, err := ToUTF8(data)
	if err != nil {
		return nil, err
	}
	text = bytes.ReplaceAll(text, []byte("\r\n"), []byte("\n"))
	return bytes.ReplaceAll(text, []byte("\r"), []byte("\n")), nil
}

// ToUTF8 returns the same characters as UTF-8, without a byte-order mark. Such a mark in data
// shows whether the text is UTF-8 or UTF-16.
func ToUTF8(data []byte) (_ []byte, err error) {
	switch {
	case bytes.HasPrefix(data, []byte(markUTF8)):
		data = data[len(markUTF8):]
	case bytes.HasPrefix(data, []byte(markUTF16LE)):
		data, err = fromUTF16(data[2:], binary.LittleEndian)
	case bytes.HasPrefix(data, []byte(markUTF16BE)):
		data, err = fromUTF16(data[2:], binary.BigEndian)
	}
	if err != nil {
		return nil, err
	}
	if bytes.IndexByte(data, 0) >= 0 {
		return nil, errors.New("the input is binary data, or UTF-16 without a byte-order mark: save it as UTF-8 text")
	}
	if !utf8.Valid(data) {
		return nil, errors.New("the input is not valid UTF-8 text: save it as UTF-8")
	}
	return data, nil
}

func fromUTF16(data []byte, order binary.ByteOrder) ([]byte, error) {
	units := make([]uint16, len(data)/2)
	for i := range units {
		units[i] = order.Uint16(data[2*i:])
	}
	characters := utf16.Decode(units)
	if !slices.Equal(utf16.Encode(characters), units) {
		return nil, errors.New("the input is invalid UTF-16 (it has an unpaired surrogate): save it as UTF-8")
	}
	return []byte(string(characters)), nil
}
