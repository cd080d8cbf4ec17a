package comparison

import (
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/wire"
)

// digests reads one letter for the state of each member, or - for one that is silent.
func digests(states string) (reports []Report) {
	for _, state := range states {
		if reports = append(reports, ofDigest(uint64(state))); state == '-' {
			reports[len(reports)-1] = silent
		}
	}
	return reports
}

// verdicts has a sign for each member: = without a mark, ? if it is disputed, T for Tied, and X for Overruled.
func (f *first) verdicts() (signs string) {
	for _, m := range f.view.Members {
		if finding := f.Finding(m.ID); finding.Mark == Equal {
			signs += "="
		} else {
			signs += string("?TX"[finding.Verdict])
		}
	}
	return signs
}

func TestVerdicts(t *testing.T) {
	for name, tt := range map[string]struct {
		rounds, want    string
		older, nonVoter uint64
	}{
		"a majority":                           {rounds: "aab", want: "==X"},
		"a majority, while one is down":        {rounds: "aaab-", want: "===X="},
		"one against one":                      {rounds: "ab-", want: "??="},
		"the third one decides":                {rounds: "ab- aba", want: "=X="},
		"a plurality decides nothing":          {rounds: "aab--", want: "???=="},
		"nor in a second round":                {rounds: "aab-- aab--", want: "???=="},
		"a further voter makes it a majority":  {rounds: "aab-- aaba-", want: "==X=="},
		"the missing voters overrule it":       {rounds: "aab-- aabbb", want: "XX==="},
		"all differ":                           {rounds: "abc", want: "TTT"},
		"two voters differ":                    {rounds: "ab", want: "TT"},
		"all have answered, with a plurality":  {rounds: "aabcd", want: "TTTTT"},
		"one is diverged, and one down":        {rounds: "aab a-b", want: "==X"},
		"an earlier verdict breaks a tie":      {rounds: "aaab aabb", want: "==XX"},
		"but not one between two good members": {rounds: "aab acb", want: "TTX"},
		"agreement ends a verdict":             {rounds: "aab a-a", want: "==="},
		"not between two marked members":       {rounds: "bbaaa bb---", want: "XX==="},
		"a tie outlasts an absence":            {rounds: "abc ab-", want: "TTT"},
		"an absence gives no plurality a win":  {rounds: "aabcd aabc- aabc-", want: "TTTTT"},
		"a majority ends a tie":                {rounds: "abc aba", want: "=X="},
		"a new digest reaches the majority":    {rounds: "baa bba", want: "==X"},
		"and all":                              {rounds: "baa bba bbb", want: "==="},
		"an older copy is not awaited":         {rounds: "ab-", older: 3, want: "TT="},
		"unless the real member answers":       {rounds: "aba ac-", older: 3, want: "=X="},
		"a non-voter differs":                  {rounds: "ab", nonVoter: 2, want: "=X"},
		"a non-voter makes no majority":        {rounds: "ab-a", nonVoter: 4, want: "??=?"},
		"nor is it awaited":                    {rounds: "ab-", nonVoter: 3, want: "TT="},
	} {
		t.Run(name, func(t *testing.T) {
			rounds := strings.Fields(tt.rounds)
			f := newFirst(len(rounds[0]))
			if tt.nonVoter != 0 {
				f.view.Members[tt.nonVoter-1].NonVoter = true
			}
			if tt.older != 0 {
				f.NoteOlder(f.view, tt.older)
			}
			for _, states := range rounds {
				f.round(t, wire.MarkDigests, digests(strings.TrimRight(states, "-"))...)
			}
			assert.Equal(t, tt.want, f.verdicts())
		})
	}
}

func TestDisputeEndsWithoutTheVotersThatNeedASnapshot(t *testing.T) {
	for name, tt := range map[string]struct {
		rounds, want    string
		needSnapshot    []uint64
		older, nonVoter uint64
	}{
		"the third one needs a snapshot":       {rounds: "ab-", needSnapshot: []uint64{3}, want: "TT="},
		"it is down, or catches up":            {rounds: "ab-", want: "??="},
		"one of two others may yet answer":     {rounds: "abc--", needSnapshot: []uint64{4}, want: "???=="},
		"unless it is an older copy":           {rounds: "abc--", needSnapshot: []uint64{4}, older: 5, want: "TTT=="},
		"a majority of the others decides":     {rounds: "aab--", needSnapshot: []uint64{4, 5}, want: "==X=="},
		"not while one may yet tie it":         {rounds: "aab--", needSnapshot: []uint64{4}, want: "???=="},
		"but if that one is too few":           {rounds: "aaab---", needSnapshot: []uint64{5, 6}, want: "===X==="},
		"two that were not compared may agree": {rounds: "ab--- a-b--", needSnapshot: []uint64{4, 5}, want: "???=="},
		"a plurality is not enough":            {rounds: "aabc-", needSnapshot: []uint64{5}, want: "TTTT="},
		"nor is a non-voter":                   {rounds: "ab-a", needSnapshot: []uint64{3}, nonVoter: 4, want: "TT=T"},
		"who has answered still counts":        {rounds: "aabc-", needSnapshot: []uint64{4, 5}, want: "TTTT="},
		"an earlier round is not overruled":    {rounds: "a---b-- aaab---", needSnapshot: []uint64{6, 7}, want: "===X?=="},
		"a new digest reaches two of five":     {rounds: "baaa- bbaa-", needSnapshot: []uint64{5}, want: "XX==="},
		"the good one can send the snapshot":   {rounds: "aab a-b", needSnapshot: []uint64{2}, want: "==X"},
		"an earlier verdict stays":             {rounds: "aaaab aa--b ac--b", needSnapshot: []uint64{3, 4}, want: "TT==X"},
		"an earlier mark keeps none waiting":   {rounds: "ab- a-c", needSnapshot: []uint64{2}, want: "TTT"},
		"but it counts against a majority":     {rounds: "aabb- aa-b-", needSnapshot: []uint64{3, 5}, want: "TTTT="},
		"a round without the rival":            {rounds: "aab-- aa---", needSnapshot: []uint64{4, 5}, want: "==?=="},
		"all wait for a further round":         {rounds: "ab- a-c", want: "???"},
	} {
		t.Run(name, func(t *testing.T) {
			rounds := strings.Fields(tt.rounds)
			f := newFirst(len(rounds[0]))
			if tt.nonVoter != 0 {
				f.view.Members[tt.nonVoter-1].NonVoter = true
			}
			if tt.older != 0 {
				f.NoteOlder(f.view, tt.older)
			}
			for _, states := range rounds {
				f.round(t, wire.MarkDigests, digests(strings.TrimRight(states, "-"))...)
			}
			before := f.verdicts()
			verdict := f.EndDispute(f.view, func(id uint64) bool { return slices.Contains(tt.needSnapshot, id) })
			out, ends := f.Advance(f.view), tt.want != before
			assert.Equal(t, tt.want, f.verdicts())
			assert.Equal(t, strings.Contains(tt.want, "T"), verdict == Tied)
			assert.Equal(t, []bool{ends, ends, ends}, []bool{verdict != Undecided, out.Store, len(out.Messages) == len(rounds[0])-1})
		})
	}
}

func TestMemberInDisputeAsksAmongOtherVoters(t *testing.T) {
	for name, tt := range map[string]struct {
		states string
		change func(members []Member) []Member
		asks   bool
	}{
		"nothing changes":     {states: "ab", change: func(m []Member) []Member { return m }},
		"the rival goes down": {states: "ab", change: func(m []Member) []Member { m[1].Down = true; return m }},
		"the third returns":   {states: "ab", change: func(m []Member) []Member { m[2].Down = false; return m }, asks: true},
		"it is removed":       {states: "ab", change: func(m []Member) []Member { return m[:2] }, asks: true},
		"there is no dispute": {states: "aa", change: func(m []Member) []Member { m[2].Down = false; return m }},
	} {
		f := newFirst(3)
		f.view.Members[2].Down = true
		f.round(t, wire.MarkDigests, digests(tt.states)...)
		f.view.Members = tt.change(f.view.Members)
		f.Advance(f.view)
		assert.Equal(t, tt.asks, f.ShouldAsk(f.view), name)
	}
}

func TestRoundOfAnAdditionJudgesOnlyTheNewcomer(t *testing.T) {
	for states, tt := range map[string]struct {
		want     string
		followed bool
	}{
		"aa":   {want: "=="},
		"ab":   {want: "=X"},
		"a--b": {want: "===X"},
		"baaa": {want: "====", followed: true},
		"baab": {want: "===X", followed: true},
		"ab-b": {want: "====", followed: true},
	} {
		f := newFirst(len(states))
		f.view.Members[len(states)-1].NonVoter, f.view.Members[len(states)-1].Joining = true, true
		f.round(t, wire.MarkAddition, digests(states)...)
		assert.Equal(t, tt.want, f.verdicts(), states)
		assert.Equal(t, tt.followed, f.ShouldAsk(f.view), states)
	}
}

func TestDigestIsTestedBeforeAVerdict(t *testing.T) {
	for name, tt := range map[string]struct {
		failsAt int // the own pair whose sums differ
		third   Check
		want    string
	}{
		"all are repeatable":           {third: Repeatable, want: "==X"},
		"the own one fails at last":    {failsAt: mostPairs, third: Repeatable, want: "==="},
		"that of another member fails": {third: Erratic, want: "==="},
	} {
		t.Run(name, func(t *testing.T) {
			f, reports := newFirst(3), digests("aab")
			reports[0].Check, reports[2].Check = Checkable, Checkable // member 2 runs 0.14
			f.begin(wire.MarkDigests, reports...)
			for pair := 1; pair <= mostPairs; pair++ {
				require.Equal(t, []uint64{10}, f.Advance(f.view).Checks)
				f.Checked(f.view, 10, pair != tt.failsAt)
			}
			require.Empty(t, f.advance(), "member 3 has not reported its test")
			reports[2].Index, reports[2].Check = 10, tt.third
			f.Receive(f.view, Member{ID: 3}, reports[2])
			err := f.advance()[0].Err
			require.Error(t, err)
			assert.Equal(t, tt.want != "===", errors.Is(err, base.ErrDiverged))
			assert.Equal(t, tt.want, f.verdicts())
		})
	}
}

func TestFindingsOfTheLastReleaseNeitherBeginNorEndARefusal(t *testing.T) {
	told, err := Decode([]byte(`{"Findings":{"1":{"Index":20,"Sums":3,"Mark":2,"Outvoted":true}}}`))
	require.NoError(t, err)
	for states, want := range map[string]string{"aaa": "?==", "baa": "X=="} {
		f := newFirst(3)
		f.round(t, wire.MarkDigests, digests(states)...)
		f.Receive(f.view, Member{ID: 2}, told)
		assert.Equal(t, want, f.verdicts())
		assert.True(t, f.ShouldAsk(f.view))
	}
}

func TestMemberAsksAgainAfterARestartWithGrowingPauses(t *testing.T) {
	before, f := newFirst(3), newFirst(3)
	before.round(t, wire.MarkDigests, digests("aab")...)
	require.False(t, before.HasDoubts())
	var memory Memory
	data, err := json.Marshal(before.Memory())
	require.NoError(t, errors.Join(err, json.Unmarshal(data, &memory)))
	f.Remember(memory, 10)
	f.Advance(View{Self: 1, Replaying: true}) // it knows no members yet
	var asked []uint64
	for ; f.view.Now < 100; f.view.Now++ {
		if f.ShouldAsk(f.view) {
			f.Asked(f.view.Now)
			asked = append(asked, f.view.Now)
		}
	}
	assert.Equal(t, []uint64{0, 10, 30, 70}, asked)
	f.view.Handed = 10
	f.round(t, wire.MarkDigests, digests("aa-")...)
	assert.Equal(t, "==X", f.verdicts())
	assert.False(t, f.HasDoubts())
}
