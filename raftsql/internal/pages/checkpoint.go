package pages

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"math"
	"path/filepath"
	"slices"
)

// A checkpoint consists of its magic, a head, the tables of the current and the staged version, and the CRC-32C of all
// that. A table has the slot and the checksum of each block, in 4 bytes each. Slot 0 stands for a block of zeros.
const (
	checkpointName  = "checkpoint"
	checkpointMagic = "raftsql checkpoint 1\n"
)

var le = binary.LittleEndian

// head begins a checkpoint or a snapshot, little-endian. The caller's note follows.
type head struct {
	Current, Staged Version
	Parts, NoteSize uint32
}

func (f *File) appendHead(b, note []byte) []byte {
	h := head{Current: f.Current.Version, Parts: f.parts, NoteSize: uint32(len(note))}
	if f.staged != nil {
		h.Staged = f.staged.Version
	}
	b, _ = binary.Append(b, le, h) // it has a fixed size
	return append(b, note...)
}

func readHead(r io.Reader, magic string) (h head, note []byte, _ error) {
	found := make([]byte, len(magic))
	if _, err := io.ReadFull(r, found); err != nil {
		return h, nil, err
	}
	if string(found) != magic {
		return h, nil, fmt.Errorf("raftsql: the format %q is of another program, or of a later version of raftsql", found)
	}
	if err := binary.Read(r, le, &h); err != nil {
		return h, nil, err
	}
	if h.NoteSize > 1<<20 || uint64(h.Current.Size) > MaxSize || uint64(h.Staged.Size) > MaxSize {
		return h, nil, errMalformed
	}
	note = make([]byte, h.NoteSize)
	_, err := io.ReadFull(r, note)
	return h, note, err
}

// Open returns the file and the note of the last checkpoint. Without one, both are empty.
func Open(d Disk) (_ *Store, _ *File, note []byte, err error) {
	// A killed process may have left a checkpoint whose name is not durable. The one before must not come back.
	made := cmp.Or(d.FS.MkdirAll(d.Dir), d.FS.SyncDir(filepath.Dir(d.Dir)), d.FS.SyncDir(d.Dir))
	names, err := d.FS.List(d.Dir)
	err = cmp.Or(made, err)
	s := &Store{disk: d, slots: slots{disk: d}, offers: map[uint64]*View{}}
	for _, name := range names {
		var number uint16
		if _, other := fmt.Sscanf(name, segmentPattern, &number); err == nil && other == nil && name == segmentName(int(number)) {
			err = s.slots.open(int(number))
		}
	}
	f := &File{Current: s.Empty()}
	if err == nil && slices.Contains(names, checkpointName) {
		note, err = s.load(f)
	}
	if err != nil {
		s.Close(err)
		return nil, nil, nil, err
	}
	s.saved = f.Clone().views()
	s.sweep()
	return s, f, note, nil
}

func (s *Store) load(f *File) (note []byte, _ error) {
	file, err := s.disk.FS.Open(filepath.Join(s.disk.Dir, checkpointName), false)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	data, err := io.ReadAll(io.NewSectionReader(file, 0, math.MaxInt64))
	if err != nil {
		return nil, err
	}
	end := len(data) - crc32.Size
	if end < 0 || crc32.Checksum(data[:end], castagnoli) != le.Uint32(data[end:]) {
		return nil, s.damage("its checkpoint has a wrong checksum")
	}
	r := bytes.NewBuffer(data[:end])
	h, note, err := readHead(r, checkpointMagic)
	if err != nil {
		return nil, err
	}
	if int64(r.Len()) != 8*(h.Current.blocks()+h.Staged.blocks()) {
		return nil, s.damage("its checkpoint has a wrong length")
	}
	f.Current.Version, f.parts = h.Current, h.Parts
	if f.parts > 0 {
		f.staged = s.Empty()
		f.staged.Version = h.Staged
	}
	for _, v := range f.views() {
		for n := range v.blocks() {
			b := &block{slot: slot(le.Uint32(r.Next(4))), sum: le.Uint32(r.Next(4))}
			if s.slots.has(b.slot) {
				v.set(n, b)
			} else if b.slot != 0 {
				return nil, s.damage("%s is missing or too short", segmentName(b.slot.segment()))
			}
		}
	}
	return note, nil
}

// Save makes a checkpoint of a file, with a note. Only one call may run at a time.
func (s *Store) Save(f *File, note []byte) error {
	f = f.Clone()
	needless := f.views()
	err := s.syncBlocks()
	if err == nil {
		err = s.writeCheckpoint(f.checkpoint(note))
	}
	if err == nil {
		if err = s.synced(s.disk.FS.SyncDir(s.disk.Dir)); err == nil {
			s.saved, needless = needless, s.saved
		} else {
			s.saved, needless = append(s.saved, needless...), nil
		}
	}
	for _, v := range needless {
		v.Release()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.saving = false
	if s.Err() == nil {
		s.sweep()
	}
	return err
}

func (s *Store) syncBlocks() error {
	s.mu.Lock()
	if _, err := s.flush(); err != nil {
		s.mu.Unlock()
		return err
	}
	s.saving = true
	files := s.slots.takeUnsynced()
	s.mu.Unlock()
	for _, file := range files {
		if err := s.synced(file.Sync()); err != nil {
			return err
		}
	}
	return s.synced(s.disk.FS.SyncDir(s.disk.Dir)) // the names of new segments
}

// synced keeps the error of a sync. The system may have dropped the data, and would let the next one succeed.
func (s *Store) synced(err error) error {
	if err == nil || noDescriptors(err) {
		return err
	}
	return s.fail(fmt.Errorf("raftsql: syncing the database: %w", err))
}

func (f *File) checkpoint(note []byte) []byte {
	data := f.appendHead([]byte(checkpointMagic), note)
	for _, v := range f.views() {
		data = slices.Grow(data, int(8*v.blocks())+crc32.Size)
		for n := range v.blocks() {
			b := cmp.Or(v.block(n), &block{})
			data = le.AppendUint32(le.AppendUint32(data, uint32(b.slot)), b.sum)
		}
	}
	return le.AppendUint32(data, crc32.Checksum(data, castagnoli))
}

func (s *Store) writeCheckpoint(data []byte) error {
	files, path := s.disk.FS, filepath.Join(s.disk.Dir, checkpointName)
	if err := files.Remove(path + ".new"); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return s.failWrite(err)
	}
	file, err := files.Open(path+".new", true)
	if err != nil {
		return s.failWrite(err)
	}
	_, err = file.WriteAt(data, 0)
	if err = cmp.Or(err, file.Sync(), file.Close()); err != nil {
		return s.failWrite(err)
	}
	return s.synced(files.Rename(path+".new", path))
}
