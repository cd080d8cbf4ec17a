package offline

import (
	"errors"
	"fmt"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/datadir"
	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/internal/replica/private"
	"github.com/raft/raft/internal/replica/snapshot"
	"github.com/raft/raft/raftlog"
)

// Inspect implements replica.Inspect.
func Inspect(dir string) (all []engine.GroupStatus, err error) {
	err = withLog(dir, func(me *datadir.Identity, log *raftlog.Log) error {
		for _, id := range log.Groups() {
			if !datadir.IsPage(id) {
				s, err := storedStatus(me, log.Group(id))
				group := engine.GroupStatus{Group: id, Status: s}
				if errors.Is(err, raft.ErrDataLoss) {
					group.Stopped, group.StoppedCause = err.Error(), base.CauseOfEnd(err)
					group.Status = engine.Status{ID: s.ID}
				} else if err != nil {
					return fmt.Errorf("group %d: %w", id, err)
				}
				all = append(all, group)
			}
		}
		return nil
	})
	return all, err
}

// markWarnings begin the warnings about marks. Raftctl of 0.14 matches them in a report.
var markWarnings = []struct {
	kind    string
	cause   base.Cause
	warning string
}{
	{datadir.MarkCorrupt, base.CauseCorrupt, "its state is damaged"},
	{datadir.MarkFlawed, base.CauseFlawed, "a part of its state is damaged"},
}

func storedStatus(me *datadir.Identity, log *raftlog.Group) (engine.Status, error) {
	s := engine.Status{ID: me.Get().ID}
	if err := me.Get().Check(log.ID()); err != nil {
		s.Warnings = []string{err.Error()} // the log may still be the best one for Recover
		s.WarningCauses = []base.Cause{base.CauseOfEnd(err)}
	}
	for _, mark := range markWarnings {
		cause, err := me.Marks(log.ID()).Read(mark.kind)
		if err != nil {
			return s, err
		}
		if cause != nil {
			s.Warnings = append(s.Warnings, fmt.Sprintf("%s (%v): if possible, run Recover on another member instead", mark.warning, cause))
			s.WarningCauses = append(s.WarningCauses, mark.cause)
			s.MachineError = private.In(cause)
			s.Flawed = mark.kind == datadir.MarkFlawed
			break
		}
	}
	hs, _, err := log.InitialState()
	if err != nil {
		return s, err
	}
	s.Term = hs.GetTerm()
	s.Committed = hs.GetCommit()
	if s.FirstIndex, err = log.FirstIndex(); err != nil {
		return s, err
	}
	if s.LastIndex, err = log.LastIndex(); err != nil {
		return s, err
	}
	if s.LastTerm, err = log.Term(s.LastIndex); err != nil {
		return s, err
	}
	record, err := engine.ReadRecord(log)
	if err != nil {
		return s, err
	}
	if record != nil {
		s.Cluster = record.Cluster.String()
	}
	files := snapshot.DirAt(me.FS(), snapshot.Path(me.Dir(), log.ID()), log.ID())
	members, snapshot, err := datadir.LastMembership(files, log)
	if err == nil {
		s.Members = engine.StatusOf(members)
		s.Snapshot = snapshot
		s.Committed = max(s.Committed, snapshot)
		err = showFindings(&s, me.Marks(log.ID()))
	}
	return s, err
}

// showFindings adds the result of the last comparison to the status of a stopped member.
func showFindings(s *engine.Status, m datadir.Marks) error {
	memory, err := m.Findings()
	if memory == nil {
		return err
	}
	for i := range s.Members {
		s.Members[i].ShowFinding(memory.Findings[s.Members[i].ID])
	}
	return nil
}
