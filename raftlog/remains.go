package raftlog

import (
	"cmp"
	"encoding/binary"
	"errors"
	"io/fs"
	"log/slog"
	"slices"

	"github.com/raft/raft/internal/core/hooks"
)

// OpenDamaged is only for package replica, and not part of the API. It returns a read-only Log with the
// intact writes. A lost entry has the term 0. id is that of the log, or 0. It counts only if no file has an intact header.
func OpenDamaged(_ hooks.Key, dir string, files FS, id uint64) (*Log, hooks.Doubts, error) {
	r := &remains{id: id}
	opts, err := Options{FS: files, ReadOnly: true, Logger: slog.New(slog.DiscardHandler)}.withDefaults()
	if err != nil {
		return nil, r.Doubts, err
	}
	log, err := openReadOnly(dir, opts, r.read)
	return log, r.Doubts, err
}

// remains reads the intact frames of a damaged log. No member may run on them: they can lack votes and acknowledged entries.
type remains struct {
	hooks.Doubts
	log *Log
	id  uint64
	// committed is the commit index of group 0 at the time when Doubts.End was set.
	committed uint64
}

func (r *remains) read(l *Log) error {
	r.log = l
	numbers, first, err := l.list()
	if len(numbers) == 0 {
		return err
	}
	headers := map[uint32]fileHeader{}
	for _, n := range slices.Backward(numbers) {
		if h, f, err := l.readHeader(n); err == nil {
			_ = f.file.Close() // it was only read
			headers[n] = h
			l.id = h.log
		}
	}
	l.id = cmp.Or(l.id, r.id)
	newest := numbers[len(numbers)-1]
	for n := max(first, numbers[0]); n <= newest; n++ {
		stop, err := r.readFile(n, int64(headers[n+1].previousEnd))
		if err != nil {
			return err
		}
		if n < newest && stop != int64(headers[n+1].previousEnd) {
			r.noteGap()
		}
	}
	if err != nil { // the newest file is missing, cut short, unreadable or without a header
		r.noteGap()
	}
	return nil
}

// readFile applies the intact frames before `end`, or all for 0. It returns where the last one ends.
func (r *remains) readFile(number uint32, end int64) (stop int64, _ error) {
	l := r.log
	f, err := l.openFile(fileHeader{number: number}, fileName(l.dir, number, logSuffix))
	if errors.Is(err, fs.ErrNotExist) {
		f = &file{number: number, file: missingFile{}}
	} else if err != nil {
		return 0, err
	}
	l.files.add(f)
	content, _ := readPages(f.file, min(f.size, cmp.Or(end, f.size))) // an unreadable page leaves a gap
	if l.id == 0 && len(content) >= fileHeaderSize {
		const atID = 16
		l.id = binary.LittleEndian.Uint64(content[atID:]) // with a wrong id, no frame is valid
	}
	f.seal = newSeal(l.id, number)
	for at := int64(firstFrame); ; r.noteGap() {
		stop, _, err = f.frames(content, at, r.apply)
		at = f.seal.nextFrameHeader(content, stop)
		if err != nil || at == 0 {
			return stop, err
		}
	}
}

func (r *remains) noteGap() {
	g := r.log.Group(0)
	if !r.End {
		r.End = true
		r.committed = g.hard.message().Commit
	}
	if n := len(g.index.spans); n > 0 {
		g.index.spans[n-1].closed = true // a reader must not walk through the gap
	}
}

func (r *remains) apply(next *record, at position) error {
	switch {
	case !next.kind.ofGroup():
		return nil
	case next.group != 0:
	case next.kind == kindLost:
		r.noteGap()
		return nil
	case next.kind == kindInstall:
		r.Doubts = hooks.Doubts{}
	case next.kind == kindEntries && r.End:
		r.closeGap(next.at)
	}
	return r.log.replay(next, at)
}

// closeGap takes the first new entry after a gap. The entries before the gap are still valid if they were committed, or
// if they end with the term of the new one (Log Matching).
func (r *remains) closeGap(next entryID) {
	r.End = false
	g := r.log.Group(0)
	kept := min(g.index.last, next.index-1)
	if kept > max(r.committed, g.start.index) && g.term(kept) != next.term {
		r.Replaced = max(r.Replaced, kept)
	}
}

// missingFile holds the place of a lost file. It has no frames, so it is only closed.
type missingFile struct{ File }

// Close implements File.
func (missingFile) Close() error { return nil }
