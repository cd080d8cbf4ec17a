package memfs

import (
	"bytes"
	"slices"
)

// blockSize is the size in bytes of the blocks of a content.
const blockSize = 32 << 10

// zeros is never changed.
var zeros [blockSize]byte

func isZeros(b []byte) bool { return len(b) <= blockSize && bytes.Equal(b, zeros[:len(b)]) }

// content holds the bytes of a file. A log fills its new files with megabytes of zeros, so zeros
// take no memory: a block may be short or absent, and its missing bytes are zeros.
type content struct {
	size   int64
	blocks [][]byte
}

// block returns the block that holds an offset.
func (c *content) block(offset int64) []byte {
	if offset/blockSize >= int64(len(c.blocks)) {
		return nil
	}
	return c.blocks[offset/blockSize]
}

// put writes data at an offset. The content grows if necessary.
func (c *content) put(offset int64, data []byte) {
	c.size = max(c.size, offset+int64(len(data)))
	for len(data) > 0 {
		at := int(offset % blockSize)
		piece := data[:min(len(data), blockSize-at)]
		if at < len(c.block(offset)) || !isZeros(piece) {
			for int64(len(c.blocks)) <= offset/blockSize {
				c.blocks = append(c.blocks, nil)
			}
			block := &c.blocks[offset/blockSize]
			*block = append(*block, zeros[:max(0, at+len(piece)-len(*block))]...)
			copy((*block)[at:], piece)
		}
		offset = offset + int64(len(piece))
		data = data[len(piece):]
	}
}

// get fills b from an offset on. It returns the number of bytes, which is less than len(b) at the end.
func (c *content) get(offset int64, b []byte) (n int) {
	b = b[:max(0, min(int64(len(b)), c.size-offset))]
	for n < len(b) {
		block := c.block(offset)
		at := int(offset % blockSize)
		piece := b[n:min(len(b), n+blockSize-at)]
		clear(piece[copy(piece, block[min(at, len(block)):]):])
		offset, n = offset+int64(len(piece)), n+len(piece)
	}
	return n
}

// flip XORs the byte at an offset with a mask. It panics if there is no such byte.
func (c *content) flip(offset int64, bits byte) {
	b := make([]byte, 1)
	b = b[:c.get(offset, b)]
	b[0] ^= bits
	c.put(offset, b)
}

// cut shortens the content to at most size bytes.
func (c *content) cut(size int64) { c.resize(min(c.size, size)) }

// resize shortens the content, or extends it with zeros.
func (c *content) resize(size int64) {
	c.size = size
	for i, block := range c.blocks {
		c.blocks[i] = block[:max(0, min(int64(len(block)), c.size-int64(i)*blockSize))]
	}
}

func (c *content) clone() content {
	blocks := make([][]byte, len(c.blocks))
	for i, block := range c.blocks {
		blocks[i] = slices.Clone(block)
	}
	return content{size: c.size, blocks: blocks}
}

// keep returns bytes that equal b, and that will not change.
func keep(b []byte) []byte {
	if isZeros(b) {
		return zeros[:len(b)]
	}
	return slices.Clone(b)
}
