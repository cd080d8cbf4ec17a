package pages

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"

	"github.com/raft/raft"
)

// Flat is like File, but keeps the current version in an ordinary file, and no table in memory. It needs no Store.
// It goes on after a damaged block, because a later change may replace or drop that.
type Flat struct {
	out      *os.File
	progress func(bytes int64)
	current  Version
	flaws    map[int64]*flaw // by block
	buffer   content
	patient  *Flat // see Donor

	// An incomplete change consists of the staged table of a checkpoint, if begun is set, and the parts in the spool.
	staged  Version
	parts   uint32
	begun   *FlatSource
	spool   *os.File
	spooled int64
}

// flaw says why a block is wrong. Its slot is 0 unless the block comes from a checkpoint.
type flaw struct {
	at    slot
	cause error
	// The block should have the checksum sum. In the checkpoint, that was savedSum.
	sum, savedSum uint32
	// inverse equals the block only in the bytes that changes have set. It is nil before the first change.
	inverse *content
}

var (
	errFlawedSum  = fmt.Errorf("the block has a wrong checksum: %w", raft.ErrDataLoss)
	errFlawedFile = fmt.Errorf("the block's data file is missing or too short: %w", raft.ErrDataLoss)
	errFlawedRow  = fmt.Errorf("cannot find the database block: the checkpoint file is corrupt, so the record of the "+
		"block's location may be missing: %w", raft.ErrDataLoss)
	errFlawedBase = fmt.Errorf("the block has a wrong checksum after a change from the Raft log was applied to it: %w", raft.ErrDataLoss)
)

// NewFlat takes two empty files. It calls progress for each block that it writes.
func NewFlat(out, spool *os.File, progress func(bytes int64)) *Flat {
	return &Flat{out: out, spool: spool, progress: progress, flaws: map[int64]*flaw{}}
}

// Clear empties the file.
func (f *Flat) Clear() error {
	f.Unstage()
	f.current = Version{}
	clear(f.flaws)
	return f.out.Truncate(0)
}

// Apply is like File.Apply.
func (f *Flat) Apply(data []byte) (accepted bool, _ error) {
	p, err := decodePart(data)
	if err != nil || !f.Track().fits(p) {
		return false, err
	}
	if p.number == 0 {
		f.Unstage()
		f.staged = p.Version
	}
	f.parts++
	if !p.last {
		return true, f.stage(data)
	}
	if err := f.patchStaged(); err != nil {
		return false, err
	}
	return true, f.patch(data)
}

// Track is like File.Track.
func (f *Flat) Track() Track { return Track{Current: f.current, Next: f.staged, Parts: f.parts} }

// Unstage is like File.Unstage.
func (f *Flat) Unstage() {
	f.parts = 0
	f.begun = nil
	f.spooled = 0
}

// Staged is like File.Staged.
func (f *Flat) Staged() int64 { return int64(f.parts) * PartSize }

func (f *Flat) stage(data []byte) error {
	n, err := f.spool.WriteAt(append(le.AppendUint32(nil, uint32(len(data))), data...), f.spooled)
	f.spooled += int64(n)
	return err
}

func (f *Flat) patchStaged() error {
	defer f.Unstage()
	if f.begun != nil {
		if err := f.copyTable(f.begun, f.staged, f.begun.head.Current.blocks()); err != nil {
			return err
		}
	}
	// The staged parts of a snapshot end like a whole change.
	spool := &io.LimitedReader{R: io.NewSectionReader(f.spool, 0, f.spooled), N: f.spooled}
	for spool.N > 0 {
		err := readParts(spool, f.patch)
		atEnd := err == io.EOF && spool.N <= 0
		if err != nil && !atEnd {
			return err
		}
	}
	return nil
}

// ReadSnapshot replaces the content by what File.WriteSnapshot has written.
func (f *Flat) ReadSnapshot(r io.Reader) (note []byte, _ error) {
	h, note, err := readHead(r, snapshotMagic)
	if err != nil {
		return nil, err
	}
	if err := f.Clear(); err != nil {
		return nil, err
	}
	if err := readParts(r, f.patch); err != nil || h.Parts == 0 {
		return note, err
	}
	f.staged, f.parts = h.Staged, h.Parts
	return note, readParts(r, f.stage)
}

// readParts reads parts that follow their lengths, up to the last one of a change.
func readParts(r io.Reader, visit func([]byte) error) error {
	var data []byte
	for {
		var length uint32
		if err := binary.Read(r, le, &length); err != nil {
			return err
		} else if length > 2*PartSize {
			return errMalformed
		}
		data = slices.Grow(data[:0], int(length))[:length]
		if _, err := io.ReadFull(r, data); err != nil {
			return err
		}
		p, err := decodePart(data)
		if err != nil {
			return err
		}
		if err := visit(data); err != nil || p.last {
			return err
		}
	}
}

func (f *Flat) patch(data []byte) error {
	p, err := decodePart(data)
	if err == nil {
		err = f.become(p.Version)
	}
	for b := p.blocks; len(b) > 0 && err == nil; {
		n, sum, runs, ok := cutBlockHead(b)
		if !ok || n >= p.Version.blocks() {
			return errMalformed
		}
		b, err = f.patchBlock(n, sum, runs)
	}
	return err
}

func (f *Flat) patchBlock(n int64, sum uint32, runs []byte) (rest []byte, _ error) {
	if !f.keeps(n) {
		return applyRuns(nil, runs)
	}
	err := f.readBuffer(n)
	if err != nil {
		return nil, err
	}
	if w := f.flaws[n]; w != nil {
		w.notePatch(&f.buffer, sum, runs)
	}
	if rest, err = applyRuns(&f.buffer, runs); err != nil {
		return nil, err
	}
	if f.buffer.sum() == sum {
		delete(f.flaws, n)
	} else if _, known := f.flaws[n]; !known {
		f.flaws[n] = &flaw{cause: errFlawedBase, sum: sum}
	}
	return rest, f.writeBuffer(n)
}

// become gives the file the name and the size of a version.
func (f *Flat) become(v Version) error {
	before := f.current
	f.current = v
	if v.Size == before.Size {
		return nil
	}
	for n := v.blocks(); n < before.blocks(); n++ {
		delete(f.flaws, n)
	}
	return f.out.Truncate(v.Size)
}

func (f *Flat) readBuffer(n int64) error {
	length, err := f.out.ReadAt(f.buffer[:], n*BlockSize)
	clear(f.buffer[length:])
	if err == io.EOF {
		return nil
	}
	return err
}

func (f *Flat) writeBuffer(n int64) error {
	length, err := f.out.WriteAt(f.buffer[:min(BlockSize, f.current.Size-n*BlockSize)], n*BlockSize)
	f.progress(int64(length))
	if err == nil && f.patient != nil {
		return f.patient.mend(n, &f.buffer)
	}
	return err
}

// Damaged yields the wrong blocks in order. The file has what could be read of them. An error matches
// raft.ErrDataLoss, unless the disk has refused the read.
func (f *Flat) Damaged(yield func(block int64, why error) bool) {
	for _, n := range slices.Sorted(maps.Keys(f.flaws)) {
		w := f.flaws[n]
		place, verdict := "", "cannot be read"
		if w.at != 0 {
			place = fmt.Sprintf(", in %s at byte %d,", segmentName(w.at.segment()), w.at.position()*BlockSize)
		}
		if errors.Is(w.cause, raft.ErrDataLoss) {
			verdict = "is corrupt"
		}
		if !yield(n, fmt.Errorf("block %d%s %s: %w", n, place, verdict, w.cause)) {
			return
		}
	}
}
