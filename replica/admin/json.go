package admin

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/raft/raft/replica"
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
		return fmt.Errorf("%s is not a valid id: it must be a whole number below 2^64", data)
	}
	*id = ID(n)
	return nil
}

// Level is the health of a cluster or group: OK, Warning or Critical. It shows how urgently an operator must act.
type Level string

// The values of Level.
const (
	OK       Level = "ok"
	Warning  Level = "warning"  // something needs attention, but commands succeed, or only wait for a normal election
	Critical Level = "critical" // commands cannot complete, or the members' states have diverged
)

// Status describes a cluster, a group of a Host, or all groups of a Host. Its texts are human-readable, and may
// change between releases. Programs read the [replica.Cause] beside a text.
type Status struct {
	// Asked is the id of the member or host that served this request.
	Asked ID `json:"asked"`
	// Cluster is the cluster's unique id. Group is the group number, and is set only if the Status describes one
	// group of a Host.
	Cluster string `json:"cluster,omitempty"`
	Group   *ID    `json:"group,omitempty"`
	Level   Level  `json:"level"`
	// Summary says in one line which members have problems, which is the leader, and how many failures are
	// tolerated. Advice says what to do, the most urgent first.
	Summary string   `json:"summary"`
	Advice  []string `json:"advice"`
	// Cause is set if the member or host that served this request has stopped, or has not joined a cluster yet.
	Cause replica.Cause `json:"cause,omitempty"`
	// Notice and NoticeCauses are those of replica.Status, if the Advice includes that notice.
	Notice       string          `json:"notice,omitempty"`
	NoticeCauses []replica.Cause `json:"notice_causes,omitempty"`
	// Split describes a split brain after a recovery, if any member reports one: see replica.Status.Split. It is
	// empty in the Status of a whole Host.
	Split string `json:"split,omitempty"`
	// Leader is the id of the leader, or 0 if there is none.
	Leader ID     `json:"leader"`
	Term   uint64 `json:"term"`
	// Voters is the number of voters, Working is how many of them respond, and Needed is the size of a majority.
	// Spare is how many more voter failures the cluster can tolerate; it is negative without a majority. For Spare,
	// a voter that responds but is unhealthy (StateUnfit) counts as failed.
	Voters  int `json:"voters"`
	Working int `json:"working"`
	Needed  int `json:"needed"`
	Spare   int `json:"spare"`
	// Members are sorted by address.
	Members []Member `json:"members"`
	// Totals counts a Host's groups by health level. It is set only if the Status describes a whole Host rather
	// than one group. In that case, Members lists hosts instead of members, Spare is the minimum over all groups,
	// and Leader, Term, Voters, Working and Needed are 0.
	Totals *Totals `json:"totals,omitempty"`
	// HasPeers reports that the member that served this request runs with Config.Peers, so as a leader it adds
	// the listed addresses by itself.
	HasPeers bool `json:"has_peers,omitempty"`
	// Empty reports that the member or host that served this request has no data of any cluster. NeedsBootstrap is
	// replica.Status.NeedsBootstrap; for a whole Host, it is set if any group needs the request.
	Empty          bool `json:"empty,omitempty"`
	NeedsBootstrap bool `json:"needs_bootstrap,omitempty"`
	// MustStay explains why the route ok-to-stop fails on the member or host that served this request, or is empty. For
	// a whole Host, it is set only if the request has the parameter survey=true, because each group must be asked. Only
	// with that parameter do MustStay and Spare depend on a test write of each voter.
	MustStay      string        `json:"must_stay,omitempty"`
	MustStayCause replica.Cause `json:"must_stay_cause,omitempty"`
	// Locked explains why the client has read-only access: it is the error that a request to change the cluster would
	// get with the same credentials. It is nil if the client may make changes.
	Locked *Error `json:"locked,omitempty"`
}

// Role is a member's role in its cluster, such as leader or follower.
type Role string

// The values of Role.
const (
	RoleLeader   Role = "leader"
	RoleFollower Role = "follower"
	RoleNonVoter Role = "non-voter"
	RoleJoining  Role = "joining" // a new member that becomes a voter when it has caught up
	RoleHost     Role = "host"    // the entry describes a host, in the Status of a whole Host
)

// State summarizes a member's health.
type State string

// The values of State.
const (
	StateUp       State = "up"
	StateLagging  State = "lagging"  // more than 10,000 entries behind the leader
	StateWaiting  State = "waiting"  // a new member that has not joined the cluster yet
	StateDiverged State = "diverged" // see replica.MemberStatus.Diverged and Disputed
	StateSilent   State = "silent"
	StateUnfit    State = "unfit"    // running, but too unhealthy to count towards a majority: see replica.MemberStatus.Unfit
	StateImpaired State = "impaired" // counts towards a majority, but has a health problem: see replica.MemberStatus.Trouble
	StateUnready  State = "unready"  // running, but not ready for traffic: see replica.Status.Unready
)

// Member describes the role and health of one cluster member. In the Status of a whole multi-group Host, it
// describes one host instead.
type Member struct {
	ID      ID     `json:"id"`
	Address string `json:"address"`
	Role    Role   `json:"role"`
	State   State  `json:"state"`
	// Problem explains a State other than StateUp. Cause is its code.
	Problem string        `json:"problem,omitempty"`
	Cause   replica.Cause `json:"cause,omitempty"`
	// Version is the member's application version (replica.Config.Version), in decimal. It is set only while the
	// members run different versions.
	Version string `json:"version,omitempty"`
	// Differs reports whether the member's snapshot differed from those of most members when they were last
	// compared. See replica.MemberStatus.Differs.
	Differs bool `json:"differs,omitempty"`
	// FilesMissing is replica.Status.FilesMissing. It is not set if this entry describes a whole multi-group host.
	FilesMissing bool `json:"files_missing,omitempty"`
	// Warnings lists the member's own warnings (replica.Status.Warnings), and its failing connections to other
	// members. WarningCauses has the code of each.
	Warnings      []string        `json:"warnings,omitempty"`
	WarningCauses []replica.Cause `json:"warning_causes,omitempty"`
	// SilentSeconds is how long the member has been unresponsive, or 0 if that is not known.
	SilentSeconds float64 `json:"silent_seconds,omitempty"`
	// Lag is the number of committed entries that the member has not applied, or nil if that is not known. If this
	// entry describes a multi-group host, Lag is a sum over groups. For the host that served the request, it covers
	// all groups. For any other host, it covers only the groups that the serving host leads, and counts the committed
	// entries that are not yet stored, rather than not yet applied.
	Lag *uint64 `json:"lag,omitempty"`
	// Usage holds load and disk statistics, or is nil if the member has not reported them. If this entry describes a
	// multi-group host, Usage is set only in the response to GET groups.
	Usage *Usage `json:"usage,omitempty"`
	// Log holds the log indexes and terms that the member reported. It is nil if the member did not respond, or if
	// this entry describes a whole multi-group host.
	Log *Log `json:"log,omitempty"`
	// Groups and Leads apply if this entry describes a multi-group host. Groups is the number of Raft groups that have
	// a member both on that host and on the host that served the request. Leads is how many of those groups the
	// described host leads.
	Groups int `json:"groups,omitempty"`
	Leads  int `json:"leads,omitempty"`
}

// Log describes a member's Raft log. Its fields have the same meaning as in replica.Status.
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

// Totals holds the number of Raft groups on a Host, in total and for each health [Level].
type Totals struct {
	Groups   int `json:"groups"`
	OK       int `json:"ok"`
	Warning  int `json:"warning"`
	Critical int `json:"critical"`
}

// Groups is the response to GET groups. It holds the overall Status of a multi-group Host, and one page of the list
// of its Raft groups.
type Groups struct {
	Status
	// Groups is one page of the host's groups, sorted by severity, worst first, and then by number. Offset is the
	// number of groups before this page.
	Groups []Group `json:"groups"`
	Offset int     `json:"offset"`
}

// Group summarizes the health of one Raft group on a Host. It is based only on that host's local knowledge.
type Group struct {
	Group ID    `json:"group"`
	Level Level `json:"level"`
	// Problem explains a Level other than OK. Cause is its code.
	Problem string        `json:"problem,omitempty"`
	Cause   replica.Cause `json:"cause,omitempty"`
	// Leader is the id of the group's leader, or 0. The fields after it have the same meaning as those with the same
	// names in [Status] and [Log].
	Leader    ID     `json:"leader"`
	Term      uint64 `json:"term"`
	Voters    int    `json:"voters"`
	Working   int    `json:"working"`
	Committed uint64 `json:"committed"`
	Applied   uint64 `json:"applied"`
}

// Change is the JSON request body of the add, replace, remove, move and lead routes.
type Change struct {
	// Member identifies an existing member, by its address or by its id in decimal.
	Member string `json:"member,omitempty"`
	// ID and Address identify a new member. If ID is omitted, the handler uses the id of the existing member at
	// Address. If there is none, it asks the host at Address for its id, and waits up to a minute for a response.
	ID      ID     `json:"id,omitempty"`
	Address string `json:"address,omitempty"`
	// NonVoter and Force are options for the membership change. NonVoter makes the member a non-voter. Force turns off
	// the checks that a working majority and an intact state remain, and that a recovered member has stopped. See
	// replica.NonVoter and replica.Force.
	NonVoter bool `json:"non_voter,omitempty"`
	Force    bool `json:"force,omitempty"`
}

// Result is the response to a successful POST.
type Result struct {
	// Message says what was done.
	Message string `json:"message"`
}

// Error is the response to a failed request.
type Error struct {
	// Message is a human-readable description of the cause.
	Message string `json:"error"`
	Code    Code   `json:"code"`
	// UnknownOutcome reports that the call may have had an effect, or may have one later. Retry the request.
	UnknownOutcome bool `json:"unknown_outcome,omitempty"`
	// Joins reports that a bootstrap was refused because this member has Join set. Another member may accept it.
	Joins bool `json:"joins,omitempty"`
}

// Error returns the Message.
func (e *Error) Error() string { return e.Message }

// Code is the kind of an Error.
type Code string

// The values of Code, with their HTTP status.
const (
	CodeInvalid     Code = "invalid"     // 400: the request is malformed or incomplete
	CodeToken       Code = "token"       // 401: the token is missing or wrong
	CodeForbidden   Code = "forbidden"   // 403: the request is not allowed, and a token would not change that
	CodeNotFound    Code = "not-found"   // 404: there is no such route, group or member
	CodeMethod      Code = "method"      // 405: the route requires a different HTTP method
	CodeRefused     Code = "refused"     // 409: the cluster refuses the call
	CodeLastCopy    Code = "last-copy"   // 409: the member may have the last intact state
	CodeDiverged    Code = "diverged"    // 409: the states or snapshots differ, or a backup is from a diverged member
	CodeUnavailable Code = "unavailable" // 503: the request timed out, or the member has stopped; 504 if UnknownOutcome is set
)
