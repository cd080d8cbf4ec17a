package kvstore

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"

	"google.golang.org/protobuf/proto"

	"github.com/raft/raft"
	"github.com/raft/raft/raftexample/storage"
	"github.com/raft/raft/raftpb"
)

var (
	// ErrSnapshotFormat: the stream is not a snapshot, is damaged or truncated, or does not
	// belong to the message that announced it.
	ErrSnapshotFormat = errors.New("kvstore: bad snapshot")
	// ErrSnapshotBusy: another snapshot is being received.
	ErrSnapshotBusy = errors.New("kvstore: another snapshot is being received")
)

// A stream is a sequence of frames. Each has a kind, the length of the payload, the CRC-32C of
// kind and payload, and the payload. The first frame is a header. Then come frames with
// records, sorted by key, and an end frame with the number of records.
const (
	frameHeader  byte = 'H' // version, then the SnapshotMetadata
	frameRecords byte = 'R' // records: each is a key and a value, both with a length prefix
	frameEnd     byte = 'E' // count of records
	frameCluster byte = 'C' // name of a cluster; only at the beginning of backups

	frameHead = 1 + 4 + 4

	// snapshotVersion is the version of new streams. Stored backups may have firstVersion, without replies.
	firstVersion    = 1
	snapshotVersion = 2

	// A frame gets no more records once its payload has frameBytes bytes.
	frameBytes = 256 << 10
	maxRecord  = 2*binary.MaxVarintLen32 + 1 + MaxKeySize + valueOverhead + MaxValueSize
	// maxFrame is the largest payload. A larger one is refused before it is read.
	maxFrame = frameBytes + maxRecord
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func appendFrame(b []byte, kind byte, payload []byte) []byte {
	b = append(b, kind)
	b = binary.LittleEndian.AppendUint32(b, uint32(len(payload)))
	b = binary.LittleEndian.AppendUint32(b, frameSum(kind, payload))
	return append(b, payload...)
}

func frameSum(kind byte, payload []byte) uint32 {
	return crc32.Update(crc32.Checksum([]byte{kind}, castagnoli), castagnoli, payload)
}

// SnapshotReader is a stream of the state at the time of OpenSnapshot. Read must be called from
// one goroutine; Close may be called from another.
type SnapshotReader struct {
	view *storage.View
	meta *raftpb.SnapshotMetadata

	pending []byte // encoded bytes that were not read yet
	buf     []byte // reused for the payload of each frame
	next    byte   // the kind of the next frame; 0 at the end
	start   []byte // the key at which the next frame begins
	records uint64
}

// OpenSnapshot returns a stream of the current state. The caller must close the stream. An open
// stream does not block reads or Apply.
func (s *Store) OpenSnapshot() (*SnapshotReader, error) {
	view, err := s.st.View()
	if err != nil {
		return nil, err
	}
	meta := view.Metadata()
	if meta.GetIndex() == 0 || meta.GetConfState() == nil {
		return nil, errors.Join(raft.ErrSnapshotTemporarilyUnavailable, view.Close())
	}
	return &SnapshotReader{view: view, meta: meta, next: frameHeader}, nil
}

// Metadata returns the index, term and configuration of the snapshot. The MsgSnap that announces
// the stream must contain this metadata. The result belongs to the caller.
func (r *SnapshotReader) Metadata() *raftpb.SnapshotMetadata { return proto.CloneOf(r.meta) }

// Read implements io.Reader. It returns storage errors, such as storage.ErrClosed after Close.
func (r *SnapshotReader) Read(p []byte) (int, error) {
	for len(r.pending) == 0 {
		if r.next == 0 {
			return 0, io.EOF
		}
		if err := r.fill(); err != nil {
			return 0, err
		}
	}
	n := copy(p, r.pending)
	r.pending = r.pending[n:]
	return n, nil
}

// Close ends the stream, and allows the database to delete old data.
func (r *SnapshotReader) Close() error { return r.view.Close() }

// fill encodes the next frame.
func (r *SnapshotReader) fill() error {
	switch r.next {
	case frameHeader:
		payload, err := proto.MarshalOptions{Deterministic: true}.MarshalAppend([]byte{snapshotVersion}, r.meta)
		if err != nil {
			return fmt.Errorf("kvstore: encode snapshot: %w", err)
		}
		r.pending, r.next = appendFrame(nil, frameHeader, payload), frameRecords
	case frameRecords:
		return r.fillRecords()
	case frameEnd:
		r.pending, r.next = appendFrame(nil, frameEnd, binary.AppendUvarint(nil, r.records)), 0
	}
	return nil
}

func (r *SnapshotReader) fillRecords() error {
	payload := r.buf[:0]
	r.next = frameEnd
	err := r.view.Scan(r.start, nil, func(key, value []byte) (bool, error) {
		if len(payload) >= frameBytes {
			r.start, r.next = append(r.start[:0], key...), frameRecords
			return false, nil
		}
		payload = appendBytes(appendBytes(payload, key), value)
		r.records++
		return true, nil
	})
	if err != nil {
		return err
	}
	r.buf = payload
	if len(payload) > 0 {
		r.pending = appendFrame(nil, frameRecords, payload)
	}
	return nil
}

func appendBytes(b, value []byte) []byte {
	return append(binary.AppendUvarint(b, uint64(len(value))), value...)
}

// ReceiveSnapshot reads the whole stream of a SnapshotReader, and stores its contents separately
// from the current state. It waits for src without a time limit. Call it before you pass the
// MsgSnap with this metadata to the raft.Node. The contents become the state when the Ready with
// that snapshot is saved.
//
// An error comes from src or the storage, or is one of these:
//   - ErrSnapshotFormat: the stream is invalid.
//   - ErrSnapshotBusy: another snapshot is being received.
//   - raft.ErrSnapOutOfDate: the snapshot is not newer than the state machine. Still pass the
//     MsgSnap to the raft.Node, which then tells the leader this member's index.
func (s *Store) ReceiveSnapshot(meta *raftpb.SnapshotMetadata, src io.Reader) error {
	staging, err := s.st.Stage(meta)
	if errors.Is(err, storage.ErrBusy) {
		return ErrSnapshotBusy
	}
	if err != nil {
		return err
	}
	in := snapshotStream{src: src, set: staging.Set}
	got, err := in.header(false)
	if err == nil && !proto.Equal(got, meta) {
		err = badSnapshot("the snapshot stream has metadata %v, but the Raft message announced %v", got, meta)
	}
	if err == nil {
		err = in.body()
	}
	if err != nil {
		return errors.Join(err, staging.Abort())
	}
	return staging.Finish()
}

// snapshotStream reads and checks a snapshot stream or a backup.
type snapshotStream struct {
	src io.Reader
	// The function set gets each record. It returns storage.ErrInvalid if the record is out of
	// order.
	set     func(key, value []byte) error
	buf     []byte
	records uint64
}

// header reads the beginning of the stream, and returns the metadata of the snapshot. If backup is
// true, the stream may begin with the name of the cluster, which header skips.
func (in *snapshotStream) header(backup bool) (*raftpb.SnapshotMetadata, error) {
	kind, payload, err := in.frame()
	if err == nil && backup && kind == frameCluster {
		kind, payload, err = in.frame()
	}
	if err != nil {
		return nil, err
	}
	if kind != frameHeader {
		return nil, badSnapshot("the snapshot begins with a frame of kind %q instead of a header", kind)
	}
	return decodeHeader(payload)
}

func decodeHeader(payload []byte) (*raftpb.SnapshotMetadata, error) {
	if len(payload) == 0 || payload[0] < firstVersion {
		return nil, badSnapshot("the snapshot header has no valid format version")
	}
	if payload[0] > snapshotVersion {
		return nil, badSnapshot("the snapshot has format version %d, but this binary supports only up to %d: "+
			"use a newer one", payload[0], snapshotVersion)
	}
	meta := &raftpb.SnapshotMetadata{}
	if err := proto.Unmarshal(payload[1:], meta); err != nil {
		return nil, badSnapshot("cannot decode the snapshot header: %w", err)
	}
	return meta, nil
}

func (in *snapshotStream) body() error {
	for {
		kind, payload, err := in.frame()
		switch {
		case err != nil:
			return err
		case kind == frameEnd:
			return in.end(payload)
		case kind != frameRecords:
			return badSnapshot("expected a frame of records, but found a frame of kind %q", kind)
		}
		if err := in.store(payload); err != nil {
			return err
		}
	}
}

func badSnapshot(format string, args ...any) error {
	return fmt.Errorf("%w: "+format, append([]any{ErrSnapshotFormat}, args...)...)
}

// frame reads the next frame. The payload is valid until the next call.
func (in *snapshotStream) frame() (kind byte, payload []byte, err error) {
	var head [frameHead]byte
	if err := in.read(head[:]); err != nil {
		return 0, nil, err
	}
	kind = head[0]
	size := binary.LittleEndian.Uint32(head[1:])
	if size > maxFrame {
		return 0, nil, badSnapshot("a frame of %d bytes exceeds the size limit", size)
	}
	if uint32(cap(in.buf)) < size {
		in.buf = make([]byte, size)
	}
	payload = in.buf[:size]
	if err := in.read(payload); err != nil {
		return 0, nil, err
	}
	if frameSum(kind, payload) != binary.LittleEndian.Uint32(head[5:]) {
		return 0, nil, badSnapshot("the checksum of a frame of kind %q does not match", kind)
	}
	return kind, payload, nil
}

func (in *snapshotStream) read(p []byte) error {
	_, err := io.ReadFull(in.src, p)
	if err == io.EOF || err == io.ErrUnexpectedEOF {
		return badSnapshot("the snapshot is truncated: %w", io.ErrUnexpectedEOF)
	}
	if err != nil {
		return fmt.Errorf("kvstore: read snapshot: %w", err)
	}
	return nil
}

func (in *snapshotStream) store(payload []byte) error {
	d := decoder{data: payload}
	for d.more() {
		key, value := d.bytes(), d.bytes()
		if d.bad {
			return badSnapshot("a snapshot record is truncated")
		}
		if err := checkRecord(key, value); err != nil {
			return err
		}
		err := in.set(key, value)
		if errors.Is(err, storage.ErrInvalid) {
			return badSnapshot("%w", err)
		}
		if err != nil {
			return err
		}
		in.records++
	}
	return nil
}

func checkRecord(key, value []byte) (err error) {
	kind, rest := byte(0), 0
	if len(key) > 0 {
		kind, rest = key[0], len(key)-1
	}
	switch {
	case kind == kindData && rest >= 1 && rest <= MaxKeySize && len(value) <= valueOverhead+MaxValueSize:
		_, err = decodeValue(value)
	case kind == kindMember && rest == 8 && len(value) <= MaxURLSize:
	case kind == kindReply && rest >= 1 && rest <= MaxIdempotencyKeySize && len(value) <= maxReplySize:
		_, err = decodeReply(value)
	case kind == kindReplyOrder && rest == 8 && len(value) >= 1 && len(value) <= MaxIdempotencyKeySize:
	case kind == kindReplyCount && rest == 0:
		_, _, err = decodeCount(value)
	default:
		return badSnapshot("invalid record: a key of %d bytes with a value of %d bytes", len(key), len(value))
	}
	if err != nil {
		return badSnapshot("%w", err)
	}
	return nil
}

// end checks the last frame, and that the stream ends after it.
func (in *snapshotStream) end(payload []byte) error {
	d := decoder{data: payload}
	if records := d.number(); d.bad || records != in.records {
		return badSnapshot("the snapshot has %d records, but its end marker says %d", in.records, records)
	}
	switch _, err := io.ReadFull(in.src, make([]byte, 1)); {
	case err == io.EOF:
		return nil
	case err == nil:
		return badSnapshot("unexpected data after the end of the snapshot")
	default:
		return fmt.Errorf("kvstore: read snapshot: %w", err)
	}
}
