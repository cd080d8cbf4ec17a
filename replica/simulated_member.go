package replica

import (
	"context"
	"errors"
	"io"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/replicasim"
	"github.com/raft/raft/raftpb"
)

// simulatedMember is a member of one group on a simulatedHost.
type simulatedMember struct {
	simulatedMachine
	host     *simulatedHost
	worker   *simulatedWorker
	group    *group
	observed *observedMachine
	fresh    freshness
	slots    *limit

	mustRun bool         // the runner has tasks
	given   []givenEntry // the entries in the runner's tasks
	tidy    []func() error

	handed  []replicasim.Entry
	applied uint64
	wanted  *fetchSnapshot
	view    view
	// resigning counts down the ticks for which a stopping member waits for another member to lead.
	resigning int
	err       error  // why the group has ended, or nil
	lastWrite int    // the number of the last batch that was submitted before the group ended
	release   func() // lets the group be started again
}

type givenEntry struct {
	*raftpb.Entry
	result any
}

// submit gives a task to the runner. Each command in the task gets a variable for its result.
func (m *simulatedMember) submit(t task) {
	if t.calls == nil && len(t.entries) > 0 {
		t.calls = make([]*call, len(t.entries))
	}
	for i, e := range t.entries {
		if t.calls[i] == nil {
			t.calls[i] = &call{result: m.newResult(), done: make(chan struct{}, 1), slots: m.slots}
			m.slots.enter(context.Background(), nil)
		}
		m.given = append(m.given, givenEntry{Entry: e, result: t.calls[i].result})
	}
	mustRun, _ := m.group.runner.submit(t)
	m.mustRun = mustRun || m.mustRun
}

func (m *simulatedMember) Jobs(k replicasim.Kind) int {
	switch {
	case k == replicasim.Tidy:
		return len(m.tidy)
	case m.mustRun:
		return 1
	}
	return 0
}

func (m *simulatedMember) Run(k replicasim.Kind) error {
	if k == replicasim.Tidy {
		job := m.tidy[0]
		m.tidy = m.tidy[1:]
		return job()
	}
	m.mustRun = false
	m.group.runner.run()
	m.noteHanded()
	return nil
}

// noteHanded records the entries that the state machine was given. For each command, it records
// whether the machine has executed it, and the result.
func (m *simulatedMember) noteHanded() {
	ran := m.observed.ran
	for _, e := range m.given {
		entry := replicasim.Entry{Index: e.Index, Term: e.Term, Tag: replicasim.Tag(simulatedTag(tagOf(e.Entry)))}
		if e.Type == raftpb.EntryNormal && len(e.Data) >= tagSize {
			entry.IsCommand, entry.Command = true, e.Data[tagSize:]
		}
		if len(ran) > 0 && ran[0] == e.result && entry.IsCommand {
			entry.Ran, entry.Result, ran = true, m.value(e.result), ran[1:]
		}
		m.handed = append(m.handed, entry)
	}
	m.given, m.observed.ran = m.given[:0], m.observed.ran[:0]
	m.applied = m.group.applyingIndex
}

func simulatedTag(t tag) replicasim.Tag { return replicasim.Tag{Origin: t.origin, Number: t.seq} }

func (m *simulatedMember) Handed() []replicasim.Entry {
	handed := m.handed
	m.handed = nil
	return handed
}

func (m *simulatedMember) Applied() uint64 { return max(m.applied, m.group.runner.diskIndex) }

// Stop does the same as Member.Close.
func (m *simulatedMember) Stop() {
	m.worker.event(func(e *engine) {
		if !e.resign(m.group) {
			e.remove(m.group, ErrClosed)
			return
		}
		m.resigning = electionTicks
	})
}

// tick ends a stopping member as soon as another member leads, or after an election timeout.
func (m *simulatedMember) tick() {
	if m.resigning == 0 {
		return
	}
	m.resigning--
	if lead := m.view.lead; m.resigning == 0 || lead != m.worker.engine.self && lead != raft.None {
		m.resigning = 0
		m.worker.event(func(e *engine) { e.remove(m.group, ErrClosed) })
	}
}

// Ended does the work of member.finish.
func (m *simulatedMember) Ended() error {
	if m.err == nil || m.mustRun || len(m.tidy) > 0 || m.lastWrite > m.host.attempted {
		return nil
	}
	m.release()
	return m.err
}

func (m *simulatedMember) View() replicasim.View {
	v := replicasim.View{Lead: m.view.lead, Resting: m.group.resting, Begun: m.group.log.Note() != nil, Cluster: uint64(m.group.cluster)}
	if s := m.view.members; s != nil {
		v.Members, v.Removed, v.Voters, v.Outgoing = s.addresses, s.removed, s.conf.GetVoters(), s.conf.GetVotersOutgoing()
	}
	return v
}

func (m *simulatedMember) Wanted() *replicasim.Snapshot {
	w := m.wanted
	m.wanted = nil
	if w == nil {
		return nil
	}
	return &replicasim.Snapshot{From: w.from, Index: w.info.Index, Term: w.info.Term, Handle: w.info}
}

func (m *simulatedMember) Snapshot(s *replicasim.Snapshot, by replicasim.Member) ([]byte, error) {
	other := by.(*simulatedMember)
	g := other.host.greeter.greet(m.host.greeter.self.id, greeting{Cluster: other.group.cluster})
	if !m.group.mayFetch(m.host.greeter.sender(g), g.Cluster) {
		return nil, errRefused
	}
	files := m.group.runner.files
	f, err := files.open(files.name(s.Index, s.Term))
	if err != nil {
		return nil, err
	}
	data, err := io.ReadAll(f)
	return data, errors.Join(err, f.Close())
}

func (m *simulatedMember) Fetched(s *replicasim.Snapshot, data []byte, err error) {
	wanted := s.Handle.(*snapshotInfo)
	var info *snapshotInfo
	if err == nil {
		info, err = m.receive(wanted, data)
	}
	m.worker.event(func(e *engine) { e.fetched(m.group, wanted, info, err) })
}

func (m *simulatedMember) receive(wanted *snapshotInfo, data []byte) (*snapshotInfo, error) {
	files := m.group.runner.files
	if err := files.make(); err != nil {
		return nil, err
	}
	partial := files.name(wanted.Index, wanted.Term) + partialSuffix
	f, err := files.fs.Open(partial, true)
	if err != nil {
		return nil, err
	}
	_, err = f.WriteAt(data, 0)
	if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
		return nil, err
	}
	return files.accept(partial, wanted)
}
