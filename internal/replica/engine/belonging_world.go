package engine

import (
	"time"

	"github.com/raft/raft/internal/replica/belonging"
	"github.com/raft/raft/internal/replica/membership"
	"github.com/raft/raft/internal/replica/wire"
)

// world is a Group as package belonging sees it. belonging.World describes the methods.
type world Group

func (w *world) Self() *wire.Remote                  { return &w.engine.cfg.Self }
func (w *world) Group() uint64                       { return w.id }
func (w *world) Now() uint64                         { return w.engine.now }
func (w *world) Members() *membership.Membership     { return w.members }
func (w *world) LastHeard(id uint64) (uint64, bool)  { return w.heard.get(id) }
func (w *world) Hears(id uint64) bool                { return (*Group)(w).hears(id) }
func (w *world) DirOf(id uint64) string              { return w.engine.dirOf(id) }
func (w *world) Dialed(id uint64) *wire.Remote       { return w.engine.remotes.dialed[id] }
func (w *world) HasConnected(id uint64) bool         { return w.engine.hasGreeted(id) }
func (w *world) Contact(id uint64) belonging.Contact { return w.engine.cfg.Contact(id) }
func (w *world) Dialable(address string) bool        { return w.engine.cfg.Dialable(address) }
func (w *world) Claim() belonging.Claim              { return w.engine.remotes.claim }

func (w *world) RunsLastRelease(id uint64) bool {
	return w.engine.hasGreeted(id) && !w.engine.isCurrent(id)
}

func (w *world) Ticks(seconds int) uint64 {
	return uint64(time.Duration(seconds) * time.Second / w.engine.cfg.Tick)
}

func (w *world) Record() *belonging.Record {
	r, _ := ReadRecord(w.log) // Engine.Admit has checked that it can be read
	return r
}

func (w *world) Progress() belonging.Progress {
	s := w.rn.BasicStatus()
	return belonging.Progress{
		Term: s.Term, Applied: w.applying.index, AppliedTerm: w.applying.term, Settled: s.ConfigSettled,
		Changing: w.applying.index < s.PendingConfIndex || len(w.members.Conf.GetVotersOutgoing()) > 0 || (*Group)(w).in(modeRestoring),
	}
}

func (w *world) Leader() belonging.Leader {
	return belonging.Leader{ID: w.leader.id, Since: w.leader.since, IsSelf: w.leader.isSelf}
}
