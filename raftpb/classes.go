package raftpb

// IsLocalMsg reports whether messages of type t are local: members never send them to each other.
// If a peer sends one, it must be ignored. For an unknown type, the result is false.
func IsLocalMsg(t MessageType) bool {
	switch t {
	case MsgHup, MsgBeat, MsgUnreachable, MsgSnapStatus, MsgCheckQuorum, MsgForgetLeader:
		return true
	default:
		return false
	}
}

// IsResponseMsg reports whether messages of type t are responses, such as MsgAppResp. For an
// unknown type, the result is false.
func IsResponseMsg(t MessageType) bool {
	switch t {
	case MsgAppResp, MsgVoteResp, MsgHeartbeatResp, MsgReadIndexResp, MsgPreVoteResp, MsgTimeoutNowRefused:
		return true
	default:
		return false
	}
}
