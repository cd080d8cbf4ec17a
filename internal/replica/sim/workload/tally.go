package workload

import (
	"errors"
	"fmt"
	"time"

	"github.com/raft/raft/replica"
)

// Tally counts how calls have ended.
type Tally struct {
	// Refused calls have got ErrOverloaded with ErrNoEffect, and Failed ones any other error.
	Answered, Refused, Failed int
	// Unknown counts the failed calls without ErrNoEffect.
	Unknown int
	// Waited is the time of all calls together.
	Waited time.Duration
	// Longest is the time of the slowest answer.
	Longest             time.Duration
	answering, refusing time.Duration
	// patience is the time after which a caller leaves, or NoDeadline.
	patience time.Duration
}

func (t *Tally) note(took time.Duration, err error) {
	t.Waited += took
	if err != nil && !errors.Is(err, replica.ErrNoEffect) {
		t.Unknown++
	}
	switch {
	case err == nil:
		t.Answered++
		t.answering += took
		t.Longest = max(t.Longest, took)
	case errors.Is(err, replica.ErrOverloaded) && errors.Is(err, replica.ErrNoEffect):
		t.Refused++
		t.refusing += took
	default:
		t.Failed++
	}
}

// Served returns the percentage of the calls that were answered.
func (t Tally) Served() float64 {
	return 100 * float64(t.Answered) / float64(max(1, t.Answered+t.Refused+t.Failed))
}

// MeanAnswer returns the mean time of the answered calls.
func (t Tally) MeanAnswer() time.Duration { return t.answering / time.Duration(max(1, t.Answered)) }

// MeanRefusal returns the mean time of the refused calls.
func (t Tally) MeanRefusal() time.Duration { return t.refusing / time.Duration(max(1, t.Refused)) }

func (t Tally) String() string {
	return fmt.Sprintf("%.1f %% (%d answered in %d ms, at most %d; %d refused in %d ms; %d failed)", t.Served(),
		t.Answered, t.MeanAnswer().Milliseconds(), t.Longest.Milliseconds(), t.Refused, t.MeanRefusal().Milliseconds(), t.Failed)
}
