package pages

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
	if err != nil || !f.Track().fits(p) {
		return false, err
	}
	if p.number == 0 {
		f.Unstage()
		f.staged = f.Current.Clone()
	}
	if err := f.staged.patch(p, f.staged.put); err != nil {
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

// Weight returns about the size of a snapshot, but at least that of the file after an incomplete change. A checkpoint
// lists all blocks of that file from the first part on.
func (f *File) Weight() int64 { return max(f.Current.Size+f.Staged(), f.Track().Next.Size) }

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
