package raftlog

import (
	"encoding/binary"
	"hash/crc32"
	"slices"
)

// A large frame is not assembled in memory. The log writes it in parts, directly from the batches
// if a part lies within one. Each part is written right after it was summed, while it is in the
// processor's cache. The file gets the same bytes as from one write.
//
// The header holds the checksum, so it is written last. One sync covers all parts, and until then
// any of their sectors may reach the disk, as with one write. So recovery has no new case.

// partSize is the size of a part. Parts end at its multiples in the file, which lets Linux cache
// each of them in one folio.
const partSize = 256 << 10

// putInParts is like putWhole, for records of more than partSize bytes.
func (l *Log) putInParts(f *file, head []byte, batches []*Batch, size int) (length int, err error) {
	begin := len(head)
	headSize := begin + int(-(f.end+int64(begin))&(pageSize-1))
	l.frame = slices.Grow(head, headSize-begin+partSize)
	w := partWriter{
		file: f,
		head: l.frame[:begin:headSize],
		part: l.frame[headSize:headSize],
		at:   f.end + int64(headSize),
	}
	if begin > frameHeaderSize {
		w.sums = w.head[begin-sumsBody(size):]
	}
	for _, b := range batches {
		for data := range b.encodedRecords {
			if err := w.write(data); err != nil {
				return 0, err
			}
		}
	}
	if w.sums != nil {
		f.seal.finishSums(w.sums, size, f.end, batches)
		w.checksum = updateBySums(crc32.Checksum(w.head[frameHeaderSize:begin], castagnoli), w.sums, size)
	}
	return w.finish()
}

// partWriter writes one frame after the last frame of a file.
type partWriter struct {
	file *file
	// head holds the header, the record of kindSums if there is one, and further records up to the
	// end of that page, which is also the end of its capacity.
	head []byte
	// part holds unwritten bytes, which belong at the offset at.
	part []byte
	at   int64
	// sums is the body of the record of kindSums in head, or nil. It covers summed bytes so far.
	sums   []byte
	summed int
	// checksum is that of the payload. With sums, it is derived from them at the end.
	checksum uint32
}

// write adds encoded records to the frame.
func (w *partWriter) write(data []byte) error {
	n := min(len(data), cap(w.head)-len(w.head))
	w.sum(data[:n])
	w.head = append(w.head, data[:n]...)
	data = data[n:]
	for {
		missing := partSize - int(w.at%partSize) - len(w.part)
		if len(data) < missing {
			w.sum(data)
			w.part = append(w.part, data...)
			return nil
		}
		if err := w.completePart(data[:missing]); err != nil {
			return err
		}
		data = data[missing:]
	}
}

// completePart writes the current part, which ends with data.
func (w *partWriter) completePart(data []byte) error {
	w.sum(data)
	if len(w.part) > 0 {
		data = append(w.part, data...)
	}
	_, err := w.file.file.WriteAt(data, w.at)
	w.at += int64(len(data))
	w.part = w.part[:0]
	return err
}

func (w *partWriter) sum(data []byte) {
	if w.sums == nil {
		w.checksum = crc32.Update(w.checksum, castagnoli, data)
		return
	}
	addToSums(w.sums, w.summed, data)
	w.summed += len(data)
}

// finish writes the last part and then the head. It returns the length of the frame.
func (w *partWriter) finish() (length int, err error) {
	f := w.file
	last := padFrame(w.part)
	length = int(w.at-f.end) + len(last)
	checksum := crc32.Update(w.checksum, castagnoli, last[len(w.part):])
	f.seal.putHeaderFields(w.head, length-frameHeaderSize, checksum, f.end)
	rest := file{file: f.file, end: w.at, size: f.size}
	if err := rest.write(rest.fillPage(last)); err != nil {
		return 0, err
	}
	_, err = f.file.WriteAt(w.head, f.end)
	return length, err
}

// updateBySums returns the result of crc32.Update for records of this size, but reads only their
// sums. A CRC is linear: that of a followed by b is shifted(crc(a), len(b)) xor crc(b).
func updateBySums(checksum uint32, sums []byte, size int) uint32 {
	for at := 0; at < size; at += pieceSize {
		checksum = shifted(checksum, min(pieceSize, size-at)) ^ binary.LittleEndian.Uint32(sumAt(sums, at))
	}
	return checksum
}

// shifted returns the state of a CRC register after n more zeros. n is at most pieceSize.
func shifted(checksum uint32, n int) (result uint32) {
	if n < pieceSize {
		return feedZeros(checksum, n)
	}
	for bit, image := range &shiftedBits {
		result ^= image * (checksum >> bit & 1)
	}
	return result
}

// feedZeros is the slow form of shifted. It undoes the inversions with which crc32.Update begins and ends.
func feedZeros(checksum uint32, n int) uint32 {
	return ^crc32.Update(^checksum, castagnoli, emptyPiece[:n])
}

var emptyPiece [pieceSize]byte

// shiftedBits[i] is shifted(1<<i, pieceSize).
var shiftedBits = func() (images [32]uint32) {
	for bit := range images {
		images[bit] = feedZeros(1<<bit, pieceSize)
	}
	return images
}()
