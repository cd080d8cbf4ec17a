package main

import (
	"bufio"
	"io"
	"math"

	"google.golang.org/protobuf/encoding/protodelim"
	"google.golang.org/protobuf/proto"

	"github.com/raft/raft/examples/ledger/ledgerpb"
)

// bank is the account from which all money comes. The balances add up to 0, so its limit keeps all from overflowing.
const bank = "bank"

// ledger is the state machine. The zero value is empty.
type ledger struct {
	journal  []*ledgerpb.TransferRequest // only grows, and also has the refused transfers
	byID     map[string]booking
	balances map[string]int64
}

type booking struct {
	request *ledgerpb.TransferRequest
	receipt *ledgerpb.Receipt
}

// Apply executes a transfer, unless it has seen its request id.
func (l *ledger) Apply(t *ledgerpb.TransferRequest) *ledgerpb.Receipt {
	if first, seen := l.byID[t.RequestId]; seen {
		if !proto.Equal(first.request, t) {
			return &ledgerpb.Receipt{Verdict: ledgerpb.Receipt_REQUEST_ID_IN_USE}
		}
		return first.receipt
	}
	if l.byID == nil {
		l.byID, l.balances = map[string]booking{}, map[string]int64{}
	}
	verdict := l.move(t)
	receipt := &ledgerpb.Receipt{Verdict: verdict, Balance: l.balances[t.From]}
	l.journal, l.byID[t.RequestId] = append(l.journal, t), booking{t, receipt}
	return receipt
}

func (l *ledger) move(t *ledgerpb.TransferRequest) ledgerpb.Receipt_Verdict {
	funds := l.balances[t.From]
	if t.From == bank {
		funds += math.MaxInt64
	}
	if funds < t.Amount {
		return ledgerpb.Receipt_INSUFFICIENT_FUNDS
	}
	l.balances[t.From] -= t.Amount
	l.balances[t.To] += t.Amount
	return ledgerpb.Receipt_DONE
}

// Snapshot needs no copy, because Apply only appends to the journal.
func (l *ledger) Snapshot() (func(io.Writer) error, error) {
	journal := l.journal
	return func(w io.Writer) error {
		for _, t := range journal {
			if _, err := protodelim.MarshalTo(w, t); err != nil {
				return err
			}
		}
		return nil
	}, nil
}

// Restore replays a journal, which also brings back the request ids.
func (l *ledger) Restore(r io.Reader) error {
	*l = ledger{}
	for buffered := bufio.NewReader(r); ; {
		t := new(ledgerpb.TransferRequest)
		if err := protodelim.UnmarshalFrom(buffered, t); err == io.EOF {
			return nil
		} else if err != nil {
			return err
		}
		l.Apply(t)
	}
}
