package health

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/oldtext"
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
		code := oldtext.Status(cause, "")
		assert.Equal(t, signs.Reason().Cause, code)
		assert.Equal(t, remedy, Remedy(code))
		for _, form := range []string{remedy, SharedRemedy(remedy)} {
			before, found := CutRemedy(code, cause+": "+form)
			assert.Equal(t, []string{cause, remedy}, []string{before, found})
		}
	}
}

func TestEachTextHasItsCodeAndRemedy(t *testing.T) {
	for _, row := range texts {
		assert.Equal(t, row.code, oldtext.Status(row.cause, ""), row.cause)
		assert.Equal(t, row.remedy, Remedy(row.code), row.cause)
	}
}

func TestLongWithoutLeaderKeepsItsReleasedText(t *testing.T) {
	v := &View{Now: forgetTicks, Self: 1, Voters: []uint64{1}, Members: []Member{{ID: 1, Host: &Host{}}}}
	why := new(State).lags(v, 0)
	assert.Equal(t, base.Because(base.CauseLongLeaderless, "this member knows no leader, and has not for a long time"), why)
	assert.Equal(t, why.Cause, oldtext.Status(why.Text, ""))
}

func TestMemberMustStayIfAnotherLagsForAnUnknownCause(t *testing.T) {
	for answer, want := range map[*Answer]base.Cause{
		{}: "",
		{Lags: "it is new", LagsCause: "of-a-later-release"}: base.CauseNeeded,
		{Lags: "it is old"}: base.CauseNeeded,
	} {
		v := &View{Self: 1, Leader: 1, Voters: []uint64{1, 2, 3}, Surveyed: true, Members: []Member{
			{ID: 1, Host: &Host{}},
			{ID: 2, Host: &Host{met: true}, Heard: true, Answer: &Answer{}},
			{ID: 3, Host: &Host{met: true}, Heard: true, Answer: answer},
		}}
		assert.Equal(t, want, new(State).MustStay(v, func(uint64) string { return "" }).Cause, answer.Lags)
	}
}

func TestOnlyTheRemedyOfTheCauseIsCut(t *testing.T) {
	for cause, want := range map[base.Cause]string{base.CauseDiskBusy: checkDisk, base.CauseDiskFull: "", base.CauseFlawed: ""} {
		_, remedy := CutRemedy(cause, "a text: "+checkDisk)
		assert.Equal(t, want, remedy, cause)
	}
}
