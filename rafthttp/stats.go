package rafthttp

import "time"

// Stats is a copy of the counters of a Transport. Counters only grow. But when a peer is removed
// and added again, its counters start at 0.
type Stats struct {
	// Peers holds the counters of each peer, sorted by peer id.
	Peers []PeerStats
	// Refused counts the connections and messages that this member refused, by reason.
	Refused map[Reason]uint64
	// DroppedUnknown counts messages given to Send or SendSnapshot for members that are not peers.
	DroppedUnknown uint64
	// DroppedInvalid counts invalid messages given to Send or SendSnapshot. A message is invalid if
	// it is nil, if From is another member, or if To is 0 or this member. For SendSnapshot, every
	// type except MsgSnap is invalid, too.
	DroppedInvalid uint64
	// UnreachableReports and SnapshotReports count the calls of Raft.ReportUnreachable and
	// Raft.ReportSnapshot.
	UnreachableReports, SnapshotReports uint64
}

// PeerStats counts the messages between this member and one peer since the peer was added.
type PeerStats struct {
	ID  uint64
	URL string
	// Control describes the stream for all messages except appends, proposals and snapshots.
	Control StreamStats
	// Bulk describes the stream for appends and proposals.
	Bulk StreamStats
	// Snapshots counts snapshot transfers.
	Snapshots SnapshotStats
}

// StreamStats holds the counters for one class of messages exchanged with a peer: either appends and
// proposals, or control messages such as heartbeats. Each class has its own connections, called
// streams. The counters cover both sending and receiving.
type StreamStats struct {
	// Active: there is a connection to the peer. Since is the time of the last change of
	// Active, and zero before the first connection.
	Active bool
	Since  time.Time
	// LastError is the last error of a connection, or of an attempt to connect, and LastErrorTime
	// its time. LastError is nil if there was none.
	LastError     error
	LastErrorTime time.Time
	// Connects counts the successful attempts to connect to the peer.
	Connects uint64

	// QueueLength is the number of messages in the queue, QueueBytes roughly their size in memory.
	QueueLength, QueueBytes int

	// Sent counts the messages that were written, and SentBytes their encoded bytes. Writes counts
	// the writes. One write may hold many messages.
	Sent, SentBytes, Writes uint64

	// DroppedFull counts messages dropped because the queue was full. DroppedDown counts those
	// dropped because there was no connection, or because it broke before they were written.
	// DroppedTooLarge counts those that exceed MaxFrameSize or cannot be encoded.
	DroppedFull, DroppedDown, DroppedTooLarge uint64
	// LastTooLarge describes the last message counted by DroppedTooLarge, and the limit that it
	// exceeds; nil if there was none. Raft sends such a message again and again, so the peer
	// makes no progress until the limit is raised.
	LastTooLarge error

	// ReceiveActive: there is a connection from the peer. Received counts the messages from the
	// peer that were passed to Raft, and ReceivedBytes their encoded bytes.
	ReceiveActive           bool
	Received, ReceivedBytes uint64
}

// SnapshotStats counts the snapshot transfers between this member and one peer.
type SnapshotStats struct {
	// Sending and Receiving report whether a snapshot is currently being sent to the peer, or received from
	// it.
	Sending, Receiving bool
	// Sent counts the successful transfers to the peer, and SendFailed the failed ones. SendBusy
	// counts those failures that occurred because another transfer was running. SentBytes counts
	// the body bytes that were sent, even in failed transfers.
	Sent, SendFailed, SendBusy, SentBytes uint64
	// LastError is the error of the last failed transfer to the peer, or nil.
	LastError error
	// Received counts the successful transfers from the peer, and ReceiveFailed the failed ones.
	// ReceivedBytes counts the body bytes that were received, even in failed transfers.
	Received, ReceiveFailed, ReceivedBytes uint64
}
