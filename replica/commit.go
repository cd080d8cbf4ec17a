package replica

import (
	"slices"

	"github.com/raft/raft"
	"github.com/raft/raft/raftpb"
)

// deferred is work for the state machine that must wait until the write with this mark is durable.
// All later work waits, too. There are two cases:
//   - A change of the members waits until the commit index is durable. Otherwise this member could
//     forget the change in a crash, and then need the vote of a removed member (docs/storage.md).
//   - A received snapshot waits until it has replaced the log. Otherwise, after a crash, the
//     machine's database could have the new state while the log is still the old one.
type deferred struct {
	mark     uint64
	snapshot *snapshotInfo
	entries  []*raftpb.Entry
}

// waitsFor returns the mark of the write that must be durable before the Ready's committed entries
// are applied, or 0 for none.
func waitsFor(rd *raft.Ready) uint64 {
	changes := slices.ContainsFunc(rd.CommittedEntries, func(e *raftpb.Entry) bool { return e.Type != raftpb.EntryNormal })
	if changes {
		return rd.Mark
	}
	return 0
}

// commitAfter gives committed entries to the state machine, as soon as the write with this mark is
// durable and no earlier work is deferred.
func (g *group) commitAfter(mark uint64, entries []*raftpb.Entry) error {
	if len(g.deferred) == 0 && mark <= g.durableMark {
		return g.commit(entries)
	}
	g.deferred = append(g.deferred, deferred{mark: mark, entries: entries})
	return nil
}

// commitDeferred gives the state machine the deferred work whose write is durable.
func (g *group) commitDeferred() error {
	for len(g.deferred) > 0 && g.deferred[0].mark <= g.durableMark {
		next := g.deferred[0]
		g.deferred = slices.Delete(g.deferred, 0, 1)
		if next.snapshot != nil {
			g.install(next.snapshot)
		} else if err := g.commit(next.entries); err != nil {
			return err
		}
	}
	return nil
}

// commit gives committed entries to the state machine.
func (g *group) commit(entries []*raftpb.Entry) error {
	t := task{g: g, entries: entries}
	for i, e := range entries {
		if e.Term > g.applyingTerm {
			g.applyingTerm = e.Term
			g.calls.lost(g.calls.next(), e.Term)
		}
		g.snapshots.logged += int64(len(e.Data))
		var c *call
		if e.Type != raftpb.EntryNormal {
			change, err := g.applyChange(e)
			if err != nil {
				for _, c := range t.calls {
					if c != nil {
						c.fail(err)
					}
				}
				return err
			}
			c = g.calls.take(readTag(change.GetContext()))
		} else {
			c = g.calls.take(readTag(e.Data))
		}
		if c != nil {
			if t.calls == nil {
				t.calls = make([]*call, len(entries))
			}
			t.calls[i] = c
		}
	}
	g.applyingIndex = entries[len(entries)-1].Index
	g.noteReplay(entries)
	g.compareMembers()
	g.followAddress()
	g.calls.held = false
	g.calls.checkFence(g.applyingIndex)
	t.save = g.saveSnapshot()
	g.engine.out.tasks = append(g.engine.out.tasks, t)
	return nil
}
