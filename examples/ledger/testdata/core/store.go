package main

import (
	"context"
	"encoding/binary"
	"errors"
	"io"

	"google.golang.org/protobuf/proto"

	"github.com/raft/raft/examples/ledger/ledgerpb"
)

// store makes the ledger a stateMachine, whose commands and results are bytes. It replaces the tutorial's map.
type store struct {
	ledger
	frozen func(io.Writer) error
}

func (s *store) Apply(command []byte) ([]byte, error) {
	t := new(ledgerpb.TransferRequest)
	if err := proto.Unmarshal(command, t); err != nil {
		return nil, err
	}
	if len(t.ProtoReflect().GetUnknown()) > 0 { // to ignore it would make the members differ
		return nil, errors.New("a command has a field of a later release: upgrade this member")
	}
	return proto.Marshal(s.ledger.Apply(t))
}

func (s *store) Query(account []byte) ([]byte, error) {
	return binary.AppendVarint(nil, s.balances[string(account)]), nil
}

func (*store) HasID([]byte) bool { return true }

func (s *store) Freeze() (err error) {
	s.frozen, err = s.ledger.Snapshot()
	return err
}

func (s *store) Snapshot(w io.Writer) error { return s.frozen(w) }

func (*store) Commit(position) error { return nil }

func (*store) Load() (position, error) { return position{}, nil }

func (m *member) transfer(ctx context.Context, t *ledgerpb.TransferRequest) (*ledgerpb.Receipt, error) {
	command, err := proto.Marshal(t)
	if err != nil {
		return nil, err
	}
	result, err := m.write(ctx, command)
	if err != nil {
		return nil, err
	}
	receipt := new(ledgerpb.Receipt)
	if err := proto.Unmarshal(result, receipt); err != nil {
		return nil, errors.Join(errUnknownOutcome, err)
	}
	return receipt, nil
}

func (m *member) balance(ctx context.Context, account string) (int64, error) {
	result, err := m.read(ctx, []byte(account))
	balance, _ := binary.Varint(result)
	return balance, err
}
