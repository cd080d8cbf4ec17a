package raftlog

import (
	"encoding/binary"
	"hash/crc32"

	"github.com/raft/raft/internal/core/hooks"
)

// After Log.ShareEntries, a batch refers to the data of a large entry instead of copying them.
// Such an entry ends its record (see inOneRecord), so in Batch.buf its data are missing just before
// the record's checksum.

// largeEntry is the size of the data from which an entry is shared.
const largeEntry = 256 << 10

// ShareEntries is only for package replica, and not part of the API. It lets batches refer to large entries
// instead of copying them, and must precede the first Save. A change of an entry's data before its write has ended
// then makes the log corrupt.
func (l *Log) ShareEntries(hooks.Key) { l.files.shareEntries = true }

// sharedData returns the data of the record's last entry if a batch need not copy them, or else nil.
func (g *Group) sharedData(r *record) []byte {
	if r.kind != kindEntries {
		return nil
	}
	last := r.entries[len(r.entries)-1]
	if len(last.Data) < largeEntry || !g.files.shareEntries || entryHead(last)&encodedWhole == encodedWhole {
		return nil
	}
	return last.Data
}

// appendSharing is like append, for a record of entries that ends with these data.
func (b *Batch) appendSharing(g *Group, r *record, data []byte) {
	start := len(b.buf)
	b.buf = binary.AppendUvarint(append(b.buf, byte(r.kind)), r.group)
	b.buf = appendEntries(b.buf, r.at, r.entries, len(data))
	checksum := crc32.Update(crc32.Checksum(b.buf[start:], castagnoli), castagnoli, data)
	b.buf = binary.LittleEndian.AppendUint32(b.buf, checksum)
	r.size = len(b.buf) - start + len(data)
	b.shared += len(data)
	b.records = append(b.records, batchRecord{record: *r, owner: g, shared: data})
}

// encodedRecords yields the bytes of the batch in order.
func (b *Batch) encodedRecords(yield func([]byte) bool) {
	from, end := 0, 0
	for i := 0; b.shared > 0 && i < len(b.records); i++ {
		r := &b.records[i]
		end += r.size - len(r.shared)
		if r.shared == nil {
			continue
		}
		if !yield(b.buf[from:end-checksumSize]) || !yield(r.shared) {
			return
		}
		from = end - checksumSize
	}
	yield(b.buf[from:])
}
