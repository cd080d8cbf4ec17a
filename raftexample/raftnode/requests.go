package raftnode

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/raft/raft"
	"github.com/raft/raft/raftexample/api"
	"github.com/raft/raft/raftexample/kvstore"
)

// retryPause is the delay before a dropped proposal is retried. A leader change ends the delay early.
const retryPause = 50 * time.Millisecond

// retryTicks is how long a member waits for a write with an idempotency key to be applied, before
// it proposes the write again. The key makes the repetition safe. The wait is about the duration of
// an election, and doubles with each further attempt.
const retryTicks = 10

// Write proposes a command, and returns its result after this member has applied it. Write sets
// cmd.ID itself. An error matches ErrInvalid, ErrNotServed, ErrUnknownOutcome, kvstore.ErrCondition
// or kvstore.ErrIdempotencyReuse. The two kvstore errors come with a valid Result.
func (n *Node) Write(ctx context.Context, cmd kvstore.Command) (kvstore.Result, error) {
	cmd.ID = n.ids.Next()
	data, err := cmd.Encode()
	if err != nil {
		return kvstore.Result{}, fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	p := proposal{id: cmd.ID, repeatable: len(cmd.Idempotency) > 0}
	p.handOver = func(ctx context.Context, term uint64) error { return n.raft.ProposeIn(ctx, term, data) }
	return n.propose(ctx, p)
}

// Put writes a value without a condition.
func (n *Node) Put(ctx context.Context, key string, value []byte) error {
	_, err := n.Write(ctx, kvstore.Command{Op: kvstore.OpPut, Key: []byte(key), Value: value})
	return err
}

// Delete removes a key without a condition.
func (n *Node) Delete(ctx context.Context, key string) error {
	_, err := n.Write(ctx, kvstore.Command{Op: kvstore.OpDelete, Key: []byte(key)})
	return err
}

// proposal is a command or a configuration change to propose.
type proposal struct {
	id kvstore.RequestID
	// handOver passes the proposal to raft, which drops it if the term has changed.
	handOver func(ctx context.Context, term uint64) error
	// repeatable: the proposal takes effect only once, even if it is proposed several times.
	repeatable bool
}

// propose proposes p, and waits until this member has applied it.
func (n *Node) propose(ctx context.Context, p proposal) (kvstore.Result, error) {
	res, err := n.await(ctx, p)
	count(&n.counters.proposals, &n.counters.proposalsFailed, err)
	if err != nil {
		return kvstore.Result{}, err
	}
	return res, res.Err
}

// await proposes p, and returns the result. If the proposal is certainly lost, await proposes it
// again. If it may be lost, await proposes it again only if p is repeatable. An error means that p
// had no effect, or that its outcome is unknown.
func (n *Node) await(ctx context.Context, p proposal) (kvstore.Result, error) {
	timeoutTicks := 0
	if p.repeatable {
		timeoutTicks = retryTicks
	}
	mayTakeEffect := false // true once an attempt has ended with an unknown outcome
	for {
		res, err := n.attempt(ctx, p, timeoutTicks)
		switch {
		case err == errLost && ctx.Err() == nil && n.running.Err() == nil:
		case p.repeatable && (err == errMaybeInSnapshot || err == errOverdue):
			mayTakeEffect = true
			timeoutTicks *= 2
		case mayTakeEffect && errors.Is(err, ErrNotServed):
			return kvstore.Result{}, fmt.Errorf("%w: %v", ErrUnknownOutcome, err)
		default:
			return res, err
		}
	}
}

// attempt proposes p, and returns the outcome. If there is none within timeoutTicks, it returns
// errOverdue. A timeoutTicks of 0 means no limit.
func (n *Node) attempt(ctx context.Context, p proposal, timeoutTicks int) (kvstore.Result, error) {
	ended, err := n.handOver(ctx, p, timeoutTicks)
	if err != nil {
		n.waiting.remove(p.id)
		return kvstore.Result{}, err
	}
	var o outcome
	select {
	case o = <-ended:
	case <-ctx.Done():
		if waited := n.waiting.remove(p.id); waited {
			return kvstore.Result{}, fmt.Errorf("%w: timed out waiting for this member to apply the request%s", ErrUnknownOutcome, n.withoutLeader())
		}
		o = <-ended
	}
	if o.err == errEnded {
		o.err = fmt.Errorf("%w: %w", ErrUnknownOutcome, n.stopReason())
	}
	return o.result, o.err
}

// handOver proposes p. If raft drops the proposal for a temporary reason, handOver tries again,
// until ctx ends. The returned channel gets the outcome.
func (n *Node) handOver(ctx context.Context, p proposal, timeoutTicks int) (ended <-chan outcome, err error) {
	for {
		leader := n.leader.now()
		// Register a new waiter for each attempt. A waiter remembers snapshots that are installed
		// while it waits, and may report an unknown outcome because of them. But a snapshot from
		// before this attempt cannot contain the proposal.
		ended = n.waiting.add(p.id, leader.term, timeoutTicks)
		if n.running.Err() != nil {
			// The member is stopping. If waiters.stop has run already, nothing will wake the new
			// waiter. Do not propose: raft may still run for a moment, so the command could take
			// effect while the request gets no answer.
			return nil, fmt.Errorf("%w: %w", ErrNotServed, n.stopReason())
		}
		if err = n.checkReachable(leader.id); err == nil {
			err = p.handOver(ctx, leader.term)
		}
		if err == nil {
			return ended, nil
		}
		dropped, ok := errors.AsType[*raft.ProposalDroppedError](err)
		switch {
		case ok && !isTemporary(dropped.Reason), errors.Is(err, errJoining):
			return nil, fmt.Errorf("%w: %w", ErrNotServed, err)
		case errors.Is(err, raft.ErrStopped): // the proposal had no effect
			return nil, fmt.Errorf("%w: %w", ErrNotServed, n.stopReason())
		case ok, errors.Is(err, errOutOfReach):
		case ctx.Err() != nil:
			return nil, fmt.Errorf("%w: %w", ErrUnknownOutcome, err)
		default:
			return nil, err
		}
		if !n.pause(ctx, leader.changed) {
			return nil, fmt.Errorf("%w: %w", ErrNotServed, err)
		}
	}
}

// checkReachable returns an error if a proposal would not reach the leader, or if this member might
// not learn the outcome.
func (n *Node) checkReachable(leader uint64) error {
	if err := n.checkJoined(); err != nil {
		return err
	}
	if leader == raft.None || leader == n.cfg.ID || n.transport.Connected(leader) {
		return nil
	}
	return fmt.Errorf("%w: there is no connection to member %d, the leader", errOutOfReach, leader)
}

var (
	errOutOfReach = errors.New("the leader is unreachable")
	errJoining    = errors.New("this member is joining the cluster, and has not caught up yet: ask another one of the " +
		"members")
)

// checkJoined returns an error until this member has applied a configuration that contains it.
// Until then, the member may catch up by a snapshot. A snapshot does not show which proposals it
// includes, so the outcome of the member's own proposals would be unknown. The error is:
//   - errJoining if the member joins an existing cluster. Joining may take long, so requests fail
//     at once, and clients can use other members.
//   - errOutOfReach if the cluster is new. Requests wait and try again.
func (n *Node) checkJoined() error {
	switch {
	case n.hasJoined.Load():
		return nil
	case n.IsMember():
		n.hasJoined.Store(true)
		return nil
	case len(n.cfg.Bootstrap) == 0:
		return errJoining
	}
	return fmt.Errorf("%w: the cluster has not finished bootstrapping", errOutOfReach)
}

// isTemporary reports whether raft may soon accept a proposal that it dropped for this reason.
func isTemporary(reason raft.DropReason) bool {
	return reason == raft.DropNoLeader || reason == raft.DropTransferring || reason == raft.DropOtherTerm
}

// pause waits for retryPause, or until the given channel is closed. It returns false if ctx has
// ended or the member has stopped.
func (n *Node) pause(ctx context.Context, changed <-chan struct{}) bool {
	select {
	case <-time.After(retryPause):
		return true
	case <-changed:
		return true
	case <-ctx.Done():
		return false
	case <-n.running.Done():
		return false
	}
}

// Get returns the value of key. It is a linearizable read: it sees everything acknowledged before
// the call. The value belongs to the caller. An error matches ErrInvalid or ErrNotServed, or comes
// from the storage.
func (n *Node) Get(ctx context.Context, key string) (value api.Value, found bool, err error) {
	if err := n.Barrier(ctx); err != nil {
		return api.Value{}, false, err
	}
	return n.GetStale(key, nil)
}

// List returns keys by a linearizable read. An error matches ErrInvalid or ErrNotServed, or comes
// from the storage.
func (n *Node) List(ctx context.Context, rq kvstore.ListRequest) (kvstore.List, error) {
	if err := n.Barrier(ctx); err != nil {
		return kvstore.List{}, err
	}
	return n.ListStale(rq)
}

// ListStale returns keys in this member's own state, which may lag.
func (n *Node) ListStale(rq kvstore.ListRequest) (kvstore.List, error) {
	list, err := n.cfg.Machine.List(rq)
	if err != nil && n.running.Err() != nil {
		return kvstore.List{}, fmt.Errorf("%w: %w", ErrNotServed, n.stopReason())
	}
	return list, err
}

// Barrier waits until this member has applied everything that any member acknowledged before the
// call.
func (n *Node) Barrier(ctx context.Context) error {
	err := n.barrier(ctx)
	count(&n.counters.reads, &n.counters.readsFailed, err)
	return err
}

func (n *Node) barrier(ctx context.Context) error {
	if err := n.checkJoined(); errors.Is(err, errJoining) {
		return fmt.Errorf("%w: %w", ErrNotServed, err)
	}
	index, err := n.raft.ReadIndex(ctx)
	if err != nil {
		return n.readError(err, "cannot get a read index")
	}
	if err := n.waitApplied(ctx, index); err != nil {
		return n.readError(err, fmt.Sprintf("read index %d is not applied here yet", index))
	}
	return nil
}

// waitApplied returns nil after the entry at this index is applied, or an error if ctx ends or the
// member stops.
func (n *Node) waitApplied(ctx context.Context, index uint64) error {
	if n.cfg.Machine.Applied() >= index {
		return nil
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(n.running, cancel)()
	return n.cfg.Machine.WaitApplied(ctx, index)
}

func (n *Node) readError(err error, what string) error {
	if n.running.Err() != nil {
		return fmt.Errorf("%w: %w", ErrNotServed, n.stopReason())
	}
	return fmt.Errorf("%w: %s: %w%s", ErrNotServed, what, err, n.withoutLeader())
}

// GetStale returns the value of key in this member's own state, which may lag. If admit is not nil,
// GetStale calls admit with the size of the value, before it allocates memory for the value. If
// admit returns an error, GetStale returns that error.
func (n *Node) GetStale(key string, admit func(size int) error) (value api.Value, found bool, err error) {
	v, err := n.cfg.Machine.Get([]byte(key), admit)
	switch {
	case errors.Is(err, kvstore.ErrNotFound):
		return api.Value{}, false, nil
	case err != nil && n.running.Err() != nil:
		return api.Value{}, false, fmt.Errorf("%w: %w", ErrNotServed, n.stopReason())
	case err != nil:
		return api.Value{}, false, err
	}
	return v, true, nil
}

// Backup returns the current state as a snapshot stream, by a linearizable read. The errors are
// the same as for Get. The caller must close the stream.
func (n *Node) Backup(ctx context.Context) (io.ReadCloser, error) {
	if err := n.Barrier(ctx); err != nil {
		return nil, err
	}
	state, err := n.cfg.Machine.OpenSnapshot()
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrNotServed, err)
	}
	return state, nil
}

// withoutLeader returns a suffix for error messages if no leader is known, otherwise "".
func (n *Node) withoutLeader() string {
	if n.leader.now().id == raft.None {
		return " (no leader is known)"
	}
	return ""
}

func (n *Node) stopReason() error {
	cause := context.Cause(n.running)
	switch {
	case cause == nil, errors.Is(cause, errStopped):
		return ErrShuttingDown
	case errors.Is(cause, ErrRemoved):
		return ErrRemoved
	}
	return failedError{cause}
}

// failedError is for the requests to a member that has failed. Its text reaches clients and probes,
// so it leaves out the cause, which may name files or quote data.
type failedError struct{ cause error }

func (failedError) Error() string     { return "this member has failed, and its log says why" }
func (e failedError) Unwrap() []error { return []error{raft.ErrStopped, e.cause} }
