package raftlog

import (
	"encoding/binary"
	"hash/crc32"
)

// One damaged byte makes the checksum of a whole frame fail. But a frame may hold records of
// thousands of groups, which must not all become unusable. So with Options.OnDamage, a large frame
// begins with a record of kindSums. This record divides the rest of the frame into pieces of 4 KiB,
// each with its own checksum. After damage, Open can still read the records in intact pieces.
//
// The body of a record of kindSums consists of:
//   - the total size of the pieces;
//   - for each piece, its checksum and the offset of the first record that begins in it;
//   - a checksum of the body itself.
const (
	pieceSize = 4 << 10
	sumSize   = 6
	noRecord  = pieceSize // stored in place of an offset if no record begins in the piece
	sumsEnd   = 8
)

func sumsBody(size int) int { return 4 + (size+pieceSize-1)/pieceSize*sumSize + sumsEnd }

// appendSums appends an empty record of kindSums to frame. putSums fills in this record later. size
// is the total size of the frame's other records. If the frame needs no sums, or the file has too
// little room for them, appendSums does nothing.
func (l *Log) appendSums(frame []byte, size int) []byte {
	if l.opts.OnDamage == nil || size <= pieceSize {
		return frame
	}
	body := sumsBody(size)
	most := frameHeaderSize + maxRecordHeader + body + size + alignment + releaseRoom
	if f := l.files.current(); f.end+int64(most) > f.size {
		return frame
	}
	frame = binary.AppendUvarint(append(frame, byte(kindSums), 0), uint64(body))
	return append(frame, make([]byte, body)...)
}

// putSums fills in the body of a record of kindSums. Its input is the batches, their encoded
// records, and the offset of their frame in the file.
func (s seal) putSums(sums, records []byte, offset int64, batches []*Batch) {
	addToSums(sums, 0, records)
	s.finishSums(sums, len(records), offset, batches)
}

// addToSums adds data, which lie at this offset of the records, to the checksums of their pieces.
func addToSums(sums []byte, at int, data []byte) {
	for len(data) > 0 {
		n := min(len(data), pieceSize-at%pieceSize)
		sum := sumAt(sums, at)
		binary.LittleEndian.PutUint32(sum, crc32.Update(binary.LittleEndian.Uint32(sum), castagnoli, data[:n]))
		at += n
		data = data[n:]
	}
}

// sumAt returns the checksum of the piece that contains this offset of the records.
func sumAt(sums []byte, at int) []byte { return sums[4+at/pieceSize*sumSize:][:checksumSize] }

// finishSums fills in the rest of the body, after addToSums has got records of this size.
func (s seal) finishSums(sums []byte, size int, offset int64, batches []*Batch) {
	binary.LittleEndian.PutUint32(sums, uint32(size))
	pieces := sums[4 : len(sums)-sumsEnd]
	for i := 0; i*sumSize < len(pieces); i++ {
		binary.LittleEndian.PutUint16(pieces[i*sumSize+4:], noRecord)
	}
	at := 0
	for _, b := range batches {
		for i := range b.records {
			first := pieces[at/pieceSize*sumSize+4:]
			if binary.LittleEndian.Uint16(first) == noRecord {
				binary.LittleEndian.PutUint16(first, uint16(at%pieceSize))
			}
			at += b.records[i].size
		}
	}
	binary.LittleEndian.PutUint64(sums[len(sums)-sumsEnd:], s.checkSums(sums, offset))
}

// checkSums computes the checksum that ends a record of kindSums. offset is that of the frame.
func (s seal) checkSums(sums []byte, offset int64) uint64 {
	return s.check(offset, binary.LittleEndian.AppendUint64(nil, uint64(crc32.Checksum(sums[:len(sums)-sumsEnd], castagnoli))))
}

func piece(records []byte, i int) []byte {
	return records[i*pieceSize : min((i+1)*pieceSize, len(records))]
}

// salvage calls visit for the intact records in the damaged frame at this offset. If the frame has
// no intact record of kindSums, salvage does nothing.
func (f *file) salvage(content []byte, offset int64, visit func(r *record, at position) error) error {
	size, ok := f.seal.frameSize(content[min(offset, int64(len(content))):], offset)
	begin := offset + frameHeaderSize
	if !ok || begin+size > int64(len(content)) {
		return nil
	}
	payload := content[begin : begin+size]
	h, ok := decodeRecordHeader(payload)
	if !ok || h.kind != kindSums || h.size > len(payload) || h.body < sumsBody(0) {
		return nil
	}
	sums := payload[h.size-h.body : h.size]
	rest := payload[h.size:]
	total := int(binary.LittleEndian.Uint32(sums))
	if binary.LittleEndian.Uint64(sums[len(sums)-sumsEnd:]) != f.seal.checkSums(sums, offset) || total > len(rest) {
		return nil
	}
	pieces := sums[4 : len(sums)-sumsEnd]
	rest = rest[:total]
	first := -1 // the offset of the first record in the current run of intact pieces, or -1
	for i := 0; ; i++ {
		at := i * pieceSize
		if at < total && crc32.Checksum(piece(rest, i), castagnoli) == binary.LittleEndian.Uint32(pieces[i*sumSize:]) {
			if begins := int(binary.LittleEndian.Uint16(pieces[i*sumSize+4:])); first < 0 && begins != noRecord {
				first = at + begins
			}
			continue
		}
		if first >= 0 {
			whole := wholeRecords(rest[first:min(at, total)])
			if err := records(f, offset+int64(h.size+first), whole, visit); err != nil {
				return err
			}
			first = -1
		}
		if at >= total {
			return nil
		}
	}
}

// wholeRecords returns the complete records in b. It cuts off an incomplete record at the end.
func wholeRecords(b []byte) []byte {
	for n := 0; ; {
		h, ok := decodeRecordHeader(b[n:])
		if !ok || h.size > len(b)-n {
			return b[:n]
		}
		n += h.size
	}
}
