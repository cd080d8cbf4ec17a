package raft

import (
	"errors"
	"fmt"
	"strings"

	"github.com/raft/raft/raftpb"
)

// These are errors of a Storage. An implementation returns them, or errors that wrap them.
var (
	// ErrCompacted: the entry was compacted. Its effect is part of a snapshot.
	ErrCompacted = errors.New("raft: the requested index is compacted")
	// ErrUnavailable: the requested index is beyond the last entry of the log.
	ErrUnavailable = errors.New("raft: the requested entry is not in the storage")
	// ErrSnapshotTemporarilyUnavailable: there is no snapshot yet. Try again later.
	ErrSnapshotTemporarilyUnavailable = errors.New("raft: the snapshot is temporarily unavailable")
	// ErrSnapOutOfDate: the storage already has a snapshot at this index or a later one.
	ErrSnapOutOfDate = errors.New("raft: a snapshot at this index or later already exists")
)

// These are errors of RawNode and Node. Match them with errors.Is. errors.As gives the reason.
var (
	// ErrConfig: the Config, the content of the Storage or the peers for Bootstrap cannot be used.
	// The message gives the reason.
	ErrConfig = errors.New("raft: invalid config")
	// ErrStopped: the Node stopped before it handled the call. Node.Err returns the fatal error, or
	// nil after Stop.
	ErrStopped = errors.New("raft: stopped")
	// ErrProposalDropped: this call did not add the proposal to any log, and never will. A
	// *ProposalDroppedError holds the reason.
	ErrProposalDropped = errors.New("raft: proposal dropped")
	// ErrConfChangeRefused: the configuration change has no effect. Either its proposal was
	// refused, or the change is in the log but ApplyConfChange found it illegal. A *ConfChangeError
	// holds the reason.
	ErrConfChangeRefused = errors.New("raft: configuration change refused")
	// ErrReadDropped: a ReadIndex request failed, for example because the leader changed. Try
	// again. A *ReadDroppedError holds the reason. Node.ReadIndex tries again by itself, and
	// returns this error only at Config.MaxPendingReads.
	ErrReadDropped = errors.New("raft: read dropped")
	// ErrTransferFailed: the target did not become the leader. A *TransferError holds the reason.
	ErrTransferFailed = errors.New("raft: leadership transfer failed")
	// ErrCampaignRefused: this member may not campaign now. A *CampaignError holds the reason.
	ErrCampaignRefused = errors.New("raft: campaign refused")
	// ErrMalformed: a message breaks the protocol, and was ignored. The error is a *MalformedError.
	ErrMalformed = errors.New("raft: malformed message")
	// ErrStepLocalMsg: Step was given a message of a local type, such as MsgHup, which members
	// never send to each other. The message was ignored.
	ErrStepLocalMsg = errors.New("raft: Step does not accept local message types")
	// ErrStepPeerNotFound: a response from a member outside the configuration was ignored.
	ErrStepPeerNotFound = errors.New("raft: response from an unknown member")
	// ErrNotLeader: only the leader can serve the request. This package never returns this error.
	// Applications may use it.
	ErrNotLeader = errors.New("raft: not the leader")
	// ErrLeaseReads: ForgetLeader was called although Config.LeaseReads is set. That is not
	// allowed, because the leader's lease relies on the follower not voting for another member.
	ErrLeaseReads = errors.New("raft: ForgetLeader is not allowed with LeaseReads")
	// ErrAck: the caller acknowledged work that no Ready has delivered yet. It passed too high a
	// Ready.Mark to AckAppend, or too high an index to AckApply. The call was ignored.
	ErrAck = errors.New("raft: acknowledged work that no Ready has delivered")
	// ErrDataLoss: durable data was lost, and this member has stopped. Keep its data, and check for
	// ErrTwoHistories first. Without that error, the loss is this member's own: replace it with an
	// empty member with a new id. A *DataLossError holds the reason.
	//
	// If a leader has shown the loss, a last Ready has the mark HardState.DataLoss, which prevents
	// a restart, as for ErrTwoHistories. A member cannot notice every loss, so replace one that has
	// lost data even without this error.
	ErrDataLoss = errors.New("raft: data loss")
	// ErrTwoHistories: the leader's log contradicts an entry that this member has committed, or a term
	// has two leaders. This member may hold the only copy of acknowledged writes.
	// Do not replace or wipe it. Keep the data of all members until you have chosen one history. An
	// error that matches ErrTwoHistories also matches ErrDataLoss.
	//
	// The member hands out a last Ready, whose HardState has the mark TwoHistories. Ready returns the
	// error once that write is acknowledged. With the mark, each start fails: see ClearTwoHistories.
	ErrTwoHistories = fmt.Errorf("%w: two histories exist", ErrDataLoss)
)

// reportBug ends the text of an internal error.
const reportBug = "; keep this member's data, and report this as a bug in the library, " +
	"unless the program uses a RawNode concurrently, or its Storage returns other data than was saved"

// storageError wraps the error that a method of the Storage has returned for a read of what.
func storageError(what, method string, err error) error {
	if errors.Is(err, ErrDataLoss) { // a restart does not help, and err has its own advice
		return fmt.Errorf("raft: reading %s: %w", what, err)
	}
	return fmt.Errorf("raft: reading %s: Storage.%s failed, which is fatal; fix the cause, and restart this member: %w", what, method, err)
}

// ProposalDroppedError says why a proposal was dropped.
type ProposalDroppedError struct {
	Reason DropReason
	// Target is the target of the leadership transfer if Reason is DropTransferring. Otherwise it
	// is None.
	Target uint64
}

// DropReason is the reason why a proposal was dropped.
type DropReason int

const (
	// DropNoLeader: no leader is known. Try again after an election.
	DropNoLeader DropReason = iota + 1
	// DropTransferring: a leadership transfer has begun. Try again when it has ended.
	DropTransferring
	// DropTooMuchUncommitted: a leader's uncommitted proposals, or a follower's unsent ones, have
	// reached Config.MaxUncommittedSize. Try again later.
	DropTooMuchUncommitted
	// DropNotMember: this leader was removed or made a learner, and will soon step down. Try again
	// after an election. With Config.DisableStepDownOnRemoval, this reason does not occur.
	DropNotMember
	// DropForwardingDisabled: Config.DisableProposalForwarding is set, and this is not the leader.
	DropForwardingDisabled
	// DropOtherTerm: the term that was passed to ProposeIn or ProposeConfChangeIn is not the
	// current term.
	DropOtherTerm
	// DropTooLarge: the data exceeds Config.MaxProposalSize. The proposal will never be accepted.
	DropTooLarge
)

func (r DropReason) String() string {
	switch r {
	case DropNoLeader:
		return "no leader is known"
	case DropTransferring:
		return "leadership is being transferred"
	case DropTooMuchUncommitted:
		return "uncommitted entries exceed MaxUncommittedSize"
	case DropNotMember:
		return "this member is not a voter"
	case DropForwardingDisabled:
		return "not the leader, and forwarding is disabled"
	case DropOtherTerm:
		return "the term passed with the proposal is not the current term"
	case DropTooLarge:
		return "it is larger than Config.MaxProposalSize allows"
	default:
		return fmt.Sprintf("reason %d", int(r))
	}
}

func (e *ProposalDroppedError) Error() string {
	detail := ""
	switch e.Reason {
	case DropTransferring:
		detail = fmt.Sprintf(" to member %d; retry shortly", e.Target)
	case DropTooMuchUncommitted:
		detail = "; retry when more entries are committed"
	case DropNotMember:
		detail = "; retry on the next leader"
	case DropOtherTerm:
		detail = "; repeat any checks that it relies on, and retry in the current term"
	default: // the reason implies what to do
	}
	return fmt.Sprintf("%v: %v%s", ErrProposalDropped, e.Reason, detail)
}

// Is matches ErrProposalDropped.
func (e *ProposalDroppedError) Is(target error) bool { return target == ErrProposalDropped }

// ConfChangeError says why a configuration change was refused.
type ConfChangeError struct {
	// Reason is a human-readable explanation of why the change was refused.
	Reason string
	// PendingIndex, if not 0, is the index up to which the leader must apply its log before it
	// accepts another change.
	PendingIndex uint64
}

func (e *ConfChangeError) Error() string {
	return fmt.Sprintf("%v: %s", ErrConfChangeRefused, e.Reason)
}

// Is matches ErrConfChangeRefused.
func (e *ConfChangeError) Is(target error) bool { return target == ErrConfChangeRefused }

// ReadDroppedError says why a ReadIndex request failed.
type ReadDroppedError struct {
	// Reason is a human-readable explanation of why the request failed.
	Reason string
}

func (e *ReadDroppedError) Error() string { return fmt.Sprintf("%v: %s", ErrReadDropped, e.Reason) }

// Is matches ErrReadDropped.
func (e *ReadDroppedError) Is(target error) bool { return target == ErrReadDropped }

// TransferError says why a leadership transfer failed.
type TransferError struct {
	Target uint64
	// Reason is a human-readable explanation of why the transfer failed.
	Reason string
}

func (e *TransferError) Error() string {
	return fmt.Sprintf("%v: target member %d: %s", ErrTransferFailed, e.Target, e.Reason)
}

// Is matches ErrTransferFailed.
func (e *TransferError) Is(target error) bool { return target == ErrTransferFailed }

// CampaignError says why this member may not campaign.
type CampaignError struct {
	// Reason is a human-readable explanation of why the member may not start an election.
	Reason string
}

func (e *CampaignError) Error() string { return fmt.Sprintf("%v: %s", ErrCampaignRefused, e.Reason) }

// Is matches ErrCampaignRefused.
func (e *CampaignError) Is(target error) bool { return target == ErrCampaignRefused }

// MalformedError says what is wrong with a message.
type MalformedError struct {
	Type raftpb.MessageType
	From uint64
	// Reason is a human-readable explanation of how the message violates the protocol.
	Reason string
}

func (e *MalformedError) Error() string {
	return fmt.Sprintf("%v: %v from member %d: %s", ErrMalformed, e.Type, e.From, e.Reason)
}

// Is matches ErrMalformed.
func (e *MalformedError) Is(target error) bool { return target == ErrMalformed }

// DataLossError is the fatal error for ErrDataLoss and ErrTwoHistories.
type DataLossError struct {
	// Reason is a human-readable description of the data loss.
	Reason string
}

// contradicted ends the Reason of ErrTwoHistories. DataLossError has no field for that, so an
// error that a program makes from a stored Reason matches the same errors.
const contradicted = "where another one is committed here"

func (e *DataLossError) Error() string {
	advice := "move its data aside, and replace this member by one with a new id"
	if e.Is(ErrTwoHistories) {
		advice = "two histories exist, and either may hold acknowledged writes: " +
			"keep the data of all members until you have chosen one"
	}
	return fmt.Sprintf("%v: %s; %s", ErrDataLoss, e.Reason, advice)
}

// Is matches ErrDataLoss. It also matches ErrTwoHistories if a leader's log may contradict this one.
func (e *DataLossError) Is(target error) bool {
	return target == ErrDataLoss || target == ErrTwoHistories && strings.HasSuffix(e.Reason, contradicted)
}
