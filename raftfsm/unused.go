package raftfsm

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"

	"github.com/raft/raft/replica"
)

// requireUnused returns an error if the cluster may have a state. fresh wraps a new FSM.
func requireUnused[M wrapping](ctx context.Context, m *replica.Member[M, Command, any], fresh M) (err error) {
	var progress Progress
	var changed bool
	err = m.Read(ctx, func(present M) {
		progress = present.wrapper().progress
		changed = present.wrapper().changed
	})
	if err != nil {
		return err
	}
	if progress.begun() {
		return ErrUsed
	}
	// Former commands and bare snapshots leave the progress at zero. The log shows them, unless it was compacted.
	if !changed || logProvesUnused(ctx, m) {
		return nil
	}
	readErr := m.Read(ctx, func(present M) { err = requireEmpty(present, fresh) })
	return errors.Join(readErr, err)
}

// logProvesUnused reports whether the log has all applied entries, and none of them is a command or a restore.
func logProvesUnused[M wrapping](ctx context.Context, m *replica.Member[M, Command, any]) bool {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	for _, err := range m.Commands(nonBlocking{ctx, cancel}, replica.Token{}) {
		if !errors.Is(err, context.Canceled) {
			return false
		}
	}
	return errors.Is(context.Cause(ctx), errWouldBlock)
}

var errWouldBlock = errors.New("reached the end of the applied commands: reading more would block")

// nonBlocking is a context that is cancelled as soon as a call waits on it.
// Member.Commands waits only after it has read all applied entries, so this finds their end without a timer.
type nonBlocking struct {
	context.Context
	cancel context.CancelCauseFunc
}

func (c nonBlocking) Done() <-chan struct{} {
	c.cancel(errWouldBlock)
	return c.Context.Done()
}

func requireEmpty(present, fresh wrapping) error {
	want, err := checksum(fresh)
	if err != nil {
		return err
	}
	got, err := checksum(present)
	if err != nil {
		return err
	}
	if !bytes.Equal(got, want) {
		return errNotNew
	}
	return nil
}

// checksum prefers the digest, because equal states can have different snapshots.
func checksum(m wrapping) ([]byte, error) {
	sum := sha256.New()
	if digester, ok := m.(replica.Digester); ok {
		write, err := digester.Digest()
		if err != nil {
			return nil, err
		}
		err = write(sum)
		return sum.Sum(nil), err
	}
	write, err := m.wrapper().Snapshot()
	if err != nil {
		return nil, err
	}
	err = write(sum)
	return sum.Sum(nil), err
}
