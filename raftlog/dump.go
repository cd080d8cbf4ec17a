package raftlog

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/raft/raft/internal/sys/printable"
	"github.com/raft/raft/raftpb"
)

// Dump writes the content of a log's files to w, as human-readable text. It changes nothing and takes no
// lock. It reports corrupt data, and continues after it. It returns ErrDamaged if it found corruption, or
// the error of a failed read or write.
func Dump(w io.Writer, dir string, opts Options) error {
	opts.FS = cmp.Or[FS](opts.FS, osFS{readOnly: true})
	opts, err := opts.withDefaults()
	if err != nil {
		return err
	}
	d := dump{w: w, log: &Log{opts: opts, dir: dir, groups: map[uint64]*Group{}}}
	first := uint32(0)
	if d.numbers, first, err = d.log.list(); err != nil && !errors.Is(err, ErrDamaged) {
		return err
	}
	if damage := (*DamageError)(nil); len(d.numbers) == 0 && errors.As(err, &damage) {
		d.damagedFile(damage)
	}
	for i := range d.numbers {
		if d.numbers[i] < first {
			d.unneeded(d.numbers[i])
		} else if err := d.file(i); err != nil {
			return err
		}
	}
	if d.damaged {
		return ErrDamaged
	}
	return d.err
}

type dump struct {
	w       io.Writer
	log     *Log
	numbers []uint32
	damaged bool
	err     error // the error of the first failed write
}

// list returns the numbers of all files, and the number of the oldest file that is still part of
// the log.
func (l *Log) list() (numbers []uint32, first uint32, err error) {
	names, err := listFiles(l.opts.FS, l.dir)
	if err != nil {
		return nil, 0, err
	}
	for _, name := range names {
		if number, ok := fileNumber(name, logSuffix); ok {
			numbers = append(numbers, number)
		}
	}
	if len(numbers) == 0 {
		if damage := checkUnused(l.dir, names); damage != nil {
			return nil, 0, damage
		}
		return nil, 0, fmt.Errorf("%w: %s holds no log", ErrNotLog, l.dir)
	}
	first, err = l.firstNeeded(numbers[len(numbers)-1])
	return numbers, first, err
}

func (d *dump) print(format string, args ...any) {
	if d.err == nil {
		_, d.err = fmt.Fprintln(d.w, printable.Line(fmt.Sprintf(format, args...)))
	}
}

func (d *dump) damage(offset int64, format string, args ...any) {
	d.damaged = true
	d.print("%10d  DAMAGED: %s", offset, fmt.Sprintf(format, args...))
}

func (d *dump) damagedFile(damage *DamageError) {
	d.print("%s", damage.File)
	d.damage(damage.Offset, "%s", damage.Reason)
}

func (d *dump) unneeded(number uint32) {
	d.print("%s: not needed any more", fileName(d.log.dir, number, logSuffix))
}

// file prints the file with the number d.numbers[i].
func (d *dump) file(i int) error {
	number := d.numbers[i]
	h, f, err := d.log.readHeader(number)
	var damage *DamageError
	if errors.As(err, &damage) {
		if _, first, err := d.log.list(); err == nil && number < first { // the log was written meanwhile, and no longer needs the file
			d.unneeded(number)
			return nil
		}
		d.damagedFile(damage)
		return nil
	} else if err != nil {
		return err
	}
	d.log.id = h.log
	content, err := readLiveFile(f)
	if err := errors.Join(err, f.file.Close()); err != nil {
		return fmt.Errorf("raftlog: %w", err)
	}
	end := int64(len(content))
	last := i == len(d.numbers)-1
	if !last {
		next, f, err := d.log.readHeader(d.numbers[i+1])
		if err == nil {
			end = min(end, int64(next.previousEnd))
			err = f.file.Close()
		}
		if err != nil && !errors.Is(err, ErrDamaged) {
			return err
		}
	}
	d.print("%s: log %016x", f.name, h.log)
	d.frames(f, content, end, last)
	d.lostEnd(f, content, last)
	return d.err
}

// lostEnd prints damage if a file is cut short, or if the file after the last one is missing.
func (d *dump) lostEnd(f *file, content []byte, last bool) {
	if !last {
		content = nil
	}
	stop, _ := f.visit(content, firstFrame, func(*record, position) error { return nil }) // d.frames has reported any error
	if damage := f.checkSize(content, stop); damage != nil {
		d.damage(damage.Offset, "%s", damage.Reason)
	}
	if damage := f.checkNewest(); last && damage != nil {
		// A log that is in use may have begun the next file meanwhile.
		if numbers, _, _ := d.log.list(); len(numbers) == 0 || numbers[len(numbers)-1] <= f.number {
			d.damagedFile(damage)
		}
	}
}

// readLiveFile reads a file to which the log may be writing. The read may pass a frame's place just
// before the frame is written, and then find a later frame. This looks like a missing frame. So
// readLiveFile repeats the read until no frame is missing, or the same frame is missing twice.
func readLiveFile(f *file) (content []byte, err error) {
	// The file may have grown just before its mark was read.
	if f.size, err = f.file.Size(); err != nil {
		return nil, err
	}
	for before := int64(0); ; {
		if content, err = readFile(f.file, f.size, content[:0]); err != nil {
			return nil, err
		}
		stop, _, _ := f.seal.frames(content, firstFrame, int64(len(content)), func(int64, []byte) error { return nil })
		if stop == before || f.seal.nextFrameHeader(content, stop) == 0 {
			return content, nil
		}
		before = stop
	}
}

// frames prints a file's frames up to the given end, including the frames after a damaged one.
func (d *dump) frames(f *file, content []byte, end int64, last bool) {
	for at := int64(firstFrame); at < end; {
		stop, _, err := f.seal.frames(content, at, end, func(offset int64, payload []byte) error {
			return records(f, offset, payload, func(r *record, at position) error {
				d.record(r, at)
				return nil
			})
		})
		later := f.seal.nextFrameHeader(content[:end], stop)
		var damage *DamageError
		switch {
		case errors.As(err, &damage):
			d.damage(damage.Offset, "%s", damage.Reason)
		case stop == end:
		case later == 0 && last:
			d.print("%10d  end", stop)
		case later == 0:
			d.damage(stop, "no valid data from here to the end of the file, at offset %d", end)
		default:
			d.damage(stop, "invalid data here; the next frame begins at offset %d", later)
		}
		at = later
		if at == 0 {
			return
		}
	}
}

func (d *dump) record(r *record, at position) {
	text := ""
	switch r.kind {
	case kindEntries, kindCopy:
		text = fmt.Sprintf("%d to %d of term %d, %d bytes", r.at.index, r.last, r.at.term, r.size)
	case kindHardState:
		hs := r.hard.message()
		text = fmt.Sprintf("term %d, vote %d, commit %d, incarnation %d", hs.Term, hs.Vote, hs.Commit, hs.Incarnation)
		if hs.CatchUp > 0 {
			text += fmt.Sprintf(", catch-up %d", hs.CatchUp)
		}
		if hs.TwoHistories {
			text += ", marked for two histories"
		}
		if hs.DataLoss {
			text += ", marked for data loss"
		}
	case kindInstall, kindSnapshot:
		m := r.snapshot.Metadata
		text = fmt.Sprintf("at %d of term %d, %s, %d bytes of data", m.Index, m.Term, describe(m.ConfState), len(r.snapshot.Data))
	case kindCompact:
		text = fmt.Sprintf("up to %d of term %d", r.at.index, r.at.term)
	case kindConfState:
		text = fmt.Sprintf("after %d: %s", r.at.index, describe(r.conf))
	case kindRelease:
		text = fmt.Sprintf("files before %d", r.file)
	case kindNote:
		text = fmt.Sprintf("of %d bytes", len(r.note))
	case kindCount:
		if c, err := decodeRecordCount(r.note); err == nil {
			text = fmt.Sprintf("in file %d: %d groups", c.file, len(c.groups))
		}
	case kindLost:
		text = "because of corruption: " + decodeDamage(d.log.dir, r.note).Error()
	}
	d.print("%10d  group %d: %s", at.offset, r.group, strings.TrimSpace(r.kind.String()+" "+text))
}

func describe(c *raftpb.ConfState) string {
	text := fmt.Sprintf("voters %d", c.GetVoters())
	for _, set := range []struct {
		name string
		ids  []uint64
	}{{"outgoing", c.GetVotersOutgoing()}, {"learners", c.GetLearners()}, {"next learners", c.GetLearnersNext()}} {
		if len(set.ids) > 0 {
			text += fmt.Sprintf(", %s %d", set.name, set.ids)
		}
	}
	return text
}
