package sim

import (
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/raft/raft/rafttest/internal/coresim"
	"github.com/raft/raft/rafttest/internal/marks"
)

// Options mirrors rafttest.Options, which explains it.
type Options struct {
	Seed     uint64
	Members  int
	Duration time.Duration
	Faults   *Faults
	Setup    *coresim.Setup

	NewStateMachine func() coresim.StateMachine
	Workload        *coresim.Workload

	Marks *marks.Marks
	Pulse *Pulse
}

// Faults mirrors rafttest.Faults, which explains it.
type Faults struct {
	Drop, Duplicate, Reorder, Late float64
	Delay                          time.Duration
	Uneven                         bool
	SnapshotLoss                   float64
	Partition, Flap                float64

	Crash, CrashLoop, CrashAll, CrashMidway float64
	Pause                                   float64
	OtherOptions                            float64

	SlowDisk, SlowApply               time.Duration
	SlowRead                          time.Duration
	ReadError                         float64
	WriteError, LoseDisk, CorruptDisk float64

	Drift         float64
	Burst, Starve float64
	TickPairs     float64

	Change, Transfer, Compact, Poke float64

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
