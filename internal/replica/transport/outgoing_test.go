package transport

import (
	"log/slog"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replica/belonging"
	"github.com/raft/raft/internal/replica/wire"
)

// names is a Network in which host 2 answers at one address.
type names struct {
	Network
	works  string
	probes int
}

func (n *names) Probe(address string, result func(belonging.Identity)) {
	n.probes++
	if address == n.works {
		result(belonging.Identity{ID: 2})
	} else {
		result(NoIdentity(ErrSlow))
	}
}

// connectAtAlias lists host 2 at these addresses in turn. The last one fails once, and the host then answers at "alias".
func connectAtAlias(t *testing.T, listed ...string) (*Contacts, *Outgoing, *names) {
	yes := func(string) bool { return true }
	cfg := Config{
		Greeter: &wire.Greeter{Self: wire.Remote{ID: 1}, DirOf: func(uint64) string { return "dir" }},
		Usable:  yes, Dialable: yes, Needs: func(uint64) bool { return false }, Logger: slog.New(slog.DiscardHandler),
		Events: Events{Connected: func(*wire.Remote) {}, Dialed: func(*wire.Remote) {}},
	}
	network := &names{Network: New(t.Context(), cfg)}
	cs := NewContacts(&cfg, network)
	for _, address := range listed {
		cs.Reach(map[uint64]string{2: address}, true)
	}
	out := cs.Outgoing(wire.Route{Host: 2, Lane: wire.LaneControl})
	out.NotReached(out.Next(), ErrSlow)
	cs.Accepted(&wire.Greeting{From: 2, DirID: "dir", Address: "alias"})
	require.Equal(t, "alias", out.Next())
	out.Connected("alias", &wire.Answer{DirID: "dir"})
	return cs, out, network
}

func TestListedAddressIsReportedUntilItAnswers(t *testing.T) {
	cs, out, network := connectAtAlias(t, "proxy")
	for range 3 {
		require.True(t, out.CompareAddress())
		require.Equal(t, "alias", cs.Contact(2).AnswersAt)
	}
	network.works = "proxy"
	for range 3 {
		out.CompareAddress()
		require.Empty(t, cs.Contact(2).AnswersAt)
	}
	require.Equal(t, 4, network.probes, "a second name that works needs no further probes")
}

func TestOnlyTheLatestListedAddressCounts(t *testing.T) {
	for works, reported := range map[string]string{"latest": "", "former": "alias"} {
		cs, out, network := connectAtAlias(t, "former", "latest")
		network.works = works
		out.CompareAddress()
		require.Equal(t, reported, cs.Contact(2).AnswersAt, works)
	}
}
