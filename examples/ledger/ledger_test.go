package main

import (
	"bytes"
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/examples/ledger/ledgerpb"
)

func transfer(id, from, to string, amount int64) *ledgerpb.TransferRequest {
	return &ledgerpb.TransferRequest{RequestId: id, From: from, To: to, Amount: amount}
}

func TestSnapshotKeepsRequestIDsAndRefusals(t *testing.T) {
	var l ledger
	refused, paid := transfer("1", "ann", "bob", 3), transfer("2", bank, "ann", 5)
	l.Apply(refused)
	l.Apply(paid)
	write, err := l.Snapshot()
	require.NoError(t, err)
	l.Apply(transfer("3", bank, "eve", 7))
	var snapshot bytes.Buffer
	require.NoError(t, write(&snapshot))

	require.Error(t, new(ledger).Restore(bytes.NewReader(snapshot.Bytes()[:snapshot.Len()-1])))
	require.NoError(t, l.Restore(&snapshot))
	require.Equal(t, ledgerpb.Receipt_INSUFFICIENT_FUNDS, l.Apply(refused).Verdict)
	require.Equal(t, ledgerpb.Receipt_DONE, l.Apply(paid).Verdict)
	require.Equal(t, map[string]int64{bank: -5, "ann": 5}, l.balances)
}

func TestBalancesCannotOverflow(t *testing.T) {
	var l ledger
	require.Equal(t, ledgerpb.Receipt_DONE, l.Apply(transfer("1", bank, "ann", math.MaxInt64)).Verdict)
	require.Equal(t, ledgerpb.Receipt_INSUFFICIENT_FUNDS, l.Apply(transfer("2", bank, "ann", 1)).Verdict)
}
