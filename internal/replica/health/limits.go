package health

// All times are in ticks, and derive from these three.
const (
	// SilentTicks is the time without a frame after which a member or a host is silent.
	SilentTicks = 20
	// stuckTicks is how long entries may make no progress, and how long a report counts. With an election, commands
	// are then answered within 100 ticks.
	stuckTicks = 30
	// forgetTicks is the time after which a trouble is forgotten.
	forgetTicks = 1200
)

const (
	// round is the shortest election timeout. Reports are repeated at this pace.
	round = SilentTicks / 2
	// ProbeTicks is the time between two measurements of a link.
	ProbeTicks = round
	// A link is slow after slowTrips round trips that take twice its best time, and at least slowTrip.
	// farthestTrip is slow on any link, because a host may start during a congestion.
	slowTrips, slowTrip, farthestTrip = 3, round, stuckTicks
	// stallTicks is long enough for a large query, or for an election with a split vote.
	stallTicks = 2 * stuckTicks
	// HangTicks is the time after which a write or a read counts as hanging, however slow all disks are.
	HangTicks = 5 * SilentTicks
	// steadyTicks is the time in which a majority must answer a command. A link that fails sooner is of no use to it.
	steadyTicks = HangTicks
	// isolatedTicks is how long a leader that has stepped down stays unfit. As a follower, it may not meet its fault.
	isolatedTicks = 2 * HangTicks
	// snapshotTicks is how long a snapshot may write nothing. A database may first copy itself.
	snapshotTicks = forgetTicks / 2
	// jobTicks is how long the brake remembers. A job may work for minutes before it slows its leader.
	jobTicks = 5 * forgetTicks
)

const (
	// A disk counts as slow if slowWrites in a row take at least slowWrite microseconds, and slowFactor times as long
	// as on another host.
	slowWrites, slowWrite, slowFactor = 3, 20_000, 4
	// A handover takes as long as takeoverWrites: see Host.TakeoverTicks.
	takeoverWrites = 4
	// From costlyWrite microseconds on, that is a second.
	costlyWrite = 1_000_000 / takeoverWrites
	// A follower complains when it has lost its proposals lostRounds times in a row.
	lostRounds = 2
	// leastStuck is about the size of a packet, in bytes.
	leastStuck = 1 << 10
	// A probation grows to about two minutes, and the brake and the wait after a repeated complaint to about an hour.
	mostDoublings, mostBraking, mostComplaints = 7, 12, 6
)
