package raftlog

import (
	"sync"
	"sync/atomic"
	"time"
)

// Stats counts what a Log has written since it was opened.
type Stats struct {
	// Writes is the number of writes, each with a sync. Bytes is the number of bytes written, and
	// Time the total duration of the writes.
	Writes, Bytes uint64
	Time          time.Duration
	// Waiting is how long the current write has taken so far, or 0 if there is none. If the write first has
	// to wait for a new log file, the measurement restarts at 0 when that file is ready.
	Waiting time.Duration
	// Size is the size of the log's files in bytes, excluding the unused files that SpareSize counts.
	Size int64
	// SpareSize is the size in bytes of the files that the log keeps for reuse, or could not delete yet.
	// See [Log.Shrink]. It is 0 with Options.ReadOnly.
	SpareSize int64
	// Synced is the position in the log up to which records are durable. It is only for comparisons, and is
	// not a size. It increases with each write, and never decreases, even after a restart or crash. So if
	// it is lower than a value seen before, the log's files were replaced with an older copy.
	Synced uint64
}

type stats struct {
	writes, bytes atomic.Uint64
	synced        atomic.Uint64
	time, size    atomic.Int64
	begun         atomic.Pointer[time.Time] // when the current write began, or nil
	spares        fileSizes
}

// fileSizes sums the sizes of a set of files. It has its own lock, because spare files are made in the background.
type fileSizes struct {
	mu     sync.Mutex
	byName map[string]int64
	total  atomic.Int64
}

func (s *fileSizes) add(name string, size int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.byName == nil {
		s.byName = map[string]int64{}
	}
	s.total.Add(size - s.byName[name])
	s.byName[name] = size
}

func (s *fileSizes) remove(name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.total.Add(-s.byName[name])
	delete(s.byName, name)
}

func (s *stats) begin() { s.begun.Store(new(time.Now())) }

// end counts a write, and returns its duration.
func (s *stats) end(size int) time.Duration {
	took := time.Since(*s.begun.Swap(nil))
	s.writes.Add(1)
	s.bytes.Add(uint64(size))
	s.time.Add(int64(took))
	return took
}

// measure updates Stats.Size.
func (l *Log) measure() {
	size := int64(0)
	for _, f := range l.files.list {
		size += f.size
	}
	l.stats.size.Store(size)
}

// measureSpares adds the spare files that Open has found to Stats.SpareSize. It skips a file that it cannot
// measure, because the log may never need that file.
func (l *Log) measureSpares() {
	for _, name := range l.spares.names {
		f, err := l.opts.FS.Open(name, false)
		if err != nil {
			continue
		}
		if size, err := f.Size(); err == nil {
			l.stats.spares.add(name, size)
		}
		_ = f.Close() // nothing was written through it
	}
}

// noteSynced updates Stats.Synced. All frames of the current file must be durable.
func (l *Log) noteSynced() {
	f := l.files.current()
	l.stats.synced.Store(uint64(f.number)<<32 | uint64(f.end))
}

// stop resets Stats.Waiting to 0, without counting a write.
func (s *stats) stop() { s.begun.Store(nil) }

// Stats returns the current counters. It does not wait for a write.
func (l *Log) Stats() Stats {
	s := Stats{
		Writes: l.stats.writes.Load(), Bytes: l.stats.bytes.Load(), Time: time.Duration(l.stats.time.Load()),
		Size: l.stats.size.Load(), SpareSize: l.stats.spares.total.Load(), Synced: l.stats.synced.Load(),
	}
	if begun := l.stats.begun.Load(); begun != nil {
		s.Waiting = time.Since(*begun)
	}
	return s
}
