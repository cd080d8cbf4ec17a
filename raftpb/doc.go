// Package raftpb holds the messages that members exchange and the records they make durable. Their
// encoding and meaning are the same as in etcd's raft. So members of both libraries can form one
// cluster, and each library can decode the other's records. That does not extend to files: raftlog
// cannot read those of etcd's wal. And etcd's types can drop HardState.Incarnation, CatchUp,
// TwoHistories and DataLoss, which a member of this library must store.
//
// A mixed cluster must not use lease reads, and must send messages as protobuf, not JSON. See
// https://github.com/raft/raft/blob/main/docs/move/differences-from-etcd.md.
//
// # In your own .proto files
//
// Write import "raft/raft/raftpb/raft.proto", and use types such as raft.raft.v1.ConfState.
// The file is below the module's directory proto:
//
//	protoc -I . -I "$(go list -m -f '{{.Dir}}' github.com/raft/raft)/proto" ...
//
// gRPC's reflection finds the file under that name, which conflicts with no other library's raft.proto.
//
// # Ownership
//
// When the application has passed a message to the library, or the library to the application,
// neither side may change the message any more, nor the entries, data and snapshots that it points
// to. The same entry may be part of several messages, and of the sender's log. To change something,
// copy it first.
//
// # Fields by message type
//
// Every message has type, from and to, and the sender's term, unless the table says otherwise. All
// other fields are zero, and the receiver ignores them. Local messages are never sent over the
// network. A permit is the leader's permission for a follower to commit entries on its own: see
// raft.Config.FollowerCommit.
//
//	type                fields, and what they mean
//	MsgHup              local; none
//	MsgBeat             local; none
//	MsgProp             term: the only term in which the entries may be appended,
//	                    or 0 for any term; entries: type and data only;
//	                    follower_commit: the sender asks for a permit
//	MsgApp              index, logTerm: the entry before the first one sent;
//	                    entries; commit: the leader's commit index; epoch;
//	                    no_ack: the receiver is known to have stored the entries,
//	                    and only responds to reject the append;
//	                    follower_commit: a permit, without entries or a response: the
//	                    receiver may commit up to index, as far as its log is durable
//	MsgAppResp          accepted: index: the last index that matches the leader's
//	                    log and is durable, logTerm: if not 0, that entry's term;
//	                    reject: index: the previous index that was rejected,
//	                    rejectHint, logTerm: where the leader should search next;
//	                    epoch
//	MsgVote             index, logTerm: the candidate's last entry;
//	                    commit, rejectHint: index and term of the last configuration
//	                    change that the candidate knows to be committed;
//	                    context: "CampaignTransfer" if a transfer caused it
//	MsgVoteResp         reject; commit, rejectHint: as in MsgVote, if the voter
//	                    knows a later change than the candidate
//	MsgSnap             snapshot; no entries; epoch; commit: the leader's commit index
//	                    if it lies after the snapshot
//	MsgHeartbeat        commit: the leader's commit index, but at most the last index
//	                    that the receiver is known to have stored;
//	                    context: the number of the heartbeat round, if reads wait
//	                    for it or leases are used; epoch;
//	                    follower_commit: the leader asks for the last durable index
//	MsgHeartbeatResp    context: as in the heartbeat; epoch;
//	                    follower_commit, index: the last durable index, if asked for
//	MsgUnreachable      local; from: the member that could not be reached
//	MsgSnapStatus       local; from: the follower; reject: the snapshot was not received
//	MsgCheckQuorum      local; none
//	MsgTransferLeader   from: the target of the transfer
//	MsgTimeoutNow       epoch
//	MsgReadIndex        no term; entries[0].data: the id of the read; epoch;
//	                    index: the sender's last entry (0 from etcd's raft);
//	                    follower_commit: the sender accepts an uncommitted index
//	MsgReadIndexResp    index: the commit index that the read must see;
//	                    entries[0].data: the id of the read;
//	                    reject: the read gets no index, and must be repeated; epoch;
//	                    follower_commit: index is not known to be committed
//	MsgPreVote          as MsgVote; term: the term of the coming campaign
//	MsgPreVoteResp      as MsgVoteResp; term: the term of the request if the pre-vote
//	                    is granted, otherwise the sender's term
//	MsgForgetLeader     local; none
//	MsgTimeoutNowRefused  epoch
//
// etcd's raft does not know epoch, no_ack, follower_commit, MsgTimeoutNowRefused, the reject of
// MsgReadIndexResp, and the committed change in votes. It does not send them, and it responds to
// every append, even one with no_ack. The field "vote" is only for messages that this library does
// not use.
package raftpb

//go:generate env GOWORK=off go -C ../tools run ./genproto proto/raft/raft/raftpb/raft.proto
