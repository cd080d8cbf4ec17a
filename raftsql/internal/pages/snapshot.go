package pages

import (
	"io"
	"math"
	"sort"
	"sync"
)

// A snapshot consists of its magic, a head, the change from an empty file to the current version, and that from there
// to the staged version, if there is one. Each part follows its length, in 4 bytes.
const snapshotMagic = "raftsql snapshot 1\n"

// Snapshot makes the bytes of a snapshot when they are read, so it needs no room on the disk.
type Snapshot struct {
	file *File
	head []byte

	mu sync.Mutex
	// starts has the parts that were reached so far. At last, it also has the end.
	starts []start
	// made holds the last parts, for a few readers.
	made []madePart
}

type start struct {
	offset int64
	differ
}

type madePart struct {
	offset int64
	data   []byte
}

// Snapshot returns the file and a note, which can be read until the File is released. Equal files give equal bytes.
func (f *File) Snapshot(note []byte) *Snapshot {
	head := f.appendHead([]byte(snapshotMagic), note)
	first := start{offset: int64(len(head)), differ: differ{from: &View{}, to: f.Current}}
	return &Snapshot{file: f, head: head, starts: []start{first}}
}

// WriteSnapshot writes all bytes of the Snapshot.
func (f *File) WriteSnapshot(w io.Writer, note []byte) error {
	_, err := io.Copy(w, io.NewSectionReader(f.Snapshot(note), 0, math.MaxInt64))
	return err
}

// ReadAt implements io.ReaderAt.
func (s *Snapshot) ReadAt(p []byte, at int64) (n int, _ error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if at < int64(len(s.head)) {
		n = copy(p, s.head[at:])
	}
	for n < len(p) {
		wanted := at + int64(n)
		i := sort.Search(len(s.starts), func(i int) bool { return s.starts[i].offset > wanted }) - 1
		data, err := s.part(i)
		if err != nil {
			return n, err
		}
		if skip := wanted - s.starts[i].offset; skip < int64(len(data)) {
			n += copy(p[n:], data[skip:])
		}
	}
	return n, nil
}

// part returns a part behind its length, and notes where the next one starts.
func (s *Snapshot) part(i int) ([]byte, error) {
	const mostMade = 4
	const lengthSize = 4
	next := s.starts[i]
	if next.done {
		return nil, io.EOF
	}
	for _, p := range s.made {
		if p.offset == next.offset {
			return p.data, nil
		}
	}
	buffer := make([]byte, lengthSize)
	if len(s.made) == mostMade {
		buffer = s.made[0].data[:lengthSize]
		s.made = s.made[1:]
	}
	data, err := next.appendPart(buffer, PartSize)
	if err != nil {
		return nil, err
	}
	le.PutUint32(data, uint32(len(data)-lengthSize))
	s.made = append(s.made, madePart{offset: next.offset, data: data})
	next.offset += int64(len(data))
	f := s.file
	currentIsDone := next.done && next.to == f.Current
	if currentIsDone && f.staged != nil {
		next.differ = differ{from: f.Current, to: f.staged}
	}
	if i == len(s.starts)-1 {
		s.starts = append(s.starts, next)
	}
	return data, nil
}

// Rebuild reads a snapshot, and uses up this View. It takes over the blocks that are equal and intact, and frees the
// others as it goes. So the two together need only the room of the larger one.
func (v *View) Rebuild(r io.Reader) (_ *File, note []byte, _ error) {
	defer v.Release()
	h, note, err := readHead(r, snapshotMagic)
	if err != nil {
		return nil, nil, err
	}
	v.drop(h.Current.blocks(), v.blocks())
	f := &File{Current: v.store.Empty(), parts: h.Parts}
	var passed int64
	var old content
	err = f.Current.readChange(r, func(n int64, b *block) error {
		if has := v.block(n); has != nil && has.sum == b.sum && v.read(n, &old) == nil && old == *b.data.Load() {
			b = has
		}
		err := f.Current.put(n, b)
		v.drop(passed, n+1)
		passed = n + 1
		return err
	})
	v.Release()
	if err == nil && f.parts > 0 {
		f.staged = f.Current.Clone()
		err = f.staged.readChange(r, f.staged.put)
	}
	if err != nil {
		f.Release()
		return nil, nil, err
	}
	return f, note, nil
}

func (v *View) readChange(r io.Reader, put func(int64, *block) error) error {
	return readParts(r, func(data []byte) error {
		p, _ := decodePart(data) // readParts has checked it
		return v.patch(p, put)
	})
}
