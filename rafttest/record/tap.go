package record

import (
	"errors"
	"slices"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/core/hooks"
	"github.com/raft/raft/raftpb"
)

// tap is a Storage that passes all calls on and records the answers.
type tap struct {
	storage raft.Storage
	rec     *recorder
}

// bypassForWatch lets rafttest.Watch read the Storage without the tap. A replay would not repeat those calls.
func bypassForWatch(cfg *raft.Config) {
	storage, observe := cfg.Storage, cfg.Observer
	if observe == nil {
		return
	}
	cfg.Observer = func(s hooks.Start) hooks.Observer {
		s.Storage = storage
		return unheld{observe(s)}
	}
}

// unheld keeps rafttest.Program from holding back fetches. A replay would return them earlier.
type unheld struct{ hooks.Observer }

func (unheld) HoldsFetches() bool { return false }

func (t tap) InitialState() (*raftpb.HardState, *raftpb.ConfState, error) {
	hs, cs, err := t.storage.InitialState()
	if t.rec.answer(recInitialState) && t.rec.outcome(err) {
		t.rec.optional(hs)
		t.rec.optional(cs)
	}
	return hs, cs, err
}

func (t tap) Entries(lo, hi, maxBytes uint64) ([]*raftpb.Entry, error) {
	ents, err := t.storage.Entries(lo, hi, maxBytes)
	if t.rec.answer(recEntries, lo, hi, maxBytes) && t.rec.outcome(err) {
		t.rec.uint(uint64(len(ents)))
		for _, e := range ents {
			t.rec.message(e)
		}
	}
	return ents, err
}

func (t tap) Term(i uint64) (uint64, error) {
	term, err := t.storage.Term(i)
	if t.rec.answer(recTerm, i) && t.rec.outcome(err) {
		t.rec.uint(term)
	}
	return term, err
}

func (t tap) FirstIndex() (uint64, error) {
	first, err := t.storage.FirstIndex()
	if t.rec.answer(recFirstIndex) && t.rec.outcome(err) {
		t.rec.uint(first)
	}
	return first, err
}

func (t tap) LastIndex() (uint64, error) {
	last, err := t.storage.LastIndex()
	if t.rec.answer(recLastIndex) && t.rec.outcome(err) {
		t.rec.uint(last)
	}
	return last, err
}

func (t tap) Snapshot() (*raftpb.Snapshot, error) {
	s, err := t.storage.Snapshot()
	if t.rec.answer(recSnapshot) && t.rec.outcome(err) {
		t.rec.optional(s)
	}
	return s, err
}

// dice is a Rand that records its draws.
type dice struct {
	rand raft.Rand
	rec  *recorder
}

func (d dice) IntN(n int) int {
	v := d.rand.IntN(n)
	if d.rec.answer(recDraw) {
		d.rec.int(int64(n))
		d.rec.int(int64(v))
	}
	return v
}

// sentinels are the errors, of a Storage or a call, that a replay can distinguish. The position of an error in
// this list is its bit in a recording, so add new errors only at the end.
var sentinels = []error{
	raft.ErrCompacted, raft.ErrUnavailable, raft.ErrSnapshotTemporarilyUnavailable, raft.ErrSnapOutOfDate,
	raft.ErrDataLoss, raft.ErrTwoHistories, raft.ErrConfig, raft.ErrProposalDropped, raft.ErrConfChangeRefused,
	raft.ErrReadDropped, raft.ErrTransferFailed, raft.ErrCampaignRefused, raft.ErrMalformed, raft.ErrStepLocalMsg,
	raft.ErrStepPeerNotFound, raft.ErrLeaseReads, raft.ErrAck,
}

func kindsOf(err error) (kinds uint64) {
	for i, s := range sentinels {
		if errors.Is(err, s) {
			kinds |= 1 << i
		}
	}
	return kinds
}

type storedError struct {
	text  string
	kinds uint64
}

func (e *storedError) Error() string { return e.text }

// Is reports true for each sentinel that the original error matched.
func (e *storedError) Is(target error) bool {
	i := slices.Index(sentinels, target)
	return i >= 0 && e.kinds&(1<<i) != 0
}
