package schedules

import (
	"slices"

	"github.com/raft/raft/internal/testing/mutants"
)

// ofSimulator has the runs in which the simulator must raise no alarm. Each name says what happens.
var ofSimulator = []saved{
	{
		name:   "a member skips no command if its power has failed in an earlier Commit",
		undo:   replace("internal/replica/sim/machine/truth.go", `if m.host.off && e.IsCommand`, `if false && e.IsCommand`),
		breaks: mutants.AppliedOnce,
		onDisk: true,
		schedule: `seed 12119950, 2 members, snapshots after 2262 bytes, idle groups rest, slow reads, with snapshots at the end
117 observer 1 4 0
131 do 2 2 1000000
135 restore 3 10016 30
135 power 1 6 56
169 restore 2 10040 1000000
180 add 2 6 4
246 wipe 3 6 21
690 power 1 5 12
707 do 4 21 1000000
716 do 4 22 1000000
830 restore 2 10328 60
855 restore 1 10368 1000000
2146 do 2 87 1000000
2165 power 4 10 5
2243 revert 1 0 14`,
	},
	{
		name:   "all disks are to hang while a preferred member is being elected",
		undo:   replace("internal/replica/sim/machine/trials_days.go", `g.ledIn == g.highestTerm()`, `true`),
		breaks: mutants.NoFalseAlarm,
		onDisk: true,
		schedule: `seed 12103632, 3 members, snapshots after 1174 bytes, idle groups rest, with lasting faults
0 full-disk 2 26 1000000
1 try-restore 0 31 1000000
3 try-roll 3 66 1000000
4 try-shared 2 89 1000000`,
	},
	{
		name:   "the faults end while a member whose restore has failed still waits for a job",
		undo:   replace("internal/replica/sim/machine/group.go", `!m.sim.Ending() && `, ``),
		breaks: mutants.TrueStatus,
		schedule: `seed 12087304, 1 members, snapshots after 43 bytes, beside another cluster, slow reads, supervised, with snapshots at the end, corrupt members take 170 bytes
2206 restore 1 11072 38
2206 do 1 102 1000000
2371 fail 1 1 586
3016 snapshot 1 0 0`,
	},
	{
		name:   "a state machine is empty after the Commit(0) of a restore that fails",
		undo:   replace("internal/replica/sim/machine/losses.go", `m.sim.Committed() > 0`, `m.sim.Applied() > 0`),
		breaks: mutants.OneHistory,
		onDisk: true,
		schedule: `seed 12017290, 3 members, snapshots after 1429 bytes, 3 groups, beside another cluster, corrupt members take 121 bytes
674 renew 1 5 94 group 3
730 spoil 3 0 23 group 3
743 restore 1 10736 1000000 group 3
1060 fail 1 3 520 group 3
1220 wipe 1 0 17`,
	},
	{
		name:   "all disks become fast again, while a command waits for a restore and an election",
		undo:   replace("internal/replica/sim/machine/trials.go", `wasSlow && !c.slow`, `wasSlow && false`),
		breaks: mutants.Progress,
		onDisk: true,
		schedule: `seed 12006872, 3 members, snapshots after 1713 bytes, with lasting faults, in rounds
0 clients 1 0 0
0 slow-disks 2 65 525 aimed restore 0 0 leader none
0 stuck-disk 2 91 1000000 aimed next 0 6 leader none
0 restore 1 10000 1000000`,
	},
	{
		name:   "a flaw becomes damage, and the member resumes",
		undo:   replace("internal/replica/sim/simhost/member.go", `m.runner.Corruption() != m.observed.corruption`, `false`),
		breaks: mutants.TableOfCalls,
		onDisk: true,
		schedule: `seed 12003038, 2 members, snapshots after 912 bytes, supervised, corrupt members resume, with snapshots at the end
100 rot 0 0 0 aimed comparison 0 0 all none
100 verify 1 0 0
543 flaw 1 0 191
543 rot 0 0 0 aimed apply 0 0 subject none
725 rot 0 0 0 aimed save 0 0 subject none
734 do 1 27 1000000`,
	},
	{
		name:   "a corrupt member fetches a snapshot after all faults, and no transfer breaks any more",
		undo:   replace("internal/replica/sim/machine/member.go", `!r.plan.trials && !r.recovering &&`, `!r.plan.trials &&`),
		breaks: mutants.Recovery,
		schedule: `seed 3630, 3 members, snapshots after 2000 bytes
100 rot 2 0 5`,
	},
	{
		name:   "a leader with a corrupt state is demoted, and repaired before it hands over",
		undo:   replace("internal/replica/sim/machine/roles.go", `v.Lead == id`, `v.Leads.Term != 0`),
		breaks: mutants.Roles,
		schedule: `seed 116, 3 members, snapshots after 2368 bytes, idle groups rest, from an earlier version, slow reads
104 rot 2 0 33
104 rot 1 0 31
360 verify 2 2 179
794 upgrade 3 1 10
1470 upgrade 1 2 35
1700 lead 1 2 1
1840 demote 3 1 293
1840 do 1 38 1000000 # {Number:3391235589}
1880 slow 2 3 45
1897 demote 2 3 164
1961 spoil 2 0 41
1961 spoil 3 0 34
2420 read 3 1 236`,
	},
	{
		name:   "a member starts from a restored file, and never applies the last piece",
		undo:   replace("internal/replica/sim/simhost/member.go", `a := t.Assemble; a != nil`, `a := t.Assemble; false`),
		breaks: mutants.AppliedOnce,
		schedule: `seed 62, 1 members, snapshots after 2000 bytes
7 restore 1 10000 1000000
51 kill 1 1 50`,
	},
	{
		name:   "the majority is lost after a removal that no running member knows",
		undo:   replace("internal/replica/sim/machine/stranded.go", `g.lacksMajority(c.voters) || g.lacksMajority(c.outgoing)`, `false`),
		breaks: mutants.Recovery,
		schedule: `seed 1, 3 members, snapshots after 1984 bytes
1093 power 3 5 424
1126 remove 2 2 113
1242 kill 1 4 225
1535 wipe 1 5 5`,
	},
	{
		name:   "the majority is lost after a replacement that no running member knows",
		undo:   replace("internal/replica/sim/machine/stranded.go", `g.lacksMajority(c.voters) || g.lacksMajority(c.outgoing)`, `false`),
		breaks: mutants.Recovery,
		schedule: `seed 1, 1 members, snapshots after 882 bytes
185 replace 1 2 1
252 replace 2 3 2
287 kill 1 2 15
404 damage 3 1 5
498 read 1 3 8`,
	},
	{
		name:   "the operator repeats a move that was lost, on the advice of the status",
		undo:   replace("internal/replica/sim/machine/trials_status.go", `r.repeatLostMove(alarmed.group)`, ``),
		breaks: mutants.NoFalseAlarm,
		schedule: `seed 1150, 3 members, snapshots after 1379 bytes, idle groups rest
2896 move 3 3 79
6353 do 2 106 1000000 # {Number:1380879934}`,
	},
	{
		name:   "a removed member knows only a former address",
		undo:   replace("internal/replica/sim/machine/group.go", `portOf(address) >= r.host(id).port`, `portOf(address) >= 0*r.host(id).port`),
		breaks: mutants.Recovery,
		schedule: `seed 1, 3 members, snapshots after 2000 bytes
100 kill 2 1 1500
300 move 3 1 62
500 remove 3 2 54
700 remove 1 3 85`,
	},
	{
		name:   "a member is added after a move that was lost",
		undo:   replace("internal/replica/sim/machine/settled.go", `portOf(logged) < h.port`, `false`),
		breaks: mutants.Recovery,
		schedule: `seed 17986208510233, 1 members, snapshots after 2976 bytes, verified every 24 ticks
1157 move 1 1 457`,
	},
	{
		name:   "a removed member knows only a non-voter",
		undo:   replace("internal/replica/sim/machine/group.go", `slices.Contains(now.Voters, id)`, `now.Members[id] != ""`),
		breaks: mutants.Recovery,
		schedule: `seed 1005592, 3 members, snapshots after 2686 bytes
100 kill 3 2 1675
200 remove 1 3 200
400 replace 2 4 1
800 demote 4 2 200`,
	},
	{
		name:   "an auditor hears of a write just before its power fails",
		undo:   replace("internal/replica/sim/machine/images.go", `w.linkFrom(h).backlog(r.now) + `, ``),
		breaks: mutants.OneHistory,
		schedule: `seed 5015907, 2 members, snapshots after 1068 bytes, beside another cluster
145 move 2 1 91
155 power 1 6 57
183 do 2 16 1000000
184 do 1 17 1000000
414 lag 2 1 212
440 image 2 0 8
455 revert 2 1 12`,
	},
	{
		name:   "a sole founder loses its disk after its return",
		undo:   replace("internal/replica/sim/machine/member.go", `m.returned && !m.alone()`, `m.returned`),
		breaks: mutants.Recovery,
		schedule: `seed 28123131, 3 members, snapshots after 1408 bytes, 3 groups, idle groups rest
47 replace 2 3 2 group 3
1188 add 3 2 3 group 3
1403 wipe 2 1 102`,
	},
	{
		name:   "a new member knows only a founder that has lost its disk",
		undo:   replace("internal/replica/sim/machine/member.go", `eventWipe, eventDamage, eventRevert`, `eventWipe, eventDamage`),
		breaks: mutants.OneHistory,
		schedule: `seed 7003181, 1 members, snapshots after 1866 bytes, idle groups rest, beside another cluster
881 add 1 3 2
1620 joiners 3 7 1
1648 image 1 0 4
1842 revert 1 0 13
1859 kill 3 1 1610
1869 kill 7 1 5
2012 read 2 4 33`,
	},
	{
		name:   "a member that advises a restart is busy once a round",
		undo:   replace("internal/replica/sim/machine/peers_heal.go", `advicePeriod = 101`, `advicePeriod = 100`),
		breaks: mutants.Convergence,
		schedule: `seed 8017550, 5 members, snapshots after 1119 bytes, with Peers
155 add 4 0 273
331 wipe 3 1 215
345 add 6 2 137
404 wipe 1 0 5
437 wipe 6 0 8
1120 wipe 2 0 126
1129 do 1 62 1000000`,
	},
	{
		name:   "commands wait while a restore passes a distant leader",
		undo:   replace("internal/replica/sim/machine/trials.go", `f.kind == faultFar && r.restoring`, `false`),
		breaks: mutants.Progress,
		schedule: `seed 5010647, 2 members, snapshots after 5248 bytes, with lasting faults
3 far 0 13 1000000
4 try-restore 5 84 1000000`,
	},
	{
		name:   "a member without snapshots also loses its link to the leader",
		undo:   replace("internal/replica/sim/machine/trials_status.go", `return link.other == m.host`, `return false`),
		breaks: mutants.TrueStatus,
		schedule: `seed 7005377, 5 members, snapshots after 2851 bytes, with lasting faults
0 no-snapshots 3 35 1000000
1 hidden 1 33 1000000`,
	},
	{
		name:   "spoiling the snapshots of one group kills the commands of another",
		undo:   replace("internal/replica/sim/machine/rot.go", `killed.group.fetched = true`, `_ = killed`),
		breaks: mutants.AppliedOnce,
		schedule: `seed 20270104001165, 5 members, snapshots after 747 bytes, 3 groups, slow reads
4004 stall 5 1 492
4016 restore 5 12136 1000000 group 1
4088 spoil 5 0 45 group 3`,
	},
	{
		name:   "a state machine has work for three seconds in a load peak",
		undo:   replace("internal/replica/sim/simhost/member.go", `m.observed.cost > 0 || len(m.later) > 0`, `false`),
		breaks: mutants.NoFalseAlarm,
		schedule: `seed 12, 5 members, snapshots after 1383 bytes, idle groups rest, with lasting faults
0 large 2 40 1000000
1 far 3 8 1000000
2 try-add 0 60 1000000
4 try-roll 0 42 1000000
5 try-peak 5 14 1000000`,
	},
	{
		name: "a cluster bootstraps after the faults, beside a new member that has lost its disk",
		undo: slices.Concat(
			replace("internal/replica/sim/machine/losses.go", `	r.settleStranded()`, ``),
			replace("internal/replica/sim/machine/stranded.go", `bool { return g.member(id).lost != nil })`, `bool { return true })`),
		),
		breaks: mutants.TrueStatus,
		schedule: `seed 8, 2 members, snapshots after 2301 bytes, from an earlier version, slow reads
0 upgrade 1 5 14
15 joiners 1 4 3
23 wipe 4 6 8
33 kill 1 0 1000000
42 read 1 1 77`,
	},
	{
		name:   "a call that adds a member of another cluster takes effect after one that has asked for a non-voter",
		undo:   replace("internal/replica/sim/machine/events.go", `c.role = &role{member: e.other}`, ``),
		breaks: mutants.Roles,
		schedule: `seed 208, 3 members, snapshots after 1497 bytes, 3 groups, beside another cluster
30 restore 3 10008 1000000 group 2
97 restore 2 10048 1000000 group 2
182 replace 3 5 3 group 2
289 restore 3 10152 34 group 1
289 restore 2 10168 1000000 group 2
468 observer 3 6 1 group 2
504 restore 5 10232 1000000 group 2
1157 foreign 6 4 9 group 2
2557 observer 1 4 0 group 2`,
	},
	{
		name:   "a host with few writes is the last to measure that all disks are quick again",
		undo:   replace("internal/replica/sim/machine/trials_status.go", `r.excuseOldAverages(&s)`, ``),
		breaks: mutants.NoFalseAlarm,
		schedule: `seed 138, 5 members, snapshots after 3851 bytes, 3 groups, with lasting faults
0 no-snapshots 3 87 1000000 group 1
1 slow-disks 0 31 1000000 group 1
2 try-add 3 10 1000000 group 1
4 try-roll 4 28 1000000 group 2`,
	},
	{
		name:   "hosts with few writes are late to measure that all disks are slow",
		undo:   replace("internal/replica/sim/machine/trials_status.go", `r.excuseLateAverages(g, &s)`, ``),
		breaks: mutants.NoFalseAlarm,
		schedule: `seed 20270104367167, 3 members, snapshots after 5158 bytes, idle groups rest, with lasting faults
0 stuck-disk 2 20 1000000
1 try-restore 2 85 1000000
2 mend 0 11 1000000
3 slow-disks 3 22 1000000`,
	},
	{
		name:   "two lost packets in a row keep a member from answering for two seconds",
		undo:   replace("internal/replica/sim/machine/lasting.go", `return r.now < f.silentUntil`, `return false`),
		breaks: mutants.NoFalseAlarm,
		schedule: `seed 20270104361352, 3 members, snapshots after 4184 bytes, idle groups rest, with lasting faults
0 down 0 68 1000000
2 mend 0 79 1000000
3 far 2 12 1000000`,
	},
}
