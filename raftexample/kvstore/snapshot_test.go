package kvstore

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"sync"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/raft/raft"
	"github.com/raft/raft/raftexample/internal/must"
	"github.com/raft/raft/raftexample/storage"
	"github.com/raft/raft/raftpb"
)

func TestSnapshotRestoresState(t *testing.T) {
	for _, c := range []struct {
		name    string
		n, size int
	}{
		{"small", 3, 10},
		{"of many keys", 20_000, 40},
		{"of large values", 5, MaxValueSize},
		{"of values that fill a frame", 9, frameBytes - 30},
	} {
		t.Run(c.name, func(t *testing.T) {
			from, to := newMachine(t), newMachine(t)
			from.fill(c.n, c.size)
			meta, stream := from.stream()
			to.apply(put(1, "old", "state"))
			require.NoError(t, to.ReceiveSnapshot(meta, iotest.HalfReader(bytes.NewReader(stream))))
			require.Equal(t, "state@1", to.value("old"), "the snapshot is not installed yet")
			require.NoError(t, to.install(meta))
			require.Equal(t, "-", to.value("old"))
			require.Equal(t, from.value("key 000002"), to.value("key 000002"))
			gotMeta, got := to.stream()
			require.True(t, proto.Equal(meta, gotMeta))
			require.True(t, bytes.Equal(stream, got), "the streams differ")
			require.Equal(t, []Member{{ID: 1, URL: "http://one"}}, must.Do(to.Members()))
			to.apply(put(2, "new", "entry"))
			require.Equal(t, fmt.Sprintf("entry@%d", meta.Index+1), to.value("new"))
		})
	}
}

func TestSnapshotOfNothing(t *testing.T) {
	m := newMachine(t)
	require.ErrorIs(t, must.Fail(m.OpenSnapshot()), raft.ErrSnapshotTemporarilyUnavailable)
	m.apply(put(1, "a", "1"))
	_, err := m.OpenSnapshot()
	require.ErrorIs(t, err, raft.ErrSnapshotTemporarilyUnavailable, "there is no configuration yet")
	m.apply(confChange(0))
	require.NoError(t, must.Do(m.OpenSnapshot()).Close())
}

// A snapshot shows one moment, and does not delay Apply.
func TestSnapshotWhileApplying(t *testing.T) {
	m := newMachine(t)
	m.fill(5000, 100)
	wantMeta, want := m.stream()
	r := must.Do(m.OpenSnapshot())
	var got bytes.Buffer
	for i := 0; ; i++ {
		_, err := io.CopyN(&got, r, 50_000)
		if err == io.EOF {
			break
		}
		require.NoError(t, err)
		m.apply(put(1, fmt.Sprintf("key %06d", i*400), "changed"), del(2, fmt.Sprintf("key %06d", i*400+1)), put(3, fmt.Sprintf("z %d", i), "new"))
		require.Equal(t, fmt.Sprintf("changed@%d", m.Applied()-2), m.value(fmt.Sprintf("key %06d", i*400)))
	}
	require.True(t, proto.Equal(wantMeta, r.Metadata()))
	require.True(t, bytes.Equal(want, got.Bytes()), "the streams differ")
	n, err := r.Read(make([]byte, 1))
	require.Zero(t, n)
	require.Equal(t, io.EOF, err, "again")
	require.NoError(t, r.Close())
}

// Close may be called while another goroutine reads. That goroutine then gets storage.ErrClosed,
// or io.EOF if it has read everything.
func TestSnapshotClosedEarly(t *testing.T) {
	m := newMachine(t)
	m.fill(20_000, 100)
	r := must.Do(m.OpenSnapshot())
	var wg sync.WaitGroup
	started := make(chan struct{})
	wg.Go(func() {
		_, err := r.Read(make([]byte, 1000))
		close(started)
		for err == nil {
			_, err = r.Read(make([]byte, 1000))
		}
		if !errors.Is(err, storage.ErrClosed) && err != io.EOF {
			t.Error(err)
		}
	})
	<-started
	require.NoError(t, r.Close())
	wg.Wait()
	require.NoError(t, r.Close(), "again")
}

// requireRefused checks that m refuses the stream, and that no snapshot is staged afterwards.
func requireRefused(t *testing.T, m *machine, meta *raftpb.SnapshotMetadata, stream io.Reader, want error, what string) {
	t.Helper()
	require.ErrorIs(t, m.ReceiveSnapshot(meta, stream), want, what)
	require.NoError(t, m.st.Err(), what)
	require.ErrorIs(t, m.install(meta), storage.ErrNotStaged, what)
}

func TestSnapshotDamaged(t *testing.T) {
	from, to := newMachine(t), newMachine(t)
	from.fill(4, 30)
	meta, good := from.stream()
	for i := range good {
		bad := bytes.Clone(good)
		bad[i] ^= 1 << (i % 8)
		requireRefused(t, to, meta, bytes.NewReader(bad), ErrSnapshotFormat, fmt.Sprintf("a bit of byte %d flipped", i))
		requireRefused(t, to, meta, bytes.NewReader(good[:i]), ErrSnapshotFormat, fmt.Sprintf("cut at %d", i))
	}
	require.NoError(t, to.ReceiveSnapshot(meta, bytes.NewReader(good)), "refused snapshots do not prevent the next one")
	require.NoError(t, to.install(meta))
}

// ReceiveSnapshot must check the contents of frames, not only their checksums.
func TestSnapshotMalformed(t *testing.T) {
	from, to := newMachine(t), newMachine(t)
	from.fill(1, 1)
	meta, good := from.stream()
	header := must.Do(proto.Marshal(meta))
	head := appendFrame(nil, frameHeader, append([]byte{snapshotVersion}, header...))
	require.True(t, bytes.HasPrefix(good, head))
	record := func(key, value []byte) []byte { return appendBytes(appendBytes(nil, key), value) }
	a, b := record([]byte("ka"), encodeValue(1, nil)), record([]byte("kb"), encodeValue(1, nil))
	records := func(payload ...[]byte) []byte { return appendFrame(nil, frameRecords, bytes.Join(payload, nil)) }
	end := func(n byte) []byte { return appendFrame(nil, frameEnd, []byte{n}) }
	stream := func(parts ...[]byte) []byte { return bytes.Join(parts, nil) }
	for _, c := range []struct {
		name   string
		stream []byte
		good   bool
	}{
		{"two records", stream(head, records(a, b), end(2)), true},
		{"two frames", stream(head, records(a), records(b), end(2)), true},
		{"no records", stream(head, end(0)), true},
		{"the first version", stream(appendFrame(nil, frameHeader, append([]byte{firstVersion}, header...)), records(a), end(1)), true},
		{"no header", stream(records(a), end(1)), false},
		{"two headers", stream(head, head, end(0)), false},
		{"a later version", stream(appendFrame(nil, frameHeader, append([]byte{snapshotVersion + 1}, header...)), end(0)), false},
		{"version 0", stream(appendFrame(nil, frameHeader, append([]byte{0}, header...)), end(0)), false},
		{"an empty header", stream(appendFrame(nil, frameHeader, nil), end(0)), false},
		{"an invalid header", stream(appendFrame(nil, frameHeader, []byte{snapshotVersion, 0xff}), end(0)), false},
		{"a frame lost", stream(head, records(b), end(2)), false},
		{"a frame twice", stream(head, records(a), records(a), end(2)), false},
		{"frames in the wrong order", stream(head, records(b), records(a), end(2)), false},
		{"records in the wrong order", stream(head, records(b, a), end(2)), false},
		{"a frame of an unknown kind", stream(head, appendFrame(nil, 'X', nil), end(0)), false},
		{"no end", stream(head, records(a)), false},
		{"data after the end", stream(head, end(0), []byte{0}), false},
		{"a second end", stream(head, end(0), end(0)), false},
		{"an end without a count", stream(head, appendFrame(nil, frameEnd, nil)), false},
		{"a record cut short", stream(head, records(a[:len(a)-1]), end(1)), false},
		{"a record without a value", stream(head, records(appendBytes(nil, []byte("ka"))), end(1)), false},
		{"a key of an unknown kind", stream(head, records(record([]byte("xa"), encodeValue(1, nil))), end(1)), false},
		{"an empty key", stream(head, records(record([]byte("k"), encodeValue(1, nil))), end(1)), false},
		{"a long key", stream(head, records(record(append([]byte("k"), make([]byte, MaxKeySize+1)...), encodeValue(1, nil))), end(1)), false},
		{"a value of another version", stream(head, records(record([]byte("ka"), []byte{9, 1})), end(1)), false},
		{"a value without a revision", stream(head, records(record([]byte("ka"), []byte{valueVersion})), end(1)), false},
		{"a reply without a key", stream(head, records(record([]byte("i"), reply{}.encode())), end(1)), false},
		{"a reply of another version", stream(head, records(record([]byte("ia"), make([]byte, 20))), end(1)), false},
		{"a reply cut short", stream(head, records(record([]byte("ia"), reply{}.encode()[:19])), end(1)), false},
		{"a count of another version", stream(head, records(record([]byte("n"), []byte{9, 0, 0})), end(1)), false},
		{"the position of a reply without a key", stream(head, records(record(orderKey(1), nil)), end(1)), false},
		{"a member with a short id", stream(head, records(record([]byte("m123"), []byte("u"))), end(1)), false},
		{"a member with a long address", stream(head, records(record(memberKey(1), make([]byte, MaxURLSize+1))), end(1)), false},
	} {
		t.Run(c.name, func(t *testing.T) {
			if c.good {
				require.NoError(t, to.ReceiveSnapshot(meta, bytes.NewReader(c.stream)))
				return
			}
			requireRefused(t, newMachine(t), meta, bytes.NewReader(c.stream), ErrSnapshotFormat, c.name)
		})
	}
}

func TestSnapshotMetadataMustMatch(t *testing.T) {
	from, to := newMachine(t), newMachine(t)
	from.fill(1, 1)
	meta, good := from.stream()
	for name, change := range map[string]func(*raftpb.SnapshotMetadata){
		"index":         func(m *raftpb.SnapshotMetadata) { m.Index++ },
		"term":          func(m *raftpb.SnapshotMetadata) { m.Term++ },
		"configuration": func(m *raftpb.SnapshotMetadata) { m.ConfState.Voters[0]++ },
	} {
		other := proto.CloneOf(meta)
		change(other)
		requireRefused(t, to, other, bytes.NewReader(good), ErrSnapshotFormat, name)
	}
}

// endless is a reader that announces a huge frame, and then returns bytes forever.
type endless struct{ read int }

func (e *endless) Read(p []byte) (int, error) {
	for i := range p {
		p[i] = 0xff
	}
	e.read += len(p)
	return len(p), nil
}

func TestSnapshotGarbageUsesLittleMemory(t *testing.T) {
	m := newMachine(t)
	src := &endless{}
	requireRefused(t, m, &raftpb.SnapshotMetadata{Index: 9, Term: 9}, src, ErrSnapshotFormat, "garbage")
	require.LessOrEqual(t, src.read, frameHead)
}

func TestSnapshotSourceError(t *testing.T) {
	from, to := newMachine(t), newMachine(t)
	from.fill(10, 100)
	meta, good := from.stream()
	errPeer := errors.New("the peer went away")
	for _, n := range []int{0, 5, 100, len(good)} {
		src := io.MultiReader(bytes.NewReader(good[:n]), iotest.ErrReader(errPeer))
		requireRefused(t, to, meta, src, errPeer, fmt.Sprint("after ", n))
	}
}

func TestSnapshotOneAtATime(t *testing.T) {
	from, to := newMachine(t), newMachine(t)
	from.fill(3, 10)
	meta, good := from.stream()
	src, sender := io.Pipe()
	done := make(chan error)
	go func() { done <- to.ReceiveSnapshot(meta, src) }()
	must.Do(sender.Write(good[:50])) // the first snapshot is being received
	require.ErrorIs(t, to.ReceiveSnapshot(meta, bytes.NewReader(good)), ErrSnapshotBusy)
	must.Do(sender.Write(good[50:]))
	require.NoError(t, sender.Close())
	require.NoError(t, <-done)
	require.NoError(t, to.install(meta))
	require.ErrorIs(t, to.ReceiveSnapshot(meta, bytes.NewReader(good)), raft.ErrSnapOutOfDate)
}

func TestSnapshotFrameHoldsLargestRecord(t *testing.T) {
	largest := appendBytes(appendBytes(nil, dataKey(make([]byte, MaxKeySize))), encodeValue(math.MaxUint64, make([]byte, MaxValueSize)))
	require.LessOrEqual(t, len(largest), maxRecord)
	require.LessOrEqual(t, frameBytes-1+len(largest), maxFrame)
}

// framesOf turns any bytes into frames with valid checksums, so that fuzzed input gets past the
// checksum test. For each frame, framesOf reads from data one byte for the kind, two bytes for the
// length, and the payload. Bytes that are left over are appended to the stream unchanged.
func framesOf(data []byte) []byte {
	var stream []byte
	for len(data) >= 3 {
		size := int(binary.BigEndian.Uint16(data[1:]))
		if len(data) < 3+size {
			break
		}
		stream = appendFrame(stream, data[0], data[3:3+size])
		data = data[3+size:]
	}
	return append(stream, data...)
}

// unframed is the inverse of framesOf.
func unframed(stream []byte) []byte {
	var data []byte
	for len(stream) >= frameHead {
		size := int(binary.LittleEndian.Uint32(stream[1:]))
		data = append(data, stream[0])
		data = binary.BigEndian.AppendUint16(data, uint16(size))
		data = append(data, stream[frameHead:frameHead+size]...)
		stream = stream[frameHead+size:]
	}
	return data
}

// FuzzSnapshotStream checks that ReceiveSnapshot accepts a stream or returns ErrSnapshotFormat. No
// stream may make the store fail.
func FuzzSnapshotStream(f *testing.F) {
	from, to := newMachine(f), newMachine(f)
	from.fill(3, 20)
	meta, good := from.stream()
	f.Add(false, good)
	f.Add(false, good[:len(good)-1])
	f.Add(true, unframed(good))
	f.Fuzz(func(t *testing.T, sound bool, data []byte) {
		if sound {
			data = framesOf(data)
		}
		err := to.ReceiveSnapshot(meta, bytes.NewReader(data))
		if err != nil {
			require.ErrorIs(t, err, ErrSnapshotFormat)
		}
		require.NoError(t, to.st.Err())
	})
}

// FuzzRecords checks that damaged records lead to errors and nothing worse. Valid ones must be the
// same after they are encoded and decoded again.
func FuzzRecords(f *testing.F) {
	f.Add([]byte("ka"), encodeValue(7, []byte("v")))
	f.Add([]byte("ia"), reply{}.encode())
	f.Add(memberKey(3), []byte("http://h:1"))
	f.Add([]byte("n"), []byte{1, 0, 0})
	f.Add(orderKey(1), []byte("a"))
	f.Add([]byte{}, []byte{})
	f.Fuzz(func(t *testing.T, key, value []byte) {
		// The receiver of a snapshot calls checkRecord before it stores a record.
		if err := checkRecord(key, value); err != nil {
			require.ErrorIs(t, err, ErrSnapshotFormat)
		}
		if v, err := decodeValue(value); err == nil {
			require.Equal(t, v, must.Do(decodeValue(encodeValue(v.Revision, v.Data))))
		}
		if r, err := decodeReply(value); err == nil {
			require.Equal(t, r, must.Do(decodeReply(r.encode())))
		}
		_, _, _ = decodeCount(value)
		if _, err := decodeHeader(value); err != nil {
			require.ErrorIs(t, err, ErrSnapshotFormat)
		}
	})
}
