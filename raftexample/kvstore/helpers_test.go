package kvstore

import (
	"bytes"
	"fmt"
	"io"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/raft/raft"
	"github.com/raft/raft/raftexample/internal/must"
	"github.com/raft/raft/raftexample/storage"
	"github.com/raft/raft/raftpb"
)

// machine is a state machine with a log. Its methods save, commit and apply entries, without raft.
type machine struct {
	*Store
	t    testing.TB
	st   *storage.Store
	conf *raftpb.ConfState // the configuration that the next configuration change produces
}

func newMachine(t testing.TB) *machine {
	t.Helper()
	return openMachine(t, vfs.NewMem())
}

func openMachine(t testing.TB, fs vfs.FS) *machine {
	t.Helper()
	st := must.Do(storage.Open(storage.Options{Dir: "/data", ClusterID: 1, MemberID: 1, FS: fs, MemTableBytes: 1 << 20}))
	t.Cleanup(func() { require.NoError(t, st.Close()) })
	return &machine{Store: New(st), t: t, st: st, conf: &raftpb.ConfState{Voters: []uint64{1}}}
}

func (m *machine) applyConf(raftpb.ConfChangeI) (*raftpb.ConfState, error) { return m.conf, nil }

// save appends entries of term 1 and commits them.
func (m *machine) save(entries ...*raftpb.Entry) []*raftpb.Entry {
	m.t.Helper()
	last := must.Do(m.st.LastIndex())
	var numbered []*raftpb.Entry
	for i, e := range entries {
		e = proto.CloneOf(e)
		e.Index, e.Term = last+1+uint64(i), 1
		numbered = append(numbered, e)
	}
	require.NoError(m.t, m.st.Save(raft.Ready{
		Entries:   numbered,
		HardState: &raftpb.HardState{Term: 1, Commit: last + uint64(len(entries))},
		MustSync:  true,
	}))
	return numbered
}

func (m *machine) apply(entries ...*raftpb.Entry) []Result {
	m.t.Helper()
	return must.Do(m.Apply(m.save(entries...), m.applyConf))
}

func encode(c Command) *raftpb.Entry {
	return &raftpb.Entry{Data: must.Do(c.Encode())}
}

func put(seq uint64, key, value string) *raftpb.Entry {
	return encode(Command{Op: OpPut, ID: RequestID{Member: 1, Seq: seq}, Key: []byte(key), Value: []byte(value)})
}

func del(seq uint64, key string) *raftpb.Entry {
	return encode(Command{Op: OpDelete, ID: RequestID{Member: 1, Seq: seq}, Key: []byte(key)})
}

func confChange(seq uint64, members ...Member) *raftpb.Entry {
	id := RequestID{}
	if seq != 0 {
		id = RequestID{Member: 1, Seq: seq}
	}
	data := must.Do(proto.Marshal(&raftpb.ConfChangeV2{Context: must.Do(EncodeMembers(id, members...))}))
	return &raftpb.Entry{Type: raftpb.EntryConfChangeV2, Data: data}
}

func (m *machine) fill(n, size int) {
	m.t.Helper()
	entries := []*raftpb.Entry{confChange(0, Member{ID: 1, URL: "http://one"})}
	for i := range n {
		entries = append(entries, put(0, fmt.Sprintf("key %06d", i), string(bytes.Repeat([]byte{byte(i)}, size))))
	}
	m.apply(entries...)
}

// stream returns the metadata and the bytes of a snapshot of the current state.
func (m *machine) stream() (*raftpb.SnapshotMetadata, []byte) {
	m.t.Helper()
	r := must.Do(m.OpenSnapshot())
	data := must.Do(io.ReadAll(r))
	require.NoError(m.t, r.Close())
	return r.Metadata(), data
}

// install saves a received snapshot.
func (m *machine) install(meta *raftpb.SnapshotMetadata) error {
	return m.st.Save(raft.Ready{
		Snapshot:  &raftpb.Snapshot{Metadata: meta},
		HardState: &raftpb.HardState{Term: meta.Term, Commit: meta.Index},
		MustSync:  true,
	})
}

// value returns the value and the revision of key, as in "one@3", or "-" if there is no such key.
func (m *machine) value(key string) string {
	m.t.Helper()
	v, err := m.Get([]byte(key), nil)
	if err != nil {
		require.ErrorIs(m.t, err, ErrNotFound)
		return "-"
	}
	return fmt.Sprintf("%s@%d", v.Data, v.Revision)
}
