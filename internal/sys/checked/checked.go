// Package checked guards a stream against a network that changes, repeats or drops bytes.
//
// The stream is a series of blocks. Each begins with a head, whose numbers are little-endian:
//
//	2 bytes  11 and 127, so that a tool which follows frames can skip the head as one of an unknown kind
//	2 bytes  the length of the data, from 1 to 16 KiB
//	4 bytes  the CRC-32C of the data
//	4 bytes  the CRC-32C of the first eight bytes of all heads so far
//
// The last sum lets a reader trust the length before it waits for the data. It also ties the block to its place, so a
// whole block cannot be repeated or dropped either.
//
// The invariant: a Reader returns a prefix of what was written.
package checked

import (
	"bufio"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"net"
	"slices"
	"sync"
)

const (
	headSize = 12
	headKind = 127
	// maxData is the size of a record of TLS. On a slow link, larger blocks would hold data back for long.
	maxData = 16 << 10
)

// MaxPiece is the most data that fit into a write of 256 KiB together with their heads. A program's own connection
// may refuse larger writes, as a rate limiter with that burst does.
const MaxPiece = 16 * (maxData - headSize)

// ErrGarbled says that the bytes which have arrived are not those that were sent.
var ErrGarbled = errors.New("checksum mismatch: data was corrupted in transit")

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Sum returns the CRC-32C of b.
func Sum(b []byte) uint32 { return crc32.Checksum(b, castagnoli) }

// Size returns how many bytes a write of n bytes adds to the stream.
func Size(n int) int { return n + (n+maxData-1)/maxData*headSize }

// Encoder makes the blocks of one stream. The zero value is ready for use.
type Encoder struct{ heads uint32 }

// Append appends the blocks for data to b.
func (e *Encoder) Append(b, data []byte) []byte {
	b = slices.Grow(b, Size(len(data)))
	for block := range slices.Chunk(data, maxData) {
		head := b[len(b) : len(b)+headSize]
		b = append(b[:len(b)+headSize], block...) // first, because the sum is faster once the data are in the cache
		head[0], head[1] = headSize-1, headKind
		binary.LittleEndian.PutUint16(head[2:], uint16(len(block)))
		binary.LittleEndian.PutUint32(head[4:], Sum(block))
		e.heads = crc32.Update(e.heads, castagnoli, head[:8])
		binary.LittleEndian.PutUint32(head[8:], e.heads)
	}
	return b
}

// Reader returns the data of a stream, after it has checked them. Each error is final.
type Reader struct {
	in      *bufio.Reader
	garbled func()
	heads   uint32
	data    []byte // the rest of the present block, in the buffer of in
	err     error
}

// NewReader returns a Reader whose buffer holds so many bytes of data, but at least one block. It calls garbled before it
// first returns ErrGarbled.
func NewReader(r io.Reader, buffer int, garbled func()) *Reader {
	return &Reader{in: bufio.NewReaderSize(r, Size(max(buffer, maxData))), garbled: garbled}
}

// Read waits only if it has nothing to return.
func (r *Reader) Read(b []byte) (n int, _ error) {
	for n < len(b) && r.err == nil {
		switch {
		case len(r.data) > 0:
			copied := copy(b[n:], r.data)
			r.data = r.data[copied:]
			n += copied
		case n > 0 && !r.hasBlock():
			return n, nil
		default:
			r.data, r.err = r.next()
			if r.err == ErrGarbled {
				r.garbled()
			}
		}
	}
	if n > 0 {
		return n, nil
	}
	return 0, r.err
}

func blockSize(head []byte) int { return headSize + int(binary.LittleEndian.Uint16(head[2:])) }

// hasBlock reports whether the next block has arrived completely.
func (r *Reader) hasBlock() bool {
	arrived, _ := r.in.Peek(r.in.Buffered())
	return len(arrived) >= headSize && len(arrived) >= blockSize(arrived)
}

// next returns the data of the next block. They are valid until the next call.
func (r *Reader) next() ([]byte, error) {
	head, err := r.peek(headSize)
	if err != nil {
		return nil, err
	}
	r.heads = crc32.Update(r.heads, castagnoli, head[:8])
	if r.heads != binary.LittleEndian.Uint32(head[8:]) {
		return nil, ErrGarbled
	}
	size := blockSize(head)
	if size == headSize || size > headSize+maxData {
		return nil, ErrGarbled
	}
	block, err := r.peek(size)
	if err != nil {
		return nil, err
	}
	if Sum(block[headSize:]) != binary.LittleEndian.Uint32(block[4:]) {
		return nil, ErrGarbled
	}
	_, err = r.in.Discard(size)
	return block[headSize:], err
}

func (r *Reader) peek(n int) ([]byte, error) {
	b, err := r.in.Peek(n)
	if err == io.EOF && len(b) > 0 {
		return nil, io.ErrUnexpectedEOF
	}
	return b, err
}

// Writer passes each write on as one write of blocks. It must not be used after an error.
type Writer struct {
	To      io.Writer
	encoder Encoder
}

var buffers = sync.Pool{New: func() any { return new([]byte) }}

// Write implements io.Writer.
func (w *Writer) Write(b []byte) (int, error) {
	buf := buffers.Get().(*[]byte)
	defer buffers.Put(buf)
	*buf = w.encoder.Append((*buf)[:0], b)
	if _, err := w.To.Write(*buf); err != nil {
		return 0, err
	}
	return len(b), nil
}

// Conn is a connection with a checked stream in each direction.
type Conn struct {
	net.Conn
	in  *Reader
	out Writer
}

// NewConn begins the streams. The arguments are those of NewReader.
func NewConn(conn net.Conn, buffer int, garbled func()) *Conn {
	return &Conn{Conn: conn, in: NewReader(conn, buffer, garbled), out: Writer{To: conn}}
}

// Read implements io.Reader.
func (c *Conn) Read(b []byte) (int, error) { return c.in.Read(b) }

// Write implements io.Writer.
func (c *Conn) Write(b []byte) (int, error) { return c.out.Write(b) }
