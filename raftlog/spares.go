package raftlog

import "github.com/raft/raft/internal/core/hooks"

// fewSpares is the number of spare files that the log may always keep. It is more than one, because a
// compaction may free several files at once, and the log soon needs them again.
const fewSpares = 6

// mostSpares returns how many spare files the log keeps. A compaction usually frees about half of the files, and new
// ones would double what the log writes. But on a disk with little room, a snapshot may need that room meanwhile.
func (l *Log) mostSpares() int {
	disk, measurable := l.opts.FS.(interface {
		Space(string) (free, size int64)
	})
	if !measurable || len(l.files.list) <= minFiles {
		return fewSpares
	}
	if free, _ := disk.Space(l.dir); free < hooks.LittleRoom+4*l.stats.size.Load() {
		return fewSpares
	}
	return max(fewSpares, len(l.files.list)*5/4)
}

// keepSpares deletes all spare files but n.
func (l *Log) keepSpares(n int) {
	n = min(n, len(l.spares.names))
	l.spares.leftovers = append(l.spares.leftovers, l.spares.names[n:]...)
	l.spares.names = l.spares.names[:n]
	l.removeLeftovers()
}

// dropExtraSpares gives room back after the log has shrunk, or the disk has filled.
func (l *Log) dropExtraSpares() {
	if most := l.mostSpares(); len(l.spares.names) > most {
		l.keepSpares(most)
	}
}

// TrimSpares is only for package replica, and not part of the API. It deletes all but six spare files.
// Unlike Shrink, it copies no records.
func (l *Log) TrimSpares(hooks.Key) {
	l.writing.Lock()
	defer l.writing.Unlock()
	if l.Err() == nil && len(l.spares.names) > fewSpares {
		l.keepSpares(fewSpares)
	}
}
