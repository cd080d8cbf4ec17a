// Package pages stores the versions of one file, and turns the difference of two versions into bytes for the log.
// It knows nothing of SQL, and has neither a clock nor a goroutine.
//
// A version is a table of blocks (view.go). A block never changes, so versions share what they have in common. New
// blocks go to free slots on disk (store.go, slots.go), and a checkpoint stores the table (checkpoint.go). So a crash
// leaves the last checkpoint whole. change.go has the format of differences, and file.go applies them.
// snapshot.go carries a file to another member, and room.go gives room back to the disk.
package pages

import (
	"cmp"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"slices"
	"sync/atomic"
)

const (
	// BlockSize does not depend on the size of SQLite's pages.
	BlockSize = 4096
	// MaxSize limits the file.
	MaxSize = 1 << 40

	fanOut = 64
)

var (
	castagnoli = crc32.MakeTable(crc32.Castagnoli)
	zeros      content

	errReleased = errors.New("raftsql: the database snapshot that this call reads has already been released")
)

type content [BlockSize]byte

func (c *content) sum() uint32 { return crc32.Checksum(c[:], castagnoli) }

// block is a part of the file. A nil block holds zeros.
type block struct {
	data  atomic.Pointer[content] // nil once the block is in its slot
	sum   uint32
	place atomic.Uint32 // its slot, which only decreases
}

func (b *block) slot() slot { return slot(b.place.Load()) }

// node is a part of a table. Only the View with the same owner may change its children.
type node[T any] struct {
	children [fanOut]*T
	owner    uint64
	visited  uint64 // by this Store.walk
	stored   bool   // of a leaf: all its blocks are on disk
}

type (
	leaf   = node[block]
	branch = node[leaf]
)

func (n *node[T]) child(i int64) *T {
	if n == nil {
		return nil
	}
	return n.children[i%fanOut]
}

// own replaces a shared node by a copy.
func own[T any](place **node[T], owner uint64) *node[T] {
	if n := *place; n == nil {
		*place = &node[T]{owner: owner}
	} else if n.owner != owner {
		*place = &node[T]{owner: owner, children: n.children}
	}
	return *place
}

// Version names the content of a View.
type Version struct {
	// ID is never used for other content. It is 0 for the empty file.
	ID uint64
	// Schema is the ID at the last call of View.NewSchema.
	Schema uint64
	Size   int64
}

func (v Version) blocks() int64 { return (v.Size + BlockSize - 1) / BlockSize }

// View is a version of the file, which holds its blocks until Release. One goroutine may write it, or many may read it.
// Any goroutine may release it. The bytes of its last block beyond Size are zeros.
type View struct {
	Version
	store    *Store
	root     []*branch
	owner    uint64
	era      uint64 // see Store.era
	place    int    // in Store.views
	draft    uint64 // the ID that the first write sets, or 0
	written  int64
	reads    atomic.Int64
	released atomic.Bool
}

// Clone returns a View with the same content. It copies no block.
func (v *View) Clone() *View {
	c := v.CloneIfOpen()
	if c == nil {
		panic(fmt.Sprintf("pages: Clone called on database version %x after it was released", v.ID))
	}
	return c
}

// CloneIfOpen is like Clone, but returns nil after Release.
func (v *View) CloneIfOpen() *View {
	s := v.store
	s.mu.Lock()
	defer s.mu.Unlock()
	if v.released.Load() {
		return nil
	}
	v.owner = s.unique()
	return s.register(&View{Version: v.Version, era: v.era, root: slices.Clone(v.root)})
}

// Draft returns a clone that can be written. With its first change, it gets this id.
func (v *View) Draft(id uint64) *View {
	d := v.Clone()
	d.draft = id
	return d
}

// Changed reports whether a draft has been written.
func (v *View) Changed() bool { return v.ID == v.draft }

// Written returns about how many bytes a draft has got.
func (v *View) Written() int64 { return v.written }

// Reads returns how many blocks were read through this View. Any goroutine may call it.
func (v *View) Reads() int64 { return v.reads.Load() }

// NewSchema tells the readers of a draft, and of all later versions, to forget what they have derived from earlier ones.
func (v *View) NewSchema() { v.ID, v.Schema = v.draft, v.draft }

// Release frees the blocks that no other View needs. It may be called again, and with nil.
func (v *View) Release() {
	if v != nil && !v.released.Swap(true) {
		v.store.unregister(v)
	}
}

func (v *View) branch(n int64) *branch {
	if i := n / (fanOut * fanOut); i < int64(len(v.root)) {
		return v.root[i]
	}
	return nil
}

func (v *View) leaf(n int64) *leaf   { return v.branch(n).child(n / fanOut) }
func (v *View) block(n int64) *block { return v.leaf(n).child(n) }

// runs yields all blocks in their order, a leaf at a time. That is several times as fast as a call of block for each.
func (v *View) runs(yield func([]*block) bool) {
	var absent leaf
	for n := int64(0); n < v.blocks(); n += fanOut {
		l := cmp.Or(v.leaf(n), &absent)
		if !yield(l.children[:min(fanOut, v.blocks()-n)]) {
			return
		}
	}
}

// set needs the mutex of the store.
func (v *View) set(n int64, b *block) {
	i := int(n / (fanOut * fanOut))
	for len(v.root) <= i {
		v.root = append(v.root, nil)
	}
	l := own(&own(&v.root[i], v.owner).children[n/fanOut%fanOut], v.owner)
	l.children[n%fanOut], l.stored = b, false
}

// load copies a block, and checks it if it comes from the disk.
func (v *View) load(n int64, to *content) error {
	v.reads.Add(1)
	b := v.block(n)
	if b == nil {
		*to = zeros
		return nil
	}
	if data := b.data.Load(); data != nil {
		*to = *data
		return nil
	}
	var at slot
	var err error
	for at != b.slot() { // it may move meanwhile
		at = b.slot()
		err = v.store.slots.read(at, to)
	}
	switch {
	case v.released.Load(): // the slot may have another block by now
		return errReleased
	case err == io.EOF || err == nil && to.sum() != b.sum:
		return v.store.damage("block %d, in %s, has a wrong checksum", n, segmentName(at.segment()))
	case IsIOError(err): // a bad sector, or storage that is away for a while
		return &ReadError{what: fmt.Sprint("block ", n), dir: v.store.disk.Dir, cause: err}
	case err != nil:
		return v.store.fail(fmt.Errorf("raftsql: reading the database: %w", err))
	}
	return nil
}

// ReadAt implements io.ReaderAt.
func (v *View) ReadAt(p []byte, at int64) (n int, err error) {
	for n < len(p) && err == nil {
		if at >= v.Size {
			return n, io.EOF
		}
		length := int(min(int64(len(p)-n), BlockSize-at%BlockSize, v.Size-at))
		if length == BlockSize {
			err = v.read(at/BlockSize, (*content)(p[n:]))
		} else {
			var whole content
			err = v.read(at/BlockSize, &whole)
			copy(p[n:n+length], whole[at%BlockSize:])
		}
		if err == nil {
			n, at = n+length, at+int64(length)
		}
	}
	return n, err
}

// WriteTo writes the whole file.
func (v *View) WriteTo(w io.Writer) (int64, error) {
	return io.Copy(w, io.NewSectionReader(v, 0, v.Size))
}

// WriteAt implements io.WriterAt, for a draft.
func (v *View) WriteAt(p []byte, at int64) (n int, _ error) {
	if at+int64(len(p)) > MaxSize {
		return 0, errors.New("raftsql: the database would exceed the size limit of 1 TiB")
	}
	v.touch()
	for n < len(p) {
		if v.written > 0 && v.written%Step == 0 {
			if err := v.store.require(v.store.Room, v.written); err != nil {
				return n, err
			}
		}
		data := new(content)
		if at%BlockSize != 0 || len(p)-n < BlockSize {
			if err := v.read(at/BlockSize, data); err != nil {
				return n, err
			}
		}
		length := copy(data[at%BlockSize:], p[n:])
		if err := v.put(at/BlockSize, newBlock(data)); err != nil {
			return n, err
		}
		n, at = n+length, at+int64(length)
		v.Size = max(v.Size, at)
		v.written = v.written + BlockSize
	}
	return n, nil
}

// Truncate sets the size of a draft.
func (v *View) Truncate(size int64) error {
	v.touch()
	return v.resize(size, v.read)
}

func (v *View) touch() {
	if v.draft == 0 {
		panic(fmt.Sprintf("pages: write to database version %x, which is read-only", v.ID))
	}
	v.ID = v.draft
}

func (v *View) resize(size int64, read func(int64, *content) error) error {
	before := v.Version
	v.Size = size
	if size >= before.Size {
		return nil
	}
	v.drop(v.blocks(), before.blocks())
	if size%BlockSize == 0 {
		return nil
	}
	last := new(content)
	if err := read(size/BlockSize, last); err != nil {
		return err
	}
	clear(last[size%BlockSize:])
	return v.put(size/BlockSize, newBlock(last))
}

// drop replaces a range of blocks by zeros.
func (v *View) drop(first, end int64) {
	v.store.mu.Lock()
	defer v.store.mu.Unlock()
	for n := first; n < min(end, int64(len(v.root))*fanOut*fanOut); n++ {
		if v.block(n) != nil {
			v.set(n, nil)
		}
	}
}

func newBlock(data *content) *block {
	b := &block{sum: data.sum()}
	b.data.Store(data)
	return b
}

func (v *View) put(n int64, b *block) error {
	if v.released.Load() {
		return errReleased
	}
	s := v.store
	s.mu.Lock()
	v.set(n, b)
	full := s.count()
	s.mu.Unlock()
	if !full {
		return nil
	}
	return s.spill(v.draft != 0)
}
