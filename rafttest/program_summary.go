package rafttest

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/raft/raft/rafttest/internal/program"
)

// tested says what the runs of a Program have done.
func tested(c program.Coverage) string {
	snapshots := ""
	if c.Watched > 0 {
		snapshots = fmt.Sprintf("%d snapshots received, ", c.Snapshots)
	}
	return fmt.Sprintf("%d writes, %d reads, %d crashes, %s%d members added and %d removed", c.Writes, c.Reads, c.Crashes, snapshots, c.Joins, c.Removals)
}

// gaps lists what the runs of a Program have left out, and why.
type gaps []string

func (g *gaps) add(missing bool, format string, args ...any) {
	if missing {
		*g = append(*g, fmt.Sprintf(format, args...))
	}
}

// untested returns the gaps of n runs. It names no gap that follows from another one.
func (p Program) untested(c program.Coverage, n int) (g gaps) {
	if p.Only != "" {
		g.add(true, "all episodes (groups of faults) but %q, because Program.Only selects just that one; clear Program.Only once the bug is fixed", p.Only)
		return g
	}
	off := program.AllFaults &^ program.Faults(p.ExtraFaults)
	g.add(off != 0, "the optional faults %v, because Program.ExtraFaults leaves them off; add those that your program should survive", off)
	if c.Watched == 0 {
		g.add(true, "the contract (your use of the Raft API), slow reads, and faults that are timed to votes, writes, snapshots or a new leader, "+
			"because Program.Start does not call Server.Watch; pass it your Config before you start the Node")
	} else {
		g.addLog(c)
	}
	g.addDisk(p, c)
	g.addDiskErrors(program.Faults(p.ExtraFaults)&(program.DiskErrors|program.FatalSyncs), c)
	g.addFlips(p, c)
	g.addCalls(p, c, n)
	g.addMembers(c)
	g.addSilence(p, c)
	g.add(n == 1, "the faults that alternate between even and odd seeds, because there was only one run; pass at least 4 runs to Program.Check")
	return g
}

func (g *gaps) addLog(c program.Coverage) {
	const advice = "to test them, compact the log even if a member that is down still lacks those entries"
	switch {
	case c.Compacted == 0:
		g.add(true, "snapshots and compaction, because no member has compacted its log; compact it about every 20 entries")
	case c.CatchUpSnapshots == 0 && c.Outages == 0:
		g.add(true, "snapshots for a member that has fallen behind, which needs three voters; set Program.Members to 3 or more")
	case c.Snapshots == 0:
		g.add(true, "snapshots from the leader, because no member has needed one; %s", advice)
	case c.CatchUpSnapshots == 0:
		g.add(true, "snapshots for a member that has fallen behind, because only new members have needed one; %s", advice)
	case c.LostSnapshots == 0:
		g.add(true, "snapshots that are lost on their way, because the leader sent none while the test was waiting for one; "+
			"more runs of Program.Check may cover it")
	}
	g.add(c.Compacted > 0 && c.CompactedStarts == 0, "restarts from a snapshot, because no member crashed after a compaction; compact the log about every 20 entries")
	g.add(c.Overwrites == 0, "entries that are overwritten, because no member had to replace a part of its log; more runs of Program.Check may cover it")
}

func (g *gaps) addDisk(p Program, c program.Coverage) {
	g.add(c.OnFS == 0, "syncs, and crashes between two operations of the simulated disk, because no file is on it; store your files through Server.FS")
	g.add(c.OnFS > 0 && c.DiskCrashes == 0, "crashes between two operations of Server.FS, "+
		"because no member wrote to that simulated disk while the test was waiting to crash it; more runs of Program.Check may cover it")
	g.add(c.OnRealFiles > 0, "syncs of the real files below Server.Dir, because a simulated power failure cannot drop their unsynced data; "+
		"store them through Server.FS if you can")
	g.add(c.OnRealFiles > 0, "most crashes between two writes to real files, "+
		"because the test cannot intercept such writes (%d such crashes happened by chance); store the files through Server.FS if you can",
		c.BetweenRealWrites)
	g.add(c.OnFS > 0 && p.SyncTime == 0, "slow disks, because Program.SyncTime is 0; set it to a few milliseconds")
	g.add(c.WithoutFetches > 0, "slow reads of the Storage, because Config.BackgroundFetch is not set; set it in the test if you use it in production")
	g.add(c.Watched > c.WithoutFetches && p.SyncTime == 0, "late results of the reads of Config.BackgroundFetch, because Program.SyncTime is 0; "+
		"set it to a few milliseconds (this fault needs a Node, not a RawNode)")
}

func (g *gaps) addDiskErrors(faults program.Faults, c program.Coverage) {
	switch {
	case faults == 0:
	case c.OnFS == 0:
		g.add(true, "%v, because no file is on Server.FS; store your files on that simulated disk", faults)
	case c.DiskFailures == 0:
		g.add(true, "%v, because no member used Server.FS in a way that could fail while the test injected disk errors; "+
			"more runs of Program.Check may cover it", faults)
	default:
		names := spared(c.DiskUses)
		g.add(names != "", "a failure of these disk operations, because they were too rare (more runs of Program.Check may cover them): %s", names)
	}
}

func (g *gaps) addFlips(p Program, c program.Coverage) {
	switch names := spared(c.FlippedKinds); {
	case p.ExtraFaults&FlippedBits == 0:
	case c.OnFS == 0:
		g.add(true, "FlippedBits, because no file is on Server.FS; store your files on that simulated disk")
	case c.Flips == 0:
		g.add(true, "FlippedBits, because the test found no byte on Server.FS that it may flip "+
			"(it skips bytes whose corruption could look like a torn last write); check your checksums in a test of your own")
	default:
		g.add(names != "", "flipped bits in these files, because a flip there could look like a torn last write "+
			"(check their checksums in a test of your own): %s", names)
	}
}

// spared lists the keys whose value is false.
func spared(hit map[string]bool) string {
	const shown = 8
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(hit)), func(name string) bool { return hit[name] })
	if len(names) > shown {
		names = append(names[:shown], fmt.Sprintf("%d more", len(names)-shown))
	}
	return strings.Join(names, ", ")
}

func (g *gaps) addCalls(p Program, c program.Coverage, n int) {
	g.add(c.Reads == 0, "reads, because Process.Query is nil; set it to a function that performs a linearizable read")
	g.add(c.Watched > 0 && c.FollowerWrites == 0, "writes on a follower, because none has succeeded; ignore this if only your leader serves them, "+
		"and otherwise check why followers refuse them")
	g.add(c.Watched > 0 && c.Reads > 0 && c.FollowerReads == 0, "reads on a follower, because none has succeeded; "+
		"ignore this if only your leader serves them, and otherwise check why followers refuse them")
	switch {
	case c.Linearizable == 0:
		g.add(true, "the responses, because the Workload has no Model; set Workload.Model to check them for linearizability")
	case p.Workload == nil && c.Reads == 0:
		g.add(true, "the state machine, because the default Workload checks only reads; set Process.Query, or set Program.Workload to one with a Model")
	case p.Workload == nil:
		g.add(true, "the results of Process.Do, and most bugs that apply a command twice, because the default Workload only sets keys; "+
			"set Program.Workload, as in the example of rafttest.Workload")
	}
	g.add(c.Linearizable > 0 && c.Linearizable < n, "the responses of %d runs, because checking them took over ten seconds; "+
		"set Workload.Model.Partition to split the history by key", n-c.Linearizable)
	g.add(c.Operations == 0, "your own operations, such as leadership transfers, because Process.Operate was never called; set it")
}

func (g *gaps) addMembers(c program.Coverage) {
	g.add(c.Outages == 0 && c.Watched > 0, "that the cluster serves requests while one member is down, which needs three voters; "+
		"set Program.Members to 3 or more")
	g.add(c.Outages == 0 && c.Watched == 0, "that the cluster serves requests while one member is down, which needs three members; "+
		"set Program.Members to 3 or more, and also call Server.Watch if Process.Add or Process.Operate is set")
	g.add(c.Outages > 0 && c.LongOutages == 0, "an outage of over 400 election timeouts, which only two of any 20 consecutive seeds have; "+
		"pass at least 20 runs to Program.Check")
	g.add(c.Joins == 0, "members that join, because Process.Add is nil; set it if your program can add members")
	g.add(c.Joins > 0 && c.Watched > 0 && c.NewLeaders == 0,
		"a new member that joins and becomes leader while an old member is down; this needs three voters, and a run with an even seed: "+
			"pass at least 2 runs to Program.Check, "+
			"and let Process.Add add a voter even while another one is down")
	g.add(c.Removals == 0, "members that leave, which needs Process.Remove and three members; set Process.Remove if your program can remove members, "+
		"and Program.Members to 3 or more")
}

func (g *gaps) addSilence(p Program, c program.Coverage) {
	if p.ExtraFaults&SilentConnections != 0 {
		g.add(c.Silenced == 0, "silent connections (open ones that stop delivering data), "+
			"because no connection was in use when the test tried to silence one; use at least 2 members, and more runs of Program.Check")
		g.add(c.Silenced > 0 && c.LostSnapshots > 0 && c.SilentSnapshots == 0,
			"connections that go silent during a snapshot, because the leader sent none while the test was waiting for one; "+
				"more runs of Program.Check may cover it")
	}
}
