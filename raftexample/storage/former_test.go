package storage

import (
	"encoding/binary"
	"errors"
	"fmt"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/raft/raft/raftpb"
)

// former is the content of the database in version 1 or 2 of the format.
type former struct {
	start, startTerm uint64
	entries          []*raftpb.Entry
	hard             *raftpb.HardState
	applied          applied
}

func hardState(term, vote, commit uint64) *raftpb.HardState {
	return &raftpb.HardState{Term: term, Vote: vote, Commit: commit}
}

func logKey(index uint64) []byte {
	return binary.BigEndian.AppendUint64([]byte{prefixLog}, index)
}

func putMessage(b *pebble.Batch, key []byte, m proto.Message) error {
	payload, err := proto.Marshal(m)
	if err != nil {
		return err
	}
	return b.Set(key, sealed(key, payload), nil)
}

// disk returns a disk that stores f in the given format version. The last argument is nil, or a
// function that modifies the database.
func (f former) disk(t *testing.T, version uint64, change func(*Store, *pebble.Batch) error) *vfs.MemFS {
	t.Helper()
	mem := vfs.NewMem()
	o := testOptions(mem)
	s := mustOpen(t, o)
	b := s.db.NewBatch()
	if f.applied.gen == 0 {
		f.applied.gen = 1
	}
	require.NoError(t, errors.Join(
		putNumbers(b, keyIdentity, version, o.ClusterID, o.MemberID),
		putNumbers(b, keySequence, 5),
		putNumbers(b, keyLogStart, f.start, f.startTerm),
		putApplied(b, f.applied),
	))
	if f.hard != nil {
		require.NoError(t, putMessage(b, keyHardState, f.hard))
	}
	if version == 2 && len(f.entries) > 0 {
		require.NoError(t, putList(logKey(f.entries[0].GetIndex()), f.entries...)(s, b))
	}
	for _, e := range f.entries {
		if version == 1 {
			require.NoError(t, putMessage(b, logKey(e.GetIndex()), e))
		}
	}
	require.NoError(t, b.Commit(pebble.NoSync))
	if change != nil {
		b := s.db.NewBatch()
		require.NoError(t, change(s, b))
		require.NoError(t, b.Commit(pebble.NoSync))
	}
	require.NoError(t, s.Close())
	require.NoError(t, mem.RemoveAll(o.Dir+"/"+logDir))
	return mem
}

// usedFormer has a log with entries 3 to 5. Entries 3 and 4 are committed.
func usedFormer() former {
	return former{
		start: 2, startTerm: 1, entries: entriesOf(1, 1, 1, 1, 1, 2), hard: hardState(2, 1, 4),
		applied: applied{index: 3, term: 1, conf: threeVoters},
	}
}

func requireFormerDamageNoticed(t *testing.T, version uint64, c recordDamage) {
	t.Helper()
	f := usedFormer()
	if version == 1 {
		f.entries = f.entries[f.start:]
	}
	mem := f.disk(t, version, c.do)
	for range 2 { // the first Open must not change anything
		_, err := Open(testOptions(mem))
		require.ErrorIs(t, err, ErrCorrupt)
		require.ErrorContains(t, err, c.want)
	}
}

func putList(key []byte, entries ...*raftpb.Entry) func(*Store, *pebble.Batch) error {
	return putPayload(key, func(t []byte) []byte { return t }, entries...)
}

// putPayload returns a function that encodes entries, changes the result, and writes it with a
// valid checksum.
func putPayload(key []byte, change func([]byte) []byte, entries ...*raftpb.Entry) func(*Store, *pebble.Batch) error {
	return func(_ *Store, b *pebble.Batch) error {
		return b.Set(key, sealed(key, change(listOf(entries))), nil)
	}
}

func twice(one, two func(*Store, *pebble.Batch) error) func(*Store, *pebble.Batch) error {
	return func(s *Store, b *pebble.Batch) error {
		if err := one(s, b); err != nil {
			return err
		}
		return two(s, b)
	}
}

// Open must find damaged records of earlier versions, too.
func TestDamageOfOldRecords(t *testing.T) {
	cases := []recordDamage{
		{"an entry under the index of another", putAs(logKey(4), entriesOf(3, 1)[0]), "entry 4"},
		{"an entry whose term is too low", putAs(logKey(4), &raftpb.Entry{Index: 4}), "entry 4"},
		{"an entry whose term is beyond the hard state", putAs(logKey(6), &raftpb.Entry{Index: 6, Term: 9}), "term 9"},
		{"a log that ends before the commit index", func(_ *Store, b *pebble.Batch) error {
			return errors.Join(b.DeleteRange(logKey(0), logKey(9), nil), putList(logKey(3), entriesOf(3, 1)...)(nil, b))
		}, "entry 4 is committed"},
		{"a hard state that is missing", remove(keyHardState), "there is no hard state"},
	}
	for name, key := range map[string][]byte{
		"the write number": keySequence, "the start of the log": keyLogStart, "the hard state": keyHardState,
	} {
		cases = append(cases,
			recordDamage{name + " with another bit", flip(key), "checksum"},
			recordDamage{name + " cut short", short(key), "too short"},
		)
		if name != "the hard state" {
			cases = append(cases, recordDamage{name + " missing", remove(key), "missing"})
		}
	}
	for _, version := range []uint64{1, 2} {
		for _, c := range cases {
			t.Run(fmt.Sprintf("%s, in version %d", c.name, version), func(t *testing.T) {
				requireFormerDamageNoticed(t, version, c)
			})
		}
	}
}

func TestDamageOfOldLists(t *testing.T) {
	all := entriesOf(1, 1, 1, 1, 1, 2)
	without := func(i int) []*raftpb.Entry { return append(append([]*raftpb.Entry{}, all[:i]...), all[i+1:]...) }
	for _, c := range []recordDamage{
		{"another bit", flip(logKey(1)), "checksum"},
		{"too short for a checksum", short(logKey(1)), "too short"},
		{"an empty record", putPayload(logKey(1), func([]byte) []byte { return nil }), "contains no entries"},
		{"an empty list", putList(logKey(1)), "contains no entries"},
		{"an entry without bytes", putPayload(logKey(1), func(list []byte) []byte { return append(list, 0) }, all...), "entry 6: the log has entry 0"},
		{"a list cut in an entry", putPayload(logKey(1), func(list []byte) []byte { return list[:len(list)-1] }, all...), "entry 3: the log record is corrupt"},
		{"a list cut in an entry before the log", putPayload(logKey(1), func(list []byte) []byte { return list[:3] }, all...), "entry 3: the log record is corrupt"},
		{"another mark", putPayload(logKey(1), func(list []byte) []byte { list[0] = 0xff; return list }, all...), "entry 3: the log record is corrupt"},
		{"the list of another record", twice(remove(logKey(1)), putList(logKey(3), all...)), "entry 3: the log has entry 1"},
		{"a list that begins with the second entry", putList(logKey(1), all[1:]...), "entry 3: the log has entry 2"},
		{"a missing entry", putList(logKey(1), without(3)...), "entry 4: the log has entry 5"},
		{"an entry twice", putList(logKey(1), all[0], all[1], all[2], all[2], all[3]), "entry 4: the log has entry 3"},
		{"a term that falls", putList(logKey(1), append(all[:4:4], &raftpb.Entry{Index: 5})...), "entry 5: the entry's term 0"},
		{"only entries before the start of the log", putList(logKey(1), all[:2]...), "entry 4 is committed"},
		{"a committed entry missing", putList(logKey(1), all[:3]...), "entry 4 is committed"},
		{"the record missing", remove(logKey(1)), "entry 4 is committed"},
		{"records that overlap", putList(logKey(5), all[4]), "entry 6: the log has entry 5"},
		{"a missing entry between two records", twice(putList(logKey(1), all[:3]...), putList(logKey(5), all[4])), "entry 4: the log has entry 5"},
		{"a record under the index of its second entry", twice(putList(logKey(1), all[:3]...), putList(logKey(5), all[3:]...)), "entry 4: the log has entry 5"},
		{"the first record under a later index", twice(remove(logKey(1)), putList(logKey(5), all[2:]...)), "entry 3: the log has entry 5"},
		{"a missing first entry", twice(remove(logKey(1)), putList(logKey(4), all[3:]...)), "entry 3: the log has entry 4"},
		{"a record before the first", putList(logKey(0), all[0]), "entry 3: the log has entry 1"},
		{"a key that is too long", putList(append(logKey(1), 0), all...), "key is not a valid log entry key"},
	} {
		t.Run(c.name, func(t *testing.T) { requireFormerDamageNoticed(t, 2, c) })
	}
}
