package health

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

// The status of a member of the last release has these texts in place of its signs.
func TestReleasedCausesAreRecognized(t *testing.T) {
	for signs, cause := range map[Signs]string{
		Silent:                 "it does not answer",
		Deaf:                   "it runs, but nothing from the leader reaches it",
		Full:                   "its disk is full",
		Hanging:                "its disk hangs",
		Damaged:                "its state is damaged",
		NoState:                "it cannot store the state that it needs",
		Stalled | Arriving:     "its state machine has stalled while it catches up",
		Stalled:                "its state machine has stalled",
		NotStoring | Writing:   "its disk hangs or is very slow, so it stores no entries",
		NotStoring | SlowDisk:  "its disk hangs or is very slow, so it stores no entries",
		Isolated:               "its entries reached no majority while it led, although its heartbeats did",
		Fetching:               "it waits for a snapshot",
		NotStoring:             "it answers heartbeats, but stores no entries",
		NoSnapshot:             "it cannot write a snapshot, or cannot read it back",
		SlowMachine | Arriving: "its state machine is still catching up",
		SlowMachine:            "its state machine is too slow for the commands",
		SlowDisk:               "its disk is much slower than those of the others",
		SlowLink:               "its network links are much slower than those between the others",
		Behind:                 "it is far behind the leader",
		Unanswered:             "its commands do not reach the leader",
	} {
		present, remedy := signs.Describe()
		assert.Equal(t, cause, present)
		assert.Equal(t, remedy, Remedy(cause))
		for _, form := range []string{remedy, SharedRemedy(remedy)} {
			before, found := CutRemedy(cause + ": " + form)
			assert.Equal(t, []string{cause, remedy}, []string{before, found})
		}
	}
}
