package comparison

import (
	"encoding/json"

	"github.com/raft/raft/internal/replica/wire"
)

// Report says how far a member has got with the marker at Index, or what it knows of earlier rounds.
type Report struct {
	Index    uint64             `json:",omitempty"`
	Outcome  Outcome            `json:",omitempty"`
	Sum      uint64             `json:",omitempty"` // never 0 if there is one
	Cause    string             `json:",omitempty"` // why the state is Unreadable
	Findings map[uint64]Finding `json:",omitempty"`
}

// Outcome says what a Report holds. Its numbers are part of the protocol.
type Outcome uint8

// The values of Outcome.
const (
	Working    Outcome = iota // the sum may still come
	Skipped                   // the member has not tried
	Unreadable                // its machine has failed
	OfSnapshot                // the sum is that of a snapshot's bytes
	OfDigest                  // the sum is that of a replica.Digester
	OfEither                  // an earlier version does not say which
)

// mostCause limits the bytes of Report.Cause.
const mostCause = 1000

// Failed returns the report of a member that cannot read its state.
func Failed(index uint64, cause error) Report {
	text := cause.Error()
	return Report{Index: index, Outcome: Unreadable, Cause: text[:min(len(text), mostCause)]}
}

func (r Report) hasSum() bool { return r.Sum != 0 }

// Encode returns the data of a wire.FrameReport.
func (r Report) Encode() []byte {
	data, _ := json.Marshal(r) // it holds only numbers and text
	return data
}

// The places of the numbers in a wire.FrameDigest, and the reasons for a missing sum.
const (
	indexAt, sumAt, reasonAt        = 0, 1, 2
	reasonUnreadable, reasonSkipped = 1, 2
)

// Numbers returns the content of a wire.FrameDigest.
func (r Report) Numbers() wire.Numbers {
	n := wire.Numbers{indexAt: r.Index, sumAt: r.Sum}
	switch r.Outcome {
	case Unreadable:
		n[reasonAt] = reasonUnreadable
	case Skipped:
		n[reasonAt] = reasonSkipped
	}
	return n
}

// Decode reads a wire.FrameReport or a wire.FrameDigest.
func Decode(f *wire.Frame) (r Report, err error) {
	if f.Kind == wire.FrameReport {
		err = json.Unmarshal(f.Data, &r)
		return r, err
	}
	r = Report{Index: f.Numbers[indexAt], Sum: f.Numbers[sumAt]}
	switch reason := f.Numbers[reasonAt]; {
	case r.hasSum():
		r.Outcome = OfEither
	case reason == reasonUnreadable:
		r.Outcome = Unreadable
	case reason != 0:
		r.Outcome = Skipped
	}
	return r, nil
}
