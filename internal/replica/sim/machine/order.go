package machine

import (
	"errors"

	"github.com/raft/raft/internal/replica/sim/simhost"
	"github.com/raft/raft/internal/testing/simrule"
	"github.com/raft/raft/replica"
)

// This file has the event and the rules for Member.Submit.

const mostInBurst = 8

// burst is a series of commands, and their context. All are submitted, but the last may be a call of Do.
type burst struct {
	sim  *simhost.Member
	run  *machineRun
	ends int // the step at which the context ends
}

// Err returns the error of the context.
func (b *burst) Err() error {
	if b.run.now >= b.ends {
		return errGaveUp
	}
	return nil
}

func (r *machineRun) submit(m *machineMember, e machineEvent) {
	t := &m.group.truth
	b := &burst{sim: m.sim, run: r, ends: r.now + e.length}
	commands := 2 + r.plan.noise(e.other, 23)%(mostInBurst-1)
	endsWithDo := r.plan.noise(e.other, 29)%2 == 0
	for i := range commands {
		// Each command learns of the end of the context in a goroutine of its own.
		c := &machineClient{member: m, what: eventDo, burst: b, knownIndex: t.highest, giveUp: b.ends + int(r.plan.noise(e.other, i, 24)%20)}
		c.submitted = i < commands-1 || !endsWithDo
		if r.sendCommand(c, e.other+i, simhost.CallOptions{Submitted: c.submitted, Context: b}) {
			t.clients = append(t.clients, c)
		}
	}
}

// checkOrder checks that the log has the commands that were submitted to one process in their order, and
// before a later Do. A command may be missing before another one of its burst only if it has failed for a
// reason of its own.
func (t *machineTruth) checkOrder() {
	latest := map[*simhost.Member]*machineClient{}
	missing := map[*burst]*machineClient{}
	for _, c := range t.clients {
		if c.burst == nil {
			continue
		}
		index := t.place(c)
		if index == 0 {
			if c.err == nil || c.err == replica.ErrUnknownOutcome || errors.Is(c.err, errGaveUp) { // it waits, has crashed, or has given up
				missing[c.burst] = c
			}
			continue
		}
		if before := latest[c.burst.sim]; before != nil && t.place(before) > index {
			t.r.fail(simrule.Linearizability, "%s was sent to %v after %s was submitted, but they are applied out of order, at indexes %d and %d",
				c.describe(), c.member, before.describe(), index, t.place(before))
		}
		if before := missing[c.burst]; before != nil {
			t.r.fail(simrule.Linearizability, "%s on %v is applied at index %d, but %s, which was submitted before it with the same context, "+
				"is not applied (error: %v)", c.describe(), c.member, index, before.describe(), before.err)
		}
		if c.submitted {
			latest[c.burst.sim] = c
		}
	}
}
