package raft

import (
	"encoding/binary"
	"slices"

	"github.com/raft/raft/internal/core/confchange"
	"github.com/raft/raft/progress"
)

// AppendState appends an encoding of this member's state to b, and returns the longer slice. If two
// members have equal Configs, equal Storages and equal encodings, they behave equally from then on.
// Tools such as model checkers use this to recognize a state that they have seen. Encodings of
// different versions of the library cannot be compared.
//
// rename supports symmetry reduction: it maps a member's id to the name that stands for it in the
// encoding. Different members need different names. If rename is nil, the ids are used. Sets of
// members are sorted by their new names. So if two states differ only in the ids of the members, a
// suitable rename makes their encodings equal.
//
// The encoding replaces some things, or leaves them out:
//
//   - Times are relative: the number of ticks until a future event. Past events are left out.
//   - A Mark that is not acknowledged yet is replaced by the position of its write among the
//     unacknowledged ones. If a caller encodes Marks, it must subtract the last acknowledged Mark.
//   - The id of a read on this member is replaced by the number of later reads. If a caller encodes
//     ids, it must do the same.
//   - The order of two messages to different members is left out if it has no effect.
//   - The texts of errors are left out, and everything about a member that has stopped.
//   - Caches, BasicStatus.ConfigVersion, and the fields of Status after Progress are left out.
//
// Two things are not replaced: the keys of reads that were sent to a leader, and the numbers of
// heartbeat rounds. Messages in flight contain them, and an old number must not equal a new one.
//
// The caller must encode the rest: Storage, Config, the state that determines the next numbers of
// Config.Rand, each Fetch that it has taken and not answered, and messages in flight to or from
// this member (see AppendCanonicalMessage).
func (rn *RawNode) AppendState(b []byte, rename func(id uint64) uint64) []byte {
	e := encoder{b: b, rename: rename}
	e.member(rn.raft)
	return e.b
}

// encoder appends values to b. Numbers are varints, and lists begin with their length. So it is
// always clear where a value ends, and different values never give the same bytes.
type encoder struct {
	b      []byte
	rename func(id uint64) uint64
}

func (e *encoder) number(n uint64) { e.b = binary.AppendUvarint(e.b, n) }

func (e *encoder) count(n int) { e.number(uint64(n)) }

func (e *encoder) flag(set bool) {
	if set {
		e.b = append(e.b, 1)
	} else {
		e.b = append(e.b, 0)
	}
}

func (e *encoder) bytes(b []byte) {
	e.count(len(b))
	e.b = append(e.b, b...)
}

func (e *encoder) id(id uint64) { e.number(e.name(id)) }

func (e *encoder) name(id uint64) uint64 {
	if id == None || e.rename == nil {
		return id
	}
	return e.rename(id)
}

func (e *encoder) ids(ids []uint64) {
	e.count(len(ids))
	var array [9]uint64
	names := array[:0]
	for _, id := range ids {
		names = append(names, e.name(id))
	}
	slices.Sort(names)
	for _, n := range names {
		e.number(n)
	}
}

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
		p := place{name: e.name(id(i)), i: i}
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
	e.number(n)
}

// until encodes how many ticks remain before the given tick, or 0 if that tick has passed.
func (e *encoder) until(tick, now uint64) { e.number(max(tick, now) - now) }

func (e *encoder) member(r *raft) {
	e.flag(r.ended())
	if r.ended() {
		return
	}
	e.flag(r.storingMark)
	if r.storingMark { // the last Ready has these values
		e.number(r.out.handedCommit)
		e.number(r.catchUp)
	}
	e.id(r.id)
	e.number(r.term)
	e.id(r.vote)
	e.number(r.incarnation)
	e.number(uint64(r.state))
	e.id(r.lead)
	e.id(r.termLeader)
	e.beyond(r.toldTerm, r.term)
	e.number(r.leaderEpoch)
	// catchUp only matters if it is greater than the commit index.
	e.beyond(r.catchUp, r.log.committed)
	e.flag(r.forced)
	e.flag(r.yielded)
	e.config(r.conf)
	e.number(r.confIndex)
	e.flag(r.restored != nil)
	if r.restored != nil {
		e.number(r.restored.index)
		e.config(r.restored.conf)
	}
	e.clock(r)
	e.log(&r.log)
	if r.fetchesAppends {
		e.fetches(r)
	}
	e.outbox(r)
	e.reads(r)
	e.flag(r.tally != nil)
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
	e.ids(c.Voters)
	e.ids(c.VotersOutgoing())
	e.ids(c.Learners)
	e.ids(c.LearnersNext())
	e.flag(c.AutoLeave())
}

func (e *encoder) clock(r *raft) {
	c := &r.clock
	e.count(c.election)
	e.count(c.timeout)
	e.until(c.noVoteUntil, c.now)
	e.flag(r.timeoutDeferred())
	e.count(r.slowVotes)
}

func (e *encoder) log(l *raftLog) {
	e.number(l.firstIndex())
	e.number(l.committed)
	e.number(l.applyingIndex)
	e.number(l.applied)
	e.number(l.writingIndex)
	e.number(l.durable)
	applying := l.applying.orEmpty()
	e.count(len(applying.batches))
	for _, a := range applying.batches {
		e.number(a.last)
		e.number(a.bytes)
	}
	e.flag(l.snapshot != nil)
	if l.snapshot != nil {
		e.snapshot(l.snapshot)
		e.flag(l.snapshotHanded)
	}
	e.terms(l)
	// l.offset affects the messages: no append mixes entries below l.offset with later ones.
	e.number(l.offset)
	e.count(len(l.unstable.entries))
	for _, entry := range l.unstable.entries {
		e.entry(entry)
	}
	e.number(l.bytes)
	e.number(applying.bytes)
}

// terms encodes the known terms of entries that are only in the Storage or already compacted.
func (e *encoder) terms(l *raftLog) {
	for run := range l.terms.runs {
		if run.index >= l.offset {
			break
		}
		e.flag(true)
		e.number(run.index)
		e.number(run.term)
	}
	e.flag(false)
}

// fetches encodes the state that exists only for Config.BackgroundFetch.
func (e *encoder) fetches(r *raft) {
	applying := r.log.applying.orEmpty()
	e.fetch(applying.fetch)
	e.count(len(applying.fetched))
	e.beyond(r.log.confBound, r.log.applyingIndex)
	e.number(uint64(r.hangs))
	e.id(r.hungFor)
	if r.leader == nil {
		return
	}
	queued, table := r.leader.fetches, r.leader.table
	e.count(len(queued))
	e.byName(len(queued), func(i int) uint64 { return queued[i].For }, func(i int) { e.fetch(queued[i]) })
	e.byName(len(table), func(i int) uint64 { return table[i].ID }, func(i int) { e.flag(table[i].Fetching) })
	e.watch(r)
}

// watch leaves out the fetches that no check has seen, because they follow from the rest.
func (e *encoder) watch(r *raft) {
	w := r.leader.watch
	if w == nil {
		w = r.newFetchWatch()
	}
	e.count(w.limit)
	e.id(w.tried)
	e.count(w.pause)
	waits := slices.DeleteFunc(slices.Clone(w.waits), func(f fetchWait) bool { return f.age == 0 || r.hasEnded(f) })
	e.count(len(waits))
	e.byName(len(waits), func(i int) uint64 { return waits[i].follower }, func(i int) {
		e.id(waits[i].follower)
		e.flag(waits[i].snapshot)
		e.count(waits[i].age)
	})
	if !slices.ContainsFunc(waits, func(f fetchWait) bool { return f.age+1 >= w.limit }) {
		return
	}
	// The next check may hand over. Only then do the order of ids and the last responses matter.
	for _, pr := range r.leader.table {
		e.id(pr.ID)
		e.until(pr.HeardAt+uint64(r.cfg.ElectionTick), r.clock.now)
	}
}

func (e *encoder) fetch(f Fetch) {
	e.id(f.For)
	for _, n := range [...]uint64{f.Term, f.Epoch, f.Lo, f.Hi, f.MaxBytes} {
		e.number(n)
	}
}

func (e *encoder) outbox(r *raft) {
	o := &r.out
	e.id(o.soft.Lead)
	e.number(uint64(o.soft.RaftState))
	// A hard state never returns to an earlier value. So it is enough to encode whether it changed.
	e.flag(r.hardStateChanged())
	e.flag(r.hasHardState) // encoded because Bootstrap depends on it
	e.count(o.writePosition(o.version))
	writes := o.waitingOrEmpty().writes
	e.count(len(writes))
	for _, w := range writes {
		e.beyond(w.last, r.log.durable)
		e.flag(w.snapshot > 0 && w.snapshot == r.log.snapshot.GetMetadata().GetIndex())
	}
	e.count(o.waitingOrEmpty().voteTicks)
	e.flag(o.waitingOrEmpty().termDurable)
	e.beyond(o.waitingOrEmpty().permitted, r.log.committed)
	e.held(o)
	ready := o.ready.pending
	e.count(len(ready))
	e.byName(len(ready), func(i int) uint64 { return ready[i].To }, func(i int) { e.message(ready[i]) })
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
	e.count(len(held))
	for rest := held; len(rest) > 0; {
		write, n := o.writePosition(rest[0].version), 1
		for !isAck(rest[0].Message) && n < len(rest) && !isAck(rest[n].Message) && o.writePosition(rest[n].version) == write {
			n++
		}
		e.byName(n, func(i int) uint64 { return rest[i].To }, func(i int) {
			e.count(write)
			e.message(rest[i].Message)
		})
		rest = rest[n:]
	}
}

func (e *encoder) ballots(votes []ballot) {
	e.count(len(votes))
	e.byName(len(votes), func(i int) uint64 { return votes[i].id }, func(i int) {
		e.id(votes[i].id)
		e.flag(votes[i].granted)
	})
}

func (e *encoder) transfer(r *raft) {
	t := r.transfer
	if t == nil {
		t = &transfer{}
	}
	e.id(t.target)
	if t.target != None {
		e.number(r.clock.now - t.began)
		e.number(t.grace)
	}
	e.flag(t.timeoutNowSent)
	e.id(t.awaitedTarget)
	e.count(len(t.results.pending))
	for _, result := range t.results.pending {
		e.id(result.Target)
		e.flag(result.Err == nil)
	}
}

func (e *encoder) reads(r *raft) {
	rd := r.reads
	if rd == nil {
		rd = &reads{}
	}
	e.number(rd.sequence)
	e.flag(rd.incarnationRaised)
	e.count(rd.pending)
	e.readList(r, rd.arrived)
	e.number(rd.round)
	e.number(rd.confirmed)
	e.count(len(rd.rounds))
	for _, batch := range rd.rounds {
		e.number(batch.round)
		e.number(batch.index)
		e.readList(r, batch.reads)
	}
	e.lease(r, rd)
	e.count(len(rd.asked))
	for _, a := range rd.asked {
		e.count(len(a.keys))
		for _, key := range a.keys {
			e.readKey(key, r.id)
		}
		e.readList(r, a.reads)
		e.until(a.at+r.readRetryTicks(), r.clock.now)
	}
	e.count(len(rd.held))
	for _, h := range rd.held {
		e.readList(r, []read{h.read})
		e.number(h.index)
		e.number(h.round)
		e.until(h.retryAt, r.clock.now)
	}
	e.count(len(rd.states.pending))
	for _, s := range rd.states.pending {
		e.number(rd.nextID - s.ID)
		e.number(s.Index)
		e.flag(s.Err == nil)
	}
}

func (e *encoder) readList(r *raft, list []read) {
	e.count(len(list))
	for _, x := range list {
		e.id(x.from)
		if x.from == None {
			e.number(r.reads.nextID - x.id)
			continue
		}
		e.readKey(x.key, x.from)
		e.number(x.epoch)
		e.flag(x.confirmed)
		e.flag(x.holds)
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
	e.count(len(rd.roundStarts))
	for _, s := range rd.roundStarts {
		e.number(s.round)
		e.until(s.tick+r.leaseTicks(), r.clock.now)
	}
}

func (e *encoder) leadership(r *raft) {
	l := r.leader
	e.number(l.lastEpoch)
	removed := l.removed.all()
	e.count(len(removed))
	e.byName(len(removed), func(i int) uint64 { return removed[i].id }, func(i int) {
		e.id(removed[i].id)
		e.number(removed[i].last)
	})
	e.count(l.heartbeat)
	e.flag(r.committedInTerm())
	if !r.committedInTerm() {
		e.number(l.termStart)
	}
	e.beyond(l.settleIndex, r.log.committed)
	e.beyond(l.pendingConf, r.log.applied)
	e.number(l.uncommitted)
	e.beyond(l.lastAtQuorumCheck, r.log.durable)
	e.flag(l.pace != nil)
	if p := l.pace; p != nil {
		e.number(p.index)
		e.count(p.waited)
		e.count(p.took)
		e.count(p.stalledChecks)
	}
	e.flag(l.replicate)
	e.flag(l.noSnapshot)
	e.count(len(l.table))
	e.byName(len(l.table), func(i int) uint64 { return l.table[i].ID }, func(i int) { e.progress(r, &l.table[i]) })
}

func (e *encoder) progress(r *raft, p *progress.Progress) {
	e.id(p.ID)
	e.number(p.Match)
	e.number(p.Next)
	e.number(uint64(p.State))
	e.flag(p.Incoming)
	e.flag(p.Outgoing)
	e.flag(p.RecentActive || p.ID == r.id)
	e.flag(p.ProbeSent)
	e.flag(p.LargeProbe)
	e.flag(p.Suspected)
	e.flag(p.Due)
	e.until(p.RepeatAt, r.clock.now)
	e.number(p.SentCommit)
	e.number(p.UnusedRound)
	e.beyond(p.Awaited, r.log.committed)
	e.beyond(p.Permitted, r.log.committed)
	e.number(p.SearchedFrom)
	e.number(p.PendingSnapshot)
	e.number(p.Epoch)
	e.beyond(p.AckedRound, r.reads.confirmedRound())
	e.count(p.Inflights.Count())
	for i := range p.Inflights.Count() {
		last, bytes := p.Inflights.At(i)
		e.number(last)
		e.number(bytes)
	}
}
