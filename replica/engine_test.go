package replica

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftpb"
)

// sum is a state machine that counts its commands, in memory.
type sum struct{ n uint64 }

func (s *sum) Apply([]byte) uint64 { s.n++; return s.n }
func (s *sum) Snapshot() (func(io.Writer) error, error) {
	n := s.n
	return func(w io.Writer) error { return binary.Write(w, binary.LittleEndian, n) }, nil
}
func (s *sum) Restore(r io.Reader) error { return binary.Read(r, binary.LittleEndian, &s.n) }

// diskSum is a sum with its state on disk.
type diskSum struct {
	sum
	index uint64
}

func (s *diskSum) Applied() (uint64, error)  { return s.index, nil }
func (s *diskSum) Commit(index uint64) error { s.index = index; return nil }
func (s *diskSum) Sync() error               { return nil }

// typed turns a state machine whose commands are bytes into an anyMachine.
func typed[R any, M Machine[[]byte, R]](machine M) anyMachine {
	return &typedMachine[M, []byte, R]{machine: machine}
}

// testDirOf returns the directory id of a host in these tests.
func testDirOf(host uint64) string { return fmt.Sprint("dir-", host) }

func testRemote(host uint64) *remote {
	return &remote{id: host, dirID: testDirOf(host), features: allFeatures}
}

// testEngine returns the engine of host 1, which knows the directories of all other hosts.
func testEngine() *engine { return newEngine(*testRemote(1), testDirOf) }

// known fills in what the connection of a known member adds to a frame.
func known(f frame, cluster clusterID) frame {
	f.remote, f.known, f.cluster = testRemote(f.from), true, cluster
	return f
}

// engineMember is member 1 of {1, 2}. The test plays member 2, the disk and the clock.
type engineMember struct {
	t       *testing.T
	log     *raftlog.Log
	engine  *engine
	g       *group
	in      input
	batches []*batch
	slow    []func() // writes of snapshot files, which wait for runSlow
	effects []effect
	busy    bool // the state machine does not begin its next task yet
}

// newEngineMember returns a member that takes part in its group.
func newEngineMember(t *testing.T, machine anyMachine, interval int64) *engineMember {
	both := map[uint64]string{1: "a:1", 2: "a:2"}
	m := startEngineMember(t, machine, interval, both, both)
	m.settle()
	return m
}

// startEngineMember is like newEngineMember, but the member begins to take part only in the next
// step. If founders is nil, the member needs an admission.
func startEngineMember(
	t *testing.T, machine anyMachine, interval int64, members, founders map[uint64]string,
) *engineMember {
	log, err := raftlog.Open(t.TempDir(), raftlog.Options{Logger: slog.New(slog.DiscardHandler)})
	require.NoError(t, err)
	t.Cleanup(func() { _ = log.Close() })
	m := &engineMember{t: t, log: log, engine: testEngine()}
	logger := slog.New(slog.NewTextHandler(t.Output(), nil))
	files, err := openSnapshotDir(raftlog.OS(), t.TempDir(), 0)
	require.NoError(t, err)
	m.g, err = openGroup(t.Context(), groupConfig{
		self: 1, log: log.Group(0), interval: interval, random: rand.New(rand.NewPCG(1, 2)), logger: logger, coreLogger: logger,
	}, files, machine)
	require.NoError(t, err)
	r := m.g.runner
	r.event = m.event
	r.report = func(a applied) { m.in.applied = append(m.in.applied, a) }
	r.spawn = func(f func()) { m.slow = append(m.slow, f) }
	m.event(func(e *engine) {
		if e.admit(m.g, entrance{members: members, former: founders}); founders != nil {
			m.g.cluster = 1
		}
	})
	return m
}

func (m *engineMember) event(f func(*engine)) { m.in.events = append(m.in.events, f) }

// step runs the engine and the state machine once. It does not write the log; m.write does that.
func (m *engineMember) step() {
	in := m.in
	m.in = input{}
	for i, f := range in.frames {
		if f.remote == nil {
			in.frames[i] = known(f, m.g.cluster)
		}
	}
	out := m.engine.step(&in)
	m.batches = append(m.batches, out.batches...)
	m.effects = append(m.effects, out.effects...)
	for _, t := range out.tasks {
		if mustRun, _ := t.g.runner.submit(t); mustRun && !m.busy {
			t.g.runner.run()
		}
	}
}

func (m *engineMember) write() {
	for _, b := range m.batches {
		require.NoError(m.t, m.log.Write(&b.Batch))
		m.in.written = append(m.in.written, b)
	}
	m.batches = nil
}

func (m *engineMember) settle() {
	for range 10 {
		m.step()
		m.write()
	}
}

func (m *engineMember) receive(msg *raftpb.Message) {
	msg.From, msg.To, msg.Term = 2, 1, 5
	m.in.frames = append(m.in.frames, frame{from: 2, kind: frameMessage, message: msg})
}

// append passes the member a committed command, as the log entry with this index.
func (m *engineMember) append(index uint64) {
	prevTerm := uint64(5)
	if index == 3 {
		prevTerm = 1 // entries 1 and 2 add the founders, and have term 1
	}
	m.receive(&raftpb.Message{Type: raftpb.MsgApp, Index: index - 1, LogTerm: prevTerm, Commit: index, Entries: []*raftpb.Entry{
		{Term: 5, Index: index, Data: append(make([]byte, tagSize), "command"...)},
	}})
	m.settle()
}

// runSlow writes the snapshot files that wait in m.slow.
func (m *engineMember) runSlow() {
	slow := m.slow
	m.slow = nil
	for _, f := range slow {
		f()
	}
	m.settle()
}

// A lagging member must take the leader's snapshot, even while it is writing its own.
func TestSnapshotArrivesDuringOwnSnapshot(t *testing.T) {
	m := newEngineMember(t, typed[uint64](&sum{}), 1)
	m.append(3)
	m.runSlow() // the first snapshot is durable
	// The next snapshot is taken when the log has grown by the size of the first one.
	for i := uint64(4); len(m.slow) == 0; i++ {
		m.append(i)
	}
	require.Len(t, m.g.snapshots.kept, 1)
	require.True(t, m.g.snapshots.saving)
	m.offer(1000)
	require.NotEmpty(t, m.batches)
	m.runSlow() // now the member's own snapshot is durable
	require.NoError(t, m.g.err)
	require.EqualValues(t, 1000, m.g.applyingIndex)
}

// offer makes the member receive a snapshot. It returns before the log has written the batch that
// installs the snapshot.
func (m *engineMember) offer(index uint64) {
	meta := &raftpb.SnapshotMetadata{Index: index, Term: 5, ConfState: m.g.members.conf}
	m.receive(&raftpb.Message{Type: raftpb.MsgSnap, Snapshot: &raftpb.Snapshot{Metadata: meta}})
	m.step()
	wanted := m.g.snapshots.fetching
	require.NotNil(m.t, wanted)
	info, err := m.g.runner.files.save(&snapshotInfo{Index: index, Term: 5, members: m.g.members}, func(w io.Writer) error {
		return binary.Write(w, binary.LittleEndian, index-2)
	})
	require.NoError(m.t, err)
	m.event(func(e *engine) { e.fetched(m.g, wanted, info, nil) })
	m.step()
}

// The member must go on if the disk becomes full while the log writes a received snapshot.
func TestSnapshotArrivesWhileTheDiskBecomesFull(t *testing.T) {
	m := newEngineMember(t, typed[uint64](&sum{}), 1)
	for i := uint64(3); len(m.g.snapshots.kept) < 2; i++ {
		m.append(i)
		m.runSlow()
	}
	m.offer(1000)
	require.NotEmpty(t, m.batches)
	m.event(func(e *engine) { e.setFull(raftlog.ErrFull) })
	m.step()
	require.NoError(t, m.g.err)
}

// Two snapshots arrive while the state machine is busy. Their files must stay until it has read
// them.
func TestSnapshotArrivesBeforeTheLastOneIsRestored(t *testing.T) {
	m := newEngineMember(t, typed[uint64](&sum{}), 1<<40)
	m.append(3)
	m.busy = true // a slow Apply
	m.offer(1000)
	m.settle()
	require.EqualValues(t, 1000, m.g.applyingIndex)
	m.offer(2000)
	m.settle()
	require.EqualValues(t, 2000, m.g.applyingIndex)
	for _, e := range m.effects { // delete old files, as host.perform does
		if e, ok := e.(dropSnapshots); ok {
			require.NoError(t, m.g.runner.files.keepOnly(e.keep))
		}
	}
	m.busy = false
	m.g.runner.run()
	m.settle()
	require.NoError(t, m.g.err)
}

// A snapshot file that contains the state must not be replaced by one without state, because a
// follower may be receiving the file. Here the member first offers a file with state. Then its disk
// becomes full, which usually triggers a new snapshot.
func TestSnapshotIsNotReplacedByOneWithoutState(t *testing.T) {
	m := newEngineMember(t, typed[uint64](&diskSum{}), 1<<40)
	m.append(3)
	m.append(4)
	storage := &groupStorage{Group: m.g.log, group: m.g}
	_, err := storage.Snapshot() // package raft asks for a snapshot, because a follower lags
	require.Error(t, err)
	m.event(func(e *engine) { e.touch(m.g) })
	m.settle()
	m.runSlow()
	offered, err := storage.Snapshot()
	require.NoError(t, err)
	meta := offered.GetMetadata()
	m.event(func(e *engine) { e.setFull(raftlog.ErrFull) })
	m.settle()
	m.runSlow()
	files := m.g.runner.files
	info, err := files.check(files.name(meta.GetIndex(), meta.GetTerm()))
	require.NoError(t, err)
	require.False(t, info.stateless)
}

func TestRestorePanicStopsMember(t *testing.T) {
	m := newEngineMember(t, typed[uint64](&panickingSum{}), 1<<40)
	m.append(3)
	m.offer(1000)
	m.settle() // must not panic: that would end the other groups of the process, too
	require.ErrorContains(t, m.g.err, "unknown field")
}

type panickingSum struct{ sum }

func (*panickingSum) Restore(io.Reader) error { panic("unknown field") }

func TestMachineOnDiskCannotBecomeOneInMemory(t *testing.T) {
	m := newEngineMember(t, typed[uint64](&diskSum{}), 1)
	for i := uint64(3); len(m.g.snapshots.kept) == 0; i++ {
		m.append(i)
		m.runSlow()
	}
	_, err := m.g.runner.begin(t.Context(), m.g.snapshots.kept, m.g.log)
	require.NoError(t, err)
	_, err = newRunner(typed[uint64](&sum{}), m.g.runner.files).begin(t.Context(), m.g.snapshots.kept, m.g.log)
	require.ErrorIs(t, err, ErrConfig)
}

// A read after a failed Commit must fail, even if the engine does not know of the failure yet.
func TestReadAfterFailedCommit(t *testing.T) {
	for name, commit := range map[string]func() error{
		"error": func() error { return errors.New("the database is broken") },
		"panic": func() error { panic("the database is broken") },
	} {
		r := newRunner(typed[uint64](&failingSum{commit: commit}), testDir(t))
		r.event = func(func(*engine)) {}
		command := append(make([]byte, tagSize), 'x')
		mustRun, _ := r.submit(task{entries: []*raftpb.Entry{{Index: 1, Data: command}, {Index: 2}}})
		require.True(t, mustRun)
		r.run()
		require.ErrorContains(t, r.err, "the database is broken", name)
		c := newCall()
		c.kind = callRead
		if mustRun, _ := r.submit(task{reads: []*call{c}}); mustRun {
			r.run()
		}
		<-c.done
		require.Error(t, c.err, "%s: the read would see a state without the last command", name)
	}
}

// A panic in the state machine's Sync has the same effect as an error: the snapshot fails, the log
// is not compacted, and the member goes on.
func TestSnapshotSyncPanicStopsNothing(t *testing.T) {
	m := newEngineMember(t, typed[uint64](&unsyncedSum{}), 1)
	m.append(3)
	m.runSlow() // calls Sync; on a real host, an uncaught panic here would end the process
	require.NoError(t, m.g.err)
	require.Empty(t, m.g.snapshots.kept)
}

type unsyncedSum struct{ diskSum }

func (*unsyncedSum) Sync() error { panic("the database is broken") }

type failingSum struct {
	diskSum
	commit func() error
}

func (s *failingSum) Commit(uint64) error { return s.commit() }

// A command must be answered, even if the next entry is a change that this version cannot decode.
func TestCallBeforeUnreadableChangeEnds(t *testing.T) {
	m := newEngineMember(t, typed[uint64](&sum{}), 1<<40)
	c := proposedCall(5)
	tag{origin: 1, seq: m.g.calls.next()}.put(c.data)
	m.g.calls.proposed = append(m.g.calls.proposed, c)
	change, err := proto.Marshal(&raftpb.ConfChangeV2{
		Changes: []*raftpb.ConfChangeSingle{{Type: raftpb.ConfChangeUpdateNode, NodeId: 2}}, Context: append(make([]byte, tagSize), '['),
	})
	require.NoError(t, err)
	m.receive(&raftpb.Message{Type: raftpb.MsgApp, Index: 2, LogTerm: 1, Commit: 4, Entries: []*raftpb.Entry{
		{Term: 5, Index: 3, Data: c.data}, {Term: 5, Index: 4, Type: raftpb.EntryConfChangeV2, Data: change},
	}})
	m.settle()
	require.Error(t, m.g.err)
	require.Len(t, c.done, 1, "the caller must get an answer")
}

// A leader must not hand over to a silent member. The handover would time out, and the leader would
// accept no commands until then.
func TestLeaderDoesNotHandOverToSilentMember(t *testing.T) {
	m := newEngineMember(t, typed[uint64](&sum{}), 1<<40)
	m.append(3)
	// Only pretend to lead. Package raft still follows member 2, and forwards handover requests to it.
	m.g.leads = true
	asks := func() (asked bool) {
		m.event(func(e *engine) { e.transfer(m.g, 2) })
		in := m.in
		m.in = input{}
		for _, f := range m.engine.step(&in).frames {
			asked = asked || len(f.buf) > 0
		}
		return asked
	}
	require.True(t, asks())
	m.engine.now += 2 * electionTicks
	require.False(t, asks())
}

// A member may end while its answer to the leader waits for the disk. The leader takes that answer
// for a sign of life, so the member must announce its end again afterwards.
func TestEndIsAnnouncedAfterLastAnswer(t *testing.T) {
	m := newEngineMember(t, typed[uint64](&sum{}), 1<<40)
	m.append(3)
	m.receive(&raftpb.Message{Type: raftpb.MsgApp, Index: 3, LogTerm: 5, Commit: 3, Entries: []*raftpb.Entry{{Term: 5, Index: 4}}})
	m.step()
	m.event(func(e *engine) { e.remove(m.g, ErrClosed) })
	m.step()
	m.write()
	sent := *m.engine.step(&m.in).frames.to(route{host: 2})
	answer, announced := bytes.CutSuffix(sent, appendNumbers(nil, m.g.target(), frameWake, numbers{1}))
	require.True(t, announced)
	require.NotEmpty(t, answer)
}

func TestLeaderPreferenceSkipsReplacedMember(t *testing.T) {
	e := testEngine()
	e.priorities[2] = 1
	g := &group{engine: e, members: &membership{conf: &raftpb.ConfState{Voters: []uint64{1, 2}}}}
	require.EqualValues(t, 2, g.preferred([]uint64{2}))
	g.members.candidates = map[uint64]uint64{4: 2}
	require.EqualValues(t, 1, g.preferred([]uint64{2}))
}

// If a snapshot does not fit on the leader's disk, the attempts to write it must become rare, even
// though a follower needs it. Each attempt fills the disk for a while.
func TestSnapshotRetriesBecomeRare(t *testing.T) {
	machine := &largeSum{err: errors.New("no space left on device")}
	m := newEngineMember(t, typed[uint64](machine), 1<<40)
	m.append(3)
	storage := &groupStorage{Group: m.g.log, group: m.g}
	run := func() {
		for range 1000 {
			_, _ = storage.Snapshot() // package raft asks for it at every answer to a heartbeat
			m.in.ticked = true
			m.step()
			m.runSlow()
		}
	}
	run()
	require.Greater(t, machine.attempts, 2)
	require.Less(t, machine.attempts, 10)
	machine.err = nil
	run()
	_, err := storage.Snapshot()
	require.NoError(t, err)
}

// largeSum is a diskSum whose snapshots end with the error err. It counts the attempts to take one.
type largeSum struct {
	diskSum
	err      error
	attempts int
}

func (s *largeSum) Snapshot() (func(io.Writer) error, error) {
	s.attempts++
	return func(io.Writer) error { return s.err }, nil
}

// The engine must not encode many more frames for a host than the queue to that host can hold. When
// a host comes back, thousands of groups may have frames for it at the same time.
func TestFramesForOneHostAreLimited(t *testing.T) {
	m := newEngineMember(t, typed[uint64](&sum{}), 1<<40)
	large := &raftpb.Message{Type: raftpb.MsgApp, To: 2, Entries: []*raftpb.Entry{{Data: make([]byte, maxCommand)}}}
	for range 10 {
		require.NoError(t, m.g.sendMessage(frameMessage, large))
	}
	size := len(*m.engine.out.frames.to(route{host: 2, lane: laneBulk}))
	require.Greater(t, size, maxQueued, "the peer must notice that frames are lost")
	require.Less(t, size, maxQueued+2*maxCommand)
}

// The engine must split large writes into several batches. The log refuses a batch of more than 1
// GiB, and that error would end all groups of the host.
func TestLargeWritesOfManyGroupsAreSplit(t *testing.T) {
	m := newEngineMember(t, typed[uint64](&sum{}), 1<<40)
	m.step()
	for id := range uint64(4) {
		require.NoError(t, m.engine.batch().SetNote(m.log.Group(id+1), make([]byte, largeBatch/2)))
	}
	require.Len(t, m.engine.out.batches, 2)
}

func TestSnapshotIntervalWithManyGroups(t *testing.T) {
	e := testEngine()
	for _, tt := range []struct {
		groups               int
		workers              uint64
		configured, interval int64
	}{
		{1, 1, 8 << 20, 8 << 20},
		{128, 1, 8 << 20, 8 << 20},
		{512, 2, 8 << 20, 1 << 20},
		{10_000, 1, 8 << 20, minInterval},
		{10_000, 1, 1000, 1000},
	} {
		e.order, e.workerCount = make([]*group, tt.groups), tt.workers
		require.Equal(t, tt.interval, e.snapshotInterval(tt.configured), "%+v", tt)
	}
}

// Even if snapshots are very slow, as with a low Config.SnapshotRate, only a few more than
// mostSaving may run at once. Each running snapshot needs memory for a copy of a state.
func TestSlowSnapshotsDoNotFillTheMemory(t *testing.T) {
	e := testEngine()
	for range 1000 {
		g := &group{engine: e, snapshots: snapshots{interval: 1, logged: 2}}
		g.saveSnapshot()
	}
	require.Equal(t, mostSaving, e.snapshots.saving)
	for range 36_000 {
		e.step(&input{ticked: true})
	}
	require.Greater(t, e.snapshots.saving, mostSaving)
	require.Less(t, e.snapshots.saving, 2*mostSaving)
}
