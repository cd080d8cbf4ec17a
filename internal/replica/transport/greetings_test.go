package transport

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/oldtext"
	"github.com/raft/raft/internal/replica/wire"
)

// The answer of an auditor counts only once its directory id is stored. By then, the connection is open.
func TestReconfirmNoticesOlderCopy(t *testing.T) {
	var stored string
	var proof error
	greeter := &wire.Greeter{
		DirOf:   func(uint64) string { return stored },
		Extents: &wire.Extents{AtStart: 10, WentBack: func(err error) { proof = err }},
	}
	auditor := greeter.Answerer(2, &wire.Answer{DirID: "dir-2", Heard: wire.Extent{Synced: 11}})
	require.True(t, reconfirm(greeter, auditor))

	stored = "dir-2"
	require.False(t, reconfirm(greeter, auditor))
	require.ErrorContains(t, proof, "runs on an older copy of its directory")
}

// A host of 0.14 sends no cause, and finds it in the text. Both ways must give the same.
func TestRefusalHasItsCauseAndItsReleasedText(t *testing.T) {
	for want, change := range map[base.Cause]func(*wire.Greeter, *wire.Greeting, *contact){
		base.CauseRefused:        func(_ *wire.Greeter, g *wire.Greeting, _ *contact) { g.DirID = "" },
		base.CauseWrongMember:    func(_ *wire.Greeter, g *wire.Greeting, _ *contact) { g.To = 3 },
		base.CauseSuccessor:      func(h *wire.Greeter, g *wire.Greeting, _ *contact) { h.Peers, g.To = true, 3 },
		base.CauseOlderCopy:      func(_ *wire.Greeter, g *wire.Greeting, _ *contact) { g.Heard.Synced = 11 },
		base.CauseOtherDirectory: func(_ *wire.Greeter, g *wire.Greeting, _ *contact) { g.DirID = "new" },
		base.CauseDuplicateID:    func(_ *wire.Greeter, g *wire.Greeting, c *contact) { g.DirID, c.answer = "new", &wire.Answer{} },
		base.CauseRecovered: func(h *wire.Greeter, _ *wire.Greeting, _ *contact) {
			h.DirOf = func(uint64) string { return wire.ExpelledDirID }
		},
	} {
		h := &wire.Greeter{
			Self:    wire.Remote{ID: 1, DirID: "dir-1"},
			DirOf:   func(uint64) string { return "dir-2" },
			Extents: &wire.Extents{AtStart: 10, HeardOf: func(uint64) wire.Extent { return wire.Extent{} }},
		}
		g := &wire.Greeting{Version: wire.ProtocolVersion, Purpose: wire.PurposeFrames, From: 2, To: 1, DirID: "dir-2", ToDirID: "dir-1"}
		c := &contact{id: 2}
		change(h, g, c)
		answer, _ := h.Answer(g)
		c.amend(g, &answer, false)
		require.EqualValues(t, want, answer.Cause)
		require.Equal(t, want, base.CauseOf(refusalError(1, "a", &answer)))

		answer.Cause = ""
		err := refusalError(1, "a", &answer)
		require.Equal(t, want, base.CauseOf(err))
		require.Equal(t, want, oldtext.Refusal(err.Error(), ""))
	}
}
