package api

import "net/url"

// Role is the role of a member in the configuration.
type Role string

// The roles in the configuration.
const (
	// RoleVoter has a vote.
	RoleVoter Role = "voter"
	// RoleLearner receives the log and has no vote.
	RoleLearner Role = "learner"
	// RoleLeaving has a vote only in the outgoing half of a joint configuration.
	RoleLeaving Role = "leaving"
)

// Member is one member of the cluster.
type Member struct {
	// ID is never 0.
	ID uint64 `json:"id"`
	// URL is the address at which other members reach this one: scheme, host and port.
	URL string `json:"url"`
	// Role is the member's role in the configuration.
	Role Role `json:"role"`
}

// Status is the state of a member, as the member itself knows it.
type Status struct {
	ID uint64 `json:"id"`
	// Role is follower, pre-candidate, candidate or leader.
	Role string `json:"role"`
	Term uint64 `json:"term"`
	// Leader is the id of the leader, or 0 if the member knows none.
	Leader uint64 `json:"leader"`
	// Commit is the last index known to be committed.
	Commit uint64 `json:"commit"`
	// Applied is the last index that the state machine has applied.
	Applied uint64 `json:"applied"`
	// FirstIndex is the index of the first entry kept in the log.
	FirstIndex uint64 `json:"first_index"`
	// LastIndex is the index of the last entry in the log.
	LastIndex uint64 `json:"last_index"`
	// Members is the applied configuration, sorted by id.
	Members []Member `json:"members"`
	// Peers is what the leader knows of the other members. Only the leader's Status has it.
	Peers []PeerProgress `json:"peers,omitempty"`
}

// PeerProgress is the leader's view of one member.
type PeerProgress struct {
	ID uint64 `json:"id"`
	// Match is the last index that is known to be durable on the member.
	Match uint64 `json:"match"`
	// Next is the index of the next entry to send.
	Next uint64 `json:"next"`
	// State is probe, replicate or snapshot.
	State string `json:"state"`
	// Active: the member has answered within the current election timeout.
	Active bool `json:"active"`
	// Inflight is the number of unacknowledged appends, and InflightBytes their size.
	Inflight      int    `json:"inflight"`
	InflightBytes uint64 `json:"inflight_bytes"`
	// RoundTrip is how long the last answered heartbeat took, in seconds, and 0 before the first
	// answer. If the next answer is late, RoundTrip grows until it arrives.
	RoundTrip float64 `json:"round_trip_seconds"`
}

// Safety says whether to refuse a change of the membership that may cost the cluster its majority.
type Safety int

const (
	// Checked refuses a change if, after it, half or more of the voters would not answer the
	// leader. It also refuses to add a voter while another voter does not answer.
	Checked Safety = iota
	// Forced makes the change even if it may cost the cluster its majority.
	Forced
)

// SafetyQuery returns the request parameters for a Safety.
func SafetyQuery(safety Safety) url.Values {
	if safety == Forced {
		return url.Values{"force": {"true"}}
	}
	return url.Values{}
}
