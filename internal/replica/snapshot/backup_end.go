package snapshot

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
)

// A backup that has lost its magic must not pass as a bare state. Its end still shows what it is: the empty block
// repeats the checksum of the block before it, and the length of that block leads exactly to the empty one.
//
// So a backup must keep the header of its last block with data. For that, this block holds only one byte, and a
// padded header keeps it out of the first sector. Earlier versions read such backups, but write neither.

// Disks have sectors of these sizes.
const (
	smallSector = 512
	largeSector = 4096
)

// padBackupHeader appends spaces to the JSON of a header, so that the state begins after the first sector.
func padBackupHeader(header []byte) []byte {
	return append(header, bytes.Repeat([]byte(" "), max(0, largeSector-len(backupMagic)-blockHeader-len(header)))...)
}

// isolateLastByte writes all buffered data but the last byte as a block.
func (s *snapshotWriter) isolateLastByte() {
	end := len(s.buf) - 1
	if end <= blockHeader {
		return
	}
	last := s.buf[end]
	s.buf = s.buf[:end]
	s.flush()
	s.buf = append(s.buf, last)
}

// copyBare copies a bare state. It returns an error if that turns out to be the rest of a backup.
func copyBare(w io.Writer, r io.Reader) error {
	var end tail
	size, err := io.Copy(io.MultiWriter(w, &end), r)
	if err != nil {
		return err
	}
	fitsInTail := size == int64(len(end))
	if endsWithBlocks(end) || fitsInTail && isZeroedBackup(end) {
		return fmt.Errorf("%w: the file ends like a backup file, but has no valid backup header", ErrBackupDamaged)
	}
	return nil
}

// tailSize is enough for the last block and the empty one, and for a whole backup with one block of state.
const tailSize = largeSector + snapshotBlock + 2*blockHeader

// tail keeps at least the last tailSize bytes that are written to it.
type tail []byte

func (t *tail) Write(b []byte) (int, error) {
	*t = append(*t, b...)
	if len(*t) > 4*tailSize {
		*t = append((*t)[:0], (*t)[len(*t)-tailSize:]...)
	}
	return len(b), nil
}

// finalChecksum returns the checksum of the empty block at the end of b, or nil if there is no such block. A checksum
// is as good as random. So if more than mostZeros of its bytes are zero, it is taken for a number in a bare state.
func finalChecksum(b []byte, mostZeros int) []byte {
	if len(b) < blockHeader {
		return nil
	}
	block := b[len(b)-blockHeader:]
	if sum := block[4:]; binary.LittleEndian.Uint32(block) == 0 && bytes.Count(sum, []byte{0}) <= mostZeros {
		return sum
	}
	return nil
}

// endsWithBlocks reports whether b ends with a block and the empty block after it.
func endsWithBlocks(b []byte) bool {
	sum := finalChecksum(b, 2)
	for size := 1; sum != nil && size <= min(snapshotBlock, len(b)-2*blockHeader); size++ {
		header := b[len(b)-2*blockHeader-size:][:blockHeader]
		if binary.LittleEndian.Uint32(header) == uint32(size) && bytes.Equal(header[4:], sum) {
			return true
		}
	}
	return false
}

// isZeroedBackup reports whether b is a small backup of an earlier version with zeros in place of its first sector.
// That sector held the header of its only block of state, so only the empty block is left to show what it is.
func isZeroedBackup(b []byte) bool {
	return len(b) <= tailSize && bytes.HasPrefix(b, make([]byte, smallSector)) && finalChecksum(b, 1) != nil
}
