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
	"iter"
	"math"
	"math/rand/v2"
	"path/filepath"
	"slices"

	"github.com/raft/raft"
	"github.com/raft/raft/raftlog"
)

// A row in the table of a checkpoint holds the slot of a block, then its checksum.
const (
	slotSize = 4
	rowSize  = slotSize + crc32.Size
)

// A checkpoint consists of its magic, a head, the tables of the current and the staged version, and the CRC-32C of all
// that. A table has the slot and the checksum of each block, in 4 bytes each. Slot 0 stands for a block of zeros.
const (
	// The reserve holds the room for a checkpoint. So room can be given back while the disk is full.
	reserveName     = "reserve"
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
		return h, nil, fmt.Errorf("raftsql: unknown file format %q: it was written by another application, "+
			"or by a newer version of raftsql", found)
	}
	if err := binary.Read(r, le, &h); err != nil {
		return h, nil, err
	}
	const largestNote = 1 << 20
	if h.NoteSize > largestNote || uint64(h.Current.Size) > MaxSize || uint64(h.Staged.Size) > MaxSize {
		return h, nil, errMalformed
	}
	note = make([]byte, h.NoteSize)
	_, err := io.ReadFull(r, note)
	return h, note, err
}

// Open returns the file and the note of the last checkpoint. Without one, both are empty.
// If the checkpoint is damaged, Open returns an open Store and an empty File beside the error: see Discard and Reload.
// All blocks stay until Accept.
func Open(d Disk) (_ *Store, _ *File, note []byte, err error) {
	// A killed process may have left a checkpoint whose name is not durable. The one before must not come back.
	mkdirErr := d.FS.MkdirAll(d.Dir)
	syncParentErr := d.FS.SyncDir(filepath.Dir(d.Dir))
	syncErr := d.FS.SyncDir(d.Dir)
	names, err := d.FS.List(d.Dir)
	err = cmp.Or(mkdirErr, syncParentErr, syncErr, err)
	s := &Store{disk: d, slots: slots{disk: d}, offers: map[uint64]*View{}}
	for _, name := range names {
		if number, isSegment := parseSegmentName(name); isSegment && err == nil {
			err = s.slots.open(number)
		}
	}
	f := &File{Current: s.Empty()}
	if err == nil && slices.Contains(names, checkpointName) {
		note, err = s.load(f)
	}
	if errors.Is(err, raft.ErrDataLoss) {
		f.Release()
		s.unlisted = true
		s.damaged.Store(new(err))
		return s, &File{Current: s.Empty()}, nil, err
	}
	if err != nil {
		s.Close(err)
		return nil, nil, nil, err
	}
	s.adopt(f)
	return s, f, note, nil
}

// adopt takes the file of the checkpoint.
func (s *Store) adopt(f *File) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.unlisted = false
	s.damaged.Store(nil)
	s.markSaved(f)
	s.slots.markFree(byOpen)
	s.sweep()
}

// Reload tries the checkpoint again that Open could not load. DropUnlisted must not run meanwhile.
func (s *Store) Reload() (_ *File, note []byte, err error) {
	f := &File{Current: s.Empty()}
	if note, err = s.load(f); err != nil {
		f.Release()
		return nil, nil, err
	}
	s.adopt(f)
	return f, note, nil
}

// Accept says that the checkpoint is the right one, and frees the blocks that it does not name. Save and Discard imply it.
func (s *Store) Accept() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.accept()
}

func (s *Store) accept() {
	if !s.accepted && !s.unlisted {
		s.accepted = true
		s.slots.unmarkAll(byOpen)
		s.sweep()
	}
}

func parseSegmentName(name string) (_ int, ok bool) {
	var number uint16
	_, err := fmt.Sscanf(name, segmentPattern, &number)
	return int(number), err == nil && name == segmentName(int(number))
}

func (s *Store) load(f *File) (note []byte, _ error) {
	file, err := s.disk.FS.Open(filepath.Join(s.disk.Dir, checkpointName), false)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	data, err := io.ReadAll(io.NewSectionReader(file, 0, math.MaxInt64))
	if IsIOError(err) {
		return nil, (&ReadError{what: "the checkpoint", dir: s.disk.Dir, cause: err}).AsLoss() // another member may help
	} else if err != nil {
		return nil, err
	}
	end := len(data) - crc32.Size
	if end <= 0 || crc32.Checksum(data[:end], castagnoli) != le.Uint32(data[end:]) {
		return nil, s.damage("the checkpoint file has a wrong checksum")
	}
	r := bytes.NewBuffer(data[:end])
	h, note, err := readHead(r, checkpointMagic)
	if err != nil {
		return nil, err
	}
	if int64(r.Len()) != rowSize*(h.Current.blocks()+h.Staged.blocks()) {
		return nil, s.damage("the checkpoint file has a wrong length")
	}
	f.Current.Version, f.parts = h.Current, h.Parts
	if f.parts > 0 {
		f.staged = s.Empty()
		f.staged.Version = h.Staged
	}
	if err := s.loadTables(f, r); err != nil {
		return nil, err
	}
	return note, nil
}

// loadTables gives the views of a file their blocks. A staged view shares those that it has not changed.
func (s *Store) loadTables(f *File, r *bytes.Buffer) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, v := range f.views() {
		for n := range v.blocks() {
			at := slot(le.Uint32(r.Next(slotSize)))
			sum := le.Uint32(r.Next(crc32.Size))
			if at == 0 {
				continue
			} else if !s.slots.has(at) {
				return s.damage("%s is missing or too short", segmentName(at.segment()))
			}
			b := f.Current.block(n)
			if b == nil || b.slot() != at {
				b = &block{sum: sum}
				b.place.Store(uint32(at))
			}
			v.set(n, b)
		}
	}
	return nil
}

// Save makes a checkpoint of a file, with a note. Only one call may run at a time.
func (s *Store) Save(f *File, note []byte) error {
	s.Accept()
	f = f.Clone()
	defer f.Release()
	err := s.syncBlocks()
	if err == nil {
		err = s.writeCheckpoint(f.checkpoint(note))
	}
	renamed := err == nil
	if renamed {
		err = s.synced(s.disk.FS.SyncDir(s.disk.Dir))
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.saving = false
	if err == nil {
		s.slots.unmarkAll(byCheckpoint)
	}
	if renamed && s.writable() == nil {
		s.markSaved(f)
	}
	s.sweep()
	return err
}

func (s *Store) markSaved(f *File) {
	for _, v := range f.views() {
		for run := range v.runs {
			s.slots.markStored(run, byCheckpoint)
		}
	}
}

// Discard removes the checkpoint, and forgets all damage. A crash then leaves an empty file, so the caller must have
// a durable snapshot. No Save may run meanwhile.
func (s *Store) Discard() error {
	if err := s.Failure(); err != nil {
		return err
	}
	if err := s.remove(checkpointName); err != nil {
		return s.failWrite(err)
	}
	if err := s.syncDirPatiently(); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.era++
	s.unlisted = false
	s.damaged.Store(nil)
	s.suspects = nil
	s.accept()
	s.slots.unmarkAll(byCheckpoint)
	s.sweep()
	return nil
}

// syncDirPatiently waits for a file descriptor.
func (s *Store) syncDirPatiently() error {
	for {
		err := s.synced(s.disk.FS.SyncDir(s.disk.Dir))
		if !noDescriptors.matches(err) || s.AwaitRoom == nil {
			return err
		}
		if again := s.AwaitRoom(); !again {
			return err
		}
	}
}

func (s *Store) path(name string) string { return filepath.Join(s.disk.Dir, name) }

func (s *Store) remove(name string) error {
	if err := s.disk.FS.Remove(s.path(name)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

func (s *Store) syncBlocks() error {
	s.mu.Lock()
	if err := s.flush(); err != nil {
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
	if err == nil || noDescriptors.matches(err) {
		return err
	}
	return s.fail(fmt.Errorf("raftsql: syncing the database: %w", err))
}

// chunkSize limits the memory for writing a file.
const chunkSize = 256 << 10

// checkpoint yields its bytes in chunks, which share a buffer.
func (f *File) checkpoint(note []byte) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		data := f.appendHead([]byte(checkpointMagic), note)
		sum := uint32(0)
		for _, v := range f.views() {
			for run := range v.runs {
				data = appendRows(data, run)
				if len(data) < chunkSize {
					continue
				}
				if !yield(data) {
					return
				}
				sum = crc32.Update(sum, castagnoli, data)
				data = data[:0]
			}
		}
		yield(le.AppendUint32(data, crc32.Update(sum, castagnoli, data)))
	}
}

func appendRows(data []byte, run []*block) []byte {
	var rows [fanOut * rowSize]byte
	for i, b := range run {
		if b != nil {
			le.PutUint32(rows[i*rowSize:], uint32(b.slot()))
			le.PutUint32(rows[i*rowSize+slotSize:], b.sum)
		}
	}
	return append(data, rows[:len(run)*rowSize]...)
}

// noise yields bytes that a file system cannot compress.
func noise(size int64) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		source := rand.NewChaCha8([32]byte{})
		data := make([]byte, min(size, chunkSize))
		for left := size; left > 0; left -= chunkSize {
			_, _ = source.Read(data) // it never fails
			if !yield(data[:min(left, chunkSize)]) {
				return
			}
		}
	}
}

func (s *Store) writeCheckpoint(data iter.Seq[[]byte]) error {
	const next = checkpointName + ".new"
	size, err := s.writeFile(next, data)
	if errors.Is(Explain(err), raftlog.ErrFull) {
		s.reserved = 0
		err = s.remove(reserveName)
		if err == nil {
			size, err = s.writeFile(next, data)
		}
	}
	if err != nil {
		return s.failWrite(err)
	}
	if err := s.disk.FS.Rename(s.path(next), s.path(checkpointName)); inUse.matches(err) {
		return fmt.Errorf("raftsql: replacing the database's checkpoint: %w", err) // nothing has changed, so a later Save may work
	} else if err != nil {
		return s.synced(err)
	}
	s.reserve(size)
	return nil
}

// reserve makes sure that the next checkpoint fits, even if it is somewhat larger. Some room must remain for the
// header of a snapshot, which lets the log shrink.
func (s *Store) reserve(checkpoint int64) {
	const spare = 32 << 10
	least := checkpoint + checkpoint/8 + spare
	size := least + least/4
	adequate := s.reserved >= least && s.reserved <= 2*least
	if adequate || s.disk.Free() < size {
		return
	}
	s.reserved, _ = s.writeFile(reserveName, noise(size)) // the next checkpoint tries again
}

// writeFile replaces a file, and syncs it. After a failure, the file is gone.
func (s *Store) writeFile(name string, chunks iter.Seq[[]byte]) (size int64, _ error) {
	if err := s.remove(name); err != nil {
		return 0, err
	}
	file, err := s.disk.FS.Open(s.path(name), true)
	if err != nil {
		return 0, err
	}
	for chunk := range chunks {
		if _, err = file.WriteAt(chunk, size); err != nil {
			break
		}
		size += int64(len(chunk))
	}
	if err = cmp.Or(err, file.Sync(), file.Close()); err != nil {
		_ = s.remove(name) // the next call tries again
		return 0, err
	}
	return size, nil
}
