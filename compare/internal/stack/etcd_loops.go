package stack

import (
	"cmp"
	"context"
	"errors"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
)

// runLoop handles one Ready at a time, with Advance.
func (n *etcd) runLoop() error {
	ticks := time.Tick(tick)
	leads := false
	for {
		select {
		case <-ticks:
			n.Tick()
		case rd := <-n.Ready():
			if rd.SoftState != nil {
				leads = rd.RaftState == raft.StateLeader
			}
			if err := n.handleReady(rd, leads); err != nil {
				return err
			}
			n.Advance()
		}
	}
}

// handleReady syncs as late as it may. So a leader's followers and clients work during its sync.
func (n *etcd) handleReady(rd raft.Ready, leads bool) error {
	if leads {
		n.transport.Send(rd.Messages)
	}
	if !raft.IsEmptySnap(rd.Snapshot) {
		if err := errors.Join(n.storage.ApplySnapshot(rd.Snapshot), n.restore(rd.Snapshot)); err != nil {
			return err
		}
	}
	if err := n.apply(rd.CommittedEntries); err != nil {
		return err
	}
	if err := n.wal.Save(cmp.Or(rd.HardState, noHardState), rd.Entries); err != nil {
		return err
	}
	if !leads {
		n.transport.Send(rd.Messages)
	}
	if err := n.storage.Append(rd.Entries); err != nil {
		return err
	}
	return n.maybeCompact()
}

var noHardState = &raftpb.HardState{}

// runAsyncLoop hands the work to a saver and an applier.
func (n *etcd) runAsyncLoop() error {
	toSave := newQueue[*raftpb.Message]()
	toApply := newQueue[*raftpb.Message]()
	spawn(func() error { return toSave.drain(n.saveMessages) })
	spawn(func() error { return toApply.drain(n.applyMessages) })
	ticks := time.Tick(tick)
	for {
		select {
		case <-ticks:
			n.Tick()
		case rd := <-n.Ready():
			for i, m := range rd.Messages {
				switch m.GetTo() {
				case raft.LocalAppendThread:
					toSave.push(m)
					if !raft.IsEmptySnap(m.GetSnapshot()) {
						toApply.push(&raftpb.Message{Snapshot: m.GetSnapshot()})
					}
				case raft.LocalApplyThread:
					toApply.push(m)
				default:
					n.transport.Send(rd.Messages[i : i+1])
				}
			}
		}
	}
}

// saveMessages saves all messages with one sync.
func (n *etcd) saveMessages(messages []*raftpb.Message) error {
	hard := noHardState
	var entries []*raftpb.Entry
	for _, m := range messages {
		if m.GetTerm() > 0 {
			hard = &raftpb.HardState{Term: m.Term, Vote: m.Vote, Commit: m.Commit}
		}
		entries = append(entries, m.GetEntries()...)
	}
	if err := n.wal.Save(hard, entries); err != nil {
		return err
	}
	for _, m := range messages {
		if !raft.IsEmptySnap(m.GetSnapshot()) {
			if err := n.storage.ApplySnapshot(m.GetSnapshot()); err != nil {
				return err
			}
		}
		if err := n.storage.Append(m.GetEntries()); err != nil {
			return err
		}
		if err := n.respond(m); err != nil {
			return err
		}
	}
	return nil
}

func (n *etcd) applyMessages(messages []*raftpb.Message) error {
	for _, m := range messages {
		if !raft.IsEmptySnap(m.GetSnapshot()) {
			if err := n.restore(m.GetSnapshot()); err != nil {
				return err
			}
		}
		if err := n.apply(m.GetEntries()); err != nil {
			return err
		}
		if err := n.respond(m); err != nil {
			return err
		}
	}
	return n.maybeCompact()
}

// respond delivers the messages that have waited for the work of m.
func (n *etcd) respond(m *raftpb.Message) error {
	for i, response := range m.Responses {
		if response.GetTo() != n.id {
			n.transport.Send(m.Responses[i : i+1])
		} else if err := n.Step(context.Background(), response); err != nil {
			return err
		}
	}
	return nil
}
