package pages

import (
	"bytes"
	"errors"
)

// A change consists of one or more parts. All numbers are little-endian, and their sizes are in bytes:
//
//	part:  base (8), ID (8), schema (8), size (8), number (4), last (1), blocks
//	block: number (4), CRC-32C of its new content (4), runs, 0 (2)
//	run:   length (2), offset (2), the new bytes
const partHead = 37

// PartSize is about the size of all parts but the last.
const PartSize = 256 << 10

var errMalformed = errors.New("raftsql: a replicated database change is malformed")

type part struct {
	base uint64
	Version
	number uint32
	last   bool
	blocks []byte
}

func decodePart(b []byte) (part, error) {
	const (
		atID     = 8
		atSchema = 16
		atSize   = 24
		atNumber = 32
		atLast   = partHead - 1
	)
	if len(b) < partHead || b[atLast] > 1 || le.Uint64(b[atSize:]) > MaxSize {
		return part{}, errMalformed
	}
	return part{
		base: le.Uint64(b),
		Version: Version{
			ID:     le.Uint64(b[atID:]),
			Schema: le.Uint64(b[atSchema:]),
			Size:   int64(le.Uint64(b[atSize:])),
		},
		number: le.Uint32(b[atNumber:]),
		last:   b[atLast] == 1,
		blocks: b[partHead:],
	}, nil
}

// Diff calls emit with each part of the change from one version to another. Each begins with a copy of the prefix, and
// is valid during that call. A block that cannot be read in the first version is sent whole.
func Diff(from, to *View, prefix []byte, partSize int, emit func(part []byte, last bool) error) error {
	return differ{from: from, to: to, overwrites: true}.emitParts(prefix, partSize, emit)
}

// DiffBlocks is like Diff, but sends each changed block whole. So a receiver need not read its own copy of that block,
// which may be corrupt.
func DiffBlocks(from, to *View, prefix []byte, partSize int, emit func(part []byte, last bool) error) error {
	return differ{from: from, to: to, overwrites: true, whole: true}.emitParts(prefix, partSize, emit)
}

func (d differ) emitParts(prefix []byte, partSize int, emit func(part []byte, last bool) error) error {
	b := append(make([]byte, 0, 1024), prefix...)
	for !d.done {
		var err error
		if b, err = d.appendPart(b[:len(prefix)], partSize); err != nil {
			return err
		}
		if err := emit(b, d.done); err != nil {
			return err
		}
	}
	return nil
}

// differ is the place between two parts of a change. A copy of it makes the same parts again.
type differ struct {
	from, to *View
	block    int64
	number   uint32
	done     bool
	// overwrites says that a flaw in `from` is no error. The parts then depend on whether it lasts.
	overwrites bool
	// whole sends each changed block in full.
	whole bool
}

func (d *differ) appendPart(b []byte, partSize int) ([]byte, error) {
	from, to := d.from, d.to
	for _, word := range []uint64{from.ID, to.ID, to.Schema, uint64(to.Size)} {
		b = le.AppendUint64(b, word)
	}
	b = append(le.AppendUint32(b, d.number), 0)
	headEnd := len(b)
	var before, after content
	for n := nextChanged(from, to, d.block); n < to.blocks(); n = nextChanged(from, to, n+1) {
		if err := to.read(n, &after); err != nil {
			return nil, err
		}
		err := from.read(n, &before)
		flawed := d.overwrites && IsFlaw(err)
		if err != nil && !flawed {
			return nil, err
		}
		if !flawed && before == after {
			continue
		}
		if len(b)-headEnd >= partSize {
			d.block = n
			d.number = d.number + 1
			return b, nil
		}
		if flawed || d.whole { // one run covers the block if all bytes differ
			for i := range before {
				before[i] = ^after[i]
			}
		}
		b = appendRuns(le.AppendUint32(le.AppendUint32(b, uint32(n)), after.sum()), &before, &after)
	}
	b[headEnd-1], d.done = 1, true
	return b, nil
}

// nextChanged returns the first block from n on that two versions do not share, or one beyond the end of the second.
func nextChanged(from, to *View, n int64) int64 {
	for ; n < to.blocks(); n++ {
		switch {
		case from.branch(n) == to.branch(n):
			n |= fanOut*fanOut - 1
		case from.leaf(n) == to.leaf(n):
			n |= fanOut - 1
		case from.block(n) != to.block(n):
			return n
		}
	}
	return n
}

// IsLast reports whether a part completes its change.
func IsLast(data []byte) bool {
	p, _ := decodePart(data) // a malformed one completes none
	return p.last
}

// Versions returns the ids of the current version before and after a part.
func Versions(data []byte) (before, after uint64) {
	p, _ := decodePart(data) // a malformed one fits no version
	if p.last {
		return p.base, p.ID
	}
	return p.base, p.base
}

// Touched returns the bytes of the blocks that a part changes.
func Touched(data []byte) (bytes int64) {
	p, _ := decodePart(data) // File.Apply reports that, and bad runs
	for b := p.blocks; len(b) >= 8; bytes += BlockSize {
		b, _ = applyRuns(nil, b[8:])
	}
	return bytes
}

func appendRuns(b []byte, before, after *content) []byte {
	const word, stride = 8, 128
	for i := 0; i < BlockSize; {
		if i%stride == 0 && bytes.Equal(before[i:i+stride], after[i:i+stride]) {
			i += stride
			continue
		}
		end := i
		for end < BlockSize && le.Uint64(before[end:]) != le.Uint64(after[end:]) {
			end += word
		}
		if end > i {
			b = le.AppendUint16(b, uint16(end-i))
			b = le.AppendUint16(b, uint16(i))
			b = append(b, after[i:end]...)
		}
		i = end + word
	}
	return append(b, 0, 0) // a length of 0 ends the runs
}

// applyRuns returns what follows the runs. If data is nil, it only skips them.
func applyRuns(data *content, b []byte) (rest []byte, _ error) {
	const lengthSize = 2
	const runHead = 4 // the length, then the offset in the block
	for len(b) >= lengthSize {
		length := int(le.Uint16(b))
		if length == 0 {
			return b[lengthSize:], nil
		}
		end := runHead + length
		if len(b) < end {
			break
		}
		offset := int(le.Uint16(b[lengthSize:]))
		if offset+length > BlockSize {
			break
		}
		if data != nil {
			copy(data[offset:], b[runHead:end])
		}
		b = b[end:]
	}
	return nil, errMalformed
}

// patch applies the blocks of a part. It gives each new block to put.
func (v *View) patch(p part, put func(int64, *block) error) (err error) {
	if err := v.resize(p.Size, v.readBase); err != nil && !IsFlaw(err) { // the change itself clears the end of the last block
		return err
	}
	v.Version = p.Version
	for b := p.blocks; len(b) > 0 && err == nil; {
		n, sum, runs, ok := cutBlockHead(b)
		if !ok || n >= v.blocks() {
			return errMalformed
		}
		if taken := v.takeOffer(n, sum); taken {
			b, err = applyRuns(nil, runs)
		} else {
			b, err = v.patchBlock(n, sum, runs, put)
		}
	}
	return err
}

// cutBlockHead reads the number and the checksum that precede the runs of a block.
func cutBlockHead(b []byte) (n int64, sum uint32, runs []byte, ok bool) {
	const atSum, atRuns = 4, 8
	if len(b) < atRuns {
		return 0, 0, nil, false
	}
	return int64(le.Uint32(b)), le.Uint32(b[atSum:]), b[atRuns:], true
}

func (v *View) patchBlock(n int64, sum uint32, runs []byte, put func(int64, *block) error) (rest []byte, err error) {
	data := new(content)
	if isWhole := len(runs) >= 2 && le.Uint16(runs) == BlockSize; !isWhole {
		err = v.readBase(n, data)
	}
	if err == nil {
		rest, err = applyRuns(data, runs)
	}
	if err != nil {
		return nil, err
	}
	b := newBlock(data)
	if b.sum != sum {
		return nil, v.store.damage("block %d has a wrong checksum after a replicated change was applied to it", n)
	}
	return rest, put(n, b)
}

// Offer says that a change to this version is on its way. Until the View is released, File.Apply shares its blocks, and
// need not make them again. The View must not change any more.
func (v *View) Offer() {
	v.store.mu.Lock()
	defer v.store.mu.Unlock()
	v.store.offers[v.ID] = v
}

func (v *View) takeOffer(n int64, sum uint32) (taken bool) {
	v.store.mu.Lock()
	defer v.store.mu.Unlock()
	if offer := v.store.offers[v.ID]; offer != nil && offer.era == v.era {
		if b := offer.block(n); b != nil && b.sum == sum {
			v.set(n, b)
			return true
		}
	}
	return false
}
