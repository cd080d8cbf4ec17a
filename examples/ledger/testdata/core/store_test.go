package main

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/raft/raft/examples/ledger/ledgerpb"
	"github.com/raft/raft/rafttest"
)

// transfers is the workload of TestProgram. Each command takes 1 from the bank, whose balance is the model's state.
func transfers() *rafttest.Workload {
	w := &rafttest.Workload{Question: func(*rand.Rand, uint64) []byte { return []byte(bank) }}
	w.Command = func(_ *rand.Rand, number uint64) []byte {
		command, _ := proto.Marshal(&ledgerpb.TransferRequest{RequestId: fmt.Sprint(number), From: bank, To: "ann", Amount: 1})
		return command
	}
	w.Model.Init = func() any { return int64(0) }
	w.Model.Step = func(state, input, output any) (fits bool, next any) {
		balance, result := state.(int64), output.([]byte)
		if input.(rafttest.Operation).Read {
			return bytes.Equal(result, binary.AppendVarint(nil, balance)), balance
		}
		var receipt ledgerpb.Receipt // a nil result means an unknown outcome
		return result == nil || proto.Unmarshal(result, &receipt) == nil && receipt.Balance == balance-1, balance - 1
	}
	return w
}

func TestStoreStopsAtAFieldOfALaterRelease(t *testing.T) {
	const known, later = "\x0a\x02id\x12\x04bank\x1a\x03ann\x20\x05", "\x78\x01" // fields 1 to 4, and field 15
	if _, err := new(store).Apply([]byte(known)); err != nil {
		t.Fatal(err)
	}
	if _, err := new(store).Apply([]byte(known + later)); err == nil {
		t.Fatal("Apply has ignored a field")
	}
}
