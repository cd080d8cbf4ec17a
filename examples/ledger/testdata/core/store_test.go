package main

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/anishathalye/porcupine"
	"google.golang.org/protobuf/proto"

	"github.com/raft/raft/examples/ledger/ledgerpb"
	"github.com/raft/raft/rafttest"
)

// transfers is the workload of TestProgram. Each command pays 1 into an account, whose balance is the model's state.
func transfers() *rafttest.Workload {
	// The accounts move on, because a long history of one is slow to check.
	account := func(r *rand.Rand, number uint64) []byte { return fmt.Append(nil, "account", number/16+r.Uint64N(3)) }
	w := &rafttest.Workload{Question: account}
	w.Command = func(r *rand.Rand, number uint64) []byte {
		command, _ := proto.Marshal(&ledgerpb.TransferRequest{RequestId: fmt.Sprint(number), From: bank, To: string(account(r, number)), Amount: 1})
		return command
	}
	w.Model.Partition = byAccount
	w.Model.Init = func() any { return int64(0) }
	w.Model.Step = func(state, input, output any) (fits bool, next any) {
		balance := state.(int64)
		if input.(rafttest.Operation).Read {
			return bytes.Equal(output.([]byte), binary.AppendVarint(nil, balance)), balance
		}
		return true, balance + 1
	}
	return w
}

func byAccount(history []porcupine.Operation) [][]porcupine.Operation {
	parts := map[string][]porcupine.Operation{}
	for _, op := range history {
		call := op.Input.(rafttest.Operation)
		account := string(call.Data)
		if t := new(ledgerpb.TransferRequest); !call.Read && proto.Unmarshal(call.Data, t) == nil {
			account = t.To
		}
		parts[account] = append(parts[account], op)
	}
	return slices.Collect(maps.Values(parts))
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
