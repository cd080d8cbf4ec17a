package program

import (
	"fmt"
	"sync/atomic"
	"time"

	"github.com/raft/raft/rafttest/internal/memnet"
	"github.com/raft/raft/rafttest/internal/rule"
	"github.com/raft/raft/rafttest/internal/watch"
)

// silenceLeader silences one connection of the leader, whose others hide the loss. It takes one that is in use.
func (r *run) silenceLeader() {
	for round := range 2 {
		if round > 0 {
			r.stopClients = r.startClients()
		}
		leader, skip := r.leader(), r.rand.IntN(12)
		var silenced atomic.Bool
		r.silenceAt(&silenced, "", func(w memnet.Write) bool {
			if w.From == leader.id || round > 0 && w.To == leader.id {
				skip--
			}
			return skip < 0
		})
		r.writeUntil(12, silenced.Load)
		r.net.SilenceAt(nil)
		r.pause(0.5)
		r.requireProgressInSilence()
	}
}

// silenceMember silences all connections of a member.
func (r *run) silenceMember() {
	s := pick(r.rand, r.leader(), r.follower())
	r.pause(0.3)
	if count := r.net.Silence(s.id); count > 0 {
		r.noteSilence(count, fmt.Sprintf("all connections of member %d go silent", s.name()))
	}
	r.pause(0.5)
	r.requireProgressInSilence()
}

// silenceSnapshot silences a connection between the sender of a snapshot and its receiver. The bytes do not show which
// write has the snapshot, and a handshake may come first. So each attempt gets one turn further than the last: a
// request, its response, the next request. In the end, the snapshot arrives, and its receipt is lost.
func (r *run) silenceSnapshot() {
	const maxTurns = 8
	s := r.follower()
	s.switchOff(killed)
	if !r.habits.watched || !r.outrun(s) {
		return
	}
	r.stopClients()
	r.repair()
	isSent := func(m moment) bool {
		return m.event.Kind == watch.SendsSnapshot && m.event.Peer == s.raftID() && s.isUp()
	}
	hasIt := func() bool { return s.isUp() && s.status().Applied+1 >= r.leader().status().First }
	for turn := 1; turn <= maxTurns && !hasIt(); turn++ {
		var silenced atomic.Bool
		r.traps.set(isSent, func(m moment) { r.silenceAt(&silenced, ", while a snapshot is sent", atTurn(turn, m.server, s)) })
		r.outlastSilence(0.2, func() bool { return silenced.Load() || hasIt() })
		if !silenced.Load() {
			break
		}
		r.journal.count(func(c *Coverage) { c.SilentSnapshots++ })
	}
	r.traps.set(nil, nil)
	r.net.SilenceAt(nil)
	r.requireProgressInSilence()
}

// atTurn selects the first write that begins the nth turn on a connection between two servers. A turn is a series
// of writes in one direction.
func atTurn(n int, a, b *server) func(memnet.Write) bool {
	turns, writes := map[*memnet.Conn]int{}, map[*memnet.Conn]bool{}
	return func(w memnet.Write) bool {
		isBetween := w.From == a.id && w.To == b.id || w.From == b.id && w.To == a.id
		if !isBetween || writes[w.Conn] {
			return false
		}
		other := w.Conn.Peer()
		writes[w.Conn], writes[other] = true, false
		turns[w.Conn] = turns[other] + 1
		return turns[w.Conn] == n
	}
}

// silenceAt silences the connection of the first write that is chosen. Then it sets silenced.
func (r *run) silenceAt(silenced *atomic.Bool, circumstance string, chosen func(memnet.Write) bool) {
	r.net.SilenceAt(func(w memnet.Write) bool {
		if !chosen(w) {
			return false
		}
		r.noteSilence(1, fmt.Sprintf("a connection goes silent at a write from member %d to member %d%s", r.nameOf(w.From), r.nameOf(w.To), circumstance))
		silenced.Store(true)
		return true
	})
}

func (r *run) noteSilence(connections int, text string) {
	r.note("%s", text)
	r.journal.count(func(c *Coverage) { c.Silenced += connections })
}

// requireProgressInSilence ends with a reset of the silent connections that remain, so that they disturb no later fault.
func (r *run) requireProgressInSilence() {
	r.stopClients()
	r.slowReads.Store(false)
	r.outlastSilence(4, func() bool { return r.tryProgress(r.present(nil)) == nil })
	r.repair()
}

// outlastSilence polls a condition, with pauses of up to that many election timeouts. It fails the run if the cluster is
// stuck. A transport may leave it to keep-alive probes to end a silent connection, so the usual patience begins after those.
func (r *run) outlastSilence(longestPause float64, done func() bool) {
	limit := memnet.KeepAliveLimit + r.clock.patience()
	began := time.Now()
	for pause := 0.1; r.ctx.Err() == nil && !done(); pause = min(2*pause, longestPause) {
		if time.Since(began) > limit {
			r.judgeSilence()
			return
		}
		r.pause(pause)
	}
}

// judgeSilence blames a silent connection only if its member has kept it for long, and its reset cures the cluster.
func (r *run) judgeSilence() {
	r.traps.set(nil, nil)
	r.net.SilenceAt(nil)
	problem := r.tryProgress(r.present(nil))
	if problem == nil {
		return
	}
	stall, found := r.net.LargestStall(r.clock.patience())
	if !found {
		r.requireProgress(rule.Recovery, "after a connection has gone silent, although new ones work", nil)
		return
	}
	r.note("the test resets the silent connections")
	r.repair()
	r.requireRecovery()
	direction := "accepted from"
	if stall.Dialed {
		direction = "dialed to"
	}
	r.fail(rule.CloseSilentConnections.Findingf("member %d kept a silent connection that it had %s member %d, "+
		"although its writes there got no response for %v. A silent connection stays open, but delivers no data. "+
		"The cluster recovered only when the test reset the silent connections. The problem until then: %.300v",
		r.nameOf(stall.From), direction, r.nameOf(stall.To), stall.Lasted.Round(time.Second), problem))
}
