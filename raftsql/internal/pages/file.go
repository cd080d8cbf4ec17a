package pages

import (
	"encoding/binary"
	"io"
	"slices"
)

// File is what all members keep equal: the current version, and the parts of a change that is not complete yet.
type File struct {
	Current *View
	staged  *View  // Current with those parts, or nil
	parts   uint32 // how many they are
}

// Apply takes the next part of a change. With the last one, the whole change takes effect. Apply refuses a part that
// was made from another version, or follows a gap. After an error, the File is of no use.
func (f *File) Apply(data []byte) (accepted bool, _ error) {
	p, err := decodePart(data)
	switch {
	case err != nil:
		return false, err
	case p.base != f.Current.ID:
		return false, nil
	case p.number == 0:
		f.Unstage()
		f.staged = f.Current.Clone()
	case p.number != f.parts || p.Version != f.staged.Version:
		return false, nil
	}
	if err := f.staged.patch(p); err != nil {
		return false, err
	}
	f.parts++
	if p.last {
		f.Current, f.staged = f.staged, f.Current
		f.Unstage()
	}
	return true, nil
}

// Unstage drops an incomplete change.
func (f *File) Unstage() {
	f.staged.Release()
	f.staged, f.parts = nil, 0
}

// Staged returns about how many bytes of an incomplete change have arrived.
func (f *File) Staged() int64 { return int64(f.parts) * PartSize }

func (f *File) views() []*View {
	if f.staged == nil {
		return []*View{f.Current}
	}
	return []*View{f.Current, f.staged}
}

// Clone returns a File that later changes do not affect.
func (f *File) Clone() *File {
	c := &File{Current: f.Current.Clone(), parts: f.parts}
	if f.staged != nil {
		c.staged = f.staged.Clone()
	}
	return c
}

// Release releases its Views.
func (f *File) Release() {
	f.Current.Release()
	f.staged.Release()
}

// A snapshot consists of its magic, a head, the change from an empty file to the current version, and that from there
// to the staged version, if there is one. Each part follows its length, in 4 bytes.
const snapshotMagic = "raftsql snapshot 1\n"

// WriteSnapshot writes the file and a note. Equal files give equal bytes.
func (f *File) WriteSnapshot(w io.Writer, note []byte) error {
	from := f.Current.store.Empty()
	defer from.Release()
	_, err := w.Write(f.appendHead([]byte(snapshotMagic), note))
	for _, to := range f.views() {
		if err == nil {
			err = Diff(from, to, make([]byte, 4), PartSize, func(b []byte, _ bool) error {
				le.PutUint32(b, uint32(len(b)-4))
				_, err := w.Write(b)
				return err
			})
		}
		from = to
	}
	return err
}

// ReadSnapshot reads what File.WriteSnapshot has written.
func (s *Store) ReadSnapshot(r io.Reader) (_ *File, note []byte, _ error) {
	h, note, err := readHead(r, snapshotMagic)
	if err != nil {
		return nil, nil, err
	}
	f := &File{Current: s.Empty(), parts: h.Parts}
	if err = f.Current.readChange(r); err == nil && f.parts > 0 {
		f.staged = f.Current.Clone()
		err = f.staged.readChange(r)
	}
	if err != nil {
		f.Release()
		return nil, nil, err
	}
	return f, note, nil
}

func (v *View) readChange(r io.Reader) error {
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
		if err == nil {
			err = v.patch(p)
		}
		if err != nil || p.last {
			return err
		}
	}
}
