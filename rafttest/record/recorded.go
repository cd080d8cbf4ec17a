package record

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/raft/raft"
	"github.com/raft/raft/raftpb"
)

// recorded is the Storage and the Rand of a replay. Its methods return the recorded results.
type recorded struct{ p *player }

// answer returns the recorded result of a Storage call. If the replay is not inside a call of the
// member, the result has the error errNotRecorded.
func (r recorded) answer(kind Kind, args ...uint64) *record {
	if !r.p.calling {
		return &record{err: errNotRecorded}
	}
	asked := record{kind: kind}
	copy(asked.args[:], args)
	return r.p.answer(&asked)
}

// answer returns the recorded result of a Storage or Rand call that the core makes. This result
// should be in the next record. If it is not, the replay differs from the recording:
//   - In Replay, answer panics to abort the current call of the member.
//   - In Trace, the replay goes on. From then on, answer searches all remaining records of the
//     current input for the result.
func (p *player) answer(asked *record) *record {
	if p.difference == nil {
		rec, err := p.next(asked)
		if err == nil {
			return rec
		}
		if !p.continueAfter(err) {
			panic(detour{err})
		}
	}
	if err := p.readRest(); err != nil {
		panic(detour{err})
	}
	for i, rec := range p.rest {
		if rec.kind == asked.kind && rec.args == asked.args && rec.bound == asked.bound {
			if asked.kind == recDraw {
				p.rest = slices.Delete(p.rest, i, i+1)
			}
			return &rec
		}
	}
	return &record{err: errNotRecorded, drawn: asked.bound - 1}
}

// next returns the next record, which must hold the result of the given Storage or Rand call.
func (p *player) next(asked *record) (*record, error) {
	rec, err := p.peek()
	switch {
	case err != nil:
		return nil, err
	case rec.kind == recEnd:
		return nil, errEnd
	case rec.kind == recPanic:
		return nil, errPanicked
	case rec.kind.isInput() || rec.kind.isResult():
		return nil, p.differs("the member asks for %s; when it was recorded, it did not", asked.question())
	case rec.kind != asked.kind || rec.args != asked.args || rec.bound != asked.bound:
		return nil, p.differs("the member asks for %s; when it was recorded, it asked for %s", asked.question(), rec.question())
	}
	p.ahead = nil
	return rec, nil
}

// questionNames maps each kind of record to the Storage or Rand method whose result it holds.
var questionNames = map[Kind]string{
	recInitialState: "InitialState", recEntries: "Entries", recTerm: "Term", recFirstIndex: "FirstIndex",
	recLastIndex: "LastIndex", recSnapshot: "Snapshot", recDraw: "IntN",
}

// question formats the Storage or Rand call whose result the record holds, such as Term(7).
func (rec *record) question() string {
	var args []string
	for _, v := range rec.args[:numArgs[rec.kind]] {
		args = append(args, fmt.Sprint(v))
	}
	if rec.kind == recDraw {
		args = append(args, fmt.Sprint(rec.bound))
	}
	return questionNames[rec.kind] + "(" + strings.Join(args, ", ") + ")"
}

// errNotRecorded is returned if the recording has no answer for a read of the storage. Such a read
// can come from a visit function that inspects the member, or from a member that already differs
// from the recording.
var errNotRecorded = errors.New("record: this part of the storage was not recorded")

func (r recorded) InitialState() (*raftpb.HardState, *raftpb.ConfState, error) {
	rec := r.answer(recInitialState)
	return rec.hardState, rec.confState, rec.err
}

func (r recorded) Entries(lo, hi, maxBytes uint64) ([]*raftpb.Entry, error) {
	rec := r.answer(recEntries, lo, hi, maxBytes)
	if r.p.read != nil {
		r.p.read(rec.entries)
	}
	return rec.entries, rec.err
}

func (r recorded) Term(i uint64) (uint64, error) {
	rec := r.answer(recTerm, i)
	if errors.Is(rec.err, errNotRecorded) {
		// A later version may check more terms at its start. It skips a term that is unavailable.
		return 0, fmt.Errorf("%w: %w", errNotRecorded, raft.ErrUnavailable)
	}
	return rec.number, rec.err
}

func (r recorded) FirstIndex() (uint64, error) {
	rec := r.answer(recFirstIndex)
	return rec.number, rec.err
}

func (r recorded) LastIndex() (uint64, error) {
	rec := r.answer(recLastIndex)
	return rec.number, rec.err
}

func (r recorded) Snapshot() (*raftpb.Snapshot, error) {
	if r.p.startLacksSnapshot() {
		return nil, raft.ErrSnapshotTemporarilyUnavailable
	}
	rec := r.answer(recSnapshot)
	return rec.snapshot, rec.err
}

// startLacksSnapshot reports whether the member is starting, and the recording has no snapshot for that. Up
// to 0.14, a start read none. The member then starts as it did.
func (p *player) startLacksSnapshot() bool {
	if !p.calling || p.rn != nil {
		return false
	}
	if p.difference != nil {
		return p.readRest() == nil && !slices.ContainsFunc(p.rest, func(rec record) bool { return rec.kind == recSnapshot })
	}
	rec, err := p.peek()
	return err == nil && rec.kind != recSnapshot
}

func (r recorded) IntN(n int) int {
	return r.p.answer(&record{kind: recDraw, bound: n}).drawn
}
