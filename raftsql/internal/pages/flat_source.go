package pages

import (
	"bufio"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/raft/raft"
)

// FlatSource reads the checkpoint and the blocks of a Store that is not open. It changes no file.
type FlatSource struct {
	// Note is that of Store.Save.
	Note []byte
	// Unsure says that any part of the checkpoint may be wrong, also the Note.
	Unsure bool

	dir      string
	file     *os.File
	data     io.ReaderAt // the file, or a corrected copy
	head     head
	tables   int64            // their offset in the file
	segments map[int]*os.File // nil for a missing file
}

// OpenFlatSource returns an error that matches fs.ErrNotExist if there is no checkpoint.
func OpenFlatSource(dir string) (*FlatSource, error) {
	return openSource(dir, (*FlatSource).loadHead)
}

func openSource(dir string, load func(*FlatSource) error) (*FlatSource, error) {
	file, err := os.Open(filepath.Join(dir, checkpointName))
	if err != nil {
		return nil, err
	}
	s := &FlatSource{dir: dir, file: file, data: file, segments: map[int]*os.File{}}
	if err := load(s); err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

const residue = 0x48674bc7 // the CRC-32C of any data that end in their own

func (s *FlatSource) damage() error {
	return fmt.Errorf("%s is corrupt: %w", s.file.Name(), raft.ErrDataLoss)
}

func (s *FlatSource) loadHead() error {
	sum := crc32.New(castagnoli)
	size, err := io.Copy(sum, s.file)
	if err != nil {
		return err
	}
	if sum.Sum32() != residue || size <= crc32.Size {
		return s.damage()
	}
	return s.parseHead(size)
}

func (s *FlatSource) parseHead(size int64) (err error) {
	r := io.NewSectionReader(s.data, 0, size)
	if s.head, s.Note, err = readHead(r, checkpointMagic); err != nil {
		return err
	}
	s.tables, _ = r.Seek(0, io.SeekCurrent) // it cannot fail
	if size != s.tables+8*(s.head.Current.blocks()+s.head.Staged.blocks())+crc32.Size {
		return s.damage()
	}
	return nil
}

// Close ignores errors, because the files were only read.
func (s *FlatSource) Close() {
	_ = s.file.Close()
	for _, file := range s.segments {
		_ = file.Close()
	}
}

// read returns as `wrong` an error that concerns only this block.
func (s *FlatSource) read(at slot, sum uint32, to *content) (wrong, err error) {
	clear(to[:])
	if at == 0 && s.Unsure {
		return errFlawedRow, nil
	}
	if at == 0 {
		return nil, nil
	}
	file, tried := s.segments[at.segment()]
	if !tried {
		file, err = os.Open(filepath.Join(s.dir, segmentName(at.segment())))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		s.segments[at.segment()] = file
	}
	if file == nil {
		return errFlawedFile, nil
	}
	_, err = file.ReadAt(to[:], int64(at.position())*BlockSize)
	switch {
	case err == io.EOF:
		return errFlawedFile, nil
	case IsIOError(err):
		return syscall.EIO, nil
	case err == nil && to.sum() != sum:
		return errFlawedSum, nil
	}
	return nil, err
}

// Load replaces the content by that of a checkpoint. The source must stay open while the Flat is used.
func (f *Flat) Load(s *FlatSource) error {
	if err := f.Clear(); err != nil {
		return err
	}
	if s.head.Parts > 0 {
		f.staged = s.head.Staged
		f.parts = s.head.Parts
		f.begun = s
	}
	return f.copyTable(s, s.head.Current, 0)
}

// copyTable writes all blocks of a version, whose table follows `skip` other rows.
func (f *Flat) copyTable(s *FlatSource, v Version, skip int64) error {
	if err := f.become(v); err != nil {
		return err
	}
	clear(f.flaws)
	table := bufio.NewReader(io.NewSectionReader(s.data, s.tables+rowSize*skip, rowSize*v.blocks()))
	var row [rowSize]byte
	for n := range v.blocks() {
		if _, err := io.ReadFull(table, row[:]); err != nil && s.Unsure {
			clear(row[:]) // the file is cut short
		} else if err != nil {
			return err
		}
		if !f.keeps(n) {
			continue
		}
		at := slot(le.Uint32(row[:]))
		sum := le.Uint32(row[slotSize:])
		wrong, err := s.read(at, sum, &f.buffer)
		if err != nil {
			return err
		}
		if wrong != nil {
			f.flaws[n] = &flaw{at: at, cause: wrong, sum: sum, savedSum: sum}
		}
		if err := f.writeBuffer(n); err != nil {
			return err
		}
	}
	return nil
}
