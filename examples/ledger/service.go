package main

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/raft/raft/examples/ledger/ledgerpb"
)

const (
	callTimeout = 3 * time.Second // a member without a majority would wait for ever
	maxNameSize = 128
)

// service is the ledger's API, on either layer.
type service struct {
	ledgerpb.UnimplementedLedgerServer
	write func(context.Context, *ledgerpb.TransferRequest) (*ledgerpb.Receipt, error)
	read  func(ctx context.Context, account string) (balance int64, err error)
	// unknownOutcome matches an error of write if the command may have been applied, or may be applied later.
	unknownOutcome error
}

// Transfer implements ledgerpb.LedgerServer. It logs the member's errors, because they may name servers and files.
func (s *service) Transfer(ctx context.Context, t *ledgerpb.TransferRequest) (*ledgerpb.Receipt, error) {
	if err := checkTransfer(t); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	receipt, err := s.write(ctx, t)
	if err == nil {
		return receipt, nil
	}
	slog.Warn("a transfer has failed", "error", err)
	if errors.Is(err, s.unknownOutcome) {
		return nil, status.Error(codes.Unavailable, "the transfer may be applied: retry with the same request_id")
	}
	return nil, status.Error(codes.Aborted, "this attempt was not applied: retry on another member")
}

// Balance implements ledgerpb.LedgerServer.
func (s *service) Balance(ctx context.Context, r *ledgerpb.BalanceRequest) (*ledgerpb.BalanceResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	balance, err := s.read(ctx, r.Account)
	if err != nil {
		slog.Warn("a read has failed", "error", err)
		return nil, status.Error(codes.Unavailable, "this member cannot read now: retry on another one")
	}
	return &ledgerpb.BalanceResponse{Balance: balance}, nil
}

// checkTransfer keeps invalid commands out of the log. A field of a later release would stop all members there.
func checkTransfer(t *ledgerpb.TransferRequest) error {
	for _, name := range []string{t.RequestId, t.From, t.To} {
		if name == "" || len(name) > maxNameSize {
			return status.Errorf(codes.InvalidArgument, "request_id, from and to must have 1 to %d bytes", maxNameSize)
		}
	}
	if t.Amount <= 0 {
		return status.Error(codes.InvalidArgument, "amount must be above 0")
	}
	if len(t.ProtoReflect().GetUnknown()) > 0 {
		return status.Error(codes.InvalidArgument, "the request has a field that this release does not know")
	}
	return nil
}
