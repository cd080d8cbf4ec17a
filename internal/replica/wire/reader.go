package wire

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"slices"
	"sync"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/raft/raft/raftpb"
)

// messages allocates messages in blocks, which saves allocations. The blocks begin small, for readers of few frames.
type messages struct {
	free      []raftpb.Message
	blockSize int
}

const maxMessageBlock = 16

// A message of at least largeMessage bytes is allocated alone, not in a block. In a block, its
// entries would stay in memory as long as any other message of the block is in use.
const largeMessage = 4 << 10

func (ms *messages) next(size int) *raftpb.Message {
	if size >= largeMessage {
		return &raftpb.Message{}
	}
	if len(ms.free) == 0 {
		ms.blockSize = min(ms.blockSize+1, maxMessageBlock)
		ms.free = make([]raftpb.Message, ms.blockSize)
	}
	m := &ms.free[0]
	ms.free = ms.free[1:]
	return m
}

// decodeHead decodes the beginning of a frame, after its length, and returns the rest. For an unknown
// kind, it leaves f.kind at 0.
func (f *Frame) decodeHead(b []byte) (content []byte, err error) {
	if len(b) == 0 {
		return nil, fmt.Errorf("%w: the frame is empty", errFrame)
	}
	kind := Kind(b[0] &^ withCluster)
	if kind == 0 || kind > LastFrameKind {
		return nil, nil
	}
	group, n := binary.Uvarint(b[1:])
	if n <= 0 {
		return nil, fmt.Errorf("%w: the frame header has no group number", errFrame)
	}
	f.Kind = kind
	f.Group = group
	content = b[1+n:]
	if b[0]&withCluster == 0 {
		return content, nil
	}
	if len(content) < 8 {
		return nil, fmt.Errorf("%w: the frame header has no cluster id", errFrame)
	}
	f.Cluster = ClusterID(binary.LittleEndian.Uint64(content))
	return content[8:], nil
}

// decodeContent decodes what follows the head. The frame shares no memory with b.
func (f *Frame) decodeContent(b []byte, ms *messages) error {
	switch {
	case f.Kind.hasMessage():
		const minFieldSize, mostOtherFields = 2, 32
		if len(b) > minFieldSize*maxEntries && countFields(b) > maxEntries+mostOtherFields {
			return fmt.Errorf("%w: the message has more than %d entries", errFrame, maxEntries)
		}
		f.Message = ms.next(len(b))
		if err := raftpb.UnmarshalMessage(b, f.Message); err != nil {
			return fmt.Errorf("%w: %w", errFrame, err)
		}
	case f.Kind.hasData():
		f.Data = bytes.Clone(b)
	default:
		for i := range f.Numbers {
			v, n := binary.Uvarint(b)
			if n <= 0 {
				return fmt.Errorf("%w: a frame of kind %d has too few numeric fields", errFrame, f.Kind)
			}
			f.Numbers[i], b = v, b[n:]
		}
	}
	return nil
}

func (k Kind) hasData() bool {
	return k == FrameIntroduction || k == FrameWelcome || k == FrameStatus || k == FrameReport || k == FramePadding
}

// countFields returns the number of fields in a protobuf message, up to the first malformed one.
func countFields(b []byte) (count int) {
	for ; len(b) > 0; count++ {
		_, _, n := protowire.ConsumeField(b)
		if n < 0 {
			break
		}
		b = b[n:]
	}
	return count
}

// Reader reads the frames of one connection.
type Reader struct {
	r    *bufio.Reader
	self uint64
	from *Remote
	// dirOf returns the stored directory id of a host, or "". known is set once it is that of the sender.
	dirOf    func(host uint64) string
	known    bool
	messages messages
}

// NewReader returns a reader for the frames that a host sends to the host `self`. dirOf returns the
// stored directory id of a host, or "".
func NewReader(r *bufio.Reader, self uint64, from *Remote, dirOf func(host uint64) string) *Reader {
	return &Reader{r: r, self: self, from: from, dirOf: dirOf}
}

// Next reads a frame. The result has the kind 0 if the frame was skipped. The messages of a host that
// is not known are skipped, too, but the result says for which group they were.
func (c *Reader) Next() (Frame, error) {
	size, err := binary.ReadUvarint(c.r)
	if err != nil {
		return Frame{}, err
	}
	if size > maxFrame {
		return Frame{}, fmt.Errorf("%w: %d bytes exceed the maximum frame size", errFrame, size)
	}
	if !c.known {
		dir := c.dirOf(c.from.ID)
		c.known = dir == c.from.DirID
		if !c.known && dir != "" {
			return Frame{}, ErrOtherDir
		}
	}
	f := Frame{From: c.from.ID, Remote: c.from, Known: c.known}
	head, err := c.r.Peek(min(int(size), maxFrameHead))
	if err != nil {
		return f, err
	}
	rest, err := f.decodeHead(head)
	switch {
	case err != nil:
		return f, err
	case f.Kind == 0 || f.Kind.hasMessage() && !f.Known:
		_, err := c.r.Discard(int(size))
		return f, err
	case !f.Kind.hasMessage() && size > maxSmallFrame:
		return f, fmt.Errorf("%w: a frame of kind %d has %d bytes, more than that kind allows", errFrame, f.Kind, size)
	}
	err = c.content(&f, int(size), len(head)-len(rest))
	// m.From must be the connected host, except in a MsgTransferLeader, where it is the target.
	if m := f.Message; err == nil && m != nil && (m.From != f.From && m.Type != raftpb.MsgTransferLeader || m.To != c.self) {
		err = fmt.Errorf("%w: a message from member %d to member %d arrived on a connection between a different "+
			"pair of members", errFrame, m.From, m.To)
	}
	return f, err
}

// largeFrames holds buffers for frames that do not fit into that of their connection.
var largeFrames = sync.Pool{New: func() any { return new([]byte) }}

// content reads a frame of this size, and decodes what follows its head.
func (c *Reader) content(f *Frame, size, head int) error {
	if size > c.r.Size() {
		kept := largeFrames.Get().(*[]byte)
		defer largeFrames.Put(kept)
		*kept = slices.Grow((*kept)[:0], size)
		b := (*kept)[:size]
		if _, err := io.ReadFull(c.r, b); err != nil {
			return err
		}
		return f.decodeContent(b[head:], &c.messages)
	}
	b, err := c.r.Peek(size)
	if err == nil {
		err = f.decodeContent(b[head:], &c.messages)
	}
	if err == nil {
		_, err = c.r.Discard(size)
	}
	return err
}

// FrameBuffered reports whether the next frame has arrived completely.
func FrameBuffered(r *bufio.Reader) bool {
	b, err := r.Peek(min(r.Buffered(), binary.MaxVarintLen64))
	size, n := binary.Uvarint(b)
	return err == nil && n > 0 && size <= uint64(r.Buffered()-n)
}
