package replica

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/raft/raft/raftpb"
)

// A frame is a message from one host to another, usually for one group. On the wire, it consists of:
//   - the length of the rest (a varint);
//   - the kind, and the number of the group (a varint);
//   - the id of the cluster (8 bytes, little-endian), if the kind has the bit withCluster;
//   - a Raft message, numbers or other data, depending on the kind.
//
// Later versions may add kinds and numbers. This version skips them.
type frame struct {
	from   uint64
	remote *remote // the sender, as its greeting describes it
	target
	to   *group // set by engine.deliver; nil if the receiving host does not run the group
	kind frameKind
	// known: the sender has the directory id that this host has stored for it.
	known bool
	// message is set for frameMessage, frameSpare and frameRest, but only if the sender is known.
	message *raftpb.Message
	numbers numbers // for kinds that have neither a message nor data
	data    []byte  // for frameIntroduction and frameWelcome
}

// target says which group a frame is for. cluster is 0 if the sender has no id for the group.
type target struct {
	group   uint64
	cluster clusterID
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
	// (admission.go). Other members send it to check a host (belonging.go). The data are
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
	// frameAskApplied asks a new member for a frameApplied (promotion.go). Numbers: a log index.
	frameAskApplied
	// frameApplied: the sender's state machine has applied the log up to the index that was asked for.
	frameApplied
	lastFrameKind = frameApplied

	withCluster = 0x80
)

func (k frameKind) hasMessage() bool { return k == frameMessage || k == frameSpare || k == frameRest }

const (
	// maxFrame is the largest frame in bytes that a host accepts. A message holds one large command,
	// or entries of at most 1 MiB together.
	maxFrame = maxCommand + 64<<10
	// maxSmallFrame limits frames without a Raft message. A welcome with a thousand members fits.
	maxSmallFrame = receiveBuffer
	// maxEntries limits the entries of a message, which need far more memory than bytes on the wire.
	// With its term and index, an entry has at least 4 bytes.
	maxEntries = 1 << 20 / 4
	// maxFrameHead is the largest size of kind, group number and cluster id.
	maxFrameHead = 1 + binary.MaxVarintLen64 + 8
)

var (
	errFrame    = errors.New("replica: malformed frame")
	errOtherDir = errors.New("replica: the sender's id belongs to another directory")
)

// appendHead begins a frame whose content has the given size.
func appendHead(b []byte, to target, kind frameKind, content int) []byte {
	if to.cluster == 0 {
		b = binary.AppendUvarint(b, uint64(1+uvarintLen(to.group)+content))
		return binary.AppendUvarint(append(b, byte(kind)), to.group)
	}
	b = binary.AppendUvarint(b, uint64(1+uvarintLen(to.group)+8+content))
	b = binary.AppendUvarint(append(b, byte(kind)|withCluster), to.group)
	return binary.LittleEndian.AppendUint64(b, uint64(to.cluster))
}

func appendMessage(b []byte, to target, kind frameKind, m *raftpb.Message) ([]byte, error) {
	return raftpb.AppendMessage(appendHead(b, to, kind, raftpb.MessageSize(m)), m)
}

func appendNumbers(b []byte, to target, kind frameKind, n numbers) []byte {
	b = appendHead(b, to, kind, uvarintLen(n[0])+uvarintLen(n[1])+uvarintLen(n[2]))
	for _, v := range n {
		b = binary.AppendUvarint(b, v)
	}
	return b
}

func appendData(b []byte, to target, kind frameKind, data []byte) []byte {
	return append(appendHead(b, to, kind, len(data)), data...)
}

// plainFrames rewrites frames in place for a host without features, which would close the connection
// at a cluster id or at a later kind.
func plainFrames(b []byte) []byte {
	plain := b[:0]
	for len(b) > 0 {
		size, n := binary.Uvarint(b)
		var f frame
		content, _ := f.decodeHead(b[n : n+int(size)]) // this host has encoded the frame
		if b = b[n+int(size):]; f.kind != 0 && f.kind <= frameSpare {
			plain = appendData(plain, target{group: f.group}, f.kind, content)
		}
	}
	return plain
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

// decodeHead decodes the beginning of a frame, after its length, and returns the rest. For an unknown
// kind, it leaves f.kind at 0.
func (f *frame) decodeHead(b []byte) (content []byte, err error) {
	if len(b) == 0 {
		return nil, fmt.Errorf("%w: it is empty", errFrame)
	}
	kind := frameKind(b[0] &^ withCluster)
	if kind == 0 || kind > lastFrameKind {
		return nil, nil
	}
	group, n := binary.Uvarint(b[1:])
	if n <= 0 {
		return nil, fmt.Errorf("%w: no group number", errFrame)
	}
	f.kind, f.group, content = kind, group, b[1+n:]
	if b[0]&withCluster == 0 {
		return content, nil
	}
	if len(content) < 8 {
		return nil, fmt.Errorf("%w: no cluster id", errFrame)
	}
	f.cluster = clusterID(binary.LittleEndian.Uint64(content))
	return content[8:], nil
}

// decodeContent decodes what follows the head. The frame shares no memory with b.
func (f *frame) decodeContent(b []byte, ms *messages) error {
	switch {
	case f.kind.hasMessage():
		if len(b) > 2*maxEntries && countFields(b) > maxEntries+32 {
			return fmt.Errorf("%w: more than %d entries", errFrame, maxEntries)
		}
		f.message = ms.next(len(b))
		if err := raftpb.UnmarshalMessage(b, f.message); err != nil {
			return fmt.Errorf("%w: %w", errFrame, err)
		}
	case f.kind == frameIntroduction || f.kind == frameWelcome:
		f.data = bytes.Clone(b)
	default:
		for i := range f.numbers {
			v, n := binary.Uvarint(b)
			if n <= 0 {
				return fmt.Errorf("%w: kind %d has too few numbers", errFrame, f.kind)
			}
			f.numbers[i], b = v, b[n:]
		}
	}
	return nil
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

// frameReader reads the frames of one connection.
type frameReader struct {
	r    *bufio.Reader
	self uint64
	from *remote
	// dirOf returns the stored directory id of a host, or "". known is set once it is that of the sender.
	dirOf    func(host uint64) string
	known    bool
	messages messages
}

// next reads a frame. The result has the kind 0 if the frame was skipped. The messages of a host that
// is not known are skipped, too, but the result says for which group they were.
func (c *frameReader) next() (frame, error) {
	size, err := binary.ReadUvarint(c.r)
	if err != nil {
		return frame{}, err
	}
	if size > maxFrame {
		return frame{}, fmt.Errorf("%w: %d bytes", errFrame, size)
	}
	if !c.known {
		dir := c.dirOf(c.from.id)
		if c.known = dir == c.from.dirID; !c.known && dir != "" {
			return frame{}, errOtherDir
		}
	}
	f := frame{from: c.from.id, remote: c.from, known: c.known}
	head, err := c.r.Peek(min(int(size), maxFrameHead))
	if err != nil {
		return f, err
	}
	rest, err := f.decodeHead(head)
	switch {
	case err != nil:
		return f, err
	case f.kind == 0 || f.kind.hasMessage() && !f.known:
		_, err := c.r.Discard(int(size))
		return f, err
	case !f.kind.hasMessage() && size > maxSmallFrame:
		return f, fmt.Errorf("%w: kind %d has %d bytes", errFrame, f.kind, size)
	}
	err = c.content(&f, int(size), len(head)-len(rest))
	// m.From must be the connected host, except in a MsgTransferLeader, where it is the target.
	if m := f.message; err == nil && m != nil && (m.From != f.from && m.Type != raftpb.MsgTransferLeader || m.To != c.self) {
		err = fmt.Errorf("%w: a message from %d to %d", errFrame, m.From, m.To)
	}
	return f, err
}

// content reads a frame of this size, and decodes what follows its head.
func (c *frameReader) content(f *frame, size, head int) error {
	if size > c.r.Size() {
		b := make([]byte, size)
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
