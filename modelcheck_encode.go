package raft

import (
	"errors"
	"slices"

	"github.com/raft/raft/internal/core/confchange"
	"github.com/raft/raft/internal/core/hooks"
	"github.com/raft/raft/progress"
)

// AppendState implements hooks.Hooks, which says what the encoding leaves out.
func (r nodeHooks) AppendState(b []byte, rename func(id uint64) uint64) []byte {
	e := encoder{hooks.Encoder{Out: b, Rename: rename}}
	e.member(r.raft)
	return e.Out
}

// The Encoder recognizes the key of a read by its length.
var _ [readKeyBytes]byte = [hooks.ReadKeyBytes]byte{}

// encoder adds the parts of a member to a hooks.Encoder.
type encoder struct{ hooks.Encoder }

// byName calls visit(i) for each i in [0, n), ordered by the name of member id(i). If names are
// equal, the lower i comes first.
func (e *encoder) byName(n int, id func(i int) uint64, visit func(i int)) {
	type place struct {
		name uint64
		i    int
	}
	var array [9]place
	places := array[:0]
	for i := range n {
		p := place{name: e.Name(id(i)), i: i}
		k := i
		for k > 0 && places[k-1].name > p.name {
			k--
		}
		places = slices.Insert(places, k, p)
	}
	for _, p := range places {
		visit(p.i)
	}
}

// beyond encodes n if n > limit, and otherwise 0. It is for values that have no effect unless they
// exceed the limit.
func (e *encoder) beyond(n, limit uint64) {
	if n <= limit {
		n = 0
	}
	e.Number(n)
}

// until encodes how many ticks remain before the given tick, or 0 if that tick has passed.
func (e *encoder) until(tick, now uint64) { e.Number(max(tick, now) - now) }

func (e *encoder) member(r *raft) {
	e.Flag(r.ended())
	if r.ended() {
		return
	}
	e.Flag(r.storingMark)
	if r.storingMark { // the last Ready has these values
		e.Number(r.out.handedCommit)
		e.Number(r.catchUp)
		e.Flag(errors.Is(r.failed, ErrTwoHistories))
	}
	e.ID(r.id)
	e.Number(r.term)
	e.ID(r.vote)
	e.Number(r.incarnation)
	e.Number(uint64(r.state))
	e.ID(r.lead)
	e.ID(r.termLeader)
	e.beyond(r.toldTerm, r.term)
	e.Number(r.leaderEpoch)
	// catchUp only matters if it is greater than the commit index.
	e.beyond(r.catchUp, r.log.committed)
	e.Flag(r.forced)
	e.Flag(r.yielded)
	e.config(r.conf)
	e.Number(r.confIndex)
	e.Flag(r.restored != nil)
	if r.restored != nil {
		e.Number(r.restored.index)
		e.config(r.restored.conf)
	}
	e.clock(r)
	e.log(&r.log)
	if r.fetchesAppends {
		e.fetches(r)
	}
	e.outbox(r)
	e.reads(r)
	e.Flag(r.tally != nil)
	if r.tally != nil {
		e.ballots(r.tally.votes)
		e.ballots(r.tally.ofTerm)
	}
	e.transfer(r)
	if r.leader != nil {
		e.leadership(r)
	}
}

func (e *encoder) config(c confchange.Config) {
	e.IDs(c.Voters)
	e.IDs(c.VotersOutgoing())
	e.IDs(c.Learners)
	e.IDs(c.LearnersNext())
	e.Flag(c.AutoLeave())
}

func (e *encoder) clock(r *raft) {
	c := &r.clock
	e.Count(c.election)
	e.Count(c.timeout)
	e.until(c.noVoteUntil, c.now)
	e.Flag(r.timeoutDeferred())
	e.Count(int(r.slowVotes))
}

func (e *encoder) log(l *raftLog) {
	e.Number(l.firstIndex())
	e.Number(l.committed)
	e.Number(l.applyingIndex)
	e.Number(l.applied)
	e.Number(l.writingIndex)
	e.Number(l.durable)
	applying := l.applying.orEmpty()
	e.Count(len(applying.batches))
	for _, a := range applying.batches {
		e.Number(a.last)
		e.Number(a.bytes)
	}
	e.Flag(l.snapshot != nil)
	if l.snapshot != nil {
		e.Snapshot(l.snapshot)
		e.Flag(l.snapshotHanded)
	}
	e.terms(l)
	// l.offset affects the messages: no append mixes entries below l.offset with later ones.
	e.Number(l.offset)
	e.Count(len(l.unstable.entries))
	for _, entry := range l.unstable.entries {
		e.Entry(entry)
	}
	e.Number(l.bytes)
	e.Number(applying.bytes)
}

// terms encodes the known terms of entries that are only in the Storage or already compacted.
func (e *encoder) terms(l *raftLog) {
	for run := range l.terms.runs {
		if run.index >= l.offset {
			break
		}
		e.Flag(true)
		e.Number(run.index)
		e.Number(run.term)
	}
	e.Flag(false)
}

// fetches encodes the state that exists only for Config.BackgroundFetch.
func (e *encoder) fetches(r *raft) {
	applying := r.log.applying.orEmpty()
	e.fetch(applying.fetch)
	e.Count(len(applying.fetched))
	e.beyond(r.log.confBound, r.log.applyingIndex)
	e.Number(uint64(r.hangs))
	e.ID(r.hungFor)
	if r.leader == nil {
		return
	}
	queued, table := r.leader.fetches, r.leader.table
	e.Count(len(queued))
	e.byName(len(queued), func(i int) uint64 { return queued[i].For }, func(i int) { e.fetch(queued[i]) })
	e.byName(len(table), func(i int) uint64 { return table[i].ID }, func(i int) { e.Flag(table[i].Fetching) })
	e.watch(r)
}

// watch leaves out the fetches that no check has seen, because they follow from the rest.
func (e *encoder) watch(r *raft) {
	w := r.leader.watch
	if w == nil {
		w = r.newFetchWatch()
	}
	e.Count(w.limit)
	e.ID(w.tried)
	e.Count(w.pause)
	waits := slices.DeleteFunc(slices.Clone(w.waits), func(f fetchWait) bool { return f.age == 0 || r.hasEnded(f) })
	e.Count(len(waits))
	e.byName(len(waits), func(i int) uint64 { return waits[i].follower }, func(i int) {
		e.ID(waits[i].follower)
		e.Flag(waits[i].snapshot)
		e.Count(waits[i].age)
	})
	if !slices.ContainsFunc(waits, func(f fetchWait) bool { return f.age+1 >= w.limit }) {
		return
	}
	// The next check may hand over. Only then do the order of ids and the last responses matter.
	for _, pr := range r.leader.table {
		e.ID(pr.ID)
		e.until(pr.HeardAt+uint64(r.cfg.ElectionTick), r.clock.now)
	}
}

func (e *encoder) fetch(f Fetch) {
	e.ID(f.For)
	for _, n := range [...]uint64{f.Term, f.Epoch, f.Lo, f.Hi, f.MaxBytes} {
		e.Number(n)
	}
}

func (e *encoder) outbox(r *raft) {
	o := &r.out
	e.ID(o.soft.Lead)
	e.Number(uint64(o.soft.RaftState))
	// A hard state never returns to an earlier value. So it is enough to encode whether it changed.
	e.Flag(r.hardStateChanged())
	e.Flag(r.hasHardState) // encoded because Bootstrap depends on it
	e.Count(o.writePosition(o.version))
	writes := o.waitingOrEmpty().writes
	e.Count(len(writes))
	for _, w := range writes {
		e.beyond(w.last, r.log.durable)
		e.Flag(w.snapshot > 0 && w.snapshot == r.log.snapshot.GetMetadata().GetIndex())
	}
	e.Count(o.waitingOrEmpty().voteTicks)
	e.Flag(o.waitingOrEmpty().termDurable)
	e.beyond(o.waitingOrEmpty().permitted, r.log.committed)
	e.held(o)
	ready := o.ready.pending
	e.Count(len(ready))
	e.byName(len(ready), func(i int) uint64 { return ready[i].To }, func(i int) { e.Message(ready[i]) })
}

// writePosition returns which of the pending writes makes this version of the hard state durable: 1
// for the oldest write, and so on. It returns 0 if the version is already durable, and
// len(writes)+1 if no write contains it yet.
func (o *outbox) writePosition(version uint64) int {
	if version <= o.durableVersion {
		return 0
	}
	writes := o.waitingOrEmpty().writes
	n := slices.IndexFunc(writes, func(w write) bool { return w.version >= version })
	if n < 0 {
		n = len(writes)
	}
	return n + 1
}

// held encodes the messages that wait for a write. Acknowledgements stay in their order, because
// later ones may replace earlier ones. Other messages that wait for the same write are released
// together. Their order has no effect, so they are sorted by receiver.
func (e *encoder) held(o *outbox) {
	held := o.waitingOrEmpty().held
	e.Count(len(held))
	for rest := held; len(rest) > 0; {
		write, n := o.writePosition(rest[0].version), 1
		for !isAck(rest[0].Message) && n < len(rest) && !isAck(rest[n].Message) && o.writePosition(rest[n].version) == write {
			n++
		}
		e.byName(n, func(i int) uint64 { return rest[i].To }, func(i int) {
			e.Count(write)
			e.Message(rest[i].Message)
		})
		rest = rest[n:]
	}
}

func (e *encoder) ballots(votes []ballot) {
	e.Count(len(votes))
	e.byName(len(votes), func(i int) uint64 { return votes[i].id }, func(i int) {
		e.ID(votes[i].id)
		e.Flag(votes[i].granted)
	})
}

func (e *encoder) transfer(r *raft) {
	t := r.transfer
	if t == nil {
		t = &transfer{}
	}
	e.ID(t.target)
	if t.target != None {
		e.Number(r.clock.now - t.began)
		e.Number(t.grace)
	}
	e.Flag(t.timeoutNowSent)
	e.ID(t.awaitedTarget)
	e.Count(len(t.results.pending))
	for _, result := range t.results.pending {
		e.ID(result.Target)
		e.Flag(result.Err == nil)
	}
}

func (e *encoder) reads(r *raft) {
	rd := r.reads
	if rd == nil {
		rd = &reads{}
	}
	e.Number(rd.sequence)
	e.Flag(rd.incarnationRaised)
	e.Count(rd.pending)
	e.readList(r, rd.arrived)
	e.Number(rd.round)
	e.Number(rd.confirmed)
	e.Count(len(rd.rounds))
	for _, batch := range rd.rounds {
		e.Number(batch.round)
		e.Number(batch.index)
		e.readList(r, batch.reads)
	}
	e.lease(r, rd)
	e.Count(len(rd.asked))
	for _, a := range rd.asked {
		e.Count(len(a.keys))
		for _, key := range a.keys {
			e.ReadKey(key, r.id)
		}
		e.readList(r, a.reads)
		e.until(a.at+r.readRetryTicks(), r.clock.now)
	}
	e.Count(len(rd.held))
	for _, h := range rd.held {
		e.readList(r, []read{h.read})
		e.Number(h.index)
		e.Number(h.round)
		e.until(h.retryAt, r.clock.now)
	}
	e.Count(len(rd.states.pending))
	for _, s := range rd.states.pending {
		e.Number(rd.nextID - s.ID)
		e.Number(s.Index)
		e.Flag(s.Err == nil)
	}
}

func (e *encoder) readList(r *raft, list []read) {
	e.Count(len(list))
	for _, x := range list {
		e.ID(x.from)
		if x.from == None {
			e.Number(r.reads.nextID - x.id)
			continue
		}
		e.ReadKey(x.key, x.from)
		e.Number(x.epoch)
		e.Flag(x.confirmed)
		e.Flag(x.holds)
	}
}

// lease encodes when the lease ends. For each pending heartbeat round, it also encodes when the
// lease would end if a quorum answered that round.
func (e *encoder) lease(r *raft, rd *reads) {
	var end uint64
	if rd.leased {
		end = rd.leaseStart + r.leaseTicks()
	}
	e.until(end, r.clock.now)
	e.Count(len(rd.roundStarts))
	for _, s := range rd.roundStarts {
		e.Number(s.round)
		e.until(s.tick+r.leaseTicks(), r.clock.now)
	}
}

func (e *encoder) leadership(r *raft) {
	l := r.leader
	e.Number(l.lastEpoch)
	removed := l.removed.all()
	e.Count(len(removed))
	e.byName(len(removed), func(i int) uint64 { return removed[i].id }, func(i int) {
		e.ID(removed[i].id)
		e.Number(removed[i].last)
	})
	e.Count(l.heartbeat)
	e.Flag(r.committedInTerm())
	if !r.committedInTerm() {
		e.Number(l.termStart)
	}
	e.beyond(l.settleIndex, r.log.committed)
	e.beyond(l.pendingConf, r.log.applied)
	e.Number(l.uncommitted)
	e.beyond(l.lastAtQuorumCheck, r.log.durable)
	e.Flag(l.pace != nil)
	if p := l.pace; p != nil {
		e.Number(p.index)
		e.Count(p.waited)
		e.Count(p.took)
		e.Count(p.stalledChecks)
	}
	e.Flag(l.replicate)
	e.Flag(l.noSnapshot)
	e.Count(len(l.table))
	e.byName(len(l.table), func(i int) uint64 { return l.table[i].ID }, func(i int) { e.progress(r, &l.table[i]) })
}

func (e *encoder) progress(r *raft, p *progress.Progress) {
	e.ID(p.ID)
	e.Number(p.Match)
	e.Number(p.Next)
	e.Number(uint64(p.State))
	e.Flag(p.Incoming)
	e.Flag(p.Outgoing)
	e.Flag(p.RecentActive || p.ID == r.id)
	e.Flag(p.ProbeSent)
	e.Flag(p.LargeProbe)
	e.Flag(p.Suspected)
	e.Flag(p.Due)
	e.until(p.RepeatAt, r.clock.now)
	e.Number(p.SentCommit)
	e.Number(p.UnusedRound)
	e.beyond(p.Awaited, r.log.committed)
	e.beyond(p.Permitted, r.log.committed)
	e.Number(p.SearchedFrom)
	e.Number(p.PendingSnapshot)
	e.Number(p.Epoch)
	e.beyond(p.AckedRound, r.reads.confirmedRound())
	e.Count(p.Inflights.Count())
	for i := range p.Inflights.Count() {
		last, bytes := p.Inflights.At(i)
		e.Number(last)
		e.Number(bytes)
	}
}
