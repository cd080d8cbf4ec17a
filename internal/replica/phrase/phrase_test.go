package phrase

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

// These are the words of version 0.7. Never adapt them to the code.
func TestPhrasesAreThoseOfReleasedVersions(t *testing.T) {
	for released, present := range map[string]any{
		"runs on an older copy of its directory":                   OlderCopy,
		"has probably lost its disk":                               Successor,
		"if both run, give this one an ID of its own":              BothRun,
		"is known by the data of another directory":                OtherDir,
		"was recovered, and goes on without this member":           Recovered,
		"it is for member":                                         OtherID,
		"its state is damaged":                                     Damaged,
		"a part of its state":                                      Flawed,
		"has been busy with a write":                               BusyDisk,
		"not started":                                              NotStarted,
		"closed":                                                   Closed,
		"replica: this member was removed from the cluster":        Removed,
		"this member knows no leader, and has not for a long time": LongWithoutLeader,
		"the leader does not hear it":                              OfOther("the leader does not hear this member"),
	} {
		assert.EqualValues(t, released, present)
	}
}

func TestPlaceOfAPhraseMatters(t *testing.T) {
	const flaw = "a part of its state is damaged (block 7)"
	assert.True(t, Flawed.Begins(flaw))
	assert.False(t, Damaged.Begins(flaw))

	const refusal = "member 2 is known by the data of another directory"
	const stray = refusal + " (a leads to a host with the address b: check that name)"
	assert.True(t, OtherDir.Ends(refusal))
	assert.True(t, OtherDir.In(stray))
	assert.False(t, OtherDir.Ends(stray))
}
