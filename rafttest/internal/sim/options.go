package sim

import (
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/raft/raft/rafttest/internal/coresim"
	"github.com/raft/raft/rafttest/internal/marks"
)

// Options say what to simulate. Only the seed is needed.
type Options struct {
	// Seed decides everything that is not set here.
	Seed uint64
	// Members is the initial number of members, 1 to 9; 0 means a random number.
	Members int
	// Duration is the virtual time with faults; 0 means 6 seconds. It is divided into rounds. At
	// the end of each round, the faults stop for a while, and the cluster must recover.
	Duration time.Duration
	// Faults are the rates of faults; nil means random rates, each of which is 0 for some seeds.
	Faults *Faults
	// Setup configures the cluster; nil means a random one. Options.Seed replaces Setup.Seed.
	// Options.Members replaces Setup.Members, unless Options.Members is 0.
	Setup *coresim.Setup

	// NewStateMachine creates the state machine of one member; nil means a map from keys to values.
	NewStateMachine func() coresim.StateMachine
	// Workload says what clients do, and which answers are right; nil means that clients write and
	// read a few keys. If Workload is nil and NewStateMachine is set, answers are not checked.
	Workload *coresim.Workload

	// Marks, if set, counts interesting situations in the run, for example lost snapshots.
	Marks *marks.Marks
	// Pulse, if set, shows other goroutines the progress of the run.
	Pulse *Pulse
}

// Faults are the rates of faults. Drop, Duplicate, Reorder and Late are probabilities for each
// message. Other rates are faults per second of virtual time in the whole cluster, at most 1000,
// unless their comments say otherwise.
type Faults struct {
	// Drop loses a message. Duplicate delivers a message twice. Reorder lets later messages
	// overtake a message. Late delays a message for seconds, so that it may arrive after changes of
	// term or restarts.
	Drop, Duplicate, Reorder, Late float64
	// Delay is the mean delay of a message.
	Delay time.Duration
	// Uneven gives each link and each type of message its own rates of Drop, Duplicate, Reorder and
	// Late. It also makes some disks faster and some slower.
	Uneven bool
	// SnapshotLoss is the probability that a snapshot is lost, in [0, 1].
	SnapshotLoss float64
	// Partition cuts links in one of these patterns:
	//
	//   - two separate sides, or two sides with one common member
	//   - one direction only
	//   - a ring of overlapping majorities, a chain, or a star
	//   - a single link
	//
	// Flap cuts and heals one link again and again.
	Partition, Flap float64

	// Crash stops a member, and restarts it after a while. CrashLoop does so several times in a
	// row. CrashAll stops all members at once. CrashMidway is the probability, for each write, that
	// the member crashes before the write is complete.
	Crash, CrashLoop, CrashAll, CrashMidway float64
	// Pause suspends a member for a while.
	Pause float64
	// OtherOptions is the share of restarts after which the member uses the opposite PreVote
	// setting.
	OtherOptions float64

	// SlowDisk is the mean time of a write, SlowApply the mean time to apply a batch. If SlowDisk is
	// not 0, a run may end with a time in which every write takes about an election timeout or longer.
	SlowDisk, SlowApply time.Duration
	// SlowRead is the mean time to read entries or a snapshot. With Setup.BackgroundFetch, the result of
	// a fetch arrives that much later, so results may overtake each other. A read that a member makes
	// itself suspends the member. ReadError is the probability that a fetch fails.
	SlowRead  time.Duration
	ReadError float64
	// WriteError makes a write fail, which stops the member. LoseDisk destroys a disk. CorruptDisk
	// damages one entry on a disk.
	WriteError, LoseDisk, CorruptDisk float64

	// Drift is the largest difference between the speeds of two clocks, in [0, 1): with 0.2, a tick
	// takes from 0.9 to 1.1 times its exact length. With LeaseReads, Drift is limited to what the
	// leases allow.
	//
	// Burst gives a member many ticks at once. Starve gives a member no ticks for a while.
	Drift         float64
	Burst, Starve float64
	// TickPairs is the probability, at each start of a member, that the member gets its ticks two
	// at a time from then on, as if its caller were late.
	TickPairs float64

	// Change proposes configuration changes. Transfer moves leadership. Compact compacts logs. Poke
	// makes members campaign or forget their leader.
	Change, Transfer, Compact, Poke float64

	// DropEpoch makes the transport drop Message.Epoch during the whole run. The seed decides from
	// which messages, unless Setup.DropEpoch does. Random faults never include it.
	DropEpoch bool
}

// mostFaults is the highest allowed rate of a fault, per second. At a higher rate, a run would
// consist of almost nothing but faults.
const mostFaults = 1000

// Validate returns an OptionError for the first rate that is out of range.
func (f *Faults) Validate() error {
	shares := []string{"Drop", "Duplicate", "Reorder", "Late", "SnapshotLoss", "CrashMidway", "OtherOptions", "ReadError", "TickPairs"}
	for field, value := range reflect.ValueOf(*f).Fields() {
		reason := ""
		switch rate := value.Interface().(type) {
		case time.Duration:
			if rate < 0 {
				reason = "must not be negative, but is " + rate.String()
			}
		case float64:
			most := float64(mostFaults)
			if slices.Contains(shares, field.Name) {
				most = 1
			}
			if field.Name == "Drift" && !(rate >= 0 && rate < 1) {
				reason = fmt.Sprintf("must be at least 0 and less than 1, but is %v", rate)
			} else if !(rate >= 0 && rate <= most) { // this also refuses NaN
				reason = fmt.Sprintf("must be from 0 to %v, but is %v", most, rate)
			}
		}
		if reason != "" {
			return &coresim.OptionError{Field: "Faults." + field.Name, Reason: reason}
		}
	}
	return nil
}

const (
	defaultDuration = 6 * time.Second
	// roundLength is the approximate time with faults in a round.
	roundLength = 2 * time.Second
)
