package storage

import (
	"bytes"
	"encoding/binary"
	"math"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/raft/raft/raftexample/internal/must"
	"github.com/raft/raft/raftpb"
)

func TestRecordChecksum(t *testing.T) {
	record := append(make([]byte, sumSize), "payload"...)
	seal([]byte("a"), record)
	payload := must.Do(open([]byte("a"), record))
	require.Equal(t, "payload", string(payload))
	require.ErrorIs(t, must.Fail(open([]byte("b"), record)), errChecksum)
	require.ErrorIs(t, must.Fail(open([]byte("ap"), record)), errChecksum)
	for i := range record {
		bad := bytes.Clone(record)
		bad[i] ^= 0x10
		require.ErrorIs(t, must.Fail(open([]byte("a"), bad)), errChecksum, "byte %d", i)
	}
	require.ErrorIs(t, must.Fail(open([]byte("a"), record[:sumSize-1])), errShort)
}

func TestKeyOrder(t *testing.T) {
	numbers := []uint64{0, 1, 255, 256, 1 << 40, math.MaxUint64}
	for i := range len(numbers) - 1 {
		require.Negative(t, bytes.Compare(stateKey(numbers[i], []byte{0xff, 0xff}), stateKey(numbers[i+1], nil)))
	}
}

// A slots file stores the content of the last two writes. If the newer content is damaged,
// openSlots must return the older one.
func TestSlotsTornWrite(t *testing.T) {
	const size = 8 + slotOverhead
	for last := uint64(1); last <= 4; last++ {
		fs := vfs.NewMem()
		use := func(want uint64, change func(s *slots)) {
			s, content, err := openSlots(fs, "f", 8)
			require.NoError(t, err)
			if want == 0 {
				require.Nil(t, content)
			} else {
				require.Equal(t, want, binary.LittleEndian.Uint64(content))
			}
			change(s)
			require.NoError(t, s.file.Close())
		}
		write := func(s *slots, n uint64) { require.NoError(t, s.write(binary.LittleEndian.AppendUint64(nil, n))) }
		use(0, func(s *slots) {
			for n := uint64(1); n <= last; n++ {
				write(s, n)
			}
		})
		use(last, func(s *slots) {
			// Damage the slot that was written last, like a torn write.
			must.Do(s.file.WriteAt([]byte("torn"), int64(last%2)*size))
		})
		use(last-1, func(s *slots) { write(s, 99) })
		use(99, func(*slots) {})
	}
}

// sealed returns a record with this payload and a valid checksum.
func sealed(key, payload []byte) []byte {
	record := append(make([]byte, sumSize), payload...)
	seal(key, record)
	return record
}

// listOf encodes entries like a log record of version 2, but without its checksum.
func listOf(entries []*raftpb.Entry) []byte {
	list := []byte{listMark}
	for _, e := range entries {
		encoded, err := proto.Marshal(e)
		if err != nil {
			panic(err) // the entries in tests can always be encoded
		}
		list = protowire.AppendBytes(list, encoded)
	}
	return list
}

// FuzzRecord checks that damaged records cause errors, not panics, even if the checksum is right.
func FuzzRecord(f *testing.F) {
	entry := must.Do(proto.Marshal(&raftpb.Entry{Index: 7, Term: 3, Data: []byte("data")}))
	list := listOf(entriesOf(7, 3, 3, 4))
	hard := must.Do(proto.Marshal(&raftpb.HardState{Term: 3, Vote: 2, Commit: 7}))
	conf := must.Do(proto.Marshal(threeVoters))
	for _, payload := range [][]byte{
		nil, entry, hard, {1, 2, 3}, append([]byte{9, 3, 1, 1}, conf...), make([]byte, 16),
		list, list[:len(list)-1], append([]byte{listMark, byte(len(entry))}, entry...), {listMark}, {listMark, 0}, {listMark, 200},
	} {
		f.Add(true, payload)
		f.Add(false, sealed(keyApplied, payload))
		f.Add(false, sealed(logKey(7), payload))
	}
	f.Fuzz(func(t *testing.T, sound bool, data []byte) {
		record := func(key []byte) []byte {
			if sound {
				return sealed(key, data)
			}
			return data
		}
		if a, err := openApplied(record(keyApplied)); err == nil {
			requireSameApplied(t, a)
		}
		if first, entries, err := openRecord(logKey(7), record(logKey(7))); err == nil {
			require.EqualValues(t, 7, first)
			require.NotEmpty(t, entries)
			_, again, err := openRecord(logKey(7), sealed(logKey(7), listOf(entries)))
			require.NoError(t, err)
			requireSameEntries(t, entries, again)
		}
		_ = openMessage(keyHardState, record(keyHardState), &raftpb.HardState{})
		var one, two uint64
		err := openNumbers(keyLogStart, record(keyLogStart), &one, &two)
		require.True(t, err != nil || len(record(keyLogStart)) == sumSize+16)
	})
}

func requireSameApplied(t *testing.T, a applied) {
	t.Helper()
	s := mustOpen(t, testOptions(vfs.NewMem()))
	b := s.db.NewBatch()
	require.NoError(t, putApplied(b, a))
	require.NoError(t, b.Commit(pebble.NoSync))
	var again applied
	require.NoError(t, s.look(s.db, keyApplied, func(record []byte) (err error) {
		again, err = openApplied(record)
		return err
	}))
	require.True(t, proto.Equal(a.conf, again.conf))
	a.conf, again.conf = nil, nil
	require.Equal(t, a, again)
}

// FuzzSlots opens a file with arbitrary bytes. openSlots must return a part of these bytes, or
// nothing. After that, a write to the file must work.
func FuzzSlots(f *testing.F) {
	fs := vfs.NewMem()
	s, _, err := openSlots(fs, "f", 8)
	require.NoError(f, err)
	for _, content := range []string{"content1", "content2"} {
		require.NoError(f, s.write([]byte(content)))
		whole := make([]byte, 2*(8+slotOverhead))
		n, _ := s.file.ReadAt(whole, 0)
		f.Add(whole[:n])
		f.Add(whole[:n/2])
	}
	require.NoError(f, s.file.Close())
	f.Fuzz(func(t *testing.T, data []byte) {
		fs := vfs.NewMem()
		file := must.Do(fs.Create("f", vfs.WriteCategoryUnspecified))
		must.Do(file.Write(bytes.Clone(data)))
		require.NoError(t, file.Close())
		s, content, err := openSlots(fs, "f", 8)
		require.NoError(t, err)
		require.True(t, content == nil || bytes.Contains(data, content))
		if s.turns+1 == 0 {
			return // the counter of writes would overflow
		}
		require.NoError(t, s.write([]byte("new text")))
		require.NoError(t, s.file.Close())
		s, content, err = openSlots(fs, "f", 8)
		require.NoError(t, err)
		require.Equal(t, "new text", string(content))
		require.NoError(t, s.file.Close())
	})
}
