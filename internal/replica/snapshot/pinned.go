package snapshot

import (
	"bytes"
	"cmp"
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"slices"

	"github.com/raft/raft/internal/replica/base"
)

// pinned has the bytes of a snapshot file, but reads the state from the machine. On the disk, its name is that of a
// stateless snapshot.
type pinned struct {
	info    *base.SnapshotInfo
	head    []byte // up to the first block of the state
	state   io.ReaderAt
	release func()
	// sums has the checksum of each block, and of the empty one at the end. stateSize is the sum of their lengths.
	sums      []uint32
	stateSize int64
}

// Pin lets Serve send a state that the machine holds. It reads that once, as long as `step` returns nil. It calls release
// after a failure, with Unpin, or when the snapshot is removed.
func (d *Dir) Pin(info *base.SnapshotInfo, state io.ReaderAt, release func(), step func() error) (*base.SnapshotInfo, error) {
	p := &pinned{info: new(*info), state: state, release: release}
	header, err := newSnapshotHeader(d.group, info, rand.Text())
	if err == nil {
		err = CallWrite(func(io.Writer) error { return p.measure(header, step) }, nil)
	}
	if err != nil {
		release()
		return nil, err
	}
	p.info.Pinned = true
	p.info.Size = int64(len(p.head)) + p.stateSize + blockHeader*int64(len(p.sums))
	d.mu.Lock()
	defer d.mu.Unlock()
	d.unpinFile(d.Name(info.Index, info.Term))
	d.pins = append(d.pins, p)
	return p.info, nil
}

func (p *pinned) measure(header *snapshotHeader, step func() error) error {
	var head bytes.Buffer
	w, err := newSnapshotWriter(&head, snapshotMagic, header)
	if err != nil {
		return err
	}
	p.head = head.Bytes()
	for crc, block := w.crc, make([]byte, snapshotBlock); ; {
		if err := step(); err != nil {
			return err
		}
		n, err := p.state.ReadAt(block, p.stateSize)
		if err != nil && err != io.EOF {
			return err
		}
		crc = crc32.Update(crc, castagnoli, block[:n])
		p.sums = append(p.sums, crc)
		p.stateSize += int64(n)
		if n == 0 {
			return nil
		}
	}
}

// ReadAt implements io.ReaderAt, for ranges within the file.
func (p *pinned) ReadAt(b []byte, at int64) (n int, _ error) {
	for n < len(b) {
		got, err := p.pieceAt(at + int64(n)).Read(b[n:])
		if got == 0 {
			return n, fmt.Errorf("replica: reading the state machine's pinned (point-in-time) state "+
				"for a snapshot: %w", cmp.Or(err, io.ErrNoProgress))
		}
		n += got
	}
	return n, nil
}

// pieceAt returns the rest of the head, of a block's header, or of its data.
func (p *pinned) pieceAt(at int64) io.Reader {
	if at < int64(len(p.head)) {
		return bytes.NewReader(p.head[at:])
	}
	inBlocks := at - int64(len(p.head))
	number := inBlocks / (blockHeader + snapshotBlock)
	skip := inBlocks % (blockHeader + snapshotBlock)
	if last := p.info.Size - blockHeader; at >= last {
		number, skip = int64(len(p.sums)-1), at-last
	}
	first := number * snapshotBlock
	length := min(max(0, p.stateSize-first), snapshotBlock)
	if skip >= blockHeader {
		skip -= blockHeader
		return io.NewSectionReader(p.state, first+skip, length-skip)
	}
	header := binary.LittleEndian.AppendUint32(nil, uint32(length))
	return bytes.NewReader(binary.LittleEndian.AppendUint32(header, p.sums[number])[skip:])
}

// OpenToServe opens a pinned snapshot, or else a file.
func (d *Dir) OpenToServe(index, term uint64) (*File, error) {
	d.mu.Lock()
	pins := slices.Clone(d.pins)
	d.mu.Unlock()
	for _, p := range pins {
		if p.info.Index == index && p.info.Term == term {
			return &File{SectionReader: io.NewSectionReader(p, 0, p.info.Size), dir: d}, nil
		}
	}
	return d.open(&File{name: d.Name(index, term), served: true})
}

// Unpin releases the state for a result of Pin.
func (d *Dir) Unpin(info *base.SnapshotInfo) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.unpin(func(other *base.SnapshotInfo) bool { return other == info })
}

// UnpinAll releases all states.
func (d *Dir) UnpinAll() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.unpin(func(*base.SnapshotInfo) bool { return true })
}

// The caller of these two holds d.mu.

func (d *Dir) unpinFile(name string) {
	d.unpin(func(info *base.SnapshotInfo) bool { return d.Name(info.Index, info.Term) == name })
}

func (d *Dir) unpin(chosen func(*base.SnapshotInfo) bool) {
	var left []*pinned
	for _, p := range d.pins {
		if chosen(p.info) {
			p.release()
		} else {
			left = append(left, p)
		}
	}
	d.pins = left
}
