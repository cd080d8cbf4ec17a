package admin

import (
	"fmt"
	"strconv"
	"strings"
)

// ID is the id of a member, or the number of a group. In JSON it is a string of digits, because
// JavaScript rounds numbers above 2^53. A number is accepted, too.
type ID uint64

// MarshalText returns the decimal digits.
func (id ID) MarshalText() ([]byte, error) { return strconv.AppendUint(nil, uint64(id), 10), nil }

// UnmarshalJSON reads a number, or a string of digits.
func (id *ID) UnmarshalJSON(data []byte) error {
	if string(data) == "null" {
		return nil
	}
	n, err := strconv.ParseUint(strings.Trim(string(data), `" `), 10, 64)
	if err != nil {
		return fmt.Errorf("%s is no id: an id is a whole number below 2^64", data)
	}
	*id = ID(n)
	return nil
}

// Level says how urgently an operator is needed.
type Level string

// The values of Level.
const (
	OK       Level = "ok"
	Warning  Level = "warning"  // commands are answered, or wait for a usual election; but something needs attention
	Critical Level = "critical" // commands are not answered, or states differ
)

// Status describes a cluster, a group of a Host, or all groups of a Host. Its texts are for people, and may change.
type Status struct {
	// Asked is the member or host that has answered.
	Asked ID `json:"asked"`
	// Cluster is replica.Status.Cluster. Group is set for one group of a Host.
	Cluster string `json:"cluster,omitempty"`
	Group   *ID    `json:"group,omitempty"`
	Level   Level  `json:"level"`
	// Summary says in one line who is in trouble, who leads, and how many failures are tolerated. Advice says what to do, the most urgent first.
	Summary string   `json:"summary"`
	Advice  []string `json:"advice"`
	// Split is replica.Status.Split of a member that has answered. It is empty if Totals is set.
	Split string `json:"split,omitempty"`
	// Leader is 0 if there is none.
	Leader ID     `json:"leader"`
	Term   uint64 `json:"term"`
	// Working of the Voters answer, and Needed are a majority. Spare more may fail; it is negative without a majority.
	// A voter that answers, but is unfit, counts as failed for Spare.
	Voters  int `json:"voters"`
	Working int `json:"working"`
	Needed  int `json:"needed"`
	Spare   int `json:"spare"`
	// Members are sorted by address.
	Members []Member `json:"members"`
	// Totals is set if the Status describes all groups of a Host. Members are then the hosts of these groups,
	// Spare is the lowest of any group, and the fields from Leader to Needed are 0.
	Totals *Totals `json:"totals,omitempty"`
	// HasPeers says that the asked member runs with Config.Peers, so new members add themselves.
	HasPeers bool `json:"has_peers,omitempty"`
	// Locked is the error that a change would get with the credentials of this request, or nil.
	Locked *Error `json:"locked,omitempty"`
}

// Role is the part that a member has in its cluster.
type Role string

// The values of Role.
const (
	RoleLeader   Role = "leader"
	RoleFollower Role = "follower"
	RoleNonVoter Role = "non-voter"
	RoleJoining  Role = "joining" // it becomes a voter when it has caught up
	RoleHost     Role = "host"    // the Status describes all groups of a Host
)

// State says how a member is doing.
type State string

// The values of State.
const (
	StateUp       State = "up"
	StateLagging  State = "lagging" // by more than 10,000 entries
	StateWaiting  State = "waiting" // it is new, and does not take part yet
	StateDiverged State = "diverged"
	StateSilent   State = "silent"
	StateUnfit    State = "unfit"    // it runs, but cannot help a majority: see replica.MemberStatus.Unfit
	StateImpaired State = "impaired" // it counts, but has a replica.MemberStatus.Trouble
	StateUnready  State = "unready"  // see replica.Status.Unready
)

// Member describes a member, or a host.
type Member struct {
	ID      ID     `json:"id"`
	Address string `json:"address"`
	Role    Role   `json:"role"`
	State   State  `json:"state"`
	// Problem explains a State other than StateUp.
	Problem string `json:"problem,omitempty"`
	// Version is replica.MemberStatus.Version, in decimal. It is set only while the members have different ones.
	Version string `json:"version,omitempty"`
	// Differs is replica.MemberStatus.Differs.
	Differs bool `json:"differs,omitempty"`
	// Warnings are replica.Status.Warnings, and connections of this member that fail.
	Warnings []string `json:"warnings,omitempty"`
	// SilentSeconds is for how long the member has been silent, or 0 if that is not known.
	SilentSeconds float64 `json:"silent_seconds,omitempty"`
	// Lag is the number of committed entries that the member has not applied, or nil if that is not known.
	// For the host that was asked, it is the sum over its groups. For another host, it counts the committed
	// entries that this one has not stored, in the groups that the asked host leads.
	Lag *uint64 `json:"lag,omitempty"`
	// Usage is nil if the member has not reported it. For hosts, only the route groups sets it.
	Usage *Usage `json:"usage,omitempty"`
	// Log is the member's own report. It is nil for a host, and for a member that is silent.
	Log *Log `json:"log,omitempty"`
	// Groups is the number of groups that a host shares with the one that was asked. It leads Leads of them.
	Groups int `json:"groups,omitempty"`
	Leads  int `json:"leads,omitempty"`
}

// Log holds the fields of replica.Status with the same names.
type Log struct {
	Term       uint64 `json:"term"`
	FirstIndex uint64 `json:"first_index"`
	LastIndex  uint64 `json:"last_index"`
	LastTerm   uint64 `json:"last_term"`
	Committed  uint64 `json:"committed"`
	Applied    uint64 `json:"applied"`
	Snapshot   uint64 `json:"snapshot"`
	Restoring  int64  `json:"restoring_bytes,omitempty"`
}

// Usage holds the fields of replica.Usage, with times in seconds.
type Usage struct {
	UptimeSeconds  float64 `json:"uptime_seconds"`
	Commands       uint64  `json:"commands"`
	CommandSeconds float64 `json:"command_seconds"`
	LogWrites      uint64  `json:"log_writes"`
	LogSeconds     float64 `json:"log_seconds"`
	LogSize        int64   `json:"log_size_bytes"`
	DiskFree       int64   `json:"disk_free_bytes"`
	DiskSize       int64   `json:"disk_size_bytes"`

	CountsTransactions bool    `json:"counts_transactions,omitempty"`
	Transactions       uint64  `json:"transactions,omitempty"`
	TransactionSeconds float64 `json:"transaction_seconds,omitempty"`
}

// Totals counts the groups of a Host: all, and those of each Level.
type Totals struct {
	Groups   int `json:"groups"`
	OK       int `json:"ok"`
	Warning  int `json:"warning"`
	Critical int `json:"critical"`
}

// Groups is the Status of a Host, with a part of the list of its groups.
type Groups struct {
	Status
	// Groups are sorted by their trouble, the worst first, and then by number. Offset of them come before this part.
	Groups []Group `json:"groups"`
	Offset int     `json:"offset"`
}

// Group describes a group, as far as the host knows it without asking other hosts.
type Group struct {
	Group ID    `json:"group"`
	Level Level `json:"level"`
	// Problem explains a Level other than OK.
	Problem string `json:"problem,omitempty"`
	// The following fields are those of Status and Log.
	Leader    ID     `json:"leader"`
	Term      uint64 `json:"term"`
	Voters    int    `json:"voters"`
	Working   int    `json:"working"`
	Committed uint64 `json:"committed"`
	Applied   uint64 `json:"applied"`
}

// Change is the body of add, replace, remove, move and lead.
type Change struct {
	// Member is a present member: its address, or its id in decimal digits.
	Member string `json:"member,omitempty"`
	// ID and Address are those of a new member. The ID may be left out. The call then means the present
	// member at that Address, or else asks the host there for its id, for up to a minute.
	ID      ID     `json:"id,omitempty"`
	Address string `json:"address,omitempty"`
	// NonVoter and Force are the options of package replica with these names.
	NonVoter bool `json:"non_voter,omitempty"`
	Force    bool `json:"force,omitempty"`
}

// Result is the answer to a POST that has succeeded.
type Result struct {
	// Message says what was done.
	Message string `json:"message"`
}

// Error is the answer to a request that has failed.
type Error struct {
	// Message names the cause, for people.
	Message string `json:"error"`
	Code    Code   `json:"code"`
	// UnknownOutcome says that the call may have had an effect, or may have one later. Repeat it.
	UnknownOutcome bool `json:"unknown_outcome,omitempty"`
}

// Error returns the Message.
func (e *Error) Error() string { return e.Message }

// Code is the kind of an Error.
type Code string

// The values of Code, with their HTTP status.
const (
	CodeInvalid     Code = "invalid"     // 400: the request is malformed or incomplete
	CodeToken       Code = "token"       // 401: the token is missing or wrong
	CodeForbidden   Code = "forbidden"   // 403: no token would help
	CodeNotFound    Code = "not-found"   // 404: there is no such route, group or member
	CodeMethod      Code = "method"      // 405: the route has another method
	CodeRefused     Code = "refused"     // 409: the cluster refuses the call
	CodeDiverged    Code = "diverged"    // 409: verify has found different states, or snapshots
	CodeUnavailable Code = "unavailable" // 503: time is up, or the member has ended. 504 with UnknownOutcome
)
