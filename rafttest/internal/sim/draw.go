package sim

import (
	"math/rand/v2"
	"time"

	"github.com/raft/raft/rafttest/internal/coresim"
)

// drawFaults draws the rates of faults. Each fault is absent for some seeds, because one fault can
// hide the effects of another (swarm testing).
func drawFaults(r *rand.Rand) *Faults {
	rate := func(share, most float64) float64 {
		if r.Float64() >= share {
			return 0
		}
		return most * r.Float64() * r.Float64()
	}
	length := func(share float64, most time.Duration) time.Duration {
		return time.Duration(rate(share, float64(most)))
	}
	return &Faults{
		Drop:         rate(0.5, 0.4),
		Duplicate:    rate(0.5, 0.3),
		Reorder:      rate(0.5, 0.5),
		Late:         rate(0.4, 0.05),
		Delay:        200*time.Microsecond + length(0.6, 30*time.Millisecond) + length(0.15, 200*time.Millisecond),
		Uneven:       r.IntN(2) == 0,
		SnapshotLoss: rate(0.5, 0.6),
		Partition:    rate(0.6, 4),
		Flap:         rate(0.2, 4),
		Crash:        rate(0.6, 4),
		CrashLoop:    rate(0.2, 1),
		CrashAll:     rate(0.2, 1),
		CrashMidway:  rate(0.4, 0.05),
		Pause:        rate(0.4, 3),
		OtherOptions: rate(0.3, 1),
		SlowDisk:     length(0.6, 40*time.Millisecond),
		SlowApply:    length(0.5, 40*time.Millisecond),
		WriteError:   rate(0.3, 1),
		LoseDisk:     rate(0.2, 0.6),
		CorruptDisk:  rate(0.2, 0.6),
		Drift:        rate(0.5, 0.3),
		Burst:        rate(0.3, 3),
		Starve:       rate(0.3, 3),
		Change:       rate(0.6, 20),
		Transfer:     rate(0.5, 10),
		Compact:      rate(0.7, 30),
		Poke:         rate(0.3, 6),
	}
}

// DrawFaults implements rafttest.DrawFaults.
func DrawFaults(seed uint64) *Faults {
	_, _, f := drawRun(seed)
	return f
}

// drawRun draws the setup and the faults of a seed. It also returns the source of random numbers
// for the rest of the run.
func drawRun(seed uint64) (*rand.Rand, *coresim.Setup, *Faults) {
	r := rand.New(rand.NewPCG(seed, 0x5eed))
	s, f := drawSetup(r), drawFaults(r)
	// These settings are computed from the seed, not drawn from r. An additional draw would shift
	// all later random numbers, and so change the run of every seed.
	s.LateAcks = seed%4 == 3
	s.FollowerCommit = seed%11 >= 6
	s.BackgroundFetch = seed%13 >= 8
	f.drawReads(rand.New(rand.NewPCG(seed, 0x4ead)), s)
	if seed%6 == 2 {
		f.TickPairs = 0.5 + 0.5*float64(seed/6%2)
	}
	if seed%5 == 4 {
		s.TornBootstrap = 1 + int(seed/5%7)
	}
	switch r.IntN(12) {
	case 0, 1:
		f.storm(r, s)
	case 2, 3:
		f.leases(r, s)
	case 4:
		f.stragglers(r, s)
	case 5:
		f.handovers(r)
	}
	if seed%7 == 5 {
		s.ElectionTick = []int{6, 8, 15, 30}[seed/7%4]
		s.LeaseDriftTicks = 1 + int(seed/28)%(s.ElectionTick/2)
		s.HeartbeatTick = min(s.HeartbeatTick, s.ElectionTick/3) // so that heartbeats are in time even if the leader's clock is slow
	}
	if seed%17 == 16 && s.MaxInflightMsgs == 0 {
		s.MaxInflightMsgs = floodedWindows[seed/17%uint64(len(floodedWindows))]
	}
	return r, s, f
}

// drawReads draws the faults of reads. Slow reads are rarer without BackgroundFetch, where they act
// like pauses.
func (f *Faults) drawReads(r *rand.Rand, s *coresim.Setup) {
	share := 0.2
	if s.BackgroundFetch {
		share = 0.8
	}
	if r.Float64() < share {
		f.SlowRead = time.Duration(float64(300*time.Millisecond) * r.Float64() * r.Float64())
	}
	if s.BackgroundFetch && r.IntN(3) == 0 {
		f.ReadError = 0.2 * r.Float64() * r.Float64()
	}
}

const allEpochs = coresim.DropEpochOfAppends | coresim.DropEpochOfSnapshots | coresim.DropEpochOfHeartbeats |
	coresim.DropEpochOfOthers

// epochDrops are the values of Setup.DropEpoch from which Faults.DropEpoch chooses.
var epochDrops = [...]int{
	coresim.DropEpochOfAppends,
	coresim.DropEpochOfAppends | coresim.DropEpochOfSnapshots | coresim.DropEpochSometimes,
	coresim.DropEpochOfHeartbeats,
	coresim.DropEpochOfHeartbeats | coresim.DropEpochOfOthers,
	allEpochs,
	allEpochs | coresim.DropEpochSometimes,
}

// storm changes the faults so that leaders change before they finish any work.
func (f *Faults) storm(r *rand.Rand, s *coresim.Setup) {
	f.Drop = max(f.Drop, 0.4*r.Float64()*float64(r.IntN(2)))
	f.Delay = time.Duration(r.IntN(120)) * time.Millisecond
	f.Crash = 6 * r.Float64()
	f.CrashMidway = 0.1 * r.Float64()
	f.Partition = 5 * r.Float64()
	f.Poke = 15 * r.Float64()
	f.Late = 0.1 * r.Float64()
	f.Change = 0
	f.Compact = 0
	s.MaxSizePerMsg = []uint64{1, 1, 100}[r.IntN(3)]
	s.MaxInflightBytes = 0
	s.MaxInflightMsgs = 1 + r.IntN(3)
}

// leases changes the faults to provoke two situations: a leader is cut off while the other members
// stay connected, and a member restarts before the leader's lease has expired.
func (f *Faults) leases(r *rand.Rand, s *coresim.Setup) {
	s.LeaseReads = true
	s.DisableCheckQuorum = false
	s.HeartbeatTick = 1 + r.IntN(5)
	f.Partition = 8 * r.Float64()
	f.Flap = 2 * r.Float64()
	f.Transfer = 4 * r.Float64()
	f.Crash = 8 * r.Float64()
	f.Delay = time.Duration(r.IntN(60)) * time.Millisecond
	f.Compact = 0
	f.CrashAll = 0
	f.CrashLoop = 0
	f.Change *= float64(r.IntN(2))
	f.Drift = 0.9 // Faults.bound lowers it to what the leases allow
}

// stragglers changes the faults so that members with conflicting logs get snapshots. For that, some
// members are cut off and go on appending entries, while the others compact their whole logs.
func (f *Faults) stragglers(r *rand.Rand, s *coresim.Setup) {
	f.Partition = 2 + 4*r.Float64()
	f.Compact = 30 + 60*r.Float64()
	f.Crash = 2 * r.Float64()
	f.SlowDisk = time.Duration(1+r.IntN(20)) * time.Millisecond
	f.Delay = time.Duration(r.IntN(3)) * time.Millisecond
	f.Change = 0
	f.LoseDisk = 0
	f.CorruptDisk = 0
	f.Uneven = true
	if r.IntN(2) == 0 {
		s.DisableCheckQuorum, s.LeaseReads = true, false // a leader that is cut off goes on leading
	}
}

// handovers changes the faults so that leadership moves often, and logs have entries of many terms.
func (f *Faults) handovers(r *rand.Rand) {
	f.Transfer = 30 + 60*r.Float64()
	f.Delay = time.Millisecond
	f.SlowDisk = 0
	f.Partition = 0
	f.Flap = 0
	f.CrashAll = 0
	f.CrashLoop = 0
	f.CrashMidway = 0
	f.Crash *= r.Float64() * float64(r.IntN(2))
	f.Compact *= float64(r.IntN(2))
}

func drawSetup(r *rand.Rand) *coresim.Setup {
	one := func(n int) bool { return r.IntN(n) == 0 }
	s := &coresim.Setup{Members: []int{1, 2, 3, 3, 3, 3, 3, 4, 5, 5, 7}[r.IntN(11)]}
	if one(3) {
		s.HeartbeatTick = 2 + r.IntN(3)
	}
	if one(2) {
		s.MaxSizePerMsg = []uint64{1, 64, 256}[r.IntN(3)]
	}
	if one(2) {
		s.MaxInflightMsgs = 1 + r.IntN(4)
	}
	if s.MaxSizePerMsg > 0 && one(2) {
		s.MaxInflightBytes = 512
	}
	if one(2) {
		s.MaxCommittedSizePerReady = []uint64{1, 100, 400}[r.IntN(3)]
	}
	if one(4) {
		s.MaxUncommittedSize = 200
	}
	switch r.IntN(8) {
	case 0, 1, 2:
		s.LeaseReads = true
	case 3, 4:
		s.DisableCheckQuorum = true
	}
	s.DisablePreVote = one(4)
	s.DisableForwarding = one(6)
	if one(4) {
		s.MaxPendingReads = 1 + r.IntN(3)
	}
	s.Advance = one(4)
	return s
}

// bound limits the faults if leases are used. It lowers Drift to what the leases allow, and turns
// off Burst, Starve, TickPairs and OtherOptions.
func (f *Faults) bound(s *coresim.Setup) {
	if s.LeaseReads {
		f.Drift = min(f.Drift, coresim.MostDrift(s))
		f.Burst = 0
		f.Starve = 0
		f.OtherOptions = 0
		f.TickPairs = 0
	}
}
