package engine

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/core/hooks"
	"github.com/raft/raft/internal/replica/belonging"
	"github.com/raft/raft/internal/replica/membership"
	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/internal/sys/reuse"
	"github.com/raft/raft/raftlog"
)

// Package belonging decides whether a member takes part, and whom it believes. This file passes it the events, and
// performs its actions. belonging_world.go answers its questions.

// Admit starts a group. A new member first introduces itself to the others.
func (e *Engine) Admit(g *Group, how belonging.Entrance) {
	g.engine = e
	e.groups[g.id], e.regrouped = g, true
	e.order = append(e.order, g)
	e.beginTicks(g)
	g.viewChanged()
	e.touch(g)
	switch _, err := ReadRecord(g.log); {
	case err != nil:
		e.Remove(g, err)
	case e.losses.stored:
		e.end(g, e.losses.host)
	default:
		how.NeedsRequest = how.NeedsRequest && !e.cfg.Requested
		g.belong(belonging.Started{How: how})
	}
	if !g.in(modeEnded) {
		g.startVerifying()
	}
	if g.in(modeRepairing) {
		e.StateCorrupt(g, g.repairing.work.corruption)
	}
}

// believes reports whether the other parts of this member may act on a frame.
func (g *Group) believes(f *wire.Frame) bool {
	if g.belonging.IsRoutine(f) {
		return true
	}
	counts := g.belonging.Counts(f)
	g.belong(belonging.Received{Frame: f})
	return counts && !g.in(modeEnded)
}

// MayFetch reports whether a host may receive a snapshot of this group.
func (g *Group) MayFetch(from *wire.Remote, cluster wire.ClusterID) bool {
	return g.belonging.MayFetch(from, cluster)
}

// IsForeign reports whether a member that is being added is known to belong to another cluster.
func (g *Group) IsForeign(id uint64) bool { return g.belonging.IsForeign(id) }

// votes reports whether this member is a voter.
func (n *node) votes() bool { return slices.Contains(n.members.Conf.GetVoters(), n.engine.self) }

// tellAll passes an event to all groups.
func (e *Engine) tellAll(event belonging.Event) {
	for _, g := range slices.Clone(e.order) {
		g.belong(event)
	}
}

// belong passes an event to package belonging, and performs the actions until the member ends.
func (g *Group) belong(event belonging.Event) {
	if g.in(modeEnded) {
		return
	}
	for _, a := range g.belonging.Handle(event) {
		if err := g.perform(a); err != nil {
			g.engine.Remove(g, err)
			return
		}
	}
	g.publishCluster(g.belonging.Cluster())
}

// perform performs an action. An error ends the member.
func (g *Group) perform(a belonging.Action) error {
	e := g.engine
	switch a := a.(type) {
	case belonging.Send:
		g.sendFor(a)
	case belonging.Reach:
		e.out.Effects = append(e.out.Effects, HostsNamed{Addresses: a.Addresses})
	case belonging.Identify:
		e.out.Effects = append(e.out.Effects, Identify{Address: a.Address})
	case belonging.StoreDirs:
		e.storeDirs(g, a)
	case belonging.Store:
		b := e.batch()
		b.Urgent = true
		if a.Resumed != nil {
			hooks.Of(g.rn).Resume(a.Resumed)
			if err := b.Save(g.log, nil, nil, a.Resumed); err != nil {
				return err
			}
		}
		return addRecord(&b.Batch, g.log, a.Record)
	case belonging.Begin:
		e.noteHeld()
		for id, address := range a.Founders {
			if len(a.Founders) == 1 && id != e.cfg.Self.ID {
				e.out.Effects = append(e.out.Effects, FounderNamed{Host: id, Address: address})
			}
		}
		return g.takePart(a.Founders)
	case belonging.Propose:
		g.proposeFor(a)
	case belonging.Settle:
		g.settleMembers()
	case belonging.Wake:
		g.wake()
		e.touch(g)
	case belonging.End:
		return a.Err
	case belonging.Log:
		g.logFor(a)
	}
	return nil
}

func (g *Group) sendFor(a belonging.Send) {
	buf := g.engine.out.Frames.to(routeOf(a.To, a.Kind))
	to := wire.Target{Group: g.id, Cluster: a.Cluster}
	if a.Data != nil {
		*buf = wire.AppendData(reuse.Grow(*buf, 2*len(a.Data)), to, a.Kind, a.Data)
	} else {
		*buf = wire.AppendNumbers(*buf, to, a.Kind, a.Numbers)
	}
}

// proposeFor proposes a change that this leader has decided on, and for which no caller waits.
func (g *Group) proposeFor(a belonging.Propose) {
	switch refused := g.proposeOwn(a.Change); refused {
	case accepted:
		g.logFor(a.Line)
		g.engine.touch(g)
	case tryAgain:
	default:
		g.belong(belonging.Declined{For: a.For, Why: refused})
	}
}

// takePart lets a member take part in Raft. The log of a new group begins with the founders. A
// member that is not a founder joins an existing group, and waits for the log from the leader.
func (g *Group) takePart(founders map[uint64]string) error {
	g.leader.expect(g.engine.now)
	g.engine.touch(g)
	hs, _, err := g.log.InitialState()
	if err != nil {
		return err
	}
	if hs != nil || founders[g.engine.self] == "" {
		g.campaignIfFirst(g.members.Conf.GetVoters())
		return nil
	}
	var peers []raft.Peer
	ids := slices.Sorted(maps.Keys(founders))
	for _, id := range ids {
		details := membership.ChangeDetails{Addresses: map[uint64]string{id: founders[id]}}
		peers = append(peers, raft.Peer{ID: id, Context: details.Context()})
	}
	g.campaignIfFirst(ids)
	if g.engine.cfg.Many {
		g.leader.bootstrapped()
	}
	return g.rn.Bootstrap(peers)
}

// rareLines paces the log lines that all groups of a host might write at once.
type rareLines struct {
	next uint64 // the earliest tick for the next one
	// recent has the lines of the last repeatTicks, oldest first.
	recent []rareLine
}

type rareLine struct {
	text string
	at   uint64
}

// claim notes a line, if it is due.
func (r *rareLines) claim(text string, now uint64) (due bool) {
	if now < r.next {
		return false
	}
	r.recent = slices.DeleteFunc(r.recent, func(l rareLine) bool { return now >= l.at+repeatTicks })
	if slices.ContainsFunc(r.recent, func(l rareLine) bool { return l.text == text }) {
		return false
	}
	r.next = now + logPauseTicks
	r.recent = append(r.recent, rareLine{text: text, at: now})
	return true
}

const (
	// logPauseTicks is the least number of ticks between two rare lines, and repeatTicks between two equal ones.
	logPauseTicks = 100
	repeatTicks   = 12 * logPauseTicks
)

func (g *Group) logFor(a belonging.Log) {
	if a.Rare {
		if due := g.engine.rareLines.claim(fmt.Sprintf("%s %v", a.Text, a.Args), g.engine.now); !due {
			return
		}
	}
	g.logger.Log(context.Background(), a.Level, a.Text, a.Args...)
}

// ReadRecord returns the durable record, or nil if the member has never taken part in the group.
func ReadRecord(log *raftlog.Group) (*belonging.Record, error) {
	note := log.Note()
	if note == nil {
		return nil, nil
	}
	r, err := belonging.DecodeRecord(note)
	if err != nil {
		return nil, fmt.Errorf("replica: decoding the stored metadata of group %d: %w", log.ID(), err)
	}
	return &r, nil
}

func addRecord(b *raftlog.Batch, log *raftlog.Group, r *belonging.Record) error {
	note, err := json.Marshal(r)
	if err == nil {
		err = b.SetNote(log, note)
	}
	if err != nil {
		return fmt.Errorf("replica: storing the metadata of group %d: %w", log.ID(), err)
	}
	return nil
}

func oneIf(b bool) uint64 {
	if b {
		return 1
	}
	return 0
}
