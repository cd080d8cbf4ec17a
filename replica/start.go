package replica

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/raft/raft"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftpb"
)

// maxApplyingPerGroup limits the bytes of entries that each group of a Host applies at a time. This
// saves memory after a restart, when all groups may have much to apply at once.
const maxApplyingPerGroup = 4 * reportEvery

// maxCalls limits how many calls of a group run at the same time. Further calls must wait.
const maxCalls = 8192

// member is a group, and what its host needs to run it.
type member struct {
	host   *host
	group  *group
	worker *worker
	runner *runner
	// slots limits the number of calls that run at the same time.
	slots *limit
	// The mutex of the host guards view and changed.
	view    view          // the current leader and members
	changed chan struct{} // closed when the view changes; nil if no caller waits
	ended   chan struct{} // closed when the group has ended
	done    chan struct{} // closed when the group's goroutines and its last write have ended, too
	err     error         // why the group has ended
	// release lets the group be started again.
	release func()
}

// finish waits until all work of an ended group is done, and all reads of its state machine have
// returned.
func (m *member) finish() {
	if fetch := m.runner.fetch; fetch.cancel != nil {
		fetch.cancel()
	}
	m.runner.wait()
	m.runner.failReads(m.err)
	written := make(chan struct{})
	m.host.writer.Submit(&raftlog.Batch{}, func(error) { close(written) })
	<-written
	m.release()
	close(m.done)
}

// start starts a member of a group from the data of this host. It restores the newest snapshot.
// The log is applied afterwards.
func (h *host) start(ctx context.Context, group Group, machine anyMachine) (m *member, err error) {
	id, members := group.ID, group.Members
	if members == nil {
		members = h.cfg.Members
	} else if problem := h.cfg.checkMembers(members); problem != "" {
		return nil, fmt.Errorf("%w: Group: %s", ErrConfig, problem)
	}
	how := entrance{members: members, join: h.cfg.Join || group.Join}
	release, err := h.placement.claim(id)
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			h.noteFailure(id, err)
			release()
		}
	}()
	if err := errors.Join(h.placement.checkSettled(id, &h.worker(id).refused), h.placement.checkKnown(id)); err != nil {
		return nil, err
	}
	if last, err := h.log.Group(id).LastIndex(); err != nil {
		return nil, explainLoss("member", err)
	} else if problem := h.cfg.checkFounders(members, how.join); last == 0 && problem != "" {
		return nil, fmt.Errorf("%w: group %d: %s", ErrConfig, id, problem)
	}
	files, err := openSnapshotDir(h.identity.fs, snapshotPath(h.cfg.Dir, id), id)
	if err != nil {
		return nil, err
	}
	ended := make(chan struct{})
	files.writing, files.sending, files.ended = h.writing, h.sending, ended
	applying := uint64(0)
	if h.many {
		applying = maxApplyingPerGroup
	}
	g, err := openGroup(ctx, groupConfig{
		self: h.cfg.ID, id: id, log: h.log.Group(id), interval: h.cfg.SnapshotBytes, applying: applying,
		random: rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64())), // a PCG needs little memory, which matters with thousands of groups
		logger: ofGroup(h.logger, id), coreLogger: ofGroup(h.cfg.Logger, id),
	}, files, machine)
	if err != nil {
		return nil, err
	}
	// If the members come from Config.Members, skip compareMembers: that list may name hosts outside
	// this group.
	g.membersCompared = h.many && group.Members == nil
	w, r := h.worker(id), g.runner
	m = &member{host: h, release: release, group: g, worker: w, view: view{members: g.members}, slots: newLimit(maxCalls), ended: ended, done: make(chan struct{})}
	r.event = func(f func(*engine)) { w.event(f) }
	r.report = w.applied
	m.runner = r
	h.reach(members, false) // use the configured addresses until the log provides addresses
	if id == 0 {
		how.former = h.identity.get().Founders
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.closing {
		return nil, closedError(id)
	} else if h.broken != nil {
		return nil, fmt.Errorf("group %d: %w; close the host and open it again", id, h.broken)
	}
	h.groups[id] = m
	// Post the event while the mutex is held, so that it comes before any other event for this
	// group.
	w.event(func(e *engine) { e.admit(g, how) })
	return m, nil
}

// openGroup restores the state of the state machine, and makes the group that will run it.
func openGroup(ctx context.Context, cfg groupConfig, files *snapshotDir, machine anyMachine) (*group, error) {
	if err := checkSnapshots(cfg, files); err != nil {
		return nil, err
	}
	usable, err := usableSnapshots(cfg.logger, files, cfg.log)
	if err != nil {
		return nil, err
	}
	r := newRunner(machine, files)
	if cfg.snapshots, err = r.begin(ctx, usable, cfg.log); err != nil {
		return nil, err
	}
	cfg.persistent, cfg.stateAt = r.disk != nil, r.diskIndex
	g, err := newGroup(cfg)
	if err != nil {
		return nil, err
	}
	g.runner = r
	return g, nil
}

// checkSnapshots returns an error if there are snapshots without a log. A new log would take them for its own.
func checkSnapshots(cfg groupConfig, files *snapshotDir) error {
	record, err := readRecord(cfg.log)
	if err != nil {
		return err
	}
	last, err := cfg.log.LastIndex()
	if err != nil || record != nil || last > 0 {
		return err
	}
	names, err := files.list(snapshotSuffix)
	if len(names) > 0 {
		return fmt.Errorf("%w: Dir: %s holds snapshots, but their log is gone: put it back, or replace this member. To begin a new cluster, delete the whole directory", ErrConfig, files.path)
	}
	return err
}

// begin sets up the state from which the state machine continues. That is the machine's own state
// on disk if it can be used, and otherwise the state of the newest snapshot.
//
// The result lists the usable snapshots that are not newer than this state. The entries after the
// last of these snapshots are applied later.
func (r *runner) begin(ctx context.Context, usable []*snapshotInfo, log *raftlog.Group) ([]*snapshotInfo, error) {
	if r.disk != nil {
		applied, err := r.disk.Applied()
		if err != nil {
			return nil, fmt.Errorf("replica: reading the applied index of the machine: %w", err)
		}
		// The machine gets only entries that are durable, so no crash can put it ahead of the log.
		if last, err := log.LastIndex(); err != nil {
			return nil, err
		} else if applied > last {
			return nil, fmt.Errorf("%w: the machine has applied the log up to %d, but the log ends at %d, so they do not belong together: "+
				"give a new member an empty machine; if this member has run before, put its directory back, or replace it", ErrConfig, applied, last)
		}
		reached := slices.DeleteFunc(slices.Clone(usable), func(info *snapshotInfo) bool { return info.Index > applied })
		first, err := log.FirstIndex()
		if err != nil {
			return nil, err
		}
		if len(reached) > 0 || first == 1 {
			r.diskIndex = applied
			return reached, nil
		}
		usable = slices.DeleteFunc(usable, func(info *snapshotInfo) bool { return info.stateless })
		if len(usable) == 0 {
			return nil, fmt.Errorf("replica: the machine has applied the log up to %d, but the log begins at %d: restore the data of the machine, or replace this member", applied, first)
		}
	}
	if r.disk == nil && len(usable) > 0 && usable[len(usable)-1].stateless {
		return nil, fmt.Errorf("%w: %s: the machine kept its state on disk before, and this one does not: give it that state, or replace this member", ErrConfig, r.files.path)
	}
	if len(usable) == 0 {
		return nil, nil
	}
	return usable, restoreSnapshot(ctx, r.files, usable[len(usable)-1], r.machine)
}

// begin makes a member take part in its group. The log of a new group begins with the founders. A
// member that is not a founder joins an existing group, and waits for the log from the leader.
func (e *engine) begin(g *group, founders map[uint64]string) {
	if g.err != nil {
		return
	}
	g.started, g.beganAt, g.leadAt = true, e.now, e.now
	e.touch(g)
	if hs, _, err := g.log.InitialState(); err != nil || hs == nil && founders[e.self] != "" {
		if err = errors.Join(err, g.bootstrap(founders)); err != nil {
			e.remove(g, err)
			return
		}
		g.campaignIfFirst(slices.Sorted(maps.Keys(founders)))
	} else {
		g.campaignIfFirst(g.members.conf.GetVoters())
	}
}

type groupConfig struct {
	self, id uint64
	log      *raftlog.Group
	// snapshots are the snapshots that fit the log. The state machine has the state of the newest
	// one, or a later state.
	snapshots  []*snapshotInfo
	interval   int64  // bytes of log between two snapshots
	persistent bool   // the state machine keeps its state on disk
	stateAt    uint64 // the index of the last entry that the state on disk includes
	// applying limits the bytes of entries that are being applied. 0 means the default.
	applying uint64
	random   *rand.Rand
	// logger adds the member's id to each line. coreLogger does not, because package raft adds the id.
	logger, coreLogger *slog.Logger
}

func newGroup(cfg groupConfig) (*group, error) {
	g := &group{id: cfg.id, logger: cfg.logger, log: cfg.log, members: &membership{}}
	g.heard, g.spares = g.inline.heard[:0], g.inline.spares[:0]
	g.calls.judge = g.judge
	g.snapshots = snapshots{kept: cfg.snapshots, interval: cfg.interval, persistent: cfg.persistent, stateAt: cfg.stateAt}
	if newest := g.snapshots.newest(); newest != nil {
		g.members, g.applyingIndex, g.applyingTerm = newest.members, newest.Index, newest.Term
	}
	g.calls.self, g.calls.first = cfg.self, firstSeq(cfg.random.Uint64())
	g.calls.fence.number, g.key = cfg.random.Uint64(), newKey(cfg.random.Uint64())
	first, err := cfg.log.FirstIndex()
	if err != nil {
		return nil, err
	}
	g.snapshots.compacted = first - 1
	if g.replayed.last, err = cfg.log.LastIndex(); err != nil {
		return nil, err
	}
	g.rn, err = raft.NewRawNode(&raft.Config{
		ID: cfg.self, Storage: &groupStorage{Group: g.log, group: g}, Applied: g.applyingIndex, ElectionTick: electionTicks,
		MaxProposalSize: maxCommand + tagSize, MaxCommittedSizePerReady: cfg.applying, Rand: cfg.random, Logger: cfg.coreLogger,
	})
	return g, err
}

// bootstrap writes the first entries of a new cluster's log.
func (g *group) bootstrap(addresses map[uint64]string) error {
	var peers []raft.Peer
	for id, address := range addresses {
		context, err := (&changeDetails{Addresses: map[uint64]string{id: address}}).context()
		if err != nil {
			return err
		}
		peers = append(peers, raft.Peer{ID: id, Context: context})
	}
	return g.rn.Bootstrap(peers)
}

// usableSnapshots returns the intact snapshots that fit the log, the oldest first. It returns an
// error if there is no such snapshot and the log no longer begins at index 1.
func usableSnapshots(logger *slog.Logger, files *snapshotDir, log *raftlog.Group) ([]*snapshotInfo, error) {
	names, err := files.list(snapshotSuffix)
	if err != nil {
		return nil, err
	}
	var usable []*snapshotInfo
	for _, name := range slices.Backward(names) {
		info, err := files.check(name)
		if err != nil {
			logger.Error("a snapshot cannot be used", "err", err)
			continue
		}
		// Skip a snapshot that was never installed: then the log has no entry with the snapshot's index
		// and term.
		if term, err := log.Term(info.Index); err == nil && term == info.Term {
			usable = append(usable, info)
		}
	}
	slices.Reverse(usable)
	first, err := log.FirstIndex()
	if err != nil {
		return nil, err
	}
	if len(usable) == 0 && first > 1 {
		return nil, fmt.Errorf("replica: %s: %w: the log begins at %d, and no snapshot covers the entries before that", files.path, errSnapshotDamaged, first)
	}
	return usable, nil
}

// groupStorage gives package raft the log of a group, and its newest snapshot.
type groupStorage struct {
	*raftlog.Group
	group *group
}

// InitialState implements raft.Storage.
func (s *groupStorage) InitialState() (*raftpb.HardState, *raftpb.ConfState, error) {
	hs, conf, err := s.Group.InitialState()
	if err != nil {
		return nil, nil, err
	}
	if newest := s.group.snapshots.newest(); newest != nil {
		conf = newest.members.conf
		// A snapshot's entries are committed, even if the stored hard state does not say so.
		if hs != nil {
			hs = proto.CloneOf(hs)
			hs.Commit = max(hs.Commit, newest.Index)
		}
	}
	return hs, conf, nil
}

// Snapshot implements raft.Storage. It only describes the snapshot: the receiver fetches the file.
func (s *groupStorage) Snapshot() (*raftpb.Snapshot, error) {
	newest := s.group.snapshots.newestWhole()
	if first, err := s.FirstIndex(); err != nil || newest == nil || newest.Index+1 < first {
		s.group.snapshots.wanted = true
		return nil, errors.Join(err, raft.ErrSnapshotTemporarilyUnavailable)
	}
	return &raftpb.Snapshot{Metadata: &raftpb.SnapshotMetadata{
		ConfState: newest.members.conf, Index: newest.Index, Term: newest.Term,
	}}, nil
}
