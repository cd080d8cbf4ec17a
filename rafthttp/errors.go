package rafthttp

import (
	"errors"
	"fmt"
)

// Errors of this package, matched with errors.Is.
var (
	// ErrConfig: the Config cannot be used; the message says which field and why.
	ErrConfig = errors.New("rafthttp: invalid config")
	// ErrURL: the URL cannot be the base URL of a peer; the message says why.
	ErrURL = errors.New("rafthttp: invalid peer URL")
	// ErrPeerID: the peer's id is invalid, because it is 0 or this member's own id.
	ErrPeerID = errors.New("rafthttp: invalid peer id")
	// ErrUnknownPeer: the Transport has no peer with this id.
	ErrUnknownPeer = errors.New("rafthttp: unknown peer")
	// ErrStopped: the Transport was stopped.
	ErrStopped = errors.New("rafthttp: stopped: Stop was called on this Transport, which cannot be used again; " +
		"during a shutdown, no action is needed")
	// ErrTooLarge: a message or a snapshot is over a limit of the Config, here or on the peer.
	// Sending it again does not help. The error text names the limit.
	ErrTooLarge = errors.New("rafthttp: message or snapshot too large")
	// ErrRefused: a connection or a message was refused, by this member or by
	// a peer. The error is a *RefusedError, which holds the reason.
	ErrRefused = errors.New("rafthttp: refused")
)

// Reason says why a connection or a message was refused. The response to a refused handshake carries
// it in the header Raft-Refused.
type Reason string

// The reasons up to ReasonBusy are for refused handshakes, with the HTTP status in parentheses. The
// others are for refused messages and snapshots.
const (
	// ReasonBadRequest: the HTTP request is not a valid rafthttp handshake (400).
	ReasonBadRequest Reason = "bad-request"
	// ReasonVersion: the sender requested a protocol version that this member does not support, or is too old (426).
	ReasonVersion Reason = "version"
	// ReasonWrongCluster: the sender is in another cluster (412).
	ReasonWrongCluster Reason = "wrong-cluster"
	// ReasonWrongReceiver: the sender addressed its handshake to a different member id (421).
	ReasonWrongReceiver Reason = "wrong-receiver"
	// ReasonUnverified: TLS or a certificate is missing, or the certificate is not that of the member (401).
	ReasonUnverified Reason = "unverified"
	// ReasonUnknownSender: the sender is not a peer of this member (403).
	ReasonUnknownSender Reason = "unknown-sender"
	// ReasonRemoved: the sender was removed from the cluster (410).
	ReasonRemoved Reason = "removed"
	// ReasonStopped: this member's Transport was stopped (503).
	ReasonStopped Reason = "stopped"
	// ReasonBusy: an earlier connection of the sender has not ended yet (503).
	ReasonBusy Reason = "busy"

	// ReasonFrameTooLarge: a message is over MaxFrameSize, or would take more than four times
	// MaxFrameSize in memory. The connection ends.
	ReasonFrameTooLarge Reason = "frame-too-large"
	// ReasonGarbage: the bytes are not an encoded message, or have a wrong checksum. The connection ends.
	ReasonGarbage Reason = "garbage"
	// ReasonForged: the From of a message is not the member that opened the connection.
	ReasonForged Reason = "forged-sender"
	// ReasonMisdirected: a message is addressed to another member than the one that received it.
	ReasonMisdirected Reason = "misdirected"
	// ReasonWrongStream: a snapshot arrived on a connection for other messages, or the reverse.
	ReasonWrongStream Reason = "wrong-stream"
	// ReasonProcess: Raft.Process returned an error.
	ReasonProcess Reason = "process"

	// ReasonSnapshotTooLarge: a snapshot is over MaxSnapshotSize or MaxSnapshotData.
	ReasonSnapshotTooLarge Reason = "snapshot-too-large"
	// ReasonSnapshotCut: the connection ended before the whole snapshot had arrived.
	ReasonSnapshotCut Reason = "snapshot-cut"
	// ReasonSnapshotCorrupt: the snapshot's size or checksum is not what the sender announced.
	ReasonSnapshotCorrupt Reason = "snapshot-corrupt"
	// ReasonSnapshotSink: Config.Snapshots is nil, or failed to store the snapshot's body.
	ReasonSnapshotSink Reason = "snapshot-sink"
)

// RefusedError says why a connection or a message was refused.
type RefusedError struct {
	Reason Reason
	// By is the id of the member that refused the connection or message.
	By uint64
	// Status is the HTTP status of a refused handshake, else 0.
	Status int
	// Message is a human-readable explanation of the refusal.
	Message string
}

func (e *RefusedError) Error() string {
	return fmt.Sprintf("%v by member %d: %s: %s", ErrRefused, e.By, e.Reason, e.Message)
}

// Is always matches ErrRefused. It also matches ErrTooLarge if a size limit was the reason.
func (e *RefusedError) Is(target error) bool {
	return target == ErrRefused ||
		target == ErrTooLarge && (e.Reason == ReasonFrameTooLarge || e.Reason == ReasonSnapshotTooLarge)
}

// permanent reports whether further attempts will fail until an operator changes a configuration.
func (e *RefusedError) permanent() bool {
	switch e.Reason {
	case ReasonVersion, ReasonWrongCluster, ReasonWrongReceiver, ReasonUnverified, ReasonRemoved:
		return true
	default:
		return false
	}
}

// refusal returns an error with which this member refuses something, with the usual advice for the reason. The advice
// is part of Message, so that both members log it. Transport.refuse later sets the field By.
func refusal(reason Reason, format string, args ...any) *RefusedError {
	refused := refusalWithAdvice(reason, format, args...)
	if advice := reason.advice(); advice != "" {
		refused.Message += "; " + advice
	}
	return refused
}

// refusalWithAdvice is like refusal, for a text that has its own advice.
func refusalWithAdvice(reason Reason, format string, args ...any) *RefusedError {
	return &RefusedError{Reason: reason, Message: fmt.Sprintf(format, args...)}
}

// advice says what follows from a refusal, and what to do. It is empty if each refusal says that itself.
func (r Reason) advice() string {
	switch r {
	case ReasonBadRequest:
		return "check that the request comes from a member, and that no proxy changes it"
	case ReasonUnverified:
		return "check the certificates and TLS settings of both members"
	case ReasonRemoved:
		return "shut the removed member down; its server can rejoin only as an empty member with a new id"
	case ReasonStopped, ReasonBusy:
		return "no action is needed: the sender will retry"
	case ReasonFrameTooLarge:
		return "raise the receiver's MaxFrameSize to that of the sender"
	case ReasonGarbage:
		return "the sender will reconnect; if this recurs, check the network and any proxy"
	case ReasonForged, ReasonMisdirected, ReasonWrongStream:
		return "the message was dropped; if this recurs, look for a bug in the sender"
	case ReasonProcess:
		return "the message was dropped; if this recurs, fix that error on the receiver"
	case ReasonSnapshotTooLarge:
		return "raise that limit on the receiver, or it cannot catch up"
	case ReasonSnapshotCut:
		return "the leader will send a snapshot again; if this recurs, check the network and any proxy"
	case ReasonSnapshotCorrupt:
		return "the leader will send a snapshot again; if this recurs, check the network, and the sender's call of SendSnapshot"
	case ReasonSnapshotSink:
		return "the receiver cannot catch up until that is fixed; the leader keeps trying"
	default:
		return ""
	}
}
