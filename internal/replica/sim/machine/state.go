package machine

import (
	"bytes"
	"errors"
	"slices"

	"github.com/raft/raft/internal/replica/sim/replicasim"
	"github.com/raft/raft/internal/replica/sim/simhost"
	"github.com/raft/raft/internal/testing/simrule"
	"github.com/raft/raft/replica"
)

// This file has the events and the rules for Member.Restore, Member.Snapshot and Member.Verify.

// A restored state is cut into at most mostPieces. An empty piece comes before them, and another one after them.
const mostPieces = 6

// The id of an attempt to restore has the number of its client above these bits.
const attemptBits = 32

// askState begins a call about the whole state. It returns false if the member cannot make that call.
func (r *machineRun) askState(c *machineClient, e machineEvent) bool {
	m, t := c.member, &c.member.group.truth
	switch {
	case e.what == eventVerify && !r.verifiable():
		return false
	case e.what == eventSnapshot:
		c.call = m.sim.TakeSnapshot()
	case e.what == eventVerify:
		c.call = m.sim.Verify()
	default:
		var err error
		if c.state, err = r.backup(e.other); err != nil {
			r.fail(SnapshotIsWhole, "cannot take a snapshot of a new state machine after a few commands: %v", err)
			return false
		}
		t.restores = append(t.restores, c)
		c.giveUp = r.now + e.length
		pieces := 1 + int(r.plan.noise(e.other, 21)%mostPieces)
		c.call = m.sim.Restore(c.state, 1+len(c.state)/pieces, uint64(len(t.restores))<<attemptBits)
	}
	return true
}

// backup returns the state of another cluster, which has applied a few commands from number n on.
func (r *machineRun) backup(n uint64) ([]byte, error) {
	c := r.newCopy()
	defer c.Close()
	for i := range 1 + r.plan.noise(n, 25)%4 { // fewer than the entries before any restore, so that positions only grow
		command, err := r.machines.Encode(r.commandNumber(r.plan.seed, n+i))
		if err != nil {
			return nil, err
		}
		r.apply(c, simhost.Entry{Index: i + 1, Term: 1, Command: command})
	}
	return written(c.Snapshot())
}

// restoreAt returns the client whose state replaces the present one at the last entry, or nil. That needs all
// pieces of one attempt, in order, and with nothing between them.
func (t *machineTruth) restoreAt() *machineClient {
	last := t.entries[len(t.entries)-1].Piece
	if last == nil || !last.Last || last.Number >= t.last() {
		return nil
	}
	var state []byte
	firstPiece := t.last() - last.Number
	for i, e := range t.entries[firstPiece-1:] {
		isNextPiece := e.Piece != nil && e.Piece.ID == last.ID && e.Piece.Number == uint64(i)
		if !isNextPiece {
			return nil
		}
		state = append(state, e.Piece.Data...)
	}
	restoreNumber := last.ID >> attemptBits
	c := t.restores[restoreNumber-1]
	switch {
	case c.restoredAt != 0:
		t.r.fail(AppliedOnce, "%s on %v has taken effect twice, at indexes %d and %d", c.describe(), c.member, c.restoredAt, t.last())
	case !bytes.Equal(state, c.state):
		t.r.fail(SingleCopy, "Member.Restore on %v was given the backup %s, but the library has replicated other bytes: %s",
			c.member, show(c.state), show(state))
	}
	c.restoredAt = t.last()
	return c
}

// execute lets a copy of the machine do what an entry says, and returns the result of a command.
func (t *machineTruth) execute(c replicasim.Copy, e *trueEntry) any {
	if e.IsCommand {
		return t.r.apply(c, e.Entry)
	}
	if e.restore != nil {
		c.At(e.Index, e.Term)
		if err := c.Restore(bytes.NewReader(e.restore.state)); err != nil {
			t.r.fail(SnapshotIsWhole, "the state machine's Restore fails on the snapshot %s, which its Snapshot wrote: %v",
				show(e.restore.state), err)
		}
	}
	return nil
}

// checkSnapshot checks that a member has stored the effects that were known before Snapshot was called.
func (t *machineTruth) checkSnapshot(c *machineClient) {
	at := c.member.sim.NewestSnapshot()
	if c.member.sim.View().Ended || at >= c.knownIndex {
		return
	}
	if slices.ContainsFunc(t.entries[at:c.knownIndex], func(e trueEntry) bool { return e.IsCommand || e.restore != nil }) {
		t.r.fail(simrule.Linearizability, "Member.Snapshot on %v has returned with a stale snapshot at index %d, "+
			"although a client had already seen the effect of index %d", c.member, at, c.knownIndex)
	}
}

// checkSnapshots checks that each member can take a snapshot after the faults. It has served a command just before.
func (r *machineRun) checkSnapshots() {
	var members []*machineMember
	for _, g := range r.running() {
		members = append(members, slices.DeleteFunc(slices.Clone(g.members), func(m *machineMember) bool { return !g.has(m) })...)
	}
	calls := map[*machineMember]*machineClient{}
	r.waitUntil(func() bool {
		members = slices.DeleteFunc(members, func(m *machineMember) bool {
			if c := calls[m]; c == nil || errors.Is(c.err, replica.ErrFull) { // a member refuses for a moment after its disk was full
				calls[m] = r.askFor(m, machineEvent{what: eventSnapshot})
			} else if c.err != nil {
				r.fail(Recovers, "%s on %v fails, although all faults have ended: %v", c.describe(), m, c.err)
			}
			return calls[m].over
		})
		return len(members) == 0 && r.atRest()
	}, "take a snapshot on each member after all faults have ended")
}

// checkAlarm checks that no member is reported as diverged without eventDiverge. The other rules notice if one really is.
func (r *machineRun) checkAlarm(m *machineMember, diverged bool) {
	if diverged && !m.group.hasDiverged() {
		r.fail(simrule.NoFalseAlarm, "%v reports that members have diverged, although all results and reads so far were right", m)
	}
}

// checkStateCalls checks that each call of the plan about the whole state succeeds after the faults.
func (r *machineRun) checkStateCalls(g *machineGroup) {
	for i, kind := range []string{eventRestore, eventSnapshot, eventVerify} {
		members := slices.DeleteFunc(slices.Clone(g.members), func(m *machineMember) bool { return !g.has(m) })
		if r.failure != nil || !r.plan.has(kind) {
			continue
		}
		m := members[r.plan.noise(uint64(i), 22)%uint64(len(members))]
		var c *machineClient
		r.waitUntil(func() bool {
			if c == nil || errors.Is(c.err, replica.ErrFull) { // a member refuses for a moment after its disk was full
				c = r.askFor(m, machineEvent{what: kind, other: firstProgramCommand - mostInBurst, length: noTimeout})
				if c == nil {
					return true // this machine cannot be verified
				}
			}
			return c.over && r.atRest()
		}, "respond to a request to "+kind+" after all faults have ended")
		if c != nil && c.err != nil {
			r.fail(Recovers, "%s on %v fails, although all faults have ended: %v", c.describe(), m, c.err)
		}
	}
}
