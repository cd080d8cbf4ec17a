package pages

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"math/bits"
)

// OpenDamagedSource is for a checkpoint that OpenFlatSource refuses. It corrects a single wrong byte. After worse damage,
// it sets Unsure. The table is then still of use, because a wrong row does not fit its block.
//
// sizeOf returns the size of a file that begins with a block, or 0 if none does.
func OpenDamagedSource(dir string, sizeOf func(block []byte) int64) (*FlatSource, error) {
	return openSource(dir, func(s *FlatSource) error {
		info, err := s.file.Stat()
		if err != nil {
			return err
		}
		data := make([]byte, info.Size())
		for at := 0; at < len(data); at += BlockSize {
			_, _ = s.file.ReadAt(data[at:min(at+BlockSize, len(data))], int64(at)) // an unreadable part stays zero
		}
		s.data = bytes.NewReader(data)
		if corrected := s.correct(data); corrected {
			return nil
		}
		s.Unsure = true
		if err := s.parseHead(info.Size()); err == nil {
			return nil
		}
		return s.findTable(data, sizeOf)
	})
}

// correct changes one byte and parses the head, or leaves the data as they are.
func (s *FlatSource) correct(data []byte) (corrected bool) {
	place, wrong, fits := findWrongByte(data)
	if !fits {
		return false
	}
	data[place] ^= wrong
	if err := s.parseHead(int64(len(data))); err == nil && s.confirms(data, place) {
		return true
	}
	data[place] ^= wrong
	return false
}

// confirms checks a corrected row against its block. In a table of 2 MiB, some byte fits one in nine checksums by chance.
func (s *FlatSource) confirms(data []byte, place int) bool {
	tables := int(s.tables)
	if place < tables || place >= len(data)-crc32.Size {
		return true
	}
	row := data[place-(place-tables)%rowSize:]
	at := slot(le.Uint32(row))
	sum := le.Uint32(row[slotSize:])
	if at == 0 {
		return sum == 0
	}
	wrong, err := s.read(at, sum, new(content))
	return wrong == nil && err == nil
}

// findWrongByte returns the bits of one byte that make data fit the checksum at their end. It prefers the fewest bits.
func findWrongByte(data []byte) (place int, wrong byte, fits bool) {
	difference := crc32.Checksum(data, castagnoli) ^ residue
	for i := len(data) - 1; i >= 0; i-- {
		for range 8 { // run the CRC backwards
			carry := difference >> 31
			difference = (difference^carry*crc32.Castagnoli)<<1 | carry
		}
		if difference < 1<<8 && (!fits || bits.OnesCount32(difference) < bits.OnesCount8(wrong)) {
			place = i
			wrong = byte(difference)
			fits = true
		}
	}
	return place, wrong, fits
}

// findTable does without the lengths in the head: it looks for the row of the first block.
func (s *FlatSource) findTable(data []byte, sizeOf func([]byte) int64) error {
	noteAt := len(checkpointMagic) + binary.Size(head{})
	var first content
	for at := noteAt; at+rowSize <= min(len(data), chunkSize); at++ {
		wrong, err := s.read(slot(le.Uint32(data[at:])), le.Uint32(data[at+slotSize:]), &first)
		if err != nil {
			return err
		}
		if size := sizeOf(first[:]); wrong == nil && size > 0 && size <= MaxSize {
			s.head = head{Current: Version{ID: le.Uint64(data[len(checkpointMagic):]), Size: size}}
			s.Note = data[noteAt:at]
			s.tables = int64(at)
			return nil
		}
	}
	return s.damage()
}
