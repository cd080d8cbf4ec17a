package offline

import (
	"errors"
	"fmt"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/replica/datadir"
	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/internal/replica/phrase"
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
					group.Stopped = err.Error()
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

func storedStatus(me *datadir.Identity, log *raftlog.Group) (engine.Status, error) {
	s := engine.Status{ID: me.Get().ID}
	if err := me.Get().Check(log.ID()); err != nil {
		s.Warnings = []string{err.Error()} // the log may still be the best one for Recover
	}
	for _, mark := range []struct{ kind, warning string }{{datadir.MarkCorrupt, string(phrase.Damaged)}, {datadir.MarkFlawed, string(phrase.Flawed) + " is damaged"}} {
		cause, err := me.Marks(log.ID()).Read(mark.kind)
		if err != nil {
			return s, err
		}
		if cause != nil {
			s.Warnings = append(s.Warnings, fmt.Sprintf("%s (%v): if possible, run Recover on another member instead", mark.warning, cause))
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
