package storage

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"slices"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// slots is a small file that is overwritten often. It has two slots with checksums, which are
// written in turn. If a write is torn, the other slot is still valid.
type slots struct {
	file  vfs.File
	size  int    // the size of the contents
	turns uint64 // the number of writes so far
}

// slotOverhead is the size of a slot without its contents: the number of the write and a checksum.
const slotOverhead = 8 + 4

// openSlots opens or creates the file. It returns the last contents, or nil if no slot is valid.
func openSlots(fs vfs.FS, path string, size int) (*slots, []byte, error) {
	f, err := fs.OpenReadWrite(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return nil, nil, err
	}
	s := &slots{file: f, size: size}
	content, err := s.read()
	if err != nil {
		return nil, nil, errors.Join(fmt.Errorf("read %s: %w", path, err), f.Close())
	}
	return s, content, nil
}

func (s *slots) read() (content []byte, err error) {
	size := s.size + slotOverhead
	data := make([]byte, 2*size)
	n, err := s.file.ReadAt(data, 0)
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	for b := range slices.Chunk(data[:n-n%size], size) { // only whole slots
		body, check := b[:size-4], binary.LittleEndian.Uint32(b[size-4:])
		turn := binary.LittleEndian.Uint64(body)
		if crc32.Checksum(body, castagnoli) == check && turn > s.turns {
			s.turns, content = turn, body[8:]
		}
	}
	return content, nil
}

// write replaces the older one of the two slots.
func (s *slots) write(content []byte) error {
	b := binary.LittleEndian.AppendUint64(make([]byte, 0, s.size+slotOverhead), s.turns+1)
	b = append(b, content...)
	b = binary.LittleEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))
	if _, err := s.file.WriteAt(b, int64((s.turns+1)%2)*int64(len(b))); err != nil {
		return err
	}
	s.turns++
	return nil
}

// watermarkFile has the number of the last synced write of the log. It is written after that sync,
// and never synced itself. So its number may be too low or missing, but never too high.
const watermarkFile = "WATERMARK"
