package pages

import (
	"context"
	"io"
	"os"
	"path/filepath"
)

// Donor takes two empty files, and returns a Flat for the state of another member. That keeps only the blocks that are
// wrong in f, and mends them whenever it comes by a version that fits.
func (f *Flat) Donor(out, spool *os.File) *Flat {
	donor := NewFlat(out, spool, func(int64) {})
	donor.patient = f
	return donor
}

// Flaws returns the number of wrong blocks.
func (f *Flat) Flaws() int { return len(f.flaws) }

func (f *Flat) keeps(n int64) bool { return f.patient == nil || f.patient.flaws[n] != nil }

// notePatch records which bytes of a wrong block a change is about to set.
func (w *flaw) notePatch(before *content, sum uint32, runs []byte) {
	if w.inverse == nil {
		w.inverse = new(content)
		for i, b := range before {
			w.inverse[i] = ^b
		}
	}
	w.sum = sum
	_, _ = applyRuns(w.inverse, runs) // the caller reports bad runs
}

// mend replaces a wrong block, if another copy gives it the right checksum. The bytes that changes have set are kept,
// so the copy may be of any version since the checkpoint.
func (f *Flat) mend(n int64, other *content) error {
	w := f.flaws[n]
	if w == nil {
		return nil
	}
	if err := f.readBuffer(n); err != nil {
		return err
	}
	for i, b := range other {
		if w.inverse == nil || w.inverse[i] != f.buffer[i] {
			f.buffer[i] = b
		}
	}
	if f.buffer.sum() != w.sum {
		return nil
	}
	if err := f.writeBuffer(n); err != nil {
		return err
	}
	delete(f.flaws, n)
	return nil
}

// Donate gives the patient the remaining blocks, if this donor has ended at the same version. That needs no checksum of
// the patient, whose checkpoint may have lost them.
func (f *Flat) Donate() error {
	if f.current.ID != f.patient.current.ID || f.current.Size != f.patient.current.Size {
		return nil
	}
	for n, w := range f.patient.flaws {
		if f.flaws[n] != nil {
			continue
		}
		if err := f.readBuffer(n); err != nil {
			return err
		}
		w.sum = f.buffer.sum()
		if err := f.patient.mend(n, &f.buffer); err != nil {
			return err
		}
	}
	return nil
}

// Search mends wrong blocks from any slot in a directory, without a table. Among many slots, a checksum can fit by chance.
// It skips what it cannot read.
func (f *Flat) Search(ctx context.Context, dir string) error {
	wanted := map[uint32][]int64{}
	for n, w := range f.flaws {
		wanted[w.sum] = append(wanted[w.sum], n)
		wanted[w.savedSum] = append(wanted[w.savedSum], n)
	}
	files, _ := os.ReadDir(dir)
	for _, file := range files {
		if number, isSegment := parseSegmentName(file.Name()); isSegment && ctx.Err() == nil {
			if err := f.searchSegment(dir, number, wanted); err != nil {
				return err
			}
		}
	}
	return ctx.Err()
}

func (f *Flat) searchSegment(dir string, number int, wanted map[uint32][]int64) error {
	file, err := os.Open(filepath.Join(dir, segmentName(number)))
	if err != nil {
		return nil
	}
	defer file.Close()
	var data content
	for position := range int64(capacity(number)) {
		if _, err := file.ReadAt(data[:], position*BlockSize); err == io.EOF || f.Flaws() == 0 {
			break
		}
		sum := data.sum()
		for _, n := range wanted[sum] {
			if err := f.mend(n, &data); err != nil {
				return err
			}
		}
		delete(wanted, sum)
	}
	return nil
}
