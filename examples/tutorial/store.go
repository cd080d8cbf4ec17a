package main

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"hash/maphash"
	"io"
	"maps"
	"math/bits"
	"strings"
)

// The tutorial's own state machine. Delete this file when you have yours.

const shardCount = 4096

var shardSeed = maphash.MakeSeed()

func shardOf(key string) uint64 { return maphash.String(shardSeed, key) % shardCount }

// store is a map in memory. A command is "key=value", and returns the previous value.
// An empty value deletes the key. A question is a key.
//
// To copy a large map in Freeze would stop all writes. So the map has shards, which Freeze only shares
// with the snapshot. The next change of a shard copies it.
type store struct {
	shards, frozen [shardCount]map[string]string
	owned          [shardCount]bool // the shard exists, and is not shared
}

func (s *store) Apply(command []byte) ([]byte, error) {
	key, value, _ := strings.Cut(string(command), "=")
	return []byte(s.swap(key, value)), nil
}

func (s *store) swap(key, value string) (previous string) {
	i := shardOf(key)
	if !s.owned[i] {
		copied := make(map[string]string, len(s.shards[i]))
		maps.Copy(copied, s.shards[i])
		s.shards[i], s.owned[i] = copied, true
	}
	previous = s.shards[i][key]
	if value == "" {
		delete(s.shards[i], key)
	} else {
		s.shards[i][key] = value
	}
	return previous
}

func (s *store) Query(key []byte) ([]byte, error) {
	return []byte(s.shards[shardOf(string(key))][string(key)]), nil
}

func (*store) HasID([]byte) bool { return false }

func (*store) Commit(position) error { return nil }

func (*store) Load() (position, error) { return position{}, nil }

func (s *store) Freeze() error {
	s.frozen = s.shards
	clear(s.owned[:])
	return nil
}

// A snapshot is a map[string]string in the format of encoding/gob, which all releases read. That package would hold
// the whole encoding in memory, so Snapshot and Restore stream its two messages: the type, and the value.
const (
	gobType  = "\x0e\xff\x81\x04\x01\x02\xff\x82\x00\x01\x0c\x01\x0c\x00\x00"
	gobValue = "\xff\x82\x00" // follows the value's length, and precedes the number of keys
)

func (s *store) Snapshot(w io.Writer) error {
	defer clear(s.frozen[:])
	var buf []byte
	count, size := 0, 0
	for _, shard := range &s.frozen {
		count += len(shard)
		for key, value := range shard {
			buf = appendNumber(appendNumber(buf[:0], len(key)), len(value))
			size += len(buf) + len(key) + len(value)
		}
	}
	head := appendNumber([]byte(gobValue), count)
	if _, err := w.Write(append(appendNumber([]byte(gobType), len(head)+size), head...)); err != nil {
		return err
	}
	for _, shard := range &s.frozen {
		for key, value := range shard {
			buf = append(appendNumber(buf[:0], len(key)), key...)
			buf = append(appendNumber(buf, len(value)), value...)
			if _, err := w.Write(buf); err != nil {
				return err
			}
		}
	}
	return nil
}

func appendNumber(b []byte, n int) []byte {
	if n < 0x80 {
		return append(b, byte(n))
	}
	size := (bits.Len(uint(n)) + 7) / 8
	return append(append(b, byte(-size)), binary.BigEndian.AppendUint64(nil, uint64(n))[8-size:]...)
}

func (s *store) Restore(r io.Reader) error {
	*s = store{}
	d := decoder{r: bufio.NewReader(r)}
	d.text()      // the type
	for range 3 { // the value's length, and gobValue
		d.number()
	}
	for count := d.number(); count > 0 && d.err == nil; count-- {
		s.swap(d.text(), d.text())
	}
	return d.err
}

// decoder keeps its first error, and returns zero values after it.
type decoder struct {
	r   io.Reader
	buf bytes.Buffer
	err error
}

func (d *decoder) read(size int) []byte {
	d.buf.Reset()
	if d.err == nil {
		_, d.err = io.CopyN(&d.buf, d.r, int64(size))
	}
	return d.buf.Bytes()
}

func (d *decoder) text() string { return string(d.read(d.number())) }

func (d *decoder) number() (n int) {
	digits := d.read(1)
	if d.err == nil && digits[0] >= 0x80 {
		digits = d.read(int(-digits[0]))
	}
	for _, digit := range digits {
		n = n<<8 | int(digit)
	}
	return n
}
