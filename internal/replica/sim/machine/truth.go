package machine

import (
	"bytes"
	"errors"

	"github.com/raft/raft/internal/replica/sim/conformance"
	"github.com/raft/raft/internal/replica/sim/replicasim"
	"github.com/raft/raft/internal/replica/sim/simhost"
	"github.com/raft/raft/internal/testing/simrule"
	"github.com/raft/raft/replica"
)

// machineTruth holds the log that the members of a group have applied, and a single copy of the
// machine that executes the same log. The answer to a command is right if:
//   - the single copy gives the same answer, and
//   - in the log, the command follows every entry whose effect any client saw before the command was
//     sent. Linearizability requires this order.
type machineTruth struct {
	r       *machineRun
	group   *machineGroup
	entries []trueEntry // the entry at index i is entries[i-1]
	model   replicasim.Copy
	places  map[simhost.Tag]uint64
	clients []*machineClient
	// The clients before this index are over.
	firstPending int
	// highest is the highest log index whose effect any client has seen, in the answer to a command
	// or a read. highestByStep lists the value of highest at the beginning of each step.
	highest       uint64
	highestByStep []uint64
	// reader is a second copy of the machine, which stateAt uses to compute earlier states. It has
	// executed the log up to readerIndex.
	reader      replicasim.Copy
	readerIndex uint64
	restores    []*machineClient // in the order of their calls
	roles       []role           // in the order of the log
	lead        *leadContext     // the latest one
	consumer    consumer
	// configurations are in the order of the log.
	configurations []configuration
}

type trueEntry struct {
	simhost.Entry
	// The field by is the member that applied the entry first.
	by *machineMember
	// restore is the client whose state replaces the former one at this entry, or nil.
	restore *machineClient
}

// machineClient is a client that has sent one request to a member, and waits for the answer.
type machineClient struct {
	member  *machineMember
	what    string
	command any
	call    *simhost.Call
	role    *role        // what a change of the members asks for, or nil
	lead    *leadContext // the context of the call, or the one that it asks for; or nil
	burst   *burst       // the series of the command, or nil
	// submitted: the call is one of Submit.
	submitted bool
	// state is to be restored. restoredAt is the index at which that has happened, or 0.
	state      []byte
	restoredAt uint64
	// knownIndex is the highest log index whose effect any client had seen when this request was
	// sent.
	knownIndex uint64
	giveUp     int
	over       bool
	err        error
}

func (c *machineClient) describe() string {
	if c.what == eventDo {
		return "the command " + show(c.command)
	}
	return "the request to " + c.what
}

// addGroup gives a new group an empty log, and adds it to the run.
func (r *machineRun) addGroup(g *machineGroup) {
	g.truth = machineTruth{r: r, group: g, model: r.newCopy(), places: map[simhost.Tag]uint64{}}
	r.groups = append(r.groups, g)
}

func (t *machineTruth) last() uint64 { return uint64(len(t.entries)) }

func (t *machineTruth) close() {
	t.model.Close()
	if t.reader != nil {
		t.reader.Close()
	}
}

// highestAt returns the value of t.highest at the beginning of a step.
func (t *machineTruth) highestAt(step int) uint64 {
	i := len(t.highestByStep) - 1 - (t.r.now - step) // count from the end, because the group may have begun later than the run
	if i < 0 {
		return 0
	}
	return t.highestByStep[i]
}

// checkApplied checks the entries that m has applied since the last call. It reports whether they include pieces of a restore.
func (t *machineTruth) checkApplied(m *machineMember) (pieces bool) {
	for _, e := range m.sim.Handed() {
		if m.host.off && e.IsCommand && !e.Ran && e.Index > m.keptUpTo {
			break // the power has failed in an earlier Commit
		}
		if !m.alone() {
			t.applied(m, e)
			pieces = pieces || e.Piece != nil
		}
	}
	if !m.alone() {
		t.noteVoters(m.sim.View())
	}
	return pieces
}

// observe checks the entries that m has applied, and the answers that m has given to clients.
func (t *machineTruth) observe(m *machineMember) {
	pieces := t.checkApplied(m)
	if pieces && t.r.failure == nil && !m.sim.Damaged() && !m.sim.View().Ended {
		t.checkRead(m, 0, "a read during a restore")
	}
	t.checkReplay(m)
	t.consume(m)
	t.pollClients(m)
}

// pollClients ends the calls on m that are answered or have timed out.
func (t *machineTruth) pollClients(m *machineMember) {
	for t.firstPending < len(t.clients) && t.clients[t.firstPending].over {
		t.firstPending++
	}
	for _, c := range t.clients[t.firstPending:] {
		if c.member != m || c.over {
			continue
		}
		if done, result, err := c.call.Done(); done {
			c.over, c.err = true, err
			t.answered(c, result)
		} else if t.r.now >= c.giveUp {
			c.over, c.err = true, c.call.GiveUp(errGaveUp)
		}
		if c.what == eventRestore || c.what == eventSnapshot || c.what == eventVerify {
			m.host.active = true // the call may have gone on to its next part
		}
	}
}

var errGaveUp = errors.New("the client gave up")

// ended completes all unanswered requests to m with the error err. If err is nil, m must have
// answered all requests; otherwise the run fails.
func (t *machineTruth) ended(m *machineMember, err error) {
	for _, c := range t.clients {
		if c.member != m || c.over {
			continue
		}
		if err == nil {
			t.r.fail(AppliedOnce, "%v has stopped without a response to %s", m, c.describe())
		}
		c.over, c.err = true, err
	}
}

// applied checks an entry that m has applied. The entry must be the same on all members, and its
// result must equal the result on the single copy of the machine.
func (t *machineTruth) applied(m *machineMember, e simhost.Entry) {
	switch {
	case e.Index > t.last()+1:
		t.r.fail(simrule.StateMachineSafety, "%v has applied index %d, but no member has applied the earlier index %d", m, e.Index, t.last()+1)
		return
	case e.Index == t.last()+1:
		t.append(m, e)
	}
	known := &t.entries[e.Index-1]
	sameEntry := e.Term == known.Term && e.Tag == known.Tag && bytes.Equal(e.Command, known.Command)
	if !sameEntry {
		t.r.fail(simrule.StateMachineSafety, "%v and %v have applied different entries at index %d: %s of term %d and %s of term %d",
			known.by, m, e.Index, show(known.Command), known.Term, show(e.Command), e.Term)
		return
	}
	skipped := e.IsCommand && !e.Ran
	maySkip := e.Damaged || t.r.persistent && e.Index <= m.keptUpTo
	if skipped && !maySkip {
		t.r.fail(AppliedOnce, "%v has skipped the committed command %s at index %d, instead of applying it", m, show(e.Command), e.Index)
	}
	if e.Ran && !conformance.Equal(known.Result, e.Result) {
		t.r.fail(SingleCopy, "on %v, the command %s at index %d has the result %s, but a single copy of the state machine returns %s",
			m, show(e.Command), e.Index, show(e.Result), show(known.Result)+conformance.Where(known.Result, e.Result))
	}
}

// append adds the next entry to the log, and executes it on the single copy.
func (t *machineTruth) append(m *machineMember, e simhost.Entry) {
	known := trueEntry{Entry: e, by: m}
	known.Command = bytes.Clone(e.Command)
	t.entries = append(t.entries, known)
	last := &t.entries[e.Index-1]
	last.restore = t.restoreAt()
	last.Result = t.execute(t.model, last)
	if e.Tag.Origin != 0 {
		t.places[e.Tag] = e.Index
	}
	if e.Tag.Origin != 0 && !e.IsCommand {
		t.noteRole(e)
	}
}

// place returns the log index of a client's command, or 0. The run fails if the log has the command
// twice.
func (t *machineTruth) place(c *machineClient) (index uint64) {
	index = c.restoredAt
	for _, tag := range c.call.Tags() {
		at := t.places[tag]
		if index > 0 && at > 0 {
			t.r.fail(AppliedOnce, "%s on %v was applied twice, at indexes %d and %d", c.describe(), c.member, index, at)
		}
		index = max(index, at)
	}
	return index
}

func (t *machineTruth) answered(c *machineClient, result any) {
	switch {
	case c.what == eventVerify:
		t.r.checkAlarm(c.member, errors.Is(c.err, replica.ErrDiverged))
	case c.err != nil: // errors are checked later, by checkEnd
	case c.what == eventRead:
		t.checkRead(c.member, c.knownIndex, "a read")
		t.highest = max(t.highest, c.member.sim.Applied())
	case c.what == eventLeading:
		t.leads(c)
	case c.what == eventSnapshot:
		t.checkSnapshot(c)
	default:
		t.tookEffect(c, result)
	}
}

// tookEffect checks the answer to a call that has changed the state or the members.
func (t *machineTruth) tookEffect(c *machineClient, result any) {
	index := t.place(c)
	switch {
	case index == 0:
		t.r.fail(AppliedOnce, "%s on %v was acknowledged with the result %s, but no member has applied it", c.describe(), c.member, show(result))
		return
	case index <= c.knownIndex:
		t.r.fail(simrule.Linearizability, "%s on %v is at index %d, but must come after index %d, whose effect a client had seen before it was sent",
			c.describe(), c.member, index, c.knownIndex)
	}
	if known := t.entries[index-1]; c.what == eventDo && !conformance.Equal(known.Result, result) {
		t.r.fail(SingleCopy, "%v has responded to %s (index %d) with %s, but a single copy of the state machine returns %s",
			c.member, c.describe(), index, show(result), show(known.Result)+conformance.Where(known.Result, result))
	}
	t.highest = max(t.highest, index)
	t.checkToken(c.member, index)
}

// checkRead checks a read on a member. The member must have applied the log at least up to
// minIndex. The read must show the same state as a single copy of the machine.
func (t *machineTruth) checkRead(m *machineMember, minIndex uint64, what string) {
	at := m.sim.Applied()
	if at < minIndex {
		t.r.fail(simrule.Linearizability, "%s on %v is stale: it sees the log up to index %d, "+
			"although a client had already seen the effect of index %d", what, m, at, minIndex)
		return
	}
	if t.r.Read == nil {
		return
	}
	want := t.stateAt(at)
	var have any
	m.sim.See(func(machine any) { have = t.r.Read(machine) })
	if !conformance.Equal(want, have) {
		t.r.fail(SingleCopy, "%s on %v after index %d sees %s, but a single copy of the state machine shows %s",
			what, m, at, show(have), show(want)+conformance.Where(want, have))
	}
}

// stateAt returns the state of a single copy of the machine that has applied the log up to the
// given index.
func (t *machineTruth) stateAt(index uint64) any {
	if t.reader == nil || t.readerIndex > index {
		if t.reader != nil {
			t.reader.Close()
		}
		t.reader, t.readerIndex = t.r.newCopy(), 0
	}
	for ; t.readerIndex < index; t.readerIndex++ {
		t.execute(t.reader, &t.entries[t.readerIndex])
	}
	return t.r.Read(t.reader.Machine())
}

// checkEnd checks the members' final states, and the errors that clients got. Each running member
// must have applied the whole log.
func (t *machineTruth) checkEnd() {
	if t.last() < t.highest {
		t.r.fail(simrule.LeaderCompleteness, "acknowledged entries are lost: the log ends at index %d, "+
			"although a client has seen the effect of index %d", t.last(), t.highest)
	}
	for _, m := range t.group.members {
		switch {
		case m.sim == nil || m.lost != nil:
		case t.group.has(m) && !t.group.stranded():
			t.checkRead(m, t.last(), "the final read")
		case !m.sim.Damaged() && !m.sim.View().Ended: // it cannot catch up, but must be right as far as it has come
			t.checkRead(m, 0, "the final read")
		}
	}
	t.checkOrder()
	t.checkOutcomes()
}

// checkOutcomes checks that the errors of the calls that write agree with the final log.
func (t *machineTruth) checkOutcomes() {
	lossless := t.r.plan.lossless() && !t.group.fetched
	for _, c := range t.clients {
		switch c.what {
		case eventRead, eventLeading, eventSnapshot, eventVerify:
			continue
		}
		index := t.place(c)
		if c.lead != nil && index > 0 {
			t.checkBound(c, index)
		}
		if c.err == nil || !c.over {
			continue
		}
		gaveUp := errors.Is(c.err, errGaveUp)
		deposed := c.lead != nil && errors.Is(c.err, replica.ErrDeposed)
		switch {
		case lossless && !gaveUp && !deposed:
			t.r.fail(AppliedOnce, "%s on %v has failed, although no member was down, removed, or needed a snapshot: %v",
				c.describe(), c.member, c.err)
		case errors.Is(c.err, replica.ErrNoEffect) && index > 0:
			t.r.fail(AppliedOnce, "%s on %v was applied at index %d, although its client got ErrNoEffect: %v",
				c.describe(), c.member, index, c.err)
		case errors.Is(c.err, replica.ErrNoEffect) || errors.Is(c.err, replica.ErrUnknownOutcome):
		default:
			t.r.fail(AppliedOnce, "%s on %v returned an error that is neither ErrNoEffect nor ErrUnknownOutcome: %v", c.describe(), c.member, c.err)
		}
	}
}
