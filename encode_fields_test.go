package raft

import (
	"bytes"
	"errors"
	"reflect"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftpb"
)

// notEncoded lists changes of fields that must not change the encoding, with the reasons.
var notEncoded = []struct {
	because string
	field   string // the path of a field; the path of a struct stands for all its fields
	// from(r) prepares the member, and may be nil. to(r) changes the field. The encoding must be the
	// same before and after to(r).
	from, to func(r *raft)
}{
	{"times are encoded relative to the current tick", "clock.now", nil, func(r *raft) {
		r.clock.now += 50
		r.clock.noVoteUntil += 50
		r.transfer.began += 50
		r.reads.leaseStart += 50
		r.reads.roundStarts[0].tick += 50
		r.reads.asked[0].at += 50
		r.reads.held[0].retryAt += 50
		r.reads.held[1].retryAt += 50
		for i := range r.leader.table {
			r.leader.table[i].RepeatAt += 50
		}
	}},
	{"a time that has passed has no effect", "clock.noVoteUntil", func(r *raft) { r.clock.noVoteUntil = 0 }, func(r *raft) { r.clock.noVoteUntil = 100 }},
	{"only recent late ticks matter", "clock.timeoutDeferredAt", nil, func(r *raft) { r.clock.timeoutDeferredAt = 42 }},
	{"it follows from the times of the requests", "reads.retryAt", nil, func(r *raft) { r.reads.retryAt = 3 }},
	{"ids of reads are encoded relative to the last one", "reads.nextID", nil, func(r *raft) {
		r.reads.nextID += 10
		r.reads.arrived[0].id += 10
		r.reads.held[0].id += 10
		r.reads.rounds[0].reads[1].id += 10
		r.reads.asked[0].reads[0].id += 10
		r.reads.states.pending[0].ID += 10
	}},
	{"acknowledged rounds before the last confirmed one do not matter", "leader.table[].AckedRound", func(r *raft) { r.leader.table[1].AckedRound = 7 }, func(r *raft) { r.leader.table[1].AckedRound = 2 }},
	{"this member is always active", "leader.table[].RecentActive", nil, func(r *raft) {
		r.leader.table[0].RecentActive = true
	}},
	{"the position of the window in its ring buffer does not matter", "leader.table[].Inflights.w.start", nil, func(r *raft) {
		in := &r.leader.table[1].Inflights
		in.FreeTo(99)
		in.Add(21, 10)
		in.Add(22, 10)
		in.Add(23, 10)
	}},
	{"the last heartbeat is only kept for reuse", "leader.table[].LastHeartbeat", nil, func(r *raft) {
		r.leader.table[1].LastHeartbeat = nil
	}},
	{"the last heartbeat response is only kept for reuse", "lastHeartbeatResp", nil, func(r *raft) { r.lastHeartbeatResp = nil }},
	{"the log has all committed entries", "catchUp", func(r *raft) { r.catchUp = 23 }, func(r *raft) { r.catchUp = 4 }},
	{"an entry of this term is committed", "leader.termStart", func(r *raft) { r.leader.termStart = 23 }, func(r *raft) { r.leader.termStart = 20 }},
	{"a majority has the configuration", "leader.settleIndex", func(r *raft) { r.leader.settleIndex = 23 }, func(r *raft) { r.leader.settleIndex = 20 }},
	{"the change is applied", "leader.pendingConf", func(r *raft) { r.leader.pendingConf = 18 }, func(r *raft) { r.leader.pendingConf = 3 }},
	{"the entries up to this one are durable", "leader.lastAtQuorumCheck", func(r *raft) { r.leader.lastAtQuorumCheck = 21 }, func(r *raft) { r.leader.lastAtQuorumCheck = 3 }},
	{"the pending snapshot replaces the stored log", "log.first", nil, func(r *raft) { r.log.first++ }},
	{"the entries contain the same terms", "log.terms.last", nil, func(r *raft) { r.log.terms.last = entryID{term: 10, index: 25} }},
	{"released entries do not matter", "log.unstable.released", nil, func(r *raft) { r.log.released++ }},
	{"it follows from the messages", "out.waiting.forwarded", nil, func(r *raft) { r.out.forwarded++ }},
	{"it follows from the messages", "out.waiting.forwardedBytes", nil, func(r *raft) { r.out.forwardedBytes++ }},
	{"the message has the same data", "reads.asked[].lastRequest", nil, func(r *raft) { r.reads.asked[0].lastRequest = &raftpb.Message{} }},
	{"it is only a copy of entries in the storage", "log.applying.page", nil, func(r *raft) { r.log.applying.page = page{} }},
	{"it only saves reads", "log.sizes", nil, func(r *raft) { r.log.sizes = nil }},
	{"it only saves a search", "log.applying.scanned", nil, func(r *raft) { r.log.applying.scanned = 0 }},
	{"it only saves a search", "log.applying.change", nil, func(r *raft) { r.log.applying.change = 0 }},
	{"marks are encoded relative to the last acknowledged one", "out.mark", nil, shiftMarks},
	{"marks are encoded relative to the last acknowledged one", "out.waiting.writes[].mark", nil, shiftMarks},
	{"versions are encoded relative to their writes", "out.version", nil, shiftVersions},
	{"it follows from the writes and the version", "out.handedVersion", nil, func(r *raft) { r.out.handedVersion = 1 }},
	{"the entries of the write are already durable", "out.waiting.writes[].last", func(r *raft) { r.out.writes[0].last = 21 }, func(r *raft) { r.out.writes[0].last = 3 }},
	{"a newer snapshot has replaced that of the write", "out.waiting.writes[].snapshot", func(r *raft) { r.out.writes[0].snapshot = 14 }, func(r *raft) { r.out.writes[0].snapshot = 0 }},
	{"the hard state has changed, so the next Ready contains it anyway", "out.handedCommit", nil, func(r *raft) { r.out.handedCommit-- }},
	{"the hard state has changed, so the next Ready contains it anyway", "out.catchUpChanged", nil, func(r *raft) { r.out.catchUpChanged = true }},
	{"it only reaches Status", "counters", nil, func(r *raft) { r.counters.elections++ }},
	{"it only reaches Status", "log.reads", nil, func(r *raft) { r.log.reads++ }},
	{"it only reaches Status", "log.readBytes", nil, func(r *raft) { r.log.readBytes++ }},
	{"it only reaches Status", "clock.leaderHeardAt", nil, func(r *raft) { r.clock.leaderHeardAt++ }},
	{"it only reaches Status, until a fetch hangs", "leader.table[].HeardAt", nil, func(r *raft) { r.leader.table[1].HeardAt++ }},
	{"it is only a counter", "confVersion", nil, func(r *raft) { r.confVersion++ }},
	{"free memory does not matter", "leader.entries", nil, func(r *raft) { r.leader.entries = slab[raftpb.Entry]{} }},
	{"free memory does not matter", "out.ready.size", nil, func(r *raft) { r.out.ready.size++ }},
	{"free memory does not matter", "reads.states.size", nil, func(r *raft) { r.reads.states.size++ }},
	{"free memory does not matter", "transfer.results.size", nil, func(r *raft) { r.transfer.results.size++ }},
	{"it belongs to the caller", "cfg", nil, func(r *raft) { r.cfg.Applied++ }},
	{"it belongs to the caller", "log.storage", nil, func(r *raft) { r.log.storage = nil }},
	{"it only watches the member", "observer", nil, func(r *raft) { r.observer = nil }},
	{"it is a setting of the replay", "former", nil, func(r *raft) { r.former.resendProbes = true }},
	{"it only reaches the log", "reportNoLeader", nil, func(r *raft) { r.reportNoLeader = func() {} }},
	{"they only reach the log and Status", "stalls", nil, func(r *raft) { r.stalls = nil }},
	{"after a failure, the member does nothing", "failed", func(r *raft) { r.failed = errors.New("a") }, func(r *raft) { r.failed = errors.New("b"); r.term++ }},
	{"the order of messages to different members does not matter", "out.ready.pending", func(r *raft) { r.out.ready.add(&raftpb.Message{To: 3}) },
		func(r *raft) { p := r.out.ready.pending; p[0], p[1] = p[1], p[0] }},
	{"the order of messages to different members does not matter", "out.waiting.held", func(r *raft) { r.out.held = append(r.out.held, heldTo(4)) },
		func(r *raft) { h := r.out.held; h[0], h[1] = h[1], h[0] }},
	{"the order of votes does not matter", "tally.votes", nil, func(r *raft) {
		v := r.tally.votes
		v[0], v[1] = v[1], v[0]
	}},
}

func shiftMarks(r *raft) {
	r.out.mark += 10
	r.out.writes[0].mark += 10
	r.out.writes[1].mark += 10
}

func shiftVersions(r *raft) {
	r.out.version += 10
	r.out.durableVersion += 5
	r.out.held[0].version += 7
	r.out.writes[0].version += 7
	r.out.writes[1].version += 8
}

func heldTo(id uint64) heldMessage {
	return heldMessage{Message: &raftpb.Message{Type: raftpb.MsgVote, To: id}, version: 6}
}

func encoded(r *raft) []byte { return (&RawNode{raft: r}).AppendState(nil, nil) }

// change sets a field to another value, calls visit, and restores the old value. For an unsigned
// field, it calls visit twice: with a lower and with a higher value.
func change(field reflect.Value, visit func()) {
	field = reflect.NewAt(field.Type(), field.Addr().UnsafePointer()).Elem() // makes an unexported field settable
	old := reflect.New(field.Type()).Elem()
	old.Set(field)
	defer field.Set(old)
	switch {
	case field.CanInt():
		field.SetInt(old.Int() + 1)
	case field.CanUint():
		field.SetUint(old.Uint() - 1)
		visit()
		field.SetUint(old.Uint() + 1)
	case field.Kind() == reflect.Bool:
		field.SetBool(!old.Bool())
	case field.Kind() == reflect.Pointer:
		field.Set(reflect.New(field.Type().Elem()))
	case field.Type() == reflect.TypeFor[error]():
		field.Set(reflect.ValueOf(errors.New("another")))
	case field.Kind() == reflect.Slice:
		field.Set(old.Slice(0, old.Len()-1))
	default:
		field.SetZero()
	}
	visit()
}

// AppendState must encode each field of raft, and of the structs to which raft refers, unless
// notEncoded lists the field.
func TestEncodingCoversEveryField(t *testing.T) {
	covered := map[string]bool{
		// These fields store the appends in flight. They count as covered, because AppendState
		// encodes each of these appends.
		"leader.table[].Inflights.w.ring": true, "leader.table[].Inflights.w.bytes": true,
	}
	withoutSnapshot := everything(t)
	withoutSnapshot.log.snapshot = nil // a snapshot would hide changes of log.first
	for _, r := range []*raft{everything(t), withoutSnapshot} {
		before := encoded(r)
		v := reflect.ValueOf(r).Elem()
		walk("", v, v, func(path string, field, _ reflect.Value) {
			change(field, func() {
				if !bytes.Equal(before, encoded(r)) {
					covered[strings.TrimPrefix(path, ".")] = true
				}
			})
		})
	}
	fields := fieldsOf(everything(t))
	for _, c := range notEncoded {
		known := false
		for field := range fields {
			if field == c.field || strings.HasPrefix(field, c.field+".") {
				known, covered[field] = true, true
			}
		}
		require.True(t, known, "notEncoded lists %s, which does not exist", c.field)
	}
	for field := range fields {
		assert.True(t, covered[field], "new field %s: encode it in encode.go or list it in notEncoded, and "+
			"check clone.go", field)
	}
}

func TestEncodingIgnoresIrrelevantFields(t *testing.T) {
	for _, c := range notEncoded {
		t.Run(c.field+": "+c.because, func(t *testing.T) {
			r := everything(t)
			if c.from != nil {
				c.from(r)
			}
			before := encoded(r)
			c.to(r)
			require.Equal(t, before, encoded(r))
		})
	}
}
