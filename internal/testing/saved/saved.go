// Package saved writes a text as editors and shells save it, for tests of the code that reads it.
package saved

import (
	"encoding/binary"
	"strings"
	"unicode/utf16"
)

// Forms returns a text whose lines end with LF in each encoding and with each line end, by the name of the form.
func Forms(text string) map[string]string {
	forms := map[string]string{}
	for name, end := range map[string]string{"LF": "\n", "CRLF": "\r\n", "CR": "\r"} {
		plain := strings.ReplaceAll(text, "\n", end)
		forms["UTF-8, "+name] = plain
		forms["UTF-8 with a mark, "+name] = "\ufeff" + plain
		forms["UTF-16LE, "+name] = inUTF16(binary.LittleEndian, plain)
		forms["UTF-16BE, "+name] = inUTF16(binary.BigEndian, plain)
	}
	return forms
}

func inUTF16(order binary.AppendByteOrder, text string) string {
	var data []byte
	for _, unit := range utf16.Encode([]rune("\ufeff" + text)) {
		data = order.AppendUint16(data, unit)
	}
	return string(data)
}
