package replica

import (
	"path/filepath"

	"github.com/raft/raft/raftlog"
)

// Inspect describes the groups in the directory of a member or a Host that is not running, by
// ascending number. The directory of a member has one group, with the number 0, or none if the member
// has never taken part in a cluster.
//
// Each Status holds what is stored: it has no Leader and no Applied, and its Members include changes
// that may not be committed. Stopped is empty, unless the data of that group are damaged. The error
// matches raft.ErrDataLoss if the whole log is damaged, and raftlog.ErrLocked if the directory is in use.
func Inspect(dir string) (all []GroupStatus, err error) {
	err = withLog(dir, func(me *identity, log *raftlog.Log) error {
		for _, id := range log.Groups() {
			if !isPage(id) {
				s, err := storedStatus(me, log.Group(id))
				group := GroupStatus{Group: id, Status: s}
				if err != nil {
					group.Stopped, group.Status = err.Error(), Status{ID: s.ID}
				}
				all = append(all, group)
			}
		}
		return nil
	})
	return all, err
}

func storedStatus(me *identity, log *raftlog.Group) (Status, error) {
	s := Status{ID: me.get().ID}
	hs, _, err := log.InitialState()
	if err != nil {
		return s, err
	}
	s.Term, s.Committed = hs.GetTerm(), hs.GetCommit()
	if s.FirstIndex, err = log.FirstIndex(); err != nil {
		return s, err
	}
	if s.LastIndex, err = log.LastIndex(); err != nil {
		return s, err
	}
	if s.LastTerm, err = log.Term(s.LastIndex); err != nil {
		return s, err
	}
	record, err := readRecord(log)
	if err != nil {
		return s, err
	}
	if record != nil {
		s.Cluster = record.Cluster.String()
	}
	files := &snapshotDir{fs: me.fs, path: snapshotPath(filepath.Dir(me.path), log.ID()), group: log.ID()}
	members, snapshot, err := lastMembership(files, log)
	if err == nil {
		s.Members, s.Snapshot, s.Committed = members.status(), snapshot, max(s.Committed, snapshot)
	}
	return s, err
}
