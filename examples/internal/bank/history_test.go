package bank

import (
	"maps"
	"math/rand/v2"
	"testing"

	"github.com/raft/raft/rafttest"
)

func TestBank(t *testing.T) {
	rafttest.Machine[*Bank, Command, bool]{
		New:     func(string) *Bank { return New() },
		Command: randomCommand,
		Read:    func(b *Bank) any { return Bank{Balances: maps.Clone(b.Balances), Enabled: b.Enabled} },
		History: "testdata/history",
		Seeds:   2,
	}.Run(t)
}

func randomCommand(r *rand.Rand) Command {
	if r.IntN(20) == 0 {
		return Command{Enable: Version}
	}
	return Command{Account: string(rune('a' + r.IntN(3))), Amount: r.IntN(40) - 20, Fee: r.IntN(2)}
}
