package raft

import (
	"slices"

	"github.com/raft/raft/raftpb"
)

// entrySizes holds the bytes of data in each uncommitted entry that is only in the storage. A
// leader counts them for MaxUncommittedSize, when it is elected and when it commits. If it read a
// long tail from a slow disk for that, it would be deposed meanwhile, and so would each successor.
//
// Only the sizes of entries before raftLog.offset are valid. Later ones may have been replaced.
type entrySizes struct {
	// bytes[i] belongs to entry first+i.
	first uint64
	bytes []uint64
}

func keepsSizes(cfg *Config, former formerRules) bool {
	return cfg.BackgroundFetch && !former.rereadSizes
}

// of returns the sizes of the entries in [lo, hi), or nil unless it has all of them.
func (s *entrySizes) of(lo, hi uint64) []uint64 {
	if s == nil || lo >= hi || lo < s.first || hi > s.end() {
		return nil
	}
	return s.bytes[lo-s.first : hi-s.first]
}

func (s *entrySizes) end() uint64 { return s.first + uint64(len(s.bytes)) }

// noteSizes records the sizes of consecutive entries that do not stay in memory. It forgets those
// of later entries, and of earlier ones that are committed.
func (l *raftLog) noteSizes(ents []*raftpb.Entry) {
	if len(ents) == 0 || ents[len(ents)-1].GetIndex() <= l.committed {
		return
	}
	next := ents[0].GetIndex()
	bytes := l.sizes.of(l.committed+1, next)
	if bytes != nil && next < l.sizes.end() {
		bytes = slices.Clip(bytes) // a clone may share the sizes of the replaced entries
	}
	first := next - uint64(len(bytes))
	for _, e := range ents {
		bytes = append(bytes, uint64(len(e.GetData())))
	}
	l.sizes = &entrySizes{first: first, bytes: bytes}
}

// payloadBytesIn sums the bytes of data in the entries [lo, hi), which were uncommitted until now.
// It reads them only if their sizes are unknown.
func (l *raftLog) payloadBytesIn(lo, hi, pageBytes uint64) (sum uint64, err error) {
	known := l.sizes.of(lo, min(hi, l.offset))
	for _, bytes := range known {
		sum += bytes
	}
	err = l.scan(lo+uint64(len(known)), hi, pageBytes, func(ents []*raftpb.Entry) {
		sum += payloadBytes(ents)
	})
	return sum, err
}
