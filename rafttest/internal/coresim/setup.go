package coresim

import (
	"cmp"
	"strconv"
	"strings"
	"time"

	"github.com/raft/raft"
)

// Setup mirrors rafttest.Setup, which explains it.
type Setup struct {
	Members       int
	Seed          uint64
	FixedTimeouts bool

	ElectionTick, HeartbeatTick                                       int
	MaxInflightMsgs                                                   int
	MaxSizePerMsg, MaxInflightBytes                                   uint64
	MaxCommittedSizePerReady, MaxUncommittedSize                      uint64
	MaxPendingReads                                                   int
	LeaseReads, DisablePreVote, DisableCheckQuorum, DisableForwarding bool
	LeaseDriftTicks                                                   int

	FollowerCommit, BackgroundFetch bool

	Advance  bool
	LateAcks bool

	TornBootstrap int

	DropEpoch int

	NewStateMachine func() StateMachine
}

const (
	// MaxMembers is the largest number of voters and learners in a configuration.
	MaxMembers = 9
	// TickLength is the time between two ticks of an exact clock.
	TickLength = 10 * time.Millisecond
)

// OptionError describes an invalid option.
type OptionError struct{ Field, Reason string }

func (e *OptionError) Error() string { return "rafttest: Options." + e.Field + ": " + e.Reason }

// CheckMembers returns an OptionError if n is not in [0, MaxMembers]. field is the option's name.
func CheckMembers(field string, n int) error {
	if n < 0 || n > MaxMembers {
		return &OptionError{Field: field, Reason: "must be from 1 to 9, but is " + strconv.Itoa(n)}
	}
	return nil
}

// SetDefaults fills in the defaults of those fields that the simulator itself needs. The other
// fields stay 0, and get their defaults from the library.
func SetDefaults(s *Setup) {
	s.Members = cmp.Or(s.Members, 3)
	s.ElectionTick = cmp.Or(s.ElectionTick, 10)
	s.HeartbeatTick = cmp.Or(s.HeartbeatTick, 1)
	s.MaxSizePerMsg = cmp.Or(s.MaxSizePerMsg, 1<<20)
	s.MaxInflightMsgs = cmp.Or(s.MaxInflightMsgs, 256)
	s.MaxInflightBytes = cmp.Or(s.MaxInflightBytes, max(16<<20, s.MaxSizePerMsg))
}

func (c *Cluster) newMachine() StateMachine {
	if c.Setup.NewStateMachine == nil {
		return NewRegisters()
	}
	return c.Setup.NewStateMachine()
}

// Trimmed returns the setup with 0 in place of default values. Members is never set to 0.
func Trimmed(s Setup) Setup {
	var d Setup
	SetDefaults(&d)
	trim(&s.ElectionTick, d.ElectionTick)
	trim(&s.HeartbeatTick, d.HeartbeatTick)
	trim(&s.MaxSizePerMsg, d.MaxSizePerMsg)
	trim(&s.MaxInflightMsgs, d.MaxInflightMsgs)
	trim(&s.MaxInflightBytes, d.MaxInflightBytes)
	return s
}

func trim[T comparable](at *T, standard T) {
	if *at == standard {
		var zero T
		*at = zero
	}
}

func (s *Setup) drift() int { return cmp.Or(s.LeaseDriftTicks, max(1, s.ElectionTick/5)) }

// MostDrift returns the largest Faults.Drift at which leases are safe. While the fastest clock
// advances by ElectionTick ticks, the slowest must fall behind by less than LeaseDriftTicks.
func MostDrift(s *Setup) float64 {
	const almost = 0.999
	slow := 1 - float64(s.drift())/float64(s.ElectionTick)
	return almost * 2 * (1 - slow) / (1 + slow)
}

// The options of ActRestart. Action.N is the sum of the chosen options.
const (
	// RestartOtherPreVote inverts Setup.DisablePreVote for this member until its next restart. It also
	// turns Setup.FollowerCommit off.
	RestartOtherPreVote = 1 << iota
	// RestartEmpty first erases the disk. Only a removed member can restart in this way, and only
	// if MayBeEmptied allows it.
	RestartEmpty
)

func (s *Setup) config(id uint64, restart uint64) *raft.Config {
	return &raft.Config{
		ID:                        id,
		ElectionTick:              s.ElectionTick,
		HeartbeatTick:             s.HeartbeatTick,
		MaxSizePerMsg:             s.MaxSizePerMsg,
		MaxInflightMsgs:           s.MaxInflightMsgs,
		MaxInflightBytes:          s.MaxInflightBytes,
		MaxCommittedSizePerReady:  s.MaxCommittedSizePerReady,
		MaxUncommittedSize:        s.MaxUncommittedSize,
		MaxPendingReads:           s.MaxPendingReads,
		LeaseReads:                s.LeaseReads,
		FollowerCommit:            s.FollowerCommit && restart&RestartOtherPreVote == 0,
		BackgroundFetch:           s.BackgroundFetch,
		LeaseDriftTicks:           s.LeaseDriftTicks,
		DisablePreVote:            s.DisablePreVote != (restart&RestartOtherPreVote != 0),
		DisableCheckQuorum:        s.DisableCheckQuorum,
		DisableProposalForwarding: s.DisableForwarding,
	}
}

// Setting is a line in the text of a schedule, before the actions. Show formats its value, or
// returns "" for the default. Read parses the value.
type Setting struct {
	Name string
	Show func() string
	Read func(string) error
}

// Settings returns the settings of a cluster.
func Settings(c *Setup) []Setting {
	return []Setting{
		numberOf("members", &c.Members), numberOf("seed", &c.Seed), FlagOf("fixed-timeouts", &c.FixedTimeouts),
		numberOf("election-tick", &c.ElectionTick), numberOf("heartbeat-tick", &c.HeartbeatTick),
		numberOf("max-inflight-msgs", &c.MaxInflightMsgs), numberOf("max-inflight-bytes", &c.MaxInflightBytes),
		numberOf("max-size-per-msg", &c.MaxSizePerMsg),
		numberOf("max-committed-size-per-ready", &c.MaxCommittedSizePerReady),
		numberOf("max-uncommitted-size", &c.MaxUncommittedSize), numberOf("lease-drift-ticks", &c.LeaseDriftTicks),
		FlagOf("follower-commit", &c.FollowerCommit),
		FlagOf("lease-reads", &c.LeaseReads), FlagOf("disable-pre-vote", &c.DisablePreVote),
		FlagOf("disable-check-quorum", &c.DisableCheckQuorum), FlagOf("disable-forwarding", &c.DisableForwarding),
		numberOf("max-pending-reads", &c.MaxPendingReads), FlagOf("advance", &c.Advance),
		FlagOf("late-acks", &c.LateAcks), numberOf("torn-bootstrap", &c.TornBootstrap),
		numberOf("drop-epoch", &c.DropEpoch), FlagOf("background-fetch", &c.BackgroundFetch),
	}
}

// DescribeSetup returns a line with the number of members, and all settings that differ from their
// defaults.
func DescribeSetup(s *Setup) string {
	shown := Trimmed(*s)
	var parts []string
	for _, set := range Settings(&shown) {
		if v := set.Show(); v != "" {
			parts = append(parts, set.Name+": "+v)
		}
	}
	return strings.Join(parts, ", ")
}

// FlagOf returns a Setting for the boolean *at.
func FlagOf(name string, at *bool) Setting {
	return Setting{name, func() string {
		if *at {
			return "true"
		}
		return ""
	}, func(v string) (err error) {
		*at, err = strconv.ParseBool(v)
		return err
	}}
}

func numberOf[T int | uint64](name string, at *T) Setting {
	return Setting{name, func() string {
		if *at == 0 {
			return ""
		}
		return strconv.FormatUint(uint64(*at), 10)
	}, func(v string) error {
		n, err := strconv.ParseUint(v, 10, 64)
		*at = T(n)
		return err
	}}
}
