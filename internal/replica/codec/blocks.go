package codec

import "strings"

// blocks saves allocations: successive short strings of the same field share a block of memory. It has the
// current block of each field, by field.block.
//
// A kept string keeps its whole block. That is why the fields of a command share none: a state machine that keeps
// each key and drops the rest would pay for the rest, too. Here it pays only for the keys that it drops.
type blocks []strings.Builder

// A new block has room for its first string, and for up to maxFollowers more of that length in maxSpare bytes.
// So no block is larger than 2 × maxSpare.
const (
	maxFollowers = 4
	maxSpare     = 48
)

// string returns a copy of the text of a field.
func (all *blocks) string(field int, text []byte) string {
	n := len(text)
	if n <= 1 || n > maxSpare { // Go allocates nothing for a single byte
		return string(text)
	}
	if field >= len(*all) {
		*all = make(blocks, 2*field) // a Builder must not be copied
	}
	block := &(*all)[field]
	if block.Cap()-block.Len() < n {
		followers := min(maxFollowers, maxSpare/n)
		block.Reset()
		block.Grow(n + followers*n)
	}
	start := block.Len()
	block.Write(text)
	return block.String()[start:]
}
