package offline

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"path/filepath"
	"slices"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/datadir"
	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/internal/replica/membership"
	"github.com/raft/raft/internal/replica/restore"
	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/internal/sys/fileread"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftpb"
)

// Replay has the arguments of replica.Stored.Replay, which describes them.
type Replay struct {
	Applied, Committed uint64
	Restore            func(io.Reader) error
	Apply              func([]byte) error
}

// Replay implements replica.Stored.Replay.
func (s *Stored) Replay(r Replay) error {
	s.reached = r.Applied
	usable, err := s.files.Usable(slog.New(slog.DiscardHandler), s.log)
	lost := errors.Is(err, base.ErrSnapshotCorrupt) || errors.Is(err, fileread.ErrFailed)
	if needless := lost && r.Applied+1 >= s.first; err != nil && !needless {
		return err
	}
	repairing, err := s.me.Marks(0).Read(datadir.MarkRepairing)
	if err != nil {
		return err
	}
	unsynced, err := s.me.Marks(0).Unsynced()
	if err != nil {
		return err
	}
	distrusted := repairing != nil || unsynced != nil
	r.Committed = max(r.Committed, r.Applied)
	for _, info := range slices.Backward(usable) {
		r.Committed = max(r.Committed, info.Index)
		machineHasIt := info.Index <= r.Applied && !distrusted
		if info.Stateless || machineHasIt {
			continue
		}
		if err := s.files.Restore(func() error { return nil }, info, r.Restore); err != nil {
			return err
		}
		r.Applied = info.Index
		s.reached = info.Index
		break
	}
	if r.Applied+1 < s.first {
		return base.AsDataLoss(fmt.Errorf("replica: the stored state includes the log up to index %d, but the log "+
			"begins at %d, so the entries in between are missing: put the state machine's latest data back, or choose "+
			"another member", r.Applied, s.first))
	}
	stored, err := s.commitIndex()
	if err != nil {
		return err
	}
	r.Committed = max(r.Committed, stored)
	if logged := engine.LoggedMembers(s.log); logged != nil && len(usable) == 0 {
		usable = append(usable, logged)
	}
	return s.walk(r, usable)
}

// walk passes the entries after r.Applied, up to the first one that is lost or undecided.
func (s *Stored) walk(r Replay, usable []*base.SnapshotInfo) error {
	// Begin at a snapshot: it names the members, and never lies between the pieces of a restore.
	w := &logWalk{Replay: r, self: s.me.Get().ID, log: s.log}
	next := s.first
	if s.first == 1 {
		w.members = &membership.Membership{}
	}
	for _, info := range usable {
		if info.Index <= r.Applied {
			w.members = info.Members
			next = info.Index + 1
		}
	}
	from, to := s.intactAround(r.Applied, next)
	if from > next {
		w.skipped = s.corruption.cause
	}
	err := datadir.EachEntry(s.log, from, to, func(e *raftpb.Entry) error {
		err := w.visit(e)
		if err == nil {
			s.reached = max(s.reached, e.Index)
		}
		return err
	})
	if err != nil && err != errUndecided {
		return err
	}
	return s.checkComplete(r.Applied, to)
}

func (s *Stored) commitIndex() (uint64, error) {
	hs, _, err := s.log.InitialState()
	if err != nil {
		return 0, err
	}
	var atEnd uint64
	err = datadir.ReadNumbers(s.files.FS(), filepath.Join(s.files.Path(), datadir.AppliedFile), &atEnd)
	return max(hs.GetCommit(), atEnd), err
}

var errUndecided = errors.New("the log entry is not known to be committed")

// logWalk gives entries the effect that they have in a running member.
type logWalk struct {
	Replay
	self    uint64 // 0 if the identity is lost
	log     *raftlog.Group
	members *membership.Membership    // nil if their snapshot is lost
	pieces  restore.Assembler[uint64] // remembers the index before the first piece
	// skipped is the damage of entries that the state includes. They may have changed the members, or begun a restore.
	skipped       error
	sawFirstPiece bool
}

func (w *logWalk) visit(e *raftpb.Entry) error {
	if e.Index > w.Committed && w.skipped != nil && (w.members == nil || len(w.members.Conf.GetVoters()) <= 1) {
		return fmt.Errorf("replica: it is not known whether entry %d is committed: %w", e.Index, w.skipped)
	}
	if e.Index > w.Committed && !w.votesAlone() {
		return errUndecided
	}
	if w.pieces.BrokenBy(e) {
		w.pieces.End()
	}
	switch {
	case e.Type != raftpb.EntryNormal:
		return w.changeMembers(e)
	case wire.IsPiece(e):
		return w.addPiece(e)
	case wire.IsCommand(e) && e.Index > w.Applied:
		return w.Apply(wire.CommandIn(e))
	}
	return nil
}

// votesAlone reports whether this member is a majority. No other leader can then overwrite its next entry.
func (w *logWalk) votesAlone() bool {
	if w.members == nil || len(w.members.Conf.GetVotersOutgoing()) > 0 {
		return false
	}
	voters := w.members.Conf.GetVoters()
	return len(voters) == 1 && (voters[0] == w.self || w.self == 0)
}

func (w *logWalk) changeMembers(e *raftpb.Entry) error {
	cc, err := raftpb.DecodeConfChange(e)
	if err != nil || w.members == nil {
		return err
	}
	if next, err := w.members.Try(cc.AsV2(), e.Index); err == nil { // a change that is not legal has no effect
		w.members = next
	}
	return nil
}

// addPiece takes a piece of a backup in the log. At the last piece it restores the state, unless that is already done.
func (w *logWalk) addPiece(e *raftpb.Entry) error {
	p := wire.ReadPiece(e.Data)
	accepted := w.pieces.Add(p, e.Index-1)
	w.sawFirstPiece = w.sawFirstPiece || accepted
	if w.skipped != nil && !w.sawFirstPiece && p.Last && e.Index > w.Applied {
		return fmt.Errorf("replica: cannot replay the backup restore that ends at log entry %d, "+
			"because its first entries are lost: %w", e.Index, w.skipped)
	}
	if !accepted || !p.Last {
		return nil
	}
	defer w.pieces.End()
	if e.Index <= w.Applied {
		return nil
	}
	return w.Restore(&pieceReader{log: w.log, next: w.pieces.Before() + 1, last: e.Index})
}

// pieceReader reads the state in a series of pieces.
type pieceReader struct {
	log        *raftlog.Group
	next, last uint64
	data       []byte
}

func (r *pieceReader) Read(b []byte) (int, error) {
	for len(r.data) == 0 {
		if r.next > r.last {
			return 0, io.EOF
		}
		entries, err := r.log.Entries(r.next, r.next+1, datadir.ReadPiece)
		if err != nil {
			return 0, err
		}
		r.data = wire.ReadPiece(entries[0].Data).Data
		r.next++
	}
	n := copy(b, r.data)
	r.data = r.data[n:]
	return n, nil
}
