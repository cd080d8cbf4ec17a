package replica

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/raft/raft/raftpb"
)

// A frame is a message from one host to another, usually for one group. On the wire, it consists of
// the length of the rest (a varint), the kind, the number of the group (a varint), and then a Raft
// message, numbers or other data, depending on the kind.
type frame struct {
	from    uint64
	group   uint64
	to      *group // set by engine.deliver; nil if the receiving host does not run the group
	kind    frameKind
	message *raftpb.Message // for frameMessage, frameSpare and frameRest
	numbers numbers         // for kinds that have neither a message nor data
	data    []byte          // for frameIntroduction and frameWelcome
}

// A lane is one of the two connections on which a host sends frames to another host. With a single
// connection, heartbeats would wait behind large commands, and a follower could time out and
// campaign. Frames arrive in order only within a lane.
type lane uint8

const (
	// laneControl is for small messages that may overtake those of the other lane.
	laneControl lane = iota
	// laneBulk is for commands, and for a frameFence, which must not overtake them.
	laneBulk
	lanes
)

// route is one lane to a host or from a host.
type route struct {
	host uint64
	lane lane
}

func compareRoutes(a, b route) int {
	return cmp.Or(cmp.Compare(a.host, b.host), cmp.Compare(a.lane, b.lane))
}

func laneOf(m *raftpb.Message) lane {
	if m.Type == raftpb.MsgApp || m.Type == raftpb.MsgProp {
		return laneBulk
	}
	return laneControl
}

// numbers are the content of a frame that holds neither a message nor data. Unused ones are 0.
type numbers [3]uint64

func oneIf(b bool) uint64 {
	if b {
		return 1
	}
	return 0
}

// frameKind is the kind of a frame. During an upgrade, hosts of several versions send each other
// frames, so the meaning of a number must not change.
type frameKind byte

const (
	frameMessage frameKind = iota + 1
	// frameFence asks the leader for its last log index. Numbers: the term, an id of the request.
	frameFence
	// frameFenced answers a frameFence. Numbers: the term, the id of the request, the last index.
	frameFenced
	// frameFetching: the sender is still receiving a snapshot. Numbers: the snapshot's index.
	frameFetching
	// frameFetchFailed: the sender could not receive a snapshot. Numbers: the snapshot's index, and
	// 1 if the file is damaged or missing.
	frameFetchFailed
	// frameDropped: the leader refused a proposal. Numbers: the proposal's number, the refusal.
	frameDropped
	// frameRemoved: the receiver was removed from the cluster.
	frameRemoved
	_ // reserved: earlier versions send this kind when their disk is full or has room again
	// frameIntroduction asks for a frameWelcome. A new member sends it to be admitted
	// (admission.go). Other members send it to check an unknown member (foreign.go). The data are
	// the directory id of the sender's host.
	frameIntroduction
	// frameWelcome answers a frameIntroduction. The data are a welcome, as JSON.
	frameWelcome
	// frameAlive is a sign of life of a host, and belongs to no group. Numbers: how many groups the
	// host leads, its microseconds per log write, and the bits aliveShares and aliveFull.
	frameAlive
	// frameRest asks the receiver to rest. Its MsgApp says that the whole log is committed.
	frameRest
	// frameWake asks a resting member to wake: the sender has work, lacks entries, or has ended.
	// Numbers: 1 if the sender has ended.
	frameWake
	// frameSpare is a frameMessage whose entries may be synced later: see spare.go.
	frameSpare
	lastFrameKind = frameSpare
)

// maxFrame is the largest frame in bytes that a host accepts.
const maxFrame = 1 << 30

var errFrame = errors.New("replica: malformed frame")

func appendMessage(b []byte, group uint64, kind frameKind, m *raftpb.Message) ([]byte, error) {
	size := 1 + uvarintLen(group) + raftpb.MessageSize(m)
	b = binary.AppendUvarint(b, uint64(size))
	b = append(b, byte(kind))
	b = binary.AppendUvarint(b, group)
	return raftpb.AppendMessage(b, m)
}

func appendNumbers(b []byte, group uint64, kind frameKind, n numbers) []byte {
	size := 1 + uvarintLen(group)
	for _, v := range n {
		size += uvarintLen(v)
	}
	b = binary.AppendUvarint(b, uint64(size))
	b = append(b, byte(kind))
	b = binary.AppendUvarint(b, group)
	for _, v := range n {
		b = binary.AppendUvarint(b, v)
	}
	return b
}

func appendData(b []byte, group uint64, kind frameKind, data []byte) []byte {
	b = binary.AppendUvarint(b, uint64(1+uvarintLen(group)+len(data)))
	b = binary.AppendUvarint(append(b, byte(kind)), group)
	return append(b, data...)
}

func uvarintLen(v uint64) int {
	n := 1
	for ; v >= 0x80; v >>= 7 {
		n++
	}
	return n
}

// messages allocates messages in blocks, which saves allocations.
type messages []raftpb.Message

// A message of at least largeMessage bytes is allocated alone, not in a block. In a block, its
// entries would stay in memory as long as any other message of the block is in use.
const largeMessage = 4 << 10

func (ms *messages) next(size int) *raftpb.Message {
	if size >= largeMessage {
		return &raftpb.Message{}
	}
	if len(*ms) == 0 {
		*ms = make(messages, 16)
	}
	m := &(*ms)[0]
	*ms = (*ms)[1:]
	return m
}

// decodeFrame decodes one frame; b must not include the length prefix. The result shares no memory
// with b.
func decodeFrame(b []byte, from uint64, ms *messages) (frame, error) {
	f := frame{from: from}
	if len(b) == 0 {
		return f, fmt.Errorf("%w: it is empty", errFrame)
	}
	f.kind = frameKind(b[0])
	group, n := binary.Uvarint(b[1:])
	if n <= 0 {
		return f, fmt.Errorf("%w: no group number", errFrame)
	}
	f.group, b = group, b[1+n:]
	switch {
	case f.kind == frameMessage || f.kind == frameSpare || f.kind == frameRest:
		f.message = ms.next(len(b))
		if err := raftpb.UnmarshalMessage(b, f.message); err != nil {
			return f, fmt.Errorf("%w: %w", errFrame, err)
		}
		return f, nil
	case f.kind == frameIntroduction || f.kind == frameWelcome:
		f.data = bytes.Clone(b)
		return f, nil
	case f.kind == 0 || f.kind > lastFrameKind:
		return f, fmt.Errorf("%w: unknown kind %d", errFrame, f.kind)
	}
	for i := range f.numbers {
		v, n := binary.Uvarint(b)
		if n <= 0 {
			return f, fmt.Errorf("%w: kind %d has too few numbers", errFrame, f.kind)
		}
		f.numbers[i], b = v, b[n:]
	}
	if len(b) > 0 {
		return f, fmt.Errorf("%w: kind %d has %d bytes too many", errFrame, f.kind, len(b))
	}
	return f, nil
}

// The buffer for a large frame grows by growFrame bytes at a time, as the data arrive. So a frame
// that claims a wrong length cannot make the host allocate much memory.
const growFrame = 1 << 20

func readFrame(r *bufio.Reader, from uint64, ms *messages) (frame, error) {
	size, err := binary.ReadUvarint(r)
	switch {
	case err != nil:
		return frame{}, err
	case size > maxFrame:
		return frame{}, fmt.Errorf("%w: %d bytes", errFrame, size)
	case size <= uint64(r.Size()):
		b, err := r.Peek(int(size))
		if err != nil {
			return frame{}, err
		}
		f, err := decodeFrame(b, from, ms)
		if err != nil {
			return f, err
		}
		_, err = r.Discard(len(b))
		return f, err
	}
	var b []byte
	for left := int(size); left > 0; {
		piece := min(left, growFrame)
		b = append(b, make([]byte, piece)...)
		if _, err := io.ReadFull(r, b[len(b)-piece:]); err != nil {
			return frame{}, err
		}
		left -= piece
	}
	return decodeFrame(b, from, ms)
}

// frameBuffered reports whether the next frame has arrived completely.
func frameBuffered(r *bufio.Reader) bool {
	b, err := r.Peek(min(r.Buffered(), binary.MaxVarintLen64))
	size, n := binary.Uvarint(b)
	return err == nil && n > 0 && size <= uint64(r.Buffered()-n)
}

// wholeFrames cuts b to at most `size` bytes, without splitting a frame.
func wholeFrames(b []byte, size int) []byte {
	end := 0
	for end < len(b) {
		length, n := binary.Uvarint(b[end:])
		next := end + n + int(length)
		if next > size {
			break
		}
		end = next
	}
	return b[:end]
}

// Each command in the log begins with a tag. The tag holds the id of the member that proposed the
// command, and a number that this member uses for no other command in the log.
type tag struct{ origin, seq uint64 }

const tagSize = 16

func (t tag) put(b []byte) {
	binary.LittleEndian.PutUint64(b, t.origin)
	binary.LittleEndian.PutUint64(b[8:], t.seq)
}

// readTag returns the tag at the beginning of data. If data are too short, the result is zero.
func readTag(data []byte) tag {
	if len(data) < tagSize {
		return tag{}
	}
	return tag{origin: binary.LittleEndian.Uint64(data), seq: binary.LittleEndian.Uint64(data[8:])}
}
