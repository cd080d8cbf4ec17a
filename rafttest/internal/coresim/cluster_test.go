package coresim

import (
	"strings"
	"testing"

	"github.com/anishathalye/porcupine"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftpb"
)

// answers returns a history of successive writes such as "x=1" and reads such as "x: 1". Each
// operation has its own client. An operation that begins with "?" gets no answer.
func answers(t *testing.T, list string) *history {
	h := &history{}
	for i, text := range strings.Split(list, ", ") {
		text, open := strings.CutPrefix(text, "?")
		data, answer, read := strings.Cut(text, ": ")
		op := Request{Client: uint16(i + 1), Number: 1}
		h.pending(op.Client)
		h.begin(op, 1, append(make([]byte, operationBytes), data...), read)
		if !open {
			h.end(op, []byte(answer))
		}
	}
	return h
}

func TestLinearizabilityFailureNamesTheFirstWrongAnswer(t *testing.T) {
	strict := RegisterModel()
	strict.Partition = nil
	strict.Step = func(state, input, output any) (bool, any) {
		if output.([]byte) == nil {
			return false, state
		}
		return RegisterModel().Step(state, input, output)
	}
	whole := RegisterModel()
	whole.Partition = nil
	for _, tt := range []struct {
		name, history string
		model         porcupine.Model
		want          []string
	}{
		{"a lost write", "y=1, x=1, y=2, x=2, x: 1, x: 2, y: 1", RegisterModel(), []string{
			"The last responses that the Model accepts, in a possible order:", "  write x=1 of client 2: done", "  write x=2 of client 4: done",
			"The first response that the Model rejects:", "  read x of client 5: 1",
		}},
		{"the first answer of all", "x: 1, x=1", RegisterModel(), []string{
			"The first response that the Model rejects:", "  read x of client 1: 1",
		}},
		{"a write without an answer takes effect once", "x=1, ?x=2, x: 2, x: 1, x: 2", RegisterModel(), []string{
			"The last responses that the Model accepts, in a possible order:", "  write x=1 of client 1: done", "  read x of client 3: 2",
			"The first response that the Model rejects:", "  read x of client 4: 1",
		}},
		{"a model without a partition", "x=1, x=2, x=3, x=4, x=5, x=6, x: 1", whole, []string{
			"The last responses that the Model accepts, in a possible order:", "  write x=2 of client 2: done", "  write x=3 of client 3: done",
			"  write x=4 of client 4: done", "  write x=5 of client 5: done", "  write x=6 of client 6: done",
			"The first response that the Model rejects:", "  read x of client 7: 1",
		}},
		{"a model that requires answers", "x=1, ?x=2, x: 1", strict, []string{
			"Workload.Model rejects a command whose outcome is unknown: its Step must accept []byte(nil) as the output",
		}},
		{"the same at the end", "x=1, ?x=2", strict, []string{
			"Workload.Model rejects a command whose outcome is unknown: its Step must accept []byte(nil) as the output",
		}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			c := &Cluster{history: answers(t, tt.history)}
			require.True(t, c.CheckHistory(&tt.model))
			require.NotNil(t, c.Violation)
			c.ExplainHistory(&tt.model)
			require.Equal(t, tt.want, strings.Split(c.Violation.Detail, "\n")[1:])
		})
	}
	require.Empty(t, explain(strict, answers(t, "x=1, x: 2").operations(), 0), "explain returns nothing if the check takes too long")
}

func TestUnreportedTransferIsDescribed(t *testing.T) {
	setup := Setup{Members: 2}
	SetDefaults(&setup)
	c, err := NewCluster(&setup, false)
	require.NoError(t, err)
	c.reportNoTransfer(c.Members[0], c.Members[1])
	require.Equal(t, "member 1 does not complete a leadership transfer to member 2 in a healthy cluster: it has reported a successful transfer to no member, and no member leads",
		c.Violation.Detail)
}

// OpenChange also reports a change that is only in a message, because a member may still append it.
func TestChangeInFlightIsOpen(t *testing.T) {
	setup := Setup{Members: 2}
	SetDefaults(&setup)
	c, err := NewCluster(&setup, false)
	require.NoError(t, err)
	assert.False(t, c.OpenChange())

	applied := c.Truth.bootstrapped
	for _, e := range []*raftpb.Entry{
		{Type: raftpb.EntryConfChange, Index: applied}, {Type: raftpb.EntryNormal, Index: applied + 1},
	} {
		c.Inject(&raftpb.Message{Type: raftpb.MsgApp, From: 1, To: 2, Entries: []*raftpb.Entry{e}}, 1)
		assert.False(t, c.OpenChange(), "%v", e)
	}
	c.Inject(&raftpb.Message{Type: raftpb.MsgApp, From: 1, To: 2, Entries: []*raftpb.Entry{
		{Type: raftpb.EntryConfChangeV2, Index: applied + 1},
	}}, 1)
	assert.True(t, c.OpenChange())
}

func TestEveryActionHasText(t *testing.T) {
	for line, a := range map[string]Action{
		"tick 0 n:3":               {Kind: ActTick, N: 3},
		"timeout 2":                {Kind: ActTimeout, Member: 2},
		`read 2 op:3/17 data:"k "`: {Kind: ActRead, Member: 2, Data: append(Request{Client: 3, Number: 17}.AppendTo(nil), "k "...)},
		"fetched 1 to:3 n:1":       {Kind: ActFetched, Member: 1, Target: 3, N: 1},
		"transfer 1 to:3":          {Kind: ActTransfer, Member: 1, Target: 3},
		"change 1 joint +4 ~5 -1":  {Kind: ActChange, Member: 1, Change: changeOf(raftpb.ConfChangeTransitionJointImplicit, "+4 ~5 -1")},
		"change 1 auto":            {Kind: ActChange, Member: 1, Change: &raftpb.ConfChangeV2{}},
		`deliver 1->2 MsgApp term:2 logterm:1 index:4 commit:3 entries:2 reject context:"\x00 a" digest:9`: {
			Kind: ActDeliver, Message: Selector{Type: raftpb.MsgApp, From: 1, To: 2, Term: 2, LogTerm: 1, Index: 4,
				Commit: 3, Entries: 2, Reject: true, Context: "\x00 a", Digest: 9},
		},
	} {
		assert.Equal(t, line, a.String())
		got, err := ParseAction(line)
		require.NoError(t, err)
		assert.Equal(t, line, got.String())
		assert.Equal(t, a.Message, got.Message)
		assert.Equal(t, a.Data, got.Data)
	}
	for kind := ActTick; int(kind) < len(actionNames); kind++ {
		assert.NotEmpty(t, actionNames[kind], "kind %d", kind)
	}
}

func changeOf(transition raftpb.ConfChangeTransition, changes string) *raftpb.ConfChangeV2 {
	r := &lineReader{rest: transitionWords[transition] + " " + changes}
	return r.change()
}

func TestEveryKindOfActionIsShown(t *testing.T) {
	require.Len(t, traceKinds, len(actionNames))
	for kind := ActTick; int(kind) < len(actionNames); kind++ {
		assert.NotEmpty(t, traceKinds[kind], "%v", kind)
	}
}

func TestCompactionTextNamesKeptEntries(t *testing.T) {
	var shown tracer
	for n, text := range []string{"0 entries kept before the snapshot", "1 entry kept before the snapshot", "2 entries kept before the snapshot"} {
		assert.Equal(t, text, shown.describe(&Action{Kind: ActCompact, Member: 1, N: uint64(n)}))
	}
}
