package transport

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replica/phrase"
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
	require.True(t, Reconfirm(greeter, auditor))

	stored = "dir-2"
	require.False(t, Reconfirm(greeter, auditor))
	require.ErrorContains(t, proof, string(phrase.OlderCopy))
}
