package transport

import (
	"log/slog"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/raft/raft/internal/replica/wire"
)

func TestOnlyNeededHostsAreKept(t *testing.T) {
	const stranger, caller, named, unnamed = 2, 3, 4, 5
	yes := func(string) bool { return true }
	tr := New(t.Context(), Config{
		Greeter: &wire.Greeter{Self: wire.Remote{ID: 1}, DirOf: func(uint64) string { return "" }},
		Usable:  yes, Dialable: yes, Logger: slog.New(slog.DiscardHandler), Events: Events{Connected: func(*wire.Remote) {}},
	})
	tr.heard(&wire.Greeting{From: stranger, Address: "stranger"})()
	tr.heard(&wire.Greeting{From: caller, Address: "caller"})
	tr.Reach(map[uint64]string{named: "named", unnamed: "unnamed"}, true)
	assert.Empty(t, tr.crew.running, "nothing was sent")

	for range unusedRounds {
		assert.Len(t, tr.hosts, 4)
		tr.Tidy(map[uint64]bool{named: true})
	}
	for id, kept := range map[uint64]bool{stranger: false, caller: true, named: true, unnamed: false} {
		assert.Equal(t, kept, tr.Knows(id), id)
	}
}
