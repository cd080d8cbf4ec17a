package simhost

import (
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/internal/replica/host"
	"github.com/raft/raft/internal/replica/kernel"
	"github.com/raft/raft/internal/replica/runner"
	"github.com/raft/raft/internal/replica/sim/replicasim"
	"github.com/raft/raft/internal/replica/snapshot"
	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftpb"
)

// MemberOptions are the settings of a simulated member.
type MemberOptions struct {
	Group uint64
	// Members are the addresses of the members that the group begins with, by id.
	Members map[uint64]string
	// Join is replica.Group.Join.
	Join bool
	// NonVoter is replica.Config.NonVoter.
	NonVoter bool
	// Former is usually nil. It lists the founders of a group that has begun without an id, as with commit 8806283.
	Former map[uint64]string
	// Dir is the directory for a state machine that keeps its state on disk. Synced is called
	// when such a state machine has made its state durable.
	Dir    string
	Synced func()
	// Disk may be nil if the state machine has no faults.
	Disk *Disk
	// MayDiverge makes any state machine a replica.Digester, and lets Restore read Disk.Taint.
	MayDiverge bool
	// Resumes makes any state machine on disk a replica.Resumer.
	Resumes bool
	// SnapshotBytes: the member takes a snapshot after this many bytes of commands.
	SnapshotBytes int64
	Random        *rand.Rand
	// Now returns the simulated time. It may be nil if commands take none.
	Now func() time.Duration
}

// Kind is a kind of background work of a member. The simulator decides when such a job is done.
type Kind int

const (
	// Apply lets the state machine handle everything that it was given so far.
	Apply Kind = iota
	// Tidy writes a snapshot, or removes old ones.
	Tidy
	// Kinds is the number of kinds.
	Kinds
)

// Entry is a log entry that the state machine was given.
type Entry struct {
	Index, Term uint64
	Tag         Tag
	// IsCommand is set if the entry has a command for the state machine. Command is its encoding.
	IsCommand bool
	Command   []byte
	// Piece is the part of a state in the entry, or nil.
	Piece *wire.Piece
	// Ran is set if the state machine has executed the command. Result is its result.
	Ran    bool
	Result any
	// Damaged is set if the member may have discarded the command.
	Damaged bool
}

// Snapshot identifies a snapshot file of the member From.
type Snapshot = engine.FetchSnapshot

// View is what a member knows of the cluster.
type View struct {
	// Begun is set once the member has stored that it takes part. Cluster is the cluster's id, or 0.
	Begun   bool
	Cluster uint64
	Lead    uint64
	// Leads is zero unless this member leads.
	Leads Leadership
	// The members are those after the entry at Index.
	Index uint64
	// Diverged is set if the member reports that some have diverged. Ended is set if it takes no part any more.
	Diverged, Ended bool
	// Resting is set if the idle group sends no heartbeats: see replica.Config.Quiesce.
	Resting bool
	Members map[uint64]string
	Removed map[uint64]string
	// Outgoing are the former voters in a joint configuration.
	Voters, Outgoing, NonVoters []uint64
	// Adds is set while a member is being added.
	Adds bool
}

// Member is a member of one group on a Host.
type Member struct {
	machine  replicasim.Copy
	runner   *runner.Runner
	log      *raftlog.Group
	host     *Host
	worker   *kernel.Worker
	group    *engine.Group
	observed *observedMachine
	fresh    host.Freshness

	commitAtStart uint64
	answers       int // see Answers

	slots *host.Limit

	mustRun  bool            // the runner has tasks
	given    []*raftpb.Entry // the entries in the runner's tasks
	installs bool            // one of those tasks restores a snapshot
	running  *coroutine      // nil unless the runner waits for the time of its machine
	tidy     []tidyJob
	// later are tasks that the runner has not got yet. See submit.
	later []engine.Task

	handed  []Entry
	applied uint64
	wanted  *engine.FetchSnapshot
	// fetchStopped is set if the latest transfer must fail, because the log is full.
	fetchStopped bool
	view         engine.View
	// summary is the outline of the group after the Step with the number summaryAt. The checks need it several times a step.
	summary   engine.Summary
	summaryAt int
	begun     bool // the last View.Begun
	// resigning counts down the ticks for which a stopping member waits for another member to lead.
	resigning int
	err       error  // why the group has ended, or nil
	blocked   error  // see Blocked
	lastWrite int    // the number of the last batch that was submitted before the group ended
	release   func() // lets the group be started again
}

// submit queues a task. While commands take time, the runner gets one task at a time. It reports its tasks as
// done at once, so a long queue would first hide its work from admission, and then look like a stall.
func (m *Member) submit(t engine.Task) {
	if m.mustRun && (m.observed.cost > 0 || len(m.later) > 0) {
		m.later = append(m.later, t)
		return
	}
	m.give(t)
}

func (m *Member) give(t engine.Task) {
	m.given = append(m.given, t.Entries...)
	m.installs = m.installs || t.Restore != nil
	if m.observed.spendsTime {
		m.observed.batches.give(&t, m.group.Handed())
	}
	if a := t.Assemble; a != nil {
		// The last piece counts as given. After a crash, the member may start from the file, and never apply that entry.
		if last, err := a.Log.Entries(a.Info.Index, a.Info.Index+1, 1); err == nil { // the runner gets the error, too
			m.given = append(m.given, last[0])
		}
	}
	mustRun := m.runner.Submit(t)
	m.mustRun = mustRun || m.mustRun
}

// Jobs returns the number of waiting jobs of this kind.
func (m *Member) Jobs(k Kind) int {
	switch {
	case k == Tidy:
		return len(m.tidy)
	case m.mustRun:
		return 1
	}
	return 0
}

// Run does the first waiting job of this kind. For some kinds, it does all waiting jobs
// together.
func (m *Member) Run(k Kind) error {
	if k == Tidy {
		job := m.tidy[0]
		m.tidy = m.tidy[1:]
		if job.drop != nil {
			return job.drop()
		}
		m.observed.perform(&job)
		return nil
	}
	if m.observed.spendsTime {
		m.runTimed()
		return nil
	}
	m.runTasks()
	for len(m.later) > 0 {
		m.give(m.later[0])
		m.later = m.later[1:]
		if m.IsBusy() {
			break
		}
		m.runTasks()
	}
	return nil
}

func (m *Member) runTasks() {
	m.mustRun, m.installs = false, false
	damaged := m.Damaged()
	if m.runner.Corruption() != m.observed.corruption { // the engine has begun to repair a flaw
		m.noteDamage()
	}
	m.runner.Run()
	if m.err == nil { // otherwise the runner was stopped, and has only failed the calls
		m.noteHanded(damaged || m.Damaged() || m.observed.failed)
	}
	if m.observed.failed || m.observed.resumed {
		m.noteDamage()
		m.observed.resumed = false
	}
	if damaged && !m.Damaged() && m.err == nil {
		m.checkRepaired()
	}
}

// noteHanded records the entries that the state machine was given. For each command, it records
// whether the machine has executed it, and the result.
func (m *Member) noteHanded(damaged bool) {
	m.noteEntries(m.given, damaged)
	m.given, m.observed.ran = m.given[:0], nil
	if len(m.later) == 0 {
		m.applied = m.group.Handed()
	}
}

func (m *Member) noteEntries(entries []*raftpb.Entry, damaged bool) {
	ran := m.observed.ran
	for _, e := range entries {
		entry := Entry{Index: e.Index, Term: e.Term, Tag: wire.TagOf(e), Damaged: damaged}
		if wire.IsCommand(e) {
			entry.IsCommand, entry.Command = true, e.Data[wire.TagSize:]
		} else if wire.IsPiece(e) {
			entry.Piece = new(wire.ReadPiece(slices.Clone(e.Data)))
		}
		if len(ran) > 0 && ran[0].index == e.Index && entry.IsCommand {
			entry.Ran, entry.Result, ran = true, m.machine.Value(ran[0].result), ran[1:]
		}
		m.handed = append(m.handed, entry)
		m.applied = e.Index
	}
	m.observed.ran = ran
}

// Handed returns the entries that the state machine was given since the last call.
func (m *Member) Handed() []Entry {
	handed := m.handed
	m.handed = nil
	return handed
}

// Applied returns the last index that the state machine has applied.
func (m *Member) Applied() uint64 { return max(m.applied, m.runner.DiskIndex()) }

// Stop ends the member, like replica.Member.Close. The host goes on.
func (m *Member) Stop() {
	m.worker.Event(func(e *engine.Engine) {
		if !e.Resign(m.group) {
			e.Remove(m.group, base.ErrClosed)
			return
		}
		m.resigning, m.host.stopping = engine.ElectionTicks, append(m.host.stopping, m)
	})
}

// tickStopping ends a stopping member as soon as another member leads, or after an election timeout. It
// reports whether it has done so.
func (m *Member) tickStopping() bool {
	m.resigning--
	if m.resigning > 0 && !m.view.IsLedByOther(m.host.kernel.ID()) {
		return false
	}
	m.worker.Event(func(e *engine.Engine) { e.Remove(m.group, base.ErrClosed) })
	return true
}

// Close closes the state machine. It does not change the disk.
func (m *Member) Close() {
	m.machine.Close()
	m.abort()
}

// Ending reports whether the member takes no more calls. Parts of it may still run.
func (m *Member) Ending() bool { return m.err != nil }

// Ended returns the reason why the member has ended, or nil while any part of it still runs.
func (m *Member) Ended() error {
	if m.err == nil {
		return nil
	}
	jobsPending := m.mustRun || len(m.tidy) > 0
	writePending := m.lastWrite > m.host.writer.attempted
	if jobsPending || writePending {
		return nil
	}
	m.runner.Finish(m.err)
	m.release()
	m.observed.calls.Close()
	return m.err
}

// View returns what the member knows of the cluster.
func (m *Member) View() View {
	if m.summaryAt != m.host.steps {
		m.summary, m.summaryAt = m.group.Outline(), m.host.steps
	}
	now := &m.summary
	m.begun = m.begun && now.Err == nil || m.log.Note() != nil
	v := View{Lead: m.view.Lead, Leads: m.view.Leads, Index: m.group.Handed(), Resting: now.Resting, Begun: m.begun, Cluster: uint64(now.Cluster)}
	v.Diverged, v.Ended = now.Diverged, now.Err != nil
	if s := m.view.Members; s != nil {
		v.Members, v.Removed, v.Voters, v.Outgoing = s.Addresses, s.Removed, s.Conf.GetVoters(), s.Conf.GetVotersOutgoing()
		v.Adds = len(s.Candidates) > 0
		for _, id := range s.Conf.GetLearners() {
			if s.NonVoter(id) {
				v.NonVoters = append(v.NonVoters, id)
			}
		}
	}
	return v
}

// Vote returns the durable term of this member, and whom it has voted for in that term, or 0.
func (m *Member) Vote() (term, vote uint64) {
	hs, _, _ := m.log.InitialState() // an error ends the member
	return hs.GetTerm(), hs.GetVote()
}

// Wanted begins the transfer of the snapshot that this member wants to receive, and returns that, or nil.
func (m *Member) Wanted() *Snapshot {
	w := m.wanted
	if w != nil {
		m.wanted = nil
		m.worker.BeforeFetch(*w)
	}
	return w
}

// Snapshot returns the content of a snapshot file of this member, if the other member may have it.
func (m *Member) Snapshot(s *Snapshot, other *Member) ([]byte, error) {
	g := other.host.network.cfg.Greeter.Greet(m.host.kernel.ID(), wire.Greeting{Cluster: other.group.Summary().Cluster})
	if !m.group.MayFetch(m.host.network.cfg.Greeter.Sender(g), g.Cluster) {
		return nil, wire.ErrRefused
	}
	f, err := m.runner.Files().OpenToServe(s.Info.Index, s.Info.Term)
	if err != nil {
		return nil, err
	}
	data, err := io.ReadAll(f)
	return data, errors.Join(err, f.Close())
}

// Fetched gives the member the file of a wanted snapshot, or the error if the transfer failed.
func (m *Member) Fetched(s *Snapshot, data []byte, err error) {
	var info *base.SnapshotInfo
	if m.fetchStopped {
		err = context.Canceled
	} else if err == nil {
		info, err = m.receive(s.Info, data)
	}
	m.worker.Fetched(*s, info, int64(len(data)), err, m.fetchStopped)
}

func (m *Member) receive(wanted *base.SnapshotInfo, data []byte) (*base.SnapshotInfo, error) {
	files := m.runner.Files()
	if err := files.Make(); err != nil {
		return nil, err
	}
	partial := files.Name(wanted.Index, wanted.Term) + snapshot.PartialSuffix
	f, err := m.host.fs.Open(partial, true)
	if err != nil {
		return nil, err
	}
	_, err = f.WriteAt(data, 0)
	if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
		return nil, err
	}
	return files.Accept(partial, wanted)
}
