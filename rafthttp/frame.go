package rafthttp

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/raft/raft/raftpb"
)

const (
	// pieceBytes is the number of bytes of a frame that are read at a time.
	pieceBytes = 64 << 10
	// keepBytes limits the buffer that a stream keeps after a large frame.
	keepBytes = 4 << 20
)

// A frame is the length of its payload as a varint, then the payload, as in package protodelim. A
// frame without payload is a ping. An encoded message is never empty, as it names its receiver.

// appendFrame appends m as a frame, or returns an error if a peer with this limit would refuse m.
func appendFrame(b []byte, m *raftpb.Message, limit int) ([]byte, error) {
	size := raftpb.MessageSize(m)
	if size > limit {
		return b, fmt.Errorf("%w: a message of %d bytes is over the limit of %d (MaxFrameSize); "+
			"send smaller entries, or raise MaxFrameSize on all members", ErrTooLarge, size, limit)
	}
	if cost := messageCost(m, size); cost > costLimit(limit) {
		return b, fmt.Errorf("%w: a message of %d bytes would take %d bytes in memory when decoded, "+
			"over the limit of %d (4 times MaxFrameSize); "+
			"send smaller entries, or raise MaxFrameSize on all members", ErrTooLarge, size, cost, costLimit(limit))
	}
	out, err := raftpb.AppendMessage(binary.AppendUvarint(b, uint64(size)), m)
	if err != nil {
		return b, fmt.Errorf("rafthttp: a message that was passed to Send cannot be encoded, and was dropped: %w", err)
	}
	return out, nil
}

// appendPayload appends a frame to b: the length of the payload, then the payload.
func appendPayload(b, payload []byte) []byte {
	return append(binary.AppendUvarint(b, uint64(len(payload))), payload...)
}

// frameReader reads frames from a connection. Package protodelim would allocate memory for the
// whole announced length before the payload arrives. This reader allocates memory only as bytes
// arrive, and reuses its buffer.
type frameReader struct {
	br *bufio.Reader
	// max is the largest payload accepted.
	max int
	// unread is the number of bytes in br that belong to the payload returned last.
	// frameReader.next discards them.
	unread int
	large  []byte
}

func newFrameReader(r io.Reader, limit int) *frameReader {
	return &frameReader{br: bufio.NewReaderSize(r, min(limit, pieceBytes)), max: limit}
}

// next returns the payload of the next frame, or nil for a ping. The payload is valid until the
// next call. The error is one of these:
//   - io.EOF if the input ends between frames;
//   - io.ErrUnexpectedEOF if the input ends within a frame;
//   - a *RefusedError if the length of a frame is invalid or over the limit;
//   - an error of the connection.
func (f *frameReader) next() ([]byte, error) {
	if _, err := f.br.Discard(f.unread); err != nil {
		return nil, err
	}
	f.unread = 0
	if cap(f.large) > keepBytes {
		f.large = nil
	}
	size, err := f.length()
	if err != nil || size == 0 {
		return nil, err
	}
	if size > f.br.Size() {
		return f.readLarge(size)
	}
	payload, err := f.br.Peek(size)
	if err != nil {
		return nil, withinFrame(err)
	}
	f.unread = size
	return payload, nil
}

func (f *frameReader) length() (int, error) {
	size, err := f.uvarint()
	if err != nil {
		return 0, err
	}
	if size > uint64(f.max) {
		return 0, refusal(ReasonFrameTooLarge, "an incoming frame of %d bytes exceeds the limit of %d (MaxFrameSize)", size, f.max)
	}
	return int(size), nil
}

// uvarint reads a varint: at most ten bytes, with seven bits each.
func (f *frameReader) uvarint() (uint64, error) {
	var v uint64
	for i := range binary.MaxVarintLen64 {
		b, err := f.br.ReadByte()
		if err != nil {
			if i > 0 {
				err = withinFrame(err)
			}
			return 0, err
		}
		if i == binary.MaxVarintLen64-1 && b > 1 {
			break
		}
		v |= uint64(b&0x7f) << (7 * i)
		if b < 0x80 {
			return v, nil
		}
	}
	return 0, refusal(ReasonGarbage, "the frame's length prefix overflows 64 bits")
}

func (f *frameReader) readLarge(size int) ([]byte, error) {
	buf := f.large[:0]
	for len(buf) < size {
		n := min(size-len(buf), pieceBytes)
		buf = withRoom(buf, n, size)
		if _, err := io.ReadFull(f.br, buf[len(buf):len(buf)+n]); err != nil {
			return nil, withinFrame(err)
		}
		buf = buf[:len(buf)+n]
	}
	f.large = buf
	return buf, nil
}

// withRoom returns buf with room for n more bytes. To make room, it doubles the buffer, but not
// beyond size, which is the length that the peer has announced. If withRoom allocated size bytes at
// once, a peer could use up the memory by announcing large frames that it never sends.
func withRoom(buf []byte, n, size int) []byte {
	if cap(buf)-len(buf) >= n {
		return buf
	}
	grown := make([]byte, len(buf), min(size, max(2*cap(buf), len(buf)+n)))
	copy(grown, buf)
	return grown
}

func withinFrame(err error) error {
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}

// decodeMessage decodes a payload. The message shares no memory with the payload.
func decodeMessage(payload []byte, limit int) (*raftpb.Message, error) {
	cost, err := payloadCost(payload)
	if err != nil {
		return nil, refusal(ReasonGarbage, "%v", err)
	}
	if cost > costLimit(limit) {
		return nil, refusal(ReasonFrameTooLarge,
			"decoding a message of %d bytes would take %d bytes in memory, over the limit of %d (4 times MaxFrameSize)", len(payload), cost, costLimit(limit))
	}
	m := new(raftpb.Message)
	if err := raftpb.UnmarshalMessage(payload, m); err != nil {
		return nil, refusal(ReasonGarbage, "%v", err)
	}
	return m, nil
}

// An empty entry takes two bytes on the wire and a hundred in memory. So a message could need fifty
// times as much memory as its frame. costLimit limits this memory. The sender checks the limit
// before it sends a message, and the receiver before it decodes one.
const (
	entryCost  = 96 // the bytes for an Entry, its pointer, and spare capacity of the slice
	memberCost = 16 // the bytes for an id in a ConfState, and spare capacity
)

// costLimit returns how much memory a message may take if frames have this limit. It is an int64,
// because the result for the largest frames does not fit into 32 bits.
func costLimit(frameLimit int) int64 { return 4 * int64(frameLimit) }

// messageCost estimates how much memory a message takes. size is its encoded size.
func messageCost(m *raftpb.Message, size int) int64 {
	cs := m.GetSnapshot().GetMetadata().GetConfState()
	members := len(cs.GetVoters()) + len(cs.GetLearners()) + len(cs.GetVotersOutgoing()) + len(cs.GetLearnersNext())
	if cs.GetAutoLeave() {
		members++ // payloadCost counts AutoLeave as a member, and both results must agree
	}
	return int64(size) + entryCost*int64(len(m.GetEntries())) + memberCost*int64(members)
}

// payloadCost is like messageCost, but for an encoded message. It fails if b is malformed.
func payloadCost(b []byte) (int64, error) {
	cost := int64(len(b))
	err := eachField(b, func(num protowire.Number, value []byte) error {
		switch num {
		case 7: // entries
			cost += entryCost
		case 9: // the snapshot: its field 2 is the metadata, which has the ConfState in field 1
			members, err := nestedMembers(value, 2, 1)
			cost += memberCost * int64(members)
			return err
		}
		return nil
	})
	return cost, err
}

// nestedMembers counts the ids of members in an encoded ConfState. The field numbers in path lead
// from the message b to the ConfState. In a packed list of ids, each byte counts as one id. So the
// result may be too high, but never too low.
func nestedMembers(b []byte, path ...protowire.Number) (int, error) {
	members := 0
	err := eachField(b, func(num protowire.Number, value []byte) error {
		switch {
		case len(path) == 0:
			members += max(1, len(value))
		case num == path[0]:
			n, err := nestedMembers(value, path[1:]...)
			members += n
			return err
		}
		return nil
	})
	return members, err
}

// eachField calls visit with the number of each field of an encoded message. value is the content
// of a field of wire type BytesType, and nil for other fields.
func eachField(b []byte, visit func(num protowire.Number, value []byte) error) error {
	for len(b) > 0 {
		num, typ, n := protowire.ConsumeTag(b)
		if n < 0 {
			return protowire.ParseError(n)
		}
		b = b[n:]
		var value []byte
		if typ == protowire.BytesType {
			value, n = protowire.ConsumeBytes(b)
		} else {
			n = protowire.ConsumeFieldValue(num, typ, b)
		}
		if n < 0 {
			return protowire.ParseError(n)
		}
		if err := visit(num, value); err != nil {
			return err
		}
		b = b[n:]
	}
	return nil
}
