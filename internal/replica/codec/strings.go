package codec

import (
	"encoding/binary"
	"encoding/hex"
	"math/bits"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// A backslash and a byte of escapeLetters stand for the byte of escapedBytes at the same index.
const (
	escapeLetters = `"\bfnrt`
	escapedBytes  = "\"\\\b\f\n\r\t"
)

// special is 0 for the bytes of a string that the writer just copies, and 1 for the others.
var special = func() (table [256]uint8) {
	for b := range rune(len(table)) {
		if b < ' ' || b >= utf8.RuneSelf || strings.ContainsRune(`"\<>&]}`, b) {
			table[b] = 1
		}
	}
	return table
}()

// skipOrdinary returns s from its first special byte on.
func skipOrdinary(s string) string {
	for len(s) >= 4 && special[s[0]]|special[s[1]]|special[s[2]]|special[s[3]] == 0 {
		s = s[4:]
	}
	for len(s) > 0 && special[s[0]] == 0 {
		s = s[1:]
	}
	return s
}

// string writes s with the escapes of json.Marshal.
func (w *writer) string(s string) *fault {
	if bad := w.reserve(len(s)); bad != nil {
		return bad
	}
	w.zeros = w.zeros || s == "0" || strings.HasSuffix(s, `"0`)
	out := append(w.out, '"')
	for rest := skipOrdinary(s); rest != ""; rest = skipOrdinary(rest) {
		c, size := utf8.DecodeRuneInString(rest)
		invalid := c == utf8.RuneError && size == 1
		switch {
		case c == ']' || c == '}':
			w.zeros = true
		case c < utf8.RuneSelf || c == '\u2028' || c == '\u2029' || invalid:
			w.unsure = w.unsure || invalid
			out = appendEscape(append(out, s[:len(s)-len(rest)]...), c)
			s = rest[size:]
			if len(out)+len(s) > MaxSize {
				return tooLarge(len(out) + len(s))
			}
		}
		rest = rest[size:]
	}
	w.out = append(append(out, s...), '"')
	return nil
}

// longestEscape is the most bytes that one byte of a string becomes.
const longestEscape = len(`\u003c`)

func appendEscape(out []byte, c rune) []byte {
	if i := strings.IndexRune(escapedBytes, c); i >= 0 {
		return append(out, '\\', escapeLetters[i])
	}
	return hex.AppendEncode(append(out, `\u`...), []byte{byte(c >> 8), byte(c)})
}

// run reads up to a quote, a backslash or a control character. It reports whether the text is valid UTF-8.
func (r *reader) run() (text []byte, valid bool) {
	const ones, highs = 0x0101010101010101, 0x8080808080808080
	rest, n := r.data[r.at:], 0
	var seen uint64 // has a high bit if the text may be more than ASCII
	for ; n+8 <= len(rest); n += 8 {
		x := binary.LittleEndian.Uint64(rest[n:])
		seen |= x
		// A subtraction sets the high bit of a byte that it takes below zero. The borrow affects only later bytes.
		controls := x - ' '*ones
		quotes := (x ^ '"'*ones) - ones
		backslashes := (x ^ '\\'*ones) - ones
		if ends := (controls | quotes | backslashes) &^ x & highs; ends != 0 {
			n += bits.TrailingZeros64(ends) / 8
			r.at += n
			return rest[:n], seen&highs == 0 || utf8.Valid(rest[:n])
		}
	}
	for ; n < len(rest) && rest[n] != '"' && rest[n] != '\\' && rest[n] >= ' '; n++ {
		seen |= uint64(rest[n])
	}
	r.at += n
	return rest[:n], seen&highs == 0 || utf8.Valid(rest[:n])
}

// plainString reads a string without escapes.
func (r *reader) plainString() ([]byte, bool) {
	if !r.take('"') {
		return nil, false
	}
	text, valid := r.run()
	return text, valid && r.take('"')
}

// string reads a string. The text is valid until the next call.
func (r *reader) string() ([]byte, bool) {
	if !r.take('"') {
		return nil, false
	}
	text, valid := r.run()
	if r.take('"') {
		return text, valid
	}
	r.unescaped = append(r.unescaped[:0], text...)
	for valid && r.take('\\') {
		c, ok := r.escape()
		if !ok {
			return nil, false
		}
		text, valid = r.run()
		r.unescaped = append(utf8.AppendRune(r.unescaped, c), text...)
	}
	return r.unescaped, valid && r.take('"')
}

// escape reads the part of an escape after the backslash.
func (r *reader) escape() (rune, bool) {
	rest := r.data[r.at:]
	if len(rest) > 4 && rest[0] == 'u' {
		var code [2]byte
		_, err := hex.Decode(code[:], rest[1:5])
		c := rune(binary.BigEndian.Uint16(code[:]))
		r.at += 5
		return c, err == nil && !utf16.IsSurrogate(c)
	}
	for i := range len(escapeLetters) {
		if r.take(escapeLetters[i]) {
			return rune(escapedBytes[i]), true
		}
	}
	return 0, false
}
