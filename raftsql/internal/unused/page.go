package unused

import (
	"bytes"
	"encoding/binary"
	"io"
	"math"
	"math/bits"
)

var be = binary.BigEndian

type kind uint8

const (
	unknown    kind = iota
	schemaTree      // a page of sqlite_schema, whose rows name the roots of the other trees
	tree
	overflow
	freeTrunk // a page that lists free pages
	freeLeaf
)

// role says how to read a page.
type role struct {
	kind kind
	// rest is the number of bytes in an overflow page and its successors.
	rest uint32
}

type reference struct {
	page uint32
	role
}

const (
	headerSize  = 100
	pointerSize = 4 // of a page number
)

// file has one page at a time.
type file struct {
	reader      io.ReaderAt
	size, pages int64
	// usable is the size of a page without the bytes that are reserved for extensions.
	usable int
	roots  []reference
	// page is the last one that was read, and wiped is the same with zeros for its unused bytes.
	page, wiped []byte
}

func open(r io.ReaderAt, size int64) (*file, error) {
	const atPageSize, atReserved, atFreeList = 16, 20, 32
	const leastUsable = 480
	f := &file{reader: r, size: size}
	if size == 0 {
		return f, nil
	} else if size < headerSize {
		return nil, ErrMalformed
	}
	var header [headerSize]byte
	if _, err := r.ReadAt(header[:], 0); err != nil {
		return nil, err
	}
	pageSize := int(be.Uint16(header[atPageSize:]))
	if pageSize == 1 {
		pageSize = 1 << 16
	}
	f.usable = pageSize - int(header[atReserved])
	if bits.OnesCount(uint(pageSize)) != 1 || f.usable < leastUsable {
		return nil, ErrMalformed
	}
	f.pages = size / int64(pageSize)
	f.page, f.wiped = make([]byte, pageSize), make([]byte, pageSize)
	f.roots = []reference{{page: 1, role: role{kind: schemaTree}}}
	if first := be.Uint32(header[atFreeList:]); first != 0 {
		f.roots = append(f.roots, reference{page: first, role: role{kind: freeTrunk}})
	}
	return f, nil
}

func (f *file) offset(page uint32) int64 { return int64(page-1) * int64(len(f.page)) }

func (f *file) load(page uint32, to []byte) error {
	if page == 0 || int64(page) > f.pages {
		return ErrMalformed
	}
	_, err := f.reader.ReadAt(to, f.offset(page))
	return err
}

// read sets page and wiped, and returns the references of the page.
func (f *file) read(p reference) (references []reference, err error) {
	if err := f.load(p.page, f.page); err != nil {
		return nil, err
	}
	clear(f.wiped)
	switch p.kind {
	case unknown:
		f.keep(0, f.usable)
	case schemaTree, tree:
		references, err = f.readTree(p)
	case overflow:
		references = f.readOverflow(p.rest)
	case freeTrunk:
		references, err = f.readTrunk()
	case freeLeaf:
		return nil, nil
	}
	f.keepReserved()
	return references, err
}

func (f *file) keep(at, length int) { copy(f.wiped[at:], f.page[at:at+length]) }

// keepReserved renews the checksum of SQLite's extension cksumvfs, if the page has one.
func (f *file) keepReserved() {
	const checksumSize = 8
	reserved := f.page[f.usable:]
	if len(reserved) == checksumSize && bytes.Equal(reserved, checksum(f.page[:f.usable])) {
		reserved = checksum(f.wiped[:f.usable])
	}
	copy(f.wiped[f.usable:], reserved)
}

func checksum(b []byte) []byte {
	le := binary.LittleEndian
	var first, second uint32
	for ; len(b) > 0; b = b[8:] {
		first += le.Uint32(b) + second
		second += le.Uint32(b[4:]) + first
	}
	return le.AppendUint32(le.AppendUint32(nil, first), second)
}

func (f *file) readOverflow(rest uint32) []reference {
	here := min(rest, uint32(f.usable-pointerSize))
	f.keep(0, pointerSize+int(here))
	if here == rest {
		return nil
	}
	return []reference{{page: be.Uint32(f.page), role: role{kind: overflow, rest: rest - here}}}
}

// readTrunk reads the next trunk, the number of leaves, and the leaves.
func (f *file) readTrunk() (references []reference, _ error) {
	next, leaves := be.Uint32(f.page), be.Uint32(f.page[pointerSize:])
	if leaves > uint32(f.usable/pointerSize-2) {
		return nil, ErrMalformed
	}
	end := (2 + int(leaves)) * pointerSize
	f.keep(0, end)
	for at := 2 * pointerSize; at < end; at += pointerSize {
		references = append(references, reference{page: be.Uint32(f.page[at:]), role: role{kind: freeLeaf}})
	}
	if next != 0 {
		references = append(references, reference{page: next, role: role{kind: freeTrunk}})
	}
	return references, nil
}

// The first byte of a b-tree page is its type.
const (
	indexInterior = 2
	tableInterior = 5
	indexLeaf     = 10
	tableLeaf     = 13
)

// readTree keeps the header, the cells with their offsets, and the heads of the free blocks. Their sizes must add up.
func (f *file) readTree(p reference) (references []reference, _ error) {
	const atFreeBlock, atCells, atContent, atFragments, atLastChild = 1, 3, 5, 7, 8
	start := 0
	if p.page == 1 {
		start = headerSize
	}
	header, offsets := f.page[start:], start+atLastChild
	isInterior := header[0] == indexInterior || header[0] == tableInterior
	if isInterior {
		offsets += pointerSize
	} else if header[0] != indexLeaf && header[0] != tableLeaf {
		return nil, ErrMalformed
	}
	end := offsets + 2*int(be.Uint16(header[atCells:]))
	content := int(be.Uint16(header[atContent:])-1) + 1 // 0 stands for 65,536
	if end > content || content > f.usable {
		return nil, ErrMalformed
	}
	f.keep(0, end)
	covered, ok := f.keepFreeBlocks(int(be.Uint16(header[atFreeBlock:])), content)
	for i := offsets; i < end && ok; i += 2 {
		var c cell
		at := int(be.Uint16(f.page[i:]))
		if c, ok = f.cellAt(at, header[0]); !ok || at < content {
			return nil, ErrMalformed
		}
		f.keep(at, c.size)
		covered += c.size
		if isInterior {
			references = append(references, reference{page: c.child, role: p.role})
		}
		if c.overflow.rest > 0 {
			references = append(references, c.overflow)
		}
		if p.kind == schemaTree && !isInterior {
			root, err := f.rootIn(c)
			if err != nil {
				return nil, err
			} else if root != 0 {
				references = append(references, reference{page: root, role: role{kind: tree}})
			}
		}
	}
	if !ok || content+covered+int(header[atFragments]) != f.usable {
		return nil, ErrMalformed
	}
	if isInterior {
		references = append(references, reference{page: be.Uint32(header[atLastChild:]), role: p.role})
	}
	return references, nil
}

// keepFreeBlocks returns their total size. Each begins with the offset of the next one, and its own size.
func (f *file) keepFreeBlocks(at, least int) (total int, ok bool) {
	const head = 4
	for ; at != 0; at = int(be.Uint16(f.page[at:])) {
		if at < least || at+head > f.usable {
			return 0, false
		}
		f.keep(at, head)
		size := int(be.Uint16(f.page[at+2:]))
		total += size
		least = at + max(head, size)
	}
	return total, true
}

type cell struct {
	size  int
	child uint32
	// local is the part of the payload that lies in the page. The overflow has the rest, which may be nothing.
	local    []byte
	overflow reference
}

func (f *file) cellAt(at int, pageType byte) (c cell, ok bool) {
	const leastSize = 4
	if at+leastSize > f.usable {
		return c, false
	}
	b := f.page[at:f.usable]
	var payload uint64
	if pageType == indexInterior || pageType == tableInterior {
		c.child, c.size = be.Uint32(b), pointerSize
	}
	if pageType != tableInterior {
		payload, c.size = varint(b, c.size)
	}
	if hasRowID := pageType == tableInterior || pageType == tableLeaf; hasRowID {
		_, c.size = varint(b, c.size)
	}
	if payload > math.MaxInt32 {
		return c, false
	}
	start, local := c.size, f.localSize(int(payload), pageType)
	c.size += local
	c.overflow.role = role{kind: overflow, rest: uint32(int(payload) - local)}
	if c.overflow.rest > 0 {
		c.size += pointerSize
	}
	if c.size = max(c.size, leastSize); c.size > len(b) {
		return c, false
	}
	c.local = b[start : start+local]
	if c.overflow.rest > 0 {
		c.overflow.page = be.Uint32(b[start+local:])
	}
	return c, true
}

// localSize has the formulas of the file format.
func (f *file) localSize(payload int, pageType byte) int {
	least, most := (f.usable-12)*32/255-23, (f.usable-12)*64/255-23
	if pageType == tableLeaf {
		most = f.usable - 35
	}
	if payload <= most {
		return payload
	}
	if fillsPages := least + (payload-least)%(f.usable-pointerSize); fillsPages <= most {
		return fillsPages
	}
	return least
}

// varint returns the number at an offset, and the next offset. That is beyond len(b) if the number is incomplete.
func varint(b []byte, at int) (n uint64, next int) {
	const longest = 9
	for i := at; i < len(b); i++ {
		if i == at+longest-1 {
			return n<<8 | uint64(b[i]), i + 1
		}
		n = n<<7 | uint64(b[i]&0x7f)
		if b[i] < 0x80 {
			return n, i + 1
		}
	}
	return 0, len(b) + 1
}

// rootIn returns the column rootpage of a row of sqlite_schema. Three texts come before it.
func (f *file) rootIn(c cell) (uint32, error) {
	const null, longestInteger, zero, firstText = 0, 4, 8, 12 // the serial types of a record
	record, err := f.payloadOf(c)
	if err != nil {
		return 0, err
	}
	value, at := varint(record, 0)
	var serial uint64
	for range 3 {
		if serial, at = varint(record, at); serial < firstText || value > uint64(len(record)) {
			return 0, ErrMalformed
		}
		value += (serial - firstText) / 2
	}
	serial, at = varint(record, at)
	switch {
	case at > len(record):
		return 0, ErrMalformed
	case serial == null || serial == zero:
		return 0, nil
	case serial > longestInteger || value+serial > uint64(len(record)):
		return 0, ErrMalformed
	}
	var root uint32
	for _, b := range record[value : value+serial] {
		root = root<<8 | uint32(b)
	}
	return root, nil
}

func (f *file) payloadOf(c cell) ([]byte, error) {
	if c.overflow.rest == 0 {
		return c.local, nil
	} else if int64(c.overflow.rest) > f.size {
		return nil, ErrMalformed
	}
	payload, page := bytes.Clone(c.local), make([]byte, f.usable)
	for next, rest := c.overflow.page, int(c.overflow.rest); rest > 0; next = be.Uint32(page) {
		if err := f.load(next, page); err != nil {
			return nil, err
		}
		here := min(rest, f.usable-pointerSize)
		payload = append(payload, page[pointerSize:][:here]...)
		rest -= here
	}
	return payload, nil
}
