package rafthttp

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash"
	"io"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/raft/raft/raftpb"
)

// chunkBytes is the size of each part of a snapshot's body, except the last one. doc.go describes
// the whole format.
const chunkBytes = 64 << 10

// snapshotHeader holds what the sender sends before the body of a snapshot.
type snapshotHeader struct {
	msg     *raftpb.Message
	hasBody bool
	// size is the size of the body, -1 if it is not known.
	size int64
}

func (h snapshotHeader) announced() uint64 {
	switch {
	case !h.hasBody:
		return 0
	case h.size < 0:
		return 1
	default:
		return uint64(h.size) + 2
	}
}

func appendSnapshotHeader(b []byte, h snapshotHeader, limit int) ([]byte, error) {
	b, err := appendFrame(b, h.msg, limit)
	if err != nil {
		return b, err
	}
	return appendPayload(b, binary.AppendUvarint(nil, h.announced())), nil
}

// readSnapshotHeader reads the frames before the body, and adds them to the checksum.
func readSnapshotHeader(f *frameReader, sum hash.Hash) (snapshotHeader, error) {
	payload, err := f.next()
	if err != nil {
		return snapshotHeader{}, err
	}
	m, err := decodeMessage(payload, f.max)
	if err != nil {
		return snapshotHeader{}, err
	}
	sumFrame(sum, payload)
	if payload, err = f.next(); err != nil {
		return snapshotHeader{}, withinFrame(err)
	}
	announced, n := binary.Uvarint(payload)
	if n <= 0 || n != len(payload) || announced > 1<<63+1 {
		return snapshotHeader{}, refusal(ReasonGarbage, "the size of the snapshot's body is invalid")
	}
	sumFrame(sum, payload)
	h := snapshotHeader{msg: m, hasBody: announced > 0, size: int64(announced - 2)}
	switch announced {
	case 0:
		h.size = 0
	case 1:
		h.size = -1
	}
	return h, nil
}

func sumFrame(sum hash.Hash, payload []byte) {
	sum.Write(binary.AppendUvarint(nil, uint64(len(payload))))
	sum.Write(payload)
}

func snapshotTrailer(size int64, sum hash.Hash) []byte {
	return sum.Sum(binary.BigEndian.AppendUint64(nil, uint64(size)))
}

// snapshotBody reads the body of a snapshot. Read returns io.EOF only after checking the trailer.
type snapshotBody struct {
	f   *frameReader
	sum hash.Hash
	// announced is the size in the header, or -1 if unknown. limit is the largest size that is
	// accepted.
	announced, limit int64
	// size counts the bytes received so far. chunk is the part that Read has not returned yet.
	size  int64
	chunk []byte
	// sawShortChunk is set after a chunk of less than chunkBytes. Only the last chunk may be short.
	// Each chunk restarts the timeout, so without this rule, tiny chunks could drag out a transfer.
	sawShortChunk bool
	err           error
}

func newSnapshotBody(f *frameReader, h snapshotHeader, sum hash.Hash, limit int64) *snapshotBody {
	f.max = chunkBytes
	return &snapshotBody{f: f, sum: sum, announced: h.size, limit: limit}
}

// Read returns bytes of the current chunk. If that chunk is used up, Read first reads the next one.
func (b *snapshotBody) Read(p []byte) (int, error) {
	for len(b.chunk) == 0 && len(p) > 0 {
		if b.err == nil {
			b.chunk, b.err = b.nextChunk()
		}
		if b.err != nil {
			return 0, b.err
		}
	}
	n := copy(p, b.chunk)
	b.chunk = b.chunk[n:]
	return n, nil
}

func (b *snapshotBody) nextChunk() ([]byte, error) {
	chunk, err := b.f.next()
	switch {
	case err != nil:
		return nil, snapshotCut(b.size, err)
	case len(chunk) == 0:
		return nil, b.finish()
	case b.sawShortChunk:
		return nil, refusal(ReasonSnapshotCorrupt, "the snapshot's body continues after a partial chunk, which must be the last one")
	}
	b.sawShortChunk = len(chunk) < chunkBytes
	b.size += int64(len(chunk))
	switch {
	case b.size > b.limit:
		return nil, refusal(ReasonSnapshotTooLarge, "the snapshot's body is larger than the limit of %d bytes (MaxSnapshotSize)", b.limit)
	case b.announced >= 0 && b.size > b.announced:
		return nil, refusal(ReasonSnapshotCorrupt, "the snapshot's body is larger than the %d bytes announced", b.announced)
	}
	b.sum.Write(chunk)
	return chunk, nil
}

// finish checks the trailer and returns io.EOF if it is right.
func (b *snapshotBody) finish() error {
	trailer, err := b.f.next()
	switch {
	case err != nil:
		return snapshotCut(b.size, err)
	case !bytes.Equal(trailer, snapshotTrailer(b.size, b.sum)):
		return refusal(ReasonSnapshotCorrupt,
			"the received snapshot body (%d bytes) does not match the sender's size or checksum", b.size)
	case b.announced >= 0 && b.size != b.announced:
		return refusal(ReasonSnapshotCorrupt, "the snapshot's body has %d bytes, but the sender announced %d", b.size, b.announced)
	}
	return io.EOF
}

// snapshotCut returns err if it is a refusal. Otherwise, the connection has ended within the
// snapshot, and snapshotCut returns a refusal that says so.
func snapshotCut(after int64, err error) error {
	err = refuseGarbled(err, ReasonSnapshotCorrupt)
	if errors.Is(err, ErrRefused) {
		return err
	}
	return refusal(ReasonSnapshotCut, "the connection ended after %d bytes: %v", after, withinFrame(err))
}

// readAll reads a whole body, whose size must be announced. It allocates only as bytes arrive.
func (b *snapshotBody) readAll() ([]byte, error) {
	var data []byte
	for size := int(b.announced); ; {
		var chunk []byte
		chunk, b.err = b.nextChunk()
		switch {
		case b.err == io.EOF:
			return data, nil
		case b.err != nil:
			return nil, b.err
		}
		data = append(withRoom(data, len(chunk), size), chunk...)
	}
}

// dataAsBody prepares m for sending with m.Snapshot.Data as the body. It does not change m.
func dataAsBody(m *raftpb.Message) outgoingSnapshot {
	data := m.GetSnapshot().GetData()
	head, snap := shallowCopy(m), shallowCopy(m.GetSnapshot())
	snap.Data, head.Snapshot = nil, snap
	return outgoingSnapshot{
		snapshotHeader: snapshotHeader{msg: head, hasBody: true, size: int64(len(data))},
		body:           io.NopCloser(bytes.NewReader(data)),
	}
}

// shallowCopy returns a message whose fields share their values with those of m.
func shallowCopy[M proto.Message](m M) M {
	from := m.ProtoReflect()
	to := from.New()
	from.Range(func(field protoreflect.FieldDescriptor, value protoreflect.Value) bool {
		to.Set(field, value)
		return true
	})
	to.SetUnknown(from.GetUnknown())
	return to.Interface().(M)
}
