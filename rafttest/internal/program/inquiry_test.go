//go:build slow

package program

import (
	"fmt"
	"strings"
	"testing"

	"github.com/anishathalye/porcupine"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/rafttest/internal/coresim"
	"github.com/raft/raft/rafttest/internal/rule"
	"github.com/raft/raft/rafttest/internal/watch"
)

// historyOf parses calls that follow each other, each as "MEMBER APPLIED CALL". APPLIED is the member's index at the
// answer. CALL is a write "k=v", one with an unknown outcome "?k=v", a read "k:answer", or "restart". "k=" deletes the key.
func historyOf(t *testing.T, calls string) *history {
	h := &history{}
	var committed uint64
	restores := map[uint64][]watch.Restore{}
	processes := map[uint64]*process{}
	for line := range strings.SplitSeq(calls, ", ") {
		var member, applied uint64
		var call string
		_, err := fmt.Sscan(line, &member, &applied, &call)
		require.NoError(t, err, line)
		if call == "restart" || processes[member] == nil {
			processes[member] = &process{}
		}
		if call == "restart" {
			restores[member] = append(restores[member], watch.Restore{
				Finding: rule.ResumeAtApplied.Findingf("member %d restarted", member), Number: len(restores[member]) + 1, Index: applied, Committed: committed,
			})
			continue
		}
		when := &circumstances{member: member, process: processes[member]}
		when.call = watch.Status{ElectionTick: 10, Committed: committed, Restores: restores[member]}
		committed = max(committed, applied)
		when.answer = when.call
		when.answer.Committed, when.answer.Applying, when.answer.Applied = committed, applied, applied
		call, isUnknown := strings.CutPrefix(call, "?")
		data, answer, isRead := strings.Cut(call, ":")
		op := porcupine.Operation{Input: coresim.Operation{Read: isRead, Data: []byte(data)}, Output: append([]byte{}, answer...), Call: h.begin(), Metadata: when}
		if isUnknown {
			op.Output = []byte(nil)
		}
		h.end(op, !isUnknown)
	}
	return h
}

func TestInquiryBlamesTheWrongAnswer(t *testing.T) {
	for _, tt := range []struct {
		name, calls string
		wrong       string
		cause       rule.Rule
	}{
		{"a stale read", "1 1 k=a, 2 2 k=b, 1 1 k:a, 2 2 k:b", `member 1: Query("k") = "a"`, rule.ReadAfterIndex},
		{"a write with an unknown outcome makes a stale read fit", "1 1 ?k=a, 2 2 k=b, 1 1 k:a, 1 1 k:a, 2 2 k:b", `member 1: Query("k") = "a"`, rule.ReadAfterIndex},
		{"a lost deletion does so", "1 1 k=, 1 1 ?k=, 2 2 k=b, 1 1 k:, 2 2 k:b", `member 1: Query("k") = ""`, rule.ReadAfterIndex},
		{"a stale read of a deleted key", "1 1 ?k=a, 2 2 k=, 1 1 k:a, 2 2 k:", `member 1: Query("k") = "a"`, rule.ReadAfterIndex},
		{"a lagging member is right", "1 1 ?k=a, 2 2 k=b, 2 3 j=c, 3 2 k:b, 1 1 k:a, 3 2 k:b", `member 1: Query("k") = "a"`, rule.ReadAfterIndex},
		{"a restarted member has lost a write", "1 1 ?k=a, 2 2 k=b, 3 2 restart, 3 2 k:a, 2 2 k:b, 3 2 k:a", `member 3: Query("k") = "a"`, rule.ResumeAtApplied},
		{"a restart before the first write", "2 1 j=a, 3 1 restart, 2 2 k=b, 3 2 k:x, 2 2 k:b", `member 3: Query("k") = "x"`, ""},
		{"a restart before a right answer", "2 2 k=b, 3 2 restart, 3 2 k:b, 3 2 k:x", `member 3: Query("k") = "x"`, ""},
		{"a restart of another member", "2 2 k=b, 1 2 restart, 1 2 k:b, 3 2 k:x, 2 2 k:b", `member 3: Query("k") = "x"`, ""},
		{"a member passes reads on, and lags", "1 1 k=a, 1 2 k=b, 2 1 k:x, 1 2 k:b", `member 2: Query("k") = "x"`, ""},
		{"a member has skipped an entry", "1 1 k=a, 1 2 k=b, 3 2 k:a, 1 2 k:b, 3 2 k:a", `member 3: Query("k") = "a"`, rule.ApplyInOrder},
		{"a member acknowledges before it applies", "1 1 k=a, 1 2 k=b, 3 2 k:a, 3 2 k:b", `member 3: Query("k") = "a"`, rule.ReadAfterIndex},
	} {
		t.Run(tt.name, func(t *testing.T) {
			h, model := historyOf(t, tt.calls), coresim.RegisterModel()
			verdict := coresim.Judge(model, h.ops, describeOperation)
			require.NotNil(t, verdict.Wrong)
			d := newInquiry(model, true, h, nil, *verdict.Wrong).diagnose()
			if d.explanation == "" {
				d.explanation = verdict.Explanation
			}
			fitting, wrong, _ := strings.Cut(d.explanation, "the Model rejects:")
			assert.Contains(t, wrong, tt.wrong)
			assert.NotContains(t, fitting, tt.wrong)
			var cause rule.Rule
			if len(d.suspects) > 0 {
				cause = d.suspects[0].Rule
			}
			assert.Equal(t, tt.cause, cause, "%v", d.suspects)
		})
	}
}

// A restarted member adds 1 to a counter, while another one's call overlaps.
func TestInquiryTellsAStateThatIsAheadFromOneThatIsBehind(t *testing.T) {
	model := coresim.RegisterModel()
	model.Init = func() any { return 0 }
	model.Step = func(state, _, output any) (bool, any) {
		count, answer := state.(int)+1, output.([]byte)
		return answer == nil || string(answer) == fmt.Sprint(count), count
	}
	for answer, isAhead := range map[string]bool{"2": false, "4": true} {
		h := historyOf(t, "1 1 k, 2 0 restart, 1 2 k, 2 3 k")
		h.ops[0].Output, h.ops[1].Output, h.ops[2].Output = []byte("1"), []byte("2"), []byte(answer)
		h.ops[1].Return, h.ops[2].Call = h.ops[2].Call, h.ops[1].Return
		d := newInquiry(model, false, h, nil, h.ops[2]).diagnose()
		require.Len(t, d.suspects, 1)
		assert.Equal(t, isAhead, strings.Contains(d.suspects[0].Text, "twice"), d.suspects[0].Text)
	}
}
