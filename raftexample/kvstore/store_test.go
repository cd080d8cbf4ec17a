package kvstore

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/raft/raft/raftexample/api"
	"github.com/raft/raft/raftexample/internal/must"
	"github.com/raft/raft/raftexample/storage"
	"github.com/raft/raft/raftpb"
)

func TestPutSetsValueAndRevision(t *testing.T) {
	m := newMachine(t)
	require.Equal(t, "-", m.value("a"))
	m.apply(put(1, "a", "one"), put(2, "b", ""), put(3, "a", "two"))
	require.Equal(t, "two@3", m.value("a"))
	require.Equal(t, "@2", m.value("b"), "a key may have an empty value")
	m.apply(del(4, "a"), put(5, "c", "x"))
	require.Equal(t, "-", m.value("a"))
	m.apply(put(6, "a", "three"))
	require.Equal(t, "three@6", m.value("a"))
	large := strings.Repeat("x", MaxValueSize)
	m.apply(put(7, strings.Repeat("k", MaxKeySize), large))
	require.Equal(t, large+"@7", m.value(strings.Repeat("k", MaxKeySize)))
	for _, key := range []string{"", strings.Repeat("k", MaxKeySize+1)} {
		require.ErrorIs(t, must.Fail(m.Get([]byte(key), nil)), ErrKeySize)
	}
}

func TestGetChecksSizeFirst(t *testing.T) {
	m := newMachine(t)
	m.apply(put(1, "a", "three"), put(2, "none", ""))
	errRefused := errors.New("refused")
	for key, size := range map[string]int{"a": 5, "none": 0} {
		told := -1
		v, err := m.Get([]byte(key), func(size int) error {
			told = size
			return errRefused
		})
		require.ErrorIs(t, err, errRefused)
		require.Zero(t, v)
		require.Equal(t, size, told)
	}
	require.ErrorIs(t, must.Fail(m.Get([]byte("b"), func(int) error { return errRefused })), ErrNotFound)
}

func TestApplyReturnsResults(t *testing.T) {
	m := newMachine(t)
	results := m.apply(
		put(1, "a", "1"), // entry 1
		&raftpb.Entry{},  // entry 2 is the empty entry of a new leader
		del(2, "a"),      // entry 3 deletes the key that entry 1 has put
		del(3, "a"),      // entry 4 finds no key to delete
		put(4, "b", "2"), // entry 5
		&raftpb.Entry{Data: []byte("\x00nonsense")},     // entry 6 has no request id, so it has no result
		confChange(5, Member{ID: 1, URL: "http://one"}), // entry 7
		confChange(0), // entry 8 has no request id, so it has no result
	)
	want := []Result{
		{ID: RequestID{1, 1}, Index: 1},
		{ID: RequestID{1, 2}, Index: 3, Deleted: true},
		{ID: RequestID{1, 3}, Index: 4},
		{ID: RequestID{1, 4}, Index: 5},
		{ID: RequestID{1, 5}, Index: 7, ConfState: m.conf},
	}
	require.Equal(t, want, results)
	require.EqualValues(t, 8, m.Applied())
	require.Equal(t, []Result{
		{ID: RequestID{1, 6}, Index: 9, Deleted: true}, // the key was put in an earlier batch
		{ID: RequestID{1, 7}, Index: 10},
	}, m.apply(del(6, "b"), del(7, "never there")))
	results = must.Do(m.Apply(nil, m.applyConf))
	require.Empty(t, results)
}

func TestApplyMalformedCommand(t *testing.T) {
	m := newMachine(t)
	bad := appendField(appendID([]byte{commandVersion, byte(OpPut)}, RequestID{1, 9}), fieldValue, []byte("no key"))
	before := proto.CloneOf(&raftpb.Entry{Data: bad})
	results := m.apply(before)
	require.Len(t, results, 1)
	require.Equal(t, RequestID{1, 9}, results[0].ID)
	require.ErrorIs(t, results[0].Err, ErrMalformed)
	context := appendID([]byte{membersVersion}, RequestID{1, 10})
	data := must.Do(proto.Marshal(&raftpb.ConfChangeV2{Context: append(context, 0, 0)}))
	results = m.apply(&raftpb.Entry{Type: raftpb.EntryConfChangeV2, Data: data})
	require.Len(t, results, 1)
	require.Equal(t, RequestID{1, 10}, results[0].ID)
	require.ErrorIs(t, results[0].Err, ErrMalformed)
	require.Equal(t, m.conf, results[0].ConfState, "the configuration changes, because raft has applied the change")
	require.EqualValues(t, 2, m.Applied())
}

// A member must stop at an entry that it cannot apply. If it skipped the entry, its state would
// differ from that of members that can apply it.
func TestApplyStopsAtUnknownCommand(t *testing.T) {
	errConf := errors.New("no such member")
	newer := must.Do(proto.Marshal(&raftpb.ConfChangeV2{Context: []byte{membersVersion + 1}}))
	for name, c := range map[string]struct {
		entry *raftpb.Entry
		conf  error
		want  error
	}{
		"a newer command":            {&raftpb.Entry{Data: []byte{commandVersion + 1, 1}}, nil, ErrUnknownCommand},
		"members of a newer version": {&raftpb.Entry{Type: raftpb.EntryConfChangeV2, Data: newer}, nil, ErrUnknownCommand},
		"a change that raft refuses": {confChange(1), errConf, errConf},
		"an invalid change":          {&raftpb.Entry{Type: raftpb.EntryConfChange, Data: []byte{0xff}}, nil, nil},
	} {
		t.Run(name, func(t *testing.T) {
			m := newMachine(t)
			entries := m.save(put(1, "a", "1"), c.entry, put(2, "b", "2"))
			results, err := m.Apply(entries, func(raftpb.ConfChangeI) (*raftpb.ConfState, error) { return m.conf, c.conf })
			require.Error(t, err)
			require.ErrorContains(t, err, "entry 2")
			if c.want != nil {
				require.ErrorIs(t, err, c.want)
			}
			require.Empty(t, results)
			require.Equal(t, "-", m.value("a"), "no entry of the batch takes effect")
			require.Zero(t, m.Applied())
			require.NoError(t, m.st.Err())
		})
	}
}

func TestApplyInOrderOnce(t *testing.T) {
	m := newMachine(t)
	entries := m.save(put(1, "a", "1"), put(2, "a", "2"), put(3, "a", "3"))
	require.ErrorIs(t, must.Fail(m.Apply(entries[1:], m.applyConf)), storage.ErrInvalid)
	must.Do(m.Apply(entries[:2], m.applyConf))
	require.ErrorIs(t, must.Fail(m.Apply(entries[:2], m.applyConf)), storage.ErrInvalid)
	require.Equal(t, "2@2", m.value("a"))
	require.NoError(t, m.WaitApplied(t.Context(), 2))
}

func TestMembersFollowConfiguration(t *testing.T) {
	m := newMachine(t)
	members := must.Do(m.Members())
	require.Empty(t, members)
	require.Nil(t, m.ConfState())
	one, two, three := Member{ID: 1, URL: "http://one"}, Member{ID: 2, URL: "http://two"}, Member{ID: 3, URL: "http://three"}
	learner := three
	learner.Learner = true
	for _, c := range []struct {
		name    string
		conf    *raftpb.ConfState
		context []Member
		want    []Member
	}{
		{"the first", &raftpb.ConfState{Voters: []uint64{1}}, []Member{one}, []Member{one}},
		{"one more", &raftpb.ConfState{Voters: []uint64{1, 2}}, []Member{two}, []Member{one, two}},
		{"a learner", &raftpb.ConfState{Voters: []uint64{1, 2}, Learners: []uint64{3}}, []Member{three}, []Member{one, two, learner}},
		{"promoted", &raftpb.ConfState{Voters: []uint64{1, 2, 3}}, nil, []Member{one, two, three}},
		{"a new address", &raftpb.ConfState{Voters: []uint64{1, 2, 3}}, []Member{{ID: 2, URL: "http://new"}},
			[]Member{one, {ID: 2, URL: "http://new"}, three}},
		{"an address of an unknown member", &raftpb.ConfState{Voters: []uint64{1, 2, 3}}, []Member{{ID: 9, URL: "http://nine"}},
			[]Member{one, {ID: 2, URL: "http://new"}, three}},
		{"a joint configuration: the leaving members still vote", &raftpb.ConfState{Voters: []uint64{1, 4}, VotersOutgoing: []uint64{1, 2, 3}, LearnersNext: []uint64{3}},
			[]Member{{ID: 4, URL: "http://four"}},
			[]Member{one, {ID: 2, URL: "http://new"}, three, {ID: 4, URL: "http://four"}}},
		{"the joint configuration ends", &raftpb.ConfState{Voters: []uint64{1, 4}, Learners: []uint64{3}}, nil,
			[]Member{one, learner, {ID: 4, URL: "http://four"}}},
		{"added again, without an address", &raftpb.ConfState{Voters: []uint64{1, 2, 4}, Learners: []uint64{3}}, nil,
			[]Member{one, {ID: 2}, learner, {ID: 4, URL: "http://four"}}},
	} {
		m.conf = c.conf
		m.apply(confChange(0, c.context...))
		members, err := m.Members()
		require.NoError(t, err, c.name)
		require.Equal(t, c.want, members, c.name)
		require.True(t, proto.Equal(c.conf, m.ConfState()), c.name)
	}
}

func TestMembersRemovedAreRemembered(t *testing.T) {
	m := newMachine(t)
	m.conf = &raftpb.ConfState{Voters: []uint64{1, 2}}
	m.apply(confChange(0, Member{ID: 1, URL: "http://one"}, Member{ID: 2, URL: "http://two"}))
	m.conf = &raftpb.ConfState{Voters: []uint64{1}}
	m.apply(confChange(0))
	m.apply(confChange(0))
	caughtUp := newMachine(t)
	meta, state := m.stream()
	require.NoError(t, caughtUp.ReceiveSnapshot(meta, bytes.NewReader(state)))
	require.NoError(t, caughtUp.install(meta))
	for _, m := range []*machine{m, caughtUp} {
		for id, want := range map[uint64]bool{1: false, 2: true, 3: false} {
			require.Equal(t, want, must.Do(m.WasRemoved(id)), id)
		}
	}
}

// If a batch has several configuration changes, the last one decides who is a member. The addresses
// that earlier changes in the batch have set for these members must not be lost.
func TestMembersFollowConfigurationWithinBatch(t *testing.T) {
	m := newMachine(t)
	entries := m.save(
		confChange(0, Member{ID: 1, URL: "http://one"}),
		confChange(0, Member{ID: 2, URL: "http://two"}),
		confChange(0),
	)
	confs := []*raftpb.ConfState{{Voters: []uint64{1}}, {Voters: []uint64{1, 2}}, {Voters: []uint64{2}}}
	_, err := m.Apply(entries, func(raftpb.ConfChangeI) (*raftpb.ConfState, error) {
		conf := confs[0]
		confs = confs[1:]
		return conf, nil
	})
	require.NoError(t, err)
	require.Equal(t, []Member{{ID: 2, URL: "http://two"}}, must.Do(m.Members()))
}

// Members may get the same entries in different batches. The state must be the same.
func TestApplyDoesNotDependOnBatches(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	var entries []*raftpb.Entry
	for range 300 {
		key := string(rune('a' + rng.IntN(8)))
		switch rng.IntN(8) {
		case 0:
			entries = append(entries, del(1, key))
		case 2, 3:
			c := Command{Op: OpPut, ID: RequestID{1, 1}, Key: []byte(key), Value: []byte("v")}
			c.If = api.Condition{Kind: api.ConditionKind(rng.IntN(4)), Revision: 1 + rng.Uint64N(300)}
			entries = append(entries, encode(c))
		case 4, 5:
			entries = append(entries, attempt(string(rune('A'+rng.IntN(12))), key))
		case 1:
			entries = append(entries, confChange(0, Member{ID: 1, URL: "http://" + key}))
		default:
			entries = append(entries, put(1, key, key+key))
		}
	}
	var streams [][]byte
	var results [][]Result
	for _, most := range []int{1, 7, 300} {
		m := newMachine(t)
		m.maxReplies = 5
		log := m.save(entries...)
		var got []Result
		for len(log) > 0 {
			n := min(1+rng.IntN(most), len(log))
			got = append(got, must.Do(m.Apply(log[:n], m.applyConf))...)
			log = log[n:]
		}
		_, stream := m.stream()
		streams, results = append(streams, stream), append(results, got)
	}
	require.Equal(t, streams[0], streams[1])
	require.Equal(t, streams[0], streams[2])
	require.Equal(t, results[0], results[1])
	require.Equal(t, results[0], results[2])
}

// A crash may undo the last applied entries in the state machine, while they stay in the log.
// Applying these entries again must give the same results as the first time.
func TestApplyAfterCrash(t *testing.T) {
	fs := vfs.NewCrashableMem()
	m := openMachine(t, fs)
	m.apply(confChange(0, Member{ID: 1, URL: "http://one"}), put(1, "a", "1"), attempt("before", "c"))
	require.NoError(t, m.st.Compact(1), "Compact makes the state durable")
	log := m.save(put(2, "a", "2"), del(3, "a"), put(4, "b", "3"),
		attempt("lost", "d"), attempt("lost", "d"))
	results := must.Do(m.Apply(log, m.applyConf))

	after := openMachine(t, fs.CrashClone(vfs.CrashCloneCfg{}))
	require.EqualValues(t, 3, after.Applied())
	require.Equal(t, "1@2", after.value("a"))
	require.Equal(t, m.conf.Voters, after.ConfState().Voters)
	again := must.Do(after.Apply(must.Do(after.st.Entries(after.Applied()+1, 9, 1<<20)), after.applyConf))
	require.Equal(t, results, again)
	require.True(t, again[4].Repeated)
	require.Equal(t, "-", after.value("a"))
	require.Equal(t, "3@6", after.value("b"))
	require.True(t, after.apply(attempt("before", "c"))[0].Repeated)
}
