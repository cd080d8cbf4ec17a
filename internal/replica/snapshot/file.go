package snapshot

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/membership"
	"github.com/raft/raft/raftpb"
)

// A snapshot file consists of snapshotMagic, followed by blocks with this content:
//   - a snapshotHeader as JSON, in one block, or in several if it is large;
//   - the state that the state machine has written, in any number of blocks;
//   - one empty block, which marks the end of the file.
//
// Each block consists of the length of its data, a checksum, and the data. Length and checksum have
// 4 bytes each, little-endian. The checksum covers the data of this block and of all blocks before
// it. So the checksum does not match if blocks of two files are mixed.

const (
	snapshotMagic = "rreplic1"
	snapshotBlock = 64 << 10
	blockHeader   = 8
	// maxHeader limits the bytes of the file's header. The addresses of 100,000 removed members fit.
	maxHeader = 16 << 20
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

type snapshotHeader struct {
	Group, Index, Term uint64
	// Source is a random name for this file. Two files may hold the same state in different bytes,
	// so a transfer must not continue with another file.
	Source string
	// Configuration is an encoded raftpb.ConfState.
	Configuration      []byte
	Addresses, Removed map[uint64]string
	Candidates         map[uint64]uint64
	Voteless           map[uint64]bool   `json:",omitempty"`
	Stays              map[uint64]uint64 `json:",omitempty"`
	Dirs               map[uint64]string `json:",omitempty"`
	// Stateless: the file holds no state, because the state machine has it on disk.
	Stateless bool
	// Cluster, Taken and Diverged are set only in a backup (backup.go).
	Cluster  string    `json:",omitempty"`
	Taken    time.Time `json:",omitzero"`
	Diverged bool      `json:",omitempty"`
}

func (h *snapshotHeader) info(size int64) (*base.SnapshotInfo, error) {
	conf := &raftpb.ConfState{}
	if err := proto.Unmarshal(h.Configuration, conf); err != nil {
		return nil, fmt.Errorf("%w: cannot decode its membership configuration: %w", base.ErrSnapshotCorrupt, err)
	}
	members := &membership.Membership{
		Conf:       conf,
		Addresses:  h.Addresses,
		Removed:    h.Removed,
		Candidates: h.Candidates,
		Voteless:   h.Voteless,
		Stays:      h.Stays,
		Dirs:       h.Dirs,
	}
	return &base.SnapshotInfo{Index: h.Index, Term: h.Term, Members: members, Size: size, Stateless: h.Stateless}, nil
}

func newSnapshotHeader(group uint64, info *base.SnapshotInfo, source string) (*snapshotHeader, error) {
	conf, err := proto.Marshal(info.Members.Conf)
	if err != nil {
		return nil, fmt.Errorf("replica: encoding the configuration of a snapshot: %w", err)
	}
	return &snapshotHeader{
		Group: group, Index: info.Index, Term: info.Term, Source: source,
		Configuration: conf, Addresses: info.Members.Addresses, Removed: info.Members.Removed, Stays: info.Members.Stays,
		Candidates: info.Members.Candidates, Voteless: info.Members.Voteless, Dirs: info.Members.Dirs, Stateless: info.Stateless,
	}, nil
}

// snapshotWriter writes a snapshot file. The state machine's state is passed to its method Write.
type snapshotWriter struct {
	w    io.Writer
	buf  []byte // the current block: room for its header, followed by its data
	crc  uint32
	size int64
	err  error
}

func newSnapshotWriter(w io.Writer, magic string, header *snapshotHeader) (*snapshotWriter, error) {
	data, err := json.Marshal(header)
	if err != nil {
		return nil, fmt.Errorf("replica: encoding the header of a snapshot: %w", err)
	}
	if len(data) > maxHeader {
		return nil, fmt.Errorf("replica: the snapshot header has %d bytes, more than the limit of %d", len(data), maxHeader)
	}
	s := &snapshotWriter{w: w, buf: make([]byte, blockHeader, blockHeader+snapshotBlock)}
	s.write([]byte(magic))
	for piece := range slices.Chunk(data, snapshotBlock) {
		s.buf = append(s.buf, piece...)
		s.flush()
	}
	return s, s.err
}

// Write implements io.Writer.
func (s *snapshotWriter) Write(p []byte) (n int, err error) {
	for len(p) > 0 && s.err == nil {
		if len(s.buf) == cap(s.buf) {
			s.flush()
		}
		k := copy(s.buf[len(s.buf):cap(s.buf)], p)
		s.buf = s.buf[:len(s.buf)+k]
		p, n = p[k:], n+k
	}
	return n, s.err
}

// flush writes the buffered data as a block.
func (s *snapshotWriter) flush() {
	data := s.buf[blockHeader:]
	s.crc = crc32.Update(s.crc, castagnoli, data)
	binary.LittleEndian.PutUint32(s.buf, uint32(len(data)))
	binary.LittleEndian.PutUint32(s.buf[4:], s.crc)
	s.write(s.buf)
	s.buf = s.buf[:blockHeader]
}

func (s *snapshotWriter) write(b []byte) {
	if s.err == nil {
		var n int
		n, s.err = s.w.Write(b)
		s.size += int64(n)
	}
}

// finish writes the rest of the state, and the empty block at the end.
func (s *snapshotWriter) finish() error {
	if len(s.buf) > blockHeader {
		s.flush()
	}
	s.flush()
	return s.err
}

// snapshotReader reads the state from a snapshot file. It returns only data whose checksum it
// has checked, and returns io.EOF only at the end of a complete file.
type snapshotReader struct {
	r      io.Reader
	damage error // the errors for a damaged input match it
	header snapshotHeader
	data   []byte // the unread rest of the block
	buf    []byte
	crc    uint32
	err    error
}

func newSnapshotReader(r io.Reader) (*snapshotReader, error) {
	return newReader(r, snapshotMagic, base.ErrSnapshotCorrupt)
}

// newReader reads the header of a snapshot file or of a backup.
func newReader(r io.Reader, wantedMagic string, damage error) (*snapshotReader, error) {
	s := &snapshotReader{r: r, damage: damage, buf: make([]byte, blockHeader+snapshotBlock)}
	magic := s.buf[:len(wantedMagic)]
	if _, err := io.ReadFull(r, magic); err != nil {
		return nil, s.damaged(err)
	}
	if string(magic) != wantedMagic {
		return nil, fmt.Errorf("%w: the file does not begin with %q", s.damage, wantedMagic)
	}
	var header []byte
	for more := true; more; more = len(s.data) == snapshotBlock && len(header) < maxHeader && !json.Valid(header) {
		if err := s.next(); err != nil {
			return nil, s.damaged(err)
		}
		header = append(header, s.data...)
	}
	if err := json.Unmarshal(header, &s.header); err != nil {
		return nil, fmt.Errorf("%w: cannot decode the file header: %w", s.damage, err)
	}
	s.data = nil
	return s, nil
}

// damaged turns an end-of-file error into s.damage. It returns other errors unchanged.
func (s *snapshotReader) damaged(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return fmt.Errorf("%w: the file is truncated", s.damage)
	}
	return err
}

// next reads the next block. It returns io.EOF after the last one.
func (s *snapshotReader) next() error {
	head := s.buf[:blockHeader]
	if _, err := io.ReadFull(s.r, head); err != nil {
		return s.damaged(err)
	}
	size := binary.LittleEndian.Uint32(head)
	crc := binary.LittleEndian.Uint32(head[4:])
	if size > snapshotBlock {
		return fmt.Errorf("%w: a block exceeds the maximum block size", s.damage) // that size may be bytes of the state
	}
	data := s.buf[blockHeader : blockHeader+size]
	if _, err := io.ReadFull(s.r, data); err != nil {
		return s.damaged(err)
	}
	s.crc = crc32.Update(s.crc, castagnoli, data)
	if s.crc != crc {
		return fmt.Errorf("%w: checksum mismatch", s.damage)
	}
	if size == 0 {
		return io.EOF
	}
	s.data = data
	return nil
}

// Read implements io.Reader.
func (s *snapshotReader) Read(p []byte) (int, error) {
	if len(s.data) == 0 && s.err == nil {
		s.err = s.next()
	}
	if len(s.data) == 0 {
		return 0, s.err
	}
	n := copy(p, s.data)
	s.data = s.data[n:]
	return n, nil
}
