package rafttest_test

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"strconv"
	"testing"

	"github.com/anishathalye/porcupine"

	"github.com/raft/raft/internal/testing/race"
	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/rafttest"
)

// auction is a user's state machine. Commands are bids. Questions ask for the highest bid of a lot.
type auction struct{ highest map[string]int }

type bid struct {
	Lot    string
	Amount int
}

func newAuction() rafttest.StateMachine { return &auction{highest: map[string]int{}} }

func (a *auction) Apply(command []byte) []byte {
	var b bid
	if err := json.Unmarshal(command, &b); err != nil {
		return nil // all members ignore this command
	}
	a.highest[b.Lot] = max(a.highest[b.Lot], b.Amount)
	return a.Query([]byte(b.Lot))
}

func (a *auction) Query(lot []byte) []byte {
	return strconv.AppendInt(nil, int64(a.highest[string(lot)]), 10)
}

func (a *auction) Snapshot() []byte {
	state, err := json.Marshal(a.highest) // sorted by lot, so that equal states give equal bytes
	if err != nil {
		panic(err) // a map of numbers can always be encoded
	}
	return state
}

func (a *auction) Restore(snapshot []byte) error {
	clear(a.highest)
	return json.Unmarshal(snapshot, &a.highest)
}

// bidders returns the clients' workload. The clients soon move on to a new lot, so that the history
// of each lot stays short.
func bidders() *rafttest.Workload {
	return &rafttest.Workload{
		Command: func(r *rand.Rand, number uint64) []byte {
			return fmt.Appendf(nil, `{"Lot":%q,"Amount":%d}`, lotOf(number), 1+r.IntN(1000))
		},
		Question: func(_ *rand.Rand, number uint64) []byte { return []byte(lotOf(number)) },
		Model:    porcupine.Model{Partition: byLot, Init: func() any { return 0 }, Step: step},
	}
}

func lotOf(number uint64) string { return "lot " + strconv.FormatUint(number/16, 10) }

// step reports whether an answer is right, and returns the highest bid after the operation. An
// answer of nil means that the client got none.
func step(state, input, output any) (bool, any) {
	highest := state.(int)
	if op := input.(rafttest.Operation); !op.Read {
		highest = max(highest, bidOf(op).Amount)
	}
	answer, _ := output.([]byte)
	return answer == nil || string(answer) == strconv.Itoa(highest), highest
}

func bidOf(op rafttest.Operation) (b bid) {
	if op.Read {
		return bid{Lot: string(op.Data)}
	}
	if err := json.Unmarshal(op.Data, &b); err != nil {
		panic(err) // the workload writes only valid bids
	}
	return b
}

// byLot splits a history by lot, because lots do not affect each other.
func byLot(ops []porcupine.Operation) (parts [][]porcupine.Operation) {
	places := map[string]int{}
	for _, op := range ops {
		lot := bidOf(op.Input.(rafttest.Operation)).Lot
		if _, known := places[lot]; !known {
			places[lot] = len(parts)
			parts = append(parts, nil)
		}
		parts[places[lot]] = append(parts[places[lot]], op)
	}
	return parts
}

// TestAuction runs the state machine in twenty clusters with all kinds of faults. If a run
// breaks a rule, testdata/rafttest shows a short version of it.
func TestAuction(t *testing.T) {
	rafttest.Check(t, rafttest.Options{NewStateMachine: newAuction, Workload: bidders()}, 20)
}

func TestAuctionWithMoreSeeds(t *testing.T) {
	tier.Long(t)
	race.Skip(t)
	rafttest.Check(t, rafttest.Options{Seed: 20, NewStateMachine: newAuction, Workload: bidders()}, 80)
}
