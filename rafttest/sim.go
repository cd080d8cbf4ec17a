package rafttest

import (
	"time"

	"github.com/raft/raft/rafttest/internal/coresim"
	"github.com/raft/raft/rafttest/internal/sim"
	"github.com/raft/raft/rafttest/trace"
)

// The types of the simulator and the explorer mirror those below internal, and hold their documentation.
// Aliases would hide their fields and methods from go doc.

// Sim is one simulated run, with virtual time, one queue of events and one source of random
// numbers. Equal Options give equal runs.
type Sim struct{ inner *sim.Sim }

// New creates a simulation with the given options. Call [Sim.Run] to run it.
func New(o Options) (*Sim, error) {
	inner, err := sim.New(o.internal())
	if err != nil {
		return nil, err
	}
	return &Sim{inner: inner}, nil
}

// Run performs the whole run, in rounds. Each round has a time with faults, and then a time without
// them, in which the cluster must recover. The run ends at the first broken [Rule].
func (s *Sim) Run() Result { return resultOf(s.inner.Run()) }

// Result holds the outcome and the statistics of one simulated run.
type Result struct {
	Seed uint64
	// Violation is the first broken rule. It is nil if the run passed or was stopped.
	Violation *Violation
	// Stopped is true if the run was ended early by a call of [Pulse.Stop].
	Stopped bool
	// Undecided: it is unknown whether the responses to the clients were linearizable, because the check
	// took longer than ten seconds. No rule is known to be broken.
	Undecided bool
	// Events is the number of simulation steps, such as ticks, deliveries and crashes. Messages is the
	// number of messages sent.
	Events, Messages uint64
	// VirtualTime is the duration of the run in virtual time.
	VirtualTime time.Duration
	// Commits is the highest committed index. Operations is the number of client requests.
	Commits, Operations uint64
}

func resultOf(r sim.Result) Result {
	return Result{
		Seed: r.Seed, Violation: violationOf(r.Violation), Stopped: r.Stopped, Undecided: r.Undecided,
		Events: r.Events, Messages: r.Messages, VirtualTime: r.VirtualTime, Commits: r.Commits, Operations: r.Operations,
	}
}

// Capture runs one simulation, and returns its result and a [Schedule]: the recorded actions, from
// which the run can be replayed.
//
// Some rules, such as that the cluster recovers, are checked only after the faults have ended. If
// the run breaks such a rule, Schedule.Fair is set. A replay of a fair schedule ends all faults
// after the last action, and then checks that the cluster recovers.
//
// If no schedule reproduces the failure, Schedule.Rule is "". To see such a failure again, repeat
// the run with the same options.
func Capture(o Options) (Result, *Schedule, error) {
	result, s, err := sim.Capture(o.internal())
	return resultOf(result), scheduleOf(s), err
}

// Trace performs a run, and returns its result and all its events. Equal options give equal traces.
func Trace(o Options) (Result, *trace.Trace, error) {
	result, t, err := sim.Trace(o.internal())
	return resultOf(result), t, err
}

// Options say what to simulate. All fields have defaults.
type Options struct {
	// Seed determines all random choices of the run, including the options that are left unset.
	Seed uint64
	// Members is the initial number of members, 1 to 9; 0 means a random number.
	Members int
	// Duration is the virtual time with faults; 0 means 6 seconds. It is divided into rounds. At
	// the end of each round, the faults stop for a while, and the cluster must recover.
	Duration time.Duration
	// Faults sets how often each kind of fault is injected. If it is nil, the rates are chosen at random
	// from the seed, and some kinds may be turned off entirely.
	Faults *Faults
	// Setup configures the cluster; nil means a random one. Options.Seed replaces Setup.Seed.
	// Options.Members replaces Setup.Members, unless Options.Members is 0.
	Setup *Setup

	// NewStateMachine creates the state machine of one member; nil means a map from keys to values.
	NewStateMachine func() StateMachine
	// Workload defines the clients' requests, and the model that checks the responses; nil means that
	// clients write and read a few keys. If Workload is nil and NewStateMachine is set, responses are not
	// checked.
	Workload *Workload

	// Marks, if set, collects coverage: it counts how often the run reaches each of the simulator's
	// predefined situations, such as a lost snapshot. Create it with [NewMarks].
	Marks *Marks
	// Pulse, if set, lets other goroutines, such as a watchdog, monitor the run's progress and stop it.
	Pulse *Pulse
}

func (o Options) internal() sim.Options {
	converted := sim.Options{
		Seed:            o.Seed,
		Members:         o.Members,
		Duration:        o.Duration,
		Faults:          (*sim.Faults)(o.Faults),
		Setup:           (*coresim.Setup)(o.Setup),
		NewStateMachine: o.NewStateMachine,
		Workload:        (*coresim.Workload)(o.Workload),
		Marks:           o.Marks.internal(),
	}
	if o.Pulse != nil {
		converted.Pulse = &o.Pulse.inner
	}
	return converted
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
	// Pause is the rate at which members are temporarily suspended, as by a long garbage collection.
	Pause float64
	// OtherOptions is the fraction of restarts after which the member uses the opposite PreVote setting.
	OtherOptions float64

	// SlowDisk is the mean time of a write, SlowApply the mean time to apply a batch. If SlowDisk is not
	// 0, the simulator may add a final phase in which every write takes about an election timeout or
	// longer, to check that the cluster can still keep and elect a leader.
	SlowDisk, SlowApply time.Duration
	// SlowRead is the mean time to read entries or a snapshot. With Setup.BackgroundFetch, the result of
	// a fetch arrives that much later, so results may overtake each other. A read that a member makes
	// itself suspends the member. ReadError is the probability that a fetch fails.
	SlowRead  time.Duration
	ReadError float64
	// WriteError makes a write fail, which stops the member. LoseDisk destroys a disk. CorruptDisk
	// corrupts one entry on a disk.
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

	// Change proposes configuration changes. Transfer moves leadership. Compact compacts logs. Poke makes
	// members campaign or forget their leader. Each field is the rate of that operation.
	Change, Transfer, Compact, Poke float64

	// DropEpoch simulates a transport that does not encode all fields: it clears Message.Epoch during the
	// whole run. Setup.DropEpoch selects the affected message types; if it is 0, they are chosen from the
	// seed. This fault is never enabled when the faults are chosen at random.
	DropEpoch bool
}

// Validate returns an [OptionError] for the first rate that is out of range.
func (f *Faults) Validate() error { return (*sim.Faults)(f).Validate() }

// DrawFaults returns the random fault rates that a run with this seed uses by default. To vary the run,
// modify them and set Options.Faults.
func DrawFaults(seed uint64) *Faults { return (*Faults)(sim.DrawFaults(seed)) }

// Pulse lets other goroutines watch and stop a run. The zero value is ready for use by one run.
type Pulse struct{ inner sim.Pulse }

// Stop asks the simulation to end early, and does not wait for it. The run's Result then has Stopped
// set. It may be called before the run begins.
func (p *Pulse) Stop() { p.inner.Stop() }

// Beats returns the number of actions that the run has started so far. A watchdog can poll it to
// detect a run that hangs.
func (p *Pulse) Beats() uint64 { return p.inner.Beats() }

// Doing describes the action that the run started most recently.
func (p *Pulse) Doing() string { return p.inner.Doing() }

// Judging reports whether the run is over and the client history is being checked for linearizability,
// which takes up to ten seconds and much memory.
func (p *Pulse) Judging() bool { return p.inner.Judging() }
