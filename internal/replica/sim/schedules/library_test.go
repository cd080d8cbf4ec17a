package schedules

import (
	"slices"

	"github.com/raft/raft/internal/testing/mutants"
)

// ofLibrary has the runs that show a bug of the library. Each name says what must hold.
var ofLibrary = []saved{
	{
		name:   "a dear command in a Commit of its own does not let in a whole import",
		undo:   replace("internal/replica/admission/holding.go", `max(b.LowPause, b.SteadyPause)`, `b.Pause`),
		breaks: mutants.Progress,
		onDisk: true,
		schedule: `seed 12152826, 1 members, snapshots after 32381 bytes, idle groups rest
0 work 1 134 1
0 commits 0 1 0
0 import 1 91 0
0 users 0 1 82
29592 import 1 74 0`,
	},
	{
		name:   "a leader steps down if it lacks a majority because a follower hears only the others",
		undo:   replace("internal/replica/health/observe.go", `return !m.Heard && m.Host.Misses(v.Self) && slices`, `return false && slices`),
		breaks: mutants.TrueStatus,
		schedule: `seed 12134512, 5 members, snapshots after 5239 bytes, with lasting faults
0 apart 5 64 1000000
2 try-stop 0 98 1000000
3 mend 5 64 1000000
4 large 5 19 1000000
5 hidden 3 13 1000000
6 try-remove 0 75 1000000`,
	},
	{
		name:   "a sole member trusts its snapshot after a restart, if its restore and then the mark of the repair have lacked room",
		undo:   replace("internal/replica/runner/repair.go", `else if before.Mark == "" {`, `else if false {`),
		breaks: mutants.Recovery,
		onDisk: true,
		schedule: `seed 12132846, 3 members, snapshots after 33 bytes, 4 groups, slow reads, corrupt members take 94 bytes
0 flaky 3 1 258
114 do 2 4 1000000 group 2
121 do 2 6 1000000 group 2
132 stall 2 2 209
301 flaky 2 4 1000000
313 renew 1 8 10 group 3
324 stop 1 2 28 group 1
335 renew 1 9 8 group 2
427 renew 3 11 6 group 3
437 do 2 89 1000000 group 2
439 stop 3 3 492 group 3
451 read 2 3 10 group 2
464 renew 1 12 82 group 2
471 renew 1 13 304 group 1
509 do 3 113 1000000 group 1
527 renew 3 14 25 group 1
549 fail 2 3 668 group 1
561 do 2 131 1000000 group 1
595 stop 2 2 5 group 1
622 joiners 2 4 2 group 3
627 do 2 158 1000000 group 1
646 power 2 21 38
670 do 2 167 1000000 group 1
716 renew 1 16 4 group 2
980 renew 1 20 2 group 2
1036 do 2 268 1000000 group 1`,
	},
	{
		name:   "a member starts on a full disk that has lost the room for its marks of Commit",
		undo:   replace("internal/replica/datadir/marks_commit.go", `if oserr.NoRoom(err) {`, `if false {`),
		breaks: mutants.Recovery,
		onDisk: true,
		schedule: `seed 12129656, 3 members, snapshots after 946 bytes, beside another cluster
0 flaky 1 16 225
0 flaky 3 4 1000000
106 wait 1 1 12
106 do 3 1 1000000
146 kill 3 0 4
331 full 1 3 206
356 power 1 10 465
366 do 1 35 1000000
374 wait 1 1 174
387 do 2 38 1000000
483 verify 1 3 189`,
	},
	{
		name:   "a command that is much dearer than most does not pass for a slow disk after a restart",
		undo:   replace("internal/replica/admission/commits.go", `c.quickest-c.work.single()`, `c.quickest-c.work.low()`),
		breaks: mutants.Progress,
		onDisk: true,
		schedule: `seed 6, 1 members, snapshots after 10573 bytes, idle groups rest
0 work 1 140 1
13812 import 1 96 0
31573 import 1 165 0
31573 users 1 1 120
31573 timeout 0 0 0
34804 kill 1 1 24
59570 import 1 73 0`,
	},
	{
		name:   "a context of Leading is not valid again after a repair whose snapshot includes a restore",
		undo:   replace("internal/replica/engine/repairing.go", `g.repairing.corruptions++`, ``),
		breaks: mutants.BoundProposals,
		schedule: `seed 12118139, 2 members, snapshots after 27 bytes, slow reads, corrupt members take 71 bytes
304 leading 1 2 38
377 demote 1 1 79
406 restore 1 10176 1000000
454 rot 2 0 11
1164 decide 1 10600 1000000`,
	},
	{
		name:   "voters learn from a non-voter that a lost voter was removed, after the leader is lost, too",
		undo:   replace("internal/replica/engine/leader.go", `waited > 0 &&`, `false &&`),
		breaks: mutants.Convergence,
		onDisk: true,
		schedule: `seed 12103800, 3 members, snapshots after 564 bytes, idle groups rest, with Peers, no vote for server 5, slow reads, bootstraps on request
0 flaky 2 1 155
175 wipe 1 3 70
262 do 3 4 1000000
301 nowhere 2 3 140
306 do 2 8 1000000
439 kill 3 2 27
516 add 3 1 281
590 kill 3 1 171
881 add 2 2 53
901 wipe 4 2 7
975 wipe 4 2 92
1048 flaky 4 1 94
1066 do 3 37 1000000
1127 wipe 5 2 8
1131 wipe 5 2 14
1192 wipe 1 3 268
1622 do 3 46 1000000
1638 do 4 47 1000000
1813 do 3 48 1000000
1835 do 2 49 1000000
1858 wipe 5 2 8
1861 slow 3 2 168
1977 shift 5 1 1
1977 wipe 1 1 281
2185 wipe 2 4 237`,
	},
	{
		name:   "a member keeps the last good snapshot if the end of its repair fails, and it restarts",
		undo:   replace("internal/replica/runner/repair.go", `if err := errors.Join(r.forgetUnsynced(),`, `if err := errors.Join(r.files.ForgetGood(), r.forgetUnsynced(),`),
		breaks: mutants.Recovery,
		onDisk: true,
		schedule: `seed 78, 3 members, snapshots after 154 bytes, beside another cluster, with snapshots at the end, corrupt members take 55 bytes
0 flaky 2 4 1000000
98 kill 2 1 62
166 do 1 8 1000000
173 do 2 9 1000000
190 do 3 11 1000000
201 kill 3 2 43
268 do 2 16 1000000
288 do 2 17 1000000
297 rot 1 0 31
318 rot 2 0 36
378 fill 2 3 25852
395 do 3 26 1000000
448 do 3 29 1000000
541 power 3 1 14
556 fill 2 4 8664
587 fail 2 3 207
614 kill 1 2 120
634 power 2 12 35
760 fill 3 2 24395
794 rot 3 0 15
1076 rot 1 0 24`,
	},
	{
		name:   "a member soon counts as healthy again if it once could not mark the Sync of a whole snapshot",
		undo:   replace("internal/replica/engine/snapshots_failure.go", `errors.Is(err, ErrSyncNotBegun)`, `errors.Is(err, ErrSyncNotBegun) && false`),
		breaks: mutants.Convergence,
		onDisk: true,
		schedule: `seed 15, 5 members, snapshots after 733 bytes, idle groups rest, with Peers
160 wipe 1 1 282
204 do 2 2 1000000
269 stranger 2 1 4
272 do 2 4 1000000
274 do 5 5 1000000
318 do 4 6 1000000
364 wipe 3 1 4
368 abroad 3 0 269
402 do 2 10 1000000
464 flaky 2 4 1000000
499 do 4 13 1000000
528 do 4 15 1000000
548 wipe 4 3 112
655 wipe 4 1 9
690 cut 2 1 68
717 add 5 2 207
725 do 1 23 1000000
784 wipe 6 5 44
968 do 4 27 1000000
1009 do 2 28 1000000
1023 do 2 29 1000000
1056 do 4 30 1000000`,
	},
	{
		name:   "a distant leader whose last entry has missed a follower hands over to the other one, despite its probation",
		undo:   replace("internal/replica/health/leader.go", `p.onlyMissed &&`, `false &&`),
		breaks: mutants.Progress,
		schedule: `seed 703, 3 members, snapshots after 4012 bytes, with lasting faults
0 hidden 5 46 1000000
2 try-remove 4 67 1000000
3 mend 0 38 1000000
4 far 0 13 1000000
5 large-out 0 52 1000000`,
	},
	{
		name:   "a distant leader whose large packets get lost steps down, although its followers are often unheard for a moment",
		undo:   replace("internal/replica/health/observe.go", `v.margin(mayAwait) < 0`, `v.margin(mayAwait) < 0 || v.margin(awaits) < 0`),
		breaks: mutants.Progress,
		schedule: `seed 12100387, 3 members, snapshots after 4012 bytes, with lasting faults
0 hidden 5 46 1000000
2 try-remove 4 67 1000000
3 mend 0 38 1000000
4 far 0 13 1000000
5 large-out 0 52 1000000`,
	},
	{
		name:   "a founder that is storing a directory id does not found with the successor of that directory",
		undo:   replace("internal/replica/belonging/enrolment.go", `a.agreed != nil &&`, `false &&`),
		breaks: mutants.Recovery,
		schedule: `seed 12091604, 4 members, snapshots after 1915 bytes, 3 groups, beside another cluster, slow reads, supervised
0 cut 4 9 4 group 3 aimed bootstrap 0 7 leader all
0 wipe 3 0 14 group 3 aimed next 0 0 leader none
109 stranger 3 6 7 group 2`,
	},
	{
		name: "two members that fail to write snapshots for different reasons each get advice that helps",
		undo: replace("internal/replica/health/signs.go", `return cmp.Or(sharedRemedies[remedy], remedy)`,
			`return strings.TrimPrefix(cmp.Or(sharedRemedies[remedy], remedy), noSnapshot+"; ")`),
		breaks: mutants.Advice,
		schedule: `seed 12067922, 3 members, snapshots after 3340 bytes, 2 groups, idle groups rest, with lasting faults
0 stuck-snapshot 3 64 1000000 group 1
1 no-snapshots 0 35 1000000 group 1`,
	},
	{
		name:   "an import does not wait for a member that has long finished its batch",
		undo:   replace("internal/replica/admission/hurry.go", `lagging.reached(b.Machine)`, `lagging.limit(b.Index, b.Now)`),
		breaks: mutants.Progress,
		schedule: `seed 12065576, 3 members, snapshots after 14065 bytes
0 work 0 22 0
28191 import 1 140 0
28191 users 0 1 82
28191 timeout 0 0 25
36001 load-ends 0 0 0`,
	},
	{
		name: "a few users do not wait for the turn of an import that has had more than its share",
		undo: slices.Concat(
			replace("internal/replica/admission/round.go", `max(-b.own-b.proposed, afterPatientTurn(r.overtaken))`, `0`),
			replace("internal/replica/admission/commits.go", `c.quickest-c.work.single()`, `c.quickest-c.work.low()`),
		),
		breaks: mutants.Progress,
		schedule: `seed 12085851, 1 members, snapshots after 71300 bytes
0 work 1 106 0
0 commits 0 20 0
0 import 1 123 0
0 users 0 1 57
0 timeout 0 0 1736
995 commits 0 761 0
2698 power 1 1 363
18001 load-ends 0 0 0`,
	},
	{
		name:   "a few cheap commands do not hide what the last batch of an import has cost",
		undo:   replace("internal/replica/admission/meter.go", `if change < 0 {`, `if false {`),
		breaks: mutants.Progress,
		schedule: `seed 12060676, 1 members, snapshots after 93014 bytes
0 work 1 146 2
21199 users 0 7 25
26382 commits 0 826 0
46059 import 1 187 0
46059 users 0 1 99
46059 timeout 0 0 2384
54001 load-ends 0 0 0`,
	},
	{
		name:   "one dear command does not pass for a slow disk after a restart",
		undo:   replace("internal/replica/admission/commits.go", `!c.sawEmpty && `, `false && `),
		breaks: mutants.Progress,
		schedule: `seed 38, 1 members, snapshots after 29768 bytes
0 work 1 102 1
0 commits 0 20 0
0 import 1 110 0
0 users 1 1 96
0 timeout 0 0 993
18569 import 1 55 0
18569 users 0 1 65
18569 timeout 0 0 297
40116 import 1 130 0
40116 users 0 1 63
40116 timeout 0 0 0
47593 power 1 1 187
60000 load-ends 0 0 0`,
	},
	{
		name:   "a new leader whose first entry reaches only one follower hands over",
		undo:   replace("internal/replica/health/leader.go", `m.Match > 0 || !s.of(m.ID).atFault`, `m.Match > 0`),
		breaks: mutants.Progress,
		schedule: `seed 524, 3 members, snapshots after 589 bytes, with lasting faults, in rounds
0 clients 0 0 0
0 full-disk 2 10 1000000 aimed comparison 0 26 leader none
0 verify 3 1 1000000
0 mend 0 0 0
1 clients 3 0 0
1 full-disk 5 26 1000000 aimed restore 0 11 subject none
1 large-in 1 0 166 aimed next 0 9 leader none
1 restore 3 10008 1000000
1 mend 0 0 0
2 clients 1 0 0
2 large 0 87 1000000`,
	},
	{
		name:   "a founder that has moved, and begins again with its first Config, stops",
		undo:   replace("internal/replica/wire/greeting.go", `if !foundedHere {`, `if true {`),
		breaks: mutants.Recovery,
		schedule: `seed 12044135, 1 members, snapshots after 1699 bytes
134 do 1 1 1000000
145 do 1 2 1000000
201 do 1 4 1000000
223 add 1 2 1
260 do 1 7 203
335 do 2 9 1000000
389 leading 2 1 135
389 move 2 1 6
411 cut 1 2 409
467 do 2 15 1000000
477 do 2 16 1000000
488 decide 2 10160 37
488 do 1 17 1000000
556 do 2 19 1000000
562 move 2 1 20
623 do 2 23 1000000
632 do 2 24 1000000
692 move 2 1 423
709 do 2 28 1000000
771 do 2 30 1000000
790 move 2 1 6
807 do 2 33 1000000
814 do 1 34 1000000
1091 alias 1 0 0
1621 image 1 0 6
1681 revert 1 1 16`,
	},
	{
		name:   "a member whose large packets are still lost leaves the others a second election",
		undo:   replace("internal/replica/health/observe.go", `!v.reachesMajority(v.Self) && s.othersCanElect(v)`, `false`),
		breaks: mutants.Progress,
		schedule: `seed 12042488, 5 members, snapshots after 1162 bytes, with lasting faults, in rounds
0 clients 3 0 0
0 stuck-snapshot 4 1 296 aimed handover 0 3 bystander none
0 mend 0 0 0
1 clients 0 0 0
1 large 1 53 1000000 aimed handover 0 7 leader none
1 large 5 98 290 aimed next 0 9 bystander none
1 large 0 3 452`,
	},
	{
		name:   "a resting group repeats the failed save of a directory id",
		undo:   replace("internal/replica/engine/remotes.go", `e.remotes.unsaved.Add(id)`, `continue`),
		breaks: mutants.TrueStatus,
		schedule: `seed 12023981, 5 members, snapshots after 2922 bytes, 3 groups, idle groups rest, with snapshots at the end
108 renew 1 4 71 group 2
108 flaky 4 4 1000000
109 stale 1 2 434 group 1
131 joiners 1 5 3 group 2
131 do 2 9 1000000 group 3
138 leading 2 3 73 group 1
138 replace 2 3 5 group 1
141 image 3 0 2
141 do 1 11 1000000 group 2
141 flaky 3 4 1000000
471 fill 2 2 43733
484 do 1 15 1000000 group 1
502 do 1 20 1000000 group 2
503 fill 5 7 49251
505 replace 4 6 2 group 3
516 read 4 4 3 group 2
926 read 3 6 2 group 3
928 fill 1 6 16471
933 decide 1 10264 1000000 group 1
933 fill 1 1 50676
940 leading 1 1 298 group 2
964 read 6 5 1 group 3
967 decide 1 10392 1000000 group 2
967 slow 1 7 168
970 lead 1 2 80 group 2
972 lead 1 1 88 group 1
979 leading 4 3 27 group 2
983 do 4 46 1000000 group 1
988 decide 3 10472 1000000 group 1
1454 fill 3 3 31865
1457 replace 3 5 4 group 2
1462 replace 4 7 4 group 1
1464 slow 5 5 77
1464 flaky 4 16 1000000
1899 lead 4 1 206 group 2`,
	},
	{
		name:   "Spare of a survey counts no voter whose answer is lost",
		undo:   replace("internal/replica/health/majority.go", `m.Answer != nil && !m.Answer.DropsLarge`, `m.Answer == nil || !m.Answer.DropsLarge`),
		breaks: mutants.TrueStatus,
		onDisk: true,
		schedule: `seed 15200492, 5 members, snapshots after 985 bytes, with lasting faults
0 large-out 1 33 1000000
2 try-spare 3 93 1000000`,
	},
	{
		name:   "a restore fails on a member that no one may send a snapshot",
		undo:   replace("internal/replica/engine/group.go", `g.failStrandedCalls()`, ``),
		breaks: mutants.Recovery,
		schedule: `seed 6, 5 members, snapshots after 422 bytes, beside another cluster, slow reads, with snapshots at the end
148 do 2 2 1000000
218 do 4 6 1000000
254 do 1 9 1000000
294 do 1 12 1000000
430 kill 4 3 495
531 do 5 25 1000000
602 do 1 27 1000000
604 do 3 28 1000000
604 diverge 5 2 0
656 verify 3 0 0
665 kill 1 6 1740
669 do 5 322 500
671 do 5 665 500
683 do 5 464 500
687 do 5 168 500
695 do 5 163 500
701 do 5 387 500
705 do 5 460 500
708 do 5 33 1000000
752 do 2 35 1000000
879 do 3 40 1000000
928 kill 2 6 54
965 do 4 47 1000000
995 kill 4 6 71
995 diverge 3 1 0
1003 do 3 988 500
1008 do 3 309 500
1011 do 3 443 500
1016 do 3 613 500
1027 do 3 980 500
1034 do 3 306 500
1034 do 3 48 500
1039 do 3 473 500
1318 read 4 1 10`,
	},
	{
		name:   "a member that waits to restore its own snapshot discards no restore of a backup",
		undo:   replace("internal/replica/engine/repairing.go", ` || m.work.cannotReplay(e)`, ``),
		breaks: mutants.Recovery,
		onDisk: true,
		schedule: `seed 16100294, 1 members, snapshots after 314 bytes, beside another cluster, supervised, with snapshots at the end, corrupt members take 20 bytes
112 submit 1 10008 37
112 fail 1 15 15
144 restore 1 10072 1000000
206 fail 1 3 560
225 kill 1 1 10`,
	},
	{
		name:   "a mark from an earlier round keeps no dispute open",
		undo:   replace("internal/replica/comparison/disputes.go", `!c.markedInLatestRound(id)`, `c.findings[id].Mark != Diverged`),
		breaks: mutants.Recovery,
		schedule: `seed 16010773, 3 members, snapshots after 2184 bytes, 2 groups, idle groups rest, beside another cluster, slow reads, with snapshots at the end
301 kill 2 1 180
1645 kill 3 0 8
1645 kill 2 4 266
2372 snapshot 2 5 287 group 2
2447 snapshot 2 2 171 group 1
2447 diverge 2 1 0 group 1
2490 verify 3 0 0 group 1
2911 kill 3 4 3
2943 do 2 91 1000000 group 2
3682 kill 2 3 63
3897 snapshot 2 4 112 group 1
3897 kill 1 6 1735
4642 snapshot 2 5 256 group 1
4672 read 3 4 77 group 2`,
	},
	{
		name:   "all refuse if the voter that could end a dispute needs a snapshot",
		undo:   replace("internal/replica/comparison/disputes.go", `if len(remaining) == len(credible) {`, `if len(remaining) <= len(credible) {`),
		breaks: mutants.Recovery,
		schedule: `seed 12006819, 5 members, snapshots after 1125 bytes, from an earlier version, slow reads
0 flaky 2 16 130
0 flaky 4 16 42
39 power 5 6 30
43 do 1 4 1000000
43 flaky 5 16 1000000
54 fill 3 5 43631
71 fill 2 1 3702
81 read 4 5 62
81 read 4 5 446
91 fill 5 1 26247
128 restore 5 10088 1000000
128 stale 1 2 10
128 diverge 4 1 0
139 submit 3 10104 56
140 break 3 3 1
151 submit 3 10112 20
151 fill 2 1 23953
152 hang 2 1 110
152 hang 2 4 2
161 do 1 15 1000000
161 diverge 1 1 0
173 do 5 16 1000000
202 verify 2 0 0
203 stale 4 489 500
229 do 1 710 500
232 read 1 698 500
236 restore 4 10216 57
236 do 3 22 1000000
245 submit 5 10232 1000000
247 lead 5 5 1
382 do 4 38 1000000
382 flaky 4 16 1000000
421 do 5 42 1000000
422 power 1 2 250
494 read 2 3 51
494 flaky 3 1 19`,
	},
	{
		name:   "Spare counts no voter whose links fail again and again",
		undo:   replace("internal/replica/health/host.go", `return now < h.flapsUntil`, `return false`),
		breaks: mutants.TrueStatus,
		onDisk: true,
		schedule: `seed 12015132, 5 members, snapshots after 1212 bytes, 2 groups, with lasting faults
3 flap 4 92 1000000 group 2
4 slow-disks 0 44 1000000 group 2
5 try-spare 3 25 1000000 group 2`,
	},
	{
		name:   "a second snapshot arrives before the first one is installed",
		undo:   replace("internal/replica/engine/snapshots_transfer.go", `s.received != nil && s.received.Index <= info.Index`, `true`),
		breaks: mutants.Recovery,
		onDisk: true,
		schedule: `seed 12016562, 3 members, snapshots after 656 bytes, with snapshots at the end, corrupt members take 46 bytes, verified every 39 ticks
0 flaky 1 1 42
116 add 2 4 2
146 do 2 2 1000000
203 do 3 4 1000000
233 fail 1 1 966
233 rot 1 0 28
442 lead 2 4 1
444 submit 2 10192 1000000
622 power 1 16 13
649 submit 3 10320 1000000
650 lead 3 2 1
684 submit 2 10368 1000000
684 submit 2 10376 1000000
709 spoil 2 0 13
1145 rot 3 0 41`,
	},
	{
		name:   "a member does not rest while committed entries wait for the budget",
		undo:   replace("internal/replica/engine/group_process.go", `g.share.waits && g.rest.resting`, `false`),
		breaks: mutants.Recovery,
		schedule: `seed 12005087, 5 members, snapshots after 1477 bytes, 4 groups, idle groups rest, beside another cluster, supervised, with snapshots at the end, verified every 247 ticks
3090 do 1 34 7 group 4
3111 do 5 35 1000000 group 2
3131 break 3 5 43
3193 do 3 37 1000000 group 3
3209 break 2 4 374
3220 alias 2 0 0
3220 kill 2 0 8
3220 do 2 39 1000000 group 1
3243 do 3 40 1000000 group 2
3247 do 1 41 1000000 group 4
3270 cut 3 1 4 group 4 aimed promotion 5 13 subject leader
3270 kill 5 11 40 group 4 aimed next 0 4 leader none
3270 add 2 5 0 group 4
3270 lag 3 3 498
3433 fill 2 3 36594
3433 name-down 2 0 306
3452 break 2 1 9
3452 fill 4 1 31000
3458 do 3 55 1000000 group 4
4366 foreign 2 6 4 group 1
4386 foreign 4 6 97 group 4
4402 foreign 2 6 9 group 1
4404 do 5 79 1000000 group 1
4409 lag 1 2 13`,
	},
	{
		name:   "an idle member repeats a failed snapshot without the state",
		undo:   replace("internal/replica/engine/snapshots_failure.go", `f.stateless = onlyStateless && err != nil`, ``),
		breaks: mutants.Convergence,
		onDisk: true,
		schedule: `seed 4, 3 members, snapshots after 522 bytes, idle groups rest, with Peers, slow reads
741 cut 2 1 231
805 do 2 29 1000000
877 do 2 31 1000000
928 read 3 4 139
1039 stall 3 4 78
1042 add 3 1 5
1042 flaky 1 4 1000000
1052 do 3 37 1000000
1136 wipe 2 5 1
1218 kill 2 3 177
1257 do 3 44 1000000
1362 wipe 4 1 9
1417 do 5 49 1000000`,
	},
	{
		name:   "an older copy of the only voter does not lead if its auditor has moved",
		undo:   replace("internal/replica/engine/extents.go", `case g.doubter() == 0 || !g.hasOneVoter():`, `case true:`),
		breaks: mutants.OneHistory,
		onDisk: true,
		schedule: `seed 11229882, 2 members, snapshots after 2481 bytes, idle groups rest, slow reads
210 move 1 1 41
221 demote 2 1 44
433 image 2 0 6
467 revert 2 1 4`,
	},
	{
		name:   "an older copy holds back if its auditor has moved",
		undo:   replace("internal/replica/engine/extents.go", `e.extents.doubts[host] = address`, ``),
		breaks: mutants.Recovery,
		schedule: `seed 9100345, 2 members, snapshots after 606 bytes, idle groups rest
104 image 2 0 6
171 move 2 1 4
186 revert 2 1 13`,
	},
	{
		name:   "a restarted member catches up while an import keeps all state machines busy",
		undo:   replace("internal/replica/admission/holding.go", `, r.pausesForLag(c):`, `:`),
		breaks: mutants.Progress,
		schedule: `seed 9002976, 3 members, snapshots after 100283 bytes, idle groups rest
0 work 1 104 2
0 commits 0 1 0
0 import 2 152 0
0 users 3 1 99
0 timeout 0 0 548
3393 kill 2 2 360
4721 kill 3 3 484
24000 load-ends 0 0 0`,
	},
	{
		name:   "a leader hands over if it gets no commands from one follower, and its link to the other one fails",
		undo:   replace("internal/replica/health/leader.go", ` || v.runsApart(m)`, ``),
		breaks: mutants.Progress,
		schedule: `seed 5762, 3 members, snapshots after 5488 bytes, with lasting faults, in rounds
2 hidden 6 30 1000000 aimed comparison 0 24 leader none
2 large-in 0 49 1000000 aimed next 0 7 leader none
2 verify 1 1 1000000`,
	},
	{
		name:   "the power fails while a member saves its first snapshot after a failed Sync",
		undo:   replace("internal/replica/runner/syncs.go", `if !u.hasWhole.Load() {`, `if false {`),
		breaks: mutants.Recovery,
		onDisk: true,
		schedule: `seed 1888, 1 members, snapshots after 548 bytes, idle groups rest, corrupt members take 77 bytes
275 kill 1 0 13
596 kill 1 0 37
1232 fail 1 2 507
1414 snapshot 1 0 0
1561 power 1 3 38
1626 snapshot 1 0 0`,
	},
	{
		name:   "a leader steps down if its entries miss one follower, and its link to the other one fails",
		undo:   replace("internal/replica/health/observe.go", ` || v.runsApart(m)`, ``),
		breaks: mutants.Progress,
		schedule: `seed 5537, 3 members, snapshots after 617 bytes, with lasting faults, in rounds
0 clients 0 0 0
0 large-out 0 88 1000000
0 apart 0 58 1000000`,
	},
	{
		name:   "the disk of a restoring member hangs, and the others go on",
		undo:   replace("internal/replica/engine/restores_sending.go", `signs.Has(health.NotStoring) && signs.Has(health.Writing)`, `signs.Has(0)`),
		breaks: mutants.Progress,
		onDisk: true,
		schedule: `seed 5106, 3 members, snapshots after 2178 bytes, with lasting faults, in rounds
0 clients 0 0 0
0 stuck-disk 2 34 1000000 aimed restore 1 0 subject none
0 restore 1 10000 1000000`,
	},
	{
		name:   "a distant member can demote a preferred leader",
		undo:   replace("internal/replica/engine/leader_changes.go", `g.leader.resignedAt+memory`, `g.leader.resignedAt+2*ElectionTicks`),
		breaks: mutants.Progress,
		schedule: `seed 232, 3 members, snapshots after 2000 bytes, with lasting faults
0 far 3 13 1000000
1 try-remove 0 1 1000000`,
	},
	{
		name: "a replaced member waits until a voter knows of the commit",
		undo: slices.Concat(
			replace("internal/replica/belonging/removal.go",
				`s.hasLeft(f.From) && slices.Contains(m.Conf.GetVoters(), s.self())`, `s.hasLeft(f.From) && m != nil`),
			replace("internal/replica/engine/leader.go", `waited > 0 &&`, `false &&`), // a non-voter would tell the voter
		),
		breaks: mutants.Recovery,
		schedule: `seed 342, 1 members, snapshots after 1839 bytes
173 kill 1 1 5
329 replace 1 2 1
361 replace 1 3 1
390 kill 2 2 140
480 remove 1 3 202`,
	},
	{
		name:   "later voters notice the lost disk of a new member",
		undo:   trustsNewcomers,
		breaks: mutants.OneHistory,
		schedule: `seed 2, 1 members, snapshots after 2864 bytes
153 restore 1 10016 13
603 replace 1 2 1
605 add 1 3 1
656 wipe 3 1 147
700 cut 1 3 1`,
	},
	{
		name:   "a member that loses its disk during its promotion is refused",
		undo:   trustsNewcomers,
		breaks: mutants.OneHistory,
		schedule: `seed 389, 1 members, snapshots after 2000 bytes
603 replace 1 2 1
605 add 1 3 1
633 wipe 3 1 3`,
	},
	{
		name:   "a new member loses its disk before it has an entry, while the only voter is replaced",
		undo:   trustsNewcomers,
		breaks: mutants.OneHistory,
		schedule: `seed 278, 1 members, snapshots after 632 bytes, slow reads
135 replace 1 2 1
144 cut 1 2 3
168 cut 1 2 2
192 do 2 12 1000000 # {Number:1044140828}
194 add 1 4 3
314 add 1 5 5
447 wipe 5 5 1`,
	},
	{
		name: "an older copy is noticed after a Move to a wrong address",
		undo: replace("internal/replica/engine/extents.go", `answers := f.Known &&`,
			`answers := len(e.order) > 0 && e.order[0].members.Addresses[f.From] == f.Remote.Address && f.Known &&`),
		breaks: mutants.OneHistory,
		schedule: `seed 17985277890409, 3 members, snapshots after 2569 bytes, idle groups rest
148 move 1 3 8
152 joiners 2 4 3
290 move 1 2 446
296 stall 3 1 353
306 power 2 6 1
843 power 1 6 420
850 do 1 24 1000000
863 move 3 1 1
865 stall 1 6 7
873 move 2 3 315
1319 move 2 3 477
2196 image 3 0 4
2208 revert 3 1 5`,
	},
	{
		name:   "the warning about a listed address ends when that answers again",
		undo:   replace("internal/replica/transport/contact.go", `(first || c.unlisted == address)`, `first`),
		breaks: mutants.NoFalseAlarm,
		schedule: `seed 268, 3 members, snapshots after 3130 bytes, idle groups rest, beside another cluster
3414 alias 3 0 0
3414 kill 3 0 5
4038 name-down 3 0 1644
4675 read 2 3 30`,
	},
	{
		name:   "a stranger does not displace the address of a founder",
		undo:   replace("internal/replica/transport/addresses.go", `others[:min(len(others), maxAddresses-1)]`, `others[:0]`),
		breaks: mutants.Recovery,
		schedule: `seed 319345, 2 members, snapshots after 3119 bytes
40 stranger 2 1 398`,
	},
	{
		name:   "a new member is found after a move, although no log names it",
		undo:   replace("internal/replica/belonging/peers.go", `isNew && named != address`, `isNew && named != "" && named != address`),
		breaks: mutants.Convergence,
		schedule: `seed 84, 3 members, snapshots after 1173 bytes, with Peers
562 add 1 0 7
973 add 1 0 160
1913 wipe 3 4 63
1930 wipe 2 2 34
2071 shift 4 3 274`,
	},
	{
		name:   "a new member does not follow the cluster of a foreign learner",
		undo:   replace("internal/replica/belonging/joining.go", `if runsUnlisted && `, `if false && runsUnlisted && `),
		breaks: mutants.Recovery,
		schedule: `seed 216, 1 members, snapshots after 201 bytes, beside another cluster
173 foreign 1 2 74
769 replace 1 3 1
1321 power 3 9 490
1425 replace 3 4 3
1613 slow 1 4 2`,
	},
	{
		name:   "a new host ignores the address of a foreign learner",
		undo:   replace("internal/replica/belonging/enrolment.go", `if v.members[a.self] == "" && len(newest.Voters) > 0 {`, `if false {`),
		breaks: mutants.Recovery,
		schedule: `seed 9002313, 5 members, snapshots after 692 bytes, 3 groups, beside another cluster
183 foreign 3 6 479 group 2
863 joiners 1 4 2 group 2
916 joiners 1 5 3 group 1
1065 wipe 6 7 19
1179 joiners 3 5 3 group 3
1356 renew 3 4 90 group 3`,
	},
	{
		name: "an older copy waits for an auditor whose directory id it lacks",
		undo: replace("internal/replica/engine/extents.go",
			`return foundAtAddress && !e.remotes.storing.Has(id)`, `return foundAtAddress || there != nil && !there.IsNot(e.dirOf(id))`),
		breaks: mutants.OneHistory,
		schedule: `seed 3003131, 1 members, snapshots after 1978 bytes
111 observer 1 2 0
119 image 1 0 2
187 revert 1 1 12`,
	},
	{
		name:   "a snapshot waits until the log has reached the state on disk",
		undo:   replace("internal/replica/engine/snapshots.go", `if g.applying.index < s.stateAt {`, `if false {`),
		breaks: mutants.SingleCopy,
		onDisk: true,
		schedule: `seed 7, 2 members, snapshots after 200 bytes
100 do 1 1 1000000
110 submit 1 10824 1000000
150 submit 1 10832 1000000
200 snapshot 1 1 1000000
300 add 1 3 1
316 submit 1 10848 1000000
342 kill 1 1 2`,
	},
	{
		name: "two leaders whose entries are lost do not take turns",
		undo: replace("internal/replica/health/observe.go",
			`at != 0 && now < min(at+isolatedTicks, leaderSince+headStart)`, `false && headStart > 0`),
		breaks: mutants.Progress,
		schedule: `seed 5, 5 members, snapshots after 2000 bytes, with lasting faults
0 large-out 2 34 1000000
1 large 0 78 1000000`,
	},
	{
		name:   "a leader stays if a follower without clients could send no entries",
		undo:   replace("internal/replica/engine/survey.go", `s.paddings.wanted = g.untestedVoters()`, ``),
		breaks: mutants.TrueStatus,
		schedule: `seed 2, 3 members, snapshots after 1479 bytes, with lasting faults
0 large-out 2 89 1000000
1 try-stop 1 84 1000000`,
	},
	{
		name:   "a follower whose commands get lost is no spare voter",
		undo:   replace("internal/replica/health/majority.go", `Has(unfit|Unanswered)`, `Has(unfit)`),
		breaks: mutants.TrueStatus,
		schedule: `seed 3, 3 members, snapshots after 3744 bytes, with lasting faults
0 large-out 2 87 1000000
1 try-spare 1 84 1000000`,
	},
	{
		name:   "a handover waits for a slow disk",
		undo:   replace("internal/replica/engine/leader.go", `g.engine.hostOf(to).TakeoverTicks(g.engine.cfg.Tick) + `, ``),
		breaks: mutants.Progress,
		schedule: `seed 5, 3 members, snapshots after 2000 bytes, with lasting faults
0 slow-disks 3 69 1000000
1 stuck-machine 0 94 1000000`,
	},
	{
		name:   "a leader that gets no commands hands over even to a doubtful follower",
		undo:   replace("internal/replica/health/leader.go", `return min(own, rankImpaired)`, `return min(own, rankDoubtful)`),
		breaks: mutants.Progress,
		schedule: `seed 9003152, 5 members, snapshots after 2692 bytes, idle groups rest, with lasting faults
0 flap 0 86 1000000
1 slow-disks 4 54 1000000
3 mend 5 88 1000000
4 apart 1 29 1000000
5 large-in 0 78 1000000`,
	},
	{
		name: "a leader keeps its vote if the others cannot reach each other",
		undo: replace("internal/replica/health/majority.go",
			`return v.hasLinkedMajority(voters, chosen)`, `return v.marginOf(voters, chosen) >= 0`),
		breaks: mutants.TrueStatus,
		schedule: `seed 8, 3 members, snapshots after 1953 bytes, with lasting faults
1 try-add 1 9 1000000
2 mend 3 57 1000000
3 hidden 1 12 1000000
4 try-remove 0 11 1000000`,
	},
	{
		name:   "one lost packet does not prevent a removal",
		undo:   replace("internal/replica/health/majority.go", `return works(m) || `, `return works(m) || false && `),
		breaks: mutants.TrueStatus,
		schedule: `seed 5009162, 3 members, snapshots after 666 bytes, with lasting faults
0 apart 1 47 1000000
2 mend 1 22 1000000
3 far 3 12 1000000
4 try-remove 0 48 1000000`,
	},
	{
		name:   "all members name one that only the leader misses",
		undo:   replace("internal/replica/health/state.go", `v.leaderMisses(m)`, `false`),
		breaks: mutants.TrueStatus,
		schedule: `seed 20, 5 members, snapshots after 5240 bytes, idle groups rest, with lasting faults
0 large 0 68 1000000
1 hidden 3 49 1000000`,
	},
	{
		name:   "a short silence does not clear a follower that stores nothing",
		undo:   replace("internal/replica/health/observe.go", `NotStoring.when(v.Now < m.HeardAt+stallTicks)`, `0`),
		breaks: mutants.TrueStatus,
		schedule: `seed 12, 5 members, snapshots after 2000 bytes, with lasting faults
0 far 0 13 1000000
1 large-in 5 71 1000000`,
	},
	{
		name:   "a machine that stalls during a rest is named in time",
		undo:   replace("internal/replica/health/observe.go", `at = s.machine.movedAt`, `at = v.Now`),
		breaks: mutants.TrueStatus,
		schedule: `seed 9012382, 4 members, snapshots after 2844 bytes, idle groups rest, with lasting faults
0 stuck-machine 1 36 1000000`,
	},
	{
		name:   "a member whose bootstrap the others have given up names the remedy",
		undo:   replace("internal/replica/belonging/removal.go", `s.askIfStray()`, ``),
		breaks: mutants.Convergence,
		schedule: `seed 17989845650365, 5 members, snapshots after 608 bytes, with Peers, slow reads
0 nowhere 3 0 197
166 wipe 1 5 3
169 astray 1 0 107
296 cut 1 5 120
304 lag 4 2 206
449 late 4 4 170`,
	},
	{
		name:     "a corrupt majority stores more than its limit",
		undo:     replace("internal/replica/engine/repairing.go", `!isNeeded(health.Signs.Unfit)`, `true`),
		breaks:   mutants.Recovery,
		schedule: `seed 5, 3 members, snapshots after 2000 bytes, corrupt members take 100 bytes`,
	},
	{
		name:     "a corrupt member is repaired although its log is full",
		onDisk:   true,
		undo:     replace("internal/replica/engine/snapshots_transfer.go", `n.engine.full != nil && !repairs`, `n.engine.full != nil && (!repairs || true)`),
		breaks:   mutants.Recovery,
		schedule: `seed 5, 3 members, snapshots after 2000 bytes, corrupt members take 100 bytes`,
	},
	{
		name:   "a handover for the balance blames no disk if all have just become slow",
		undo:   replace("internal/replica/engine/leader_balance.go", `e.own.HasSlowerDisk(&to.Host, e.now)`, `e.own.Load.Slower(to.Load)`),
		breaks: mutants.NoFalseAlarm,
		schedule: `seed 75, 3 members, snapshots after 2506 bytes, 3 groups, with lasting faults
0 large 0 84 1000000 group 1
1 try-stop 0 8 1000000 group 1
2 mend 0 47 1000000 group 1
3 slow-disks 1 68 1000000 group 2`,
	},
	{
		name: "the only caller is served if its commands miss two leaders in a row, each for a fault of its own",
		undo: slices.Concat(
			replace("internal/replica/engine/group_receive.go", `g.health.Forwarded(m.From, g.leader.id)`, ``),
			replace("internal/replica/health/observe.go", `a.Pad = v.toPad(own)`, ``),
		),
		breaks: mutants.Progress,
		schedule: `seed 20270104328967, 3 members, snapshots after 3649 bytes, idle groups rest, with lasting faults
0 hidden 0 75 1000000
2 mend 0 11 1000000
3 large-in 0 92 1000000`,
	},
	{
		name:   "a member without a leader reports no spare, because another one may store no entries",
		undo:   replace("internal/replica/health/majority.go", `margin <= 0 || v.Leader == 0`, `margin <= 0`),
		breaks: mutants.NoFalseAlarm,
		schedule: `seed 20, 5 members, snapshots after 827 bytes, idle groups rest, with lasting faults
4 apart 5 93 1000000
5 large-in 0 6 1000000
6 try-spare 5 21 1000000`,
	},
	{
		name:   "a host audits a member that it has first dialed at a claimed address",
		undo:   replace("internal/replica/engine/remotes.go", `e.remotes.answering[r.ID] = r.Run`, `if !r.Claimed { e.remotes.answering[r.ID] = r.Run }`),
		breaks: mutants.OneHistory,
		schedule: `seed 20270104380502, 2 members, snapshots after 2132 bytes, slow reads
37 slow 1 2 470
60 stall 3 2 373
118 power 2 2 139
162 image 1 0 4
169 do 1 36 1000000 # {Number:3929971541}
185 do 1 38 1000000 # {Number:1965520333}
207 revert 1 0 15`,
	},
	{
		name:   "a restarted member is compared at an index of its replaced tail",
		undo:   replace("internal/replica/engine/group_process.go", `g.applying.replayed.appended(rd.Entries)`, ``),
		breaks: mutants.Recovery,
		onDisk: true,
		schedule: `seed 8000024, 4 members, snapshots after 940 bytes, 2 groups, from an earlier version
125 leading 2 4 32 group 2
125 diverge 4 2 0 group 2
133 decide 2 10360 37 group 2 # {Number:1034472281}
133 lead 2 4 132 group 2
133 do 2 31 1000000 group 2 # {Number:442323796}
133 kill 4 0 29
133 submit 1 10520 1000000 group 2
155 lead 2 2 249 group 2
159 kill 1 2 24
159 do 2 117 306 group 2 # {Number:253382042}
167 kill 2 1 2135`,
	},
	{
		name:   "a resting follower wakes when it gets to the pieces of a restore",
		undo:   replace("internal/replica/engine/restores.go", `g.wakeAll()`, ``),
		breaks: mutants.Invariants,
		schedule: `seed 7001625, 4 members, snapshots after 2610 bytes, 5 groups, idle groups rest
2610 replace 4 6 3 group 5
3058 submit 2 11240 1000000 group 5
3058 slow 6 4 234
3069 restore 4 11264 1000000 group 5
3069 do 1 84 65 group 5 # {Number:1720991589}
3526 do 4 85 1000000 group 4 # {Number:525999187}`,
	},
	{
		name:   "an idle member saves an extent again after a failure",
		undo:   replace("internal/replica/kernel/kernel.go", `notify.Send(k.noted)`, ``),
		breaks: mutants.OneHistory,
		schedule: `seed 1, 2 members, snapshots after 2000 bytes
100 image 2 0 5
100 flaky 1 1 1000000
300 do 1 1 1000000
600 revert 2 1 0`,
	},
	{
		name:   "commands go on if the pieces of a restore do not reach the leader",
		undo:   replace("internal/replica/restore/sender.go", `return !v.Sends`, `return false`),
		breaks: mutants.Progress,
		schedule: `seed 1026, 5 members, snapshots after 2322 bytes, with lasting faults, in rounds
2 clients 0 0 0
2 large 2 65 1000000 aimed restore 0 4 leader none
2 restore 1 10016 1000000`,
	},
	{
		name: "a first piece that is stuck does not hold the commands of its member",
		undo: slices.Concat( // either fix is enough here
			replace("internal/replica/restore/sender.go", `w.piece.Number > 0 || !w.isStuck(v)`, `true`),
			replace("internal/replica/health/observe.go", `w.LosesPiece && v.leaderAwaitsProposals()`, `false`),
		),
		breaks: mutants.Progress,
		schedule: `seed 2, 3 members, snapshots after 2000 bytes, with lasting faults, in rounds
0 clients 2 0 0
0 large-in 0 0 1000000
0 restore 2 10000 1000000`,
	},
	{
		name:   "a second leader that gets no commands hands over to a member that padding reaches",
		undo:   replace("internal/replica/health/leader.go", `, s.reachesHeir(v, m):`, `:`),
		breaks: mutants.Progress,
		schedule: `seed 1106, 3 members, snapshots after 2337 bytes, with lasting faults, in rounds
0 clients 2 0 0
0 large-in 4 77 1000000 aimed handover 0 1 subject none
0 large-in 0 98 387`,
	},
	{
		name:   "a leader heeds the complaint of a member that has stepped down for the faults of others",
		undo:   replace("internal/replica/health/padding.go", `(s.Signs(v, from) &^ Isolated).Unfit()`, `s.Signs(v, from).Unfit()`),
		breaks: mutants.Progress,
		schedule: `seed 5312, 3 members, snapshots after 2276 bytes, with lasting faults, in rounds
0 clients 0 0 0
0 stuck-disk 1 56 1000000 aimed handover 0 5 subject none
0 stuck-disk 3 32 207 aimed next 0 2 leader none
0 stuck-disk 0 76 1000000
0 mend 0 0 0
1 clients 1 0 0
1 slow-disk 3 37 465 aimed handover 0 6 subject none
1 mend 0 0 0
2 clients 2 0 0
2 large-in 2 80 343 aimed comparison 0 11 bystander none
2 large-in 1 60 1000000 aimed next 0 8 bystander none
2 verify 3 2 1000000
2 mend 0 0 0`,
	},
	{
		name:   "a member that has stepped down replaces a leader that gets no commands",
		undo:   replace("internal/replica/health/leader.go", `signs.Has(Isolated) && v.reachesMajority(m.ID)`, `false`),
		breaks: mutants.Progress,
		schedule: `seed 5312, 3 members, snapshots after 2276 bytes, with lasting faults, in rounds
0 clients 0 0 0
0 stuck-disk 1 56 1000000 aimed handover 0 5 subject none
0 stuck-disk 3 32 207 aimed next 0 2 leader none
0 stuck-disk 0 76 1000000
0 mend 0 0 0
1 clients 1 0 0
1 slow-disk 3 37 465 aimed handover 0 6 subject none
1 mend 0 0 0
2 clients 1 0 0
2 large-in 2 80 343 aimed comparison 0 11 bystander none
2 large-in 1 60 1000000 aimed next 0 8 bystander none
2 verify 3 2 1000000
2 mend 0 0 0`,
	},
	{
		name:   "of two members that have stepped down, the one that has recovered is elected",
		undo:   replace("internal/replica/health/observe.go", `recovered && !s.othersCanElect(v)`, `recovered && false`),
		breaks: mutants.Progress,
		schedule: `seed 5561, 3 members, snapshots after 2147 bytes, with lasting faults, in rounds
0 clients 0 0 0
0 large 0 27 1000000 aimed handover 0 5 leader none
0 large 6 19 401 aimed next 0 7 subject none
0 large 0 77 538`,
	},
	{
		name:   "a member that has recovered gives no head start to voters that cannot elect",
		undo:   replace("internal/replica/health/observe.go", `recovered && !s.othersCanElect(v)`, `recovered && false`),
		breaks: mutants.Progress,
		schedule: `seed 381, 3 members, snapshots after 589 bytes, with lasting faults, in rounds
0 clients 0 0 0
0 full-disk 2 10 1000000 aimed comparison 0 26 leader none
0 full-disk 4 65 432 aimed next 0 2 leader none
0 verify 3 1 1000000
0 mend 0 0 0
1 clients 3 0 0
1 full-disk 5 26 1000000 aimed restore 0 11 subject none
1 large-in 1 0 166 aimed next 0 9 leader none
1 restore 3 10008 1000000
1 mend 0 0 0
2 clients 1 0 0
2 large 0 44 489 aimed handover 0 2 subject none
2 large 3 99 221 aimed next 0 6 subject none
2 large 0 87 1000000
2 mend 0 0 0`,
	},
	{
		name:   "no stop relies on a hanging disk in an idle cluster",
		undo:   replace("internal/replica/engine/survey.go", `s.unwritten.Add(id)`, ``),
		breaks: mutants.TrueStatus,
		schedule: `seed 1, 3 members, snapshots after 2000 bytes, with lasting faults
0 try-idle 2 0 1000000`,
	},
	{
		name:   "no removal relies on a hanging disk in an idle cluster",
		undo:   replace("internal/replica/engine/leader_guard.go", `g.untestedDisks(s), `, `belonging.IDs(nil), `),
		breaks: mutants.TrueStatus,
		schedule: `seed 1, 3 members, snapshots after 2000 bytes, with lasting faults
0 try-idle 2 2 1000000`,
	},
	{
		name: "large frames from before a survey prove nothing",
		undo: replace("internal/replica/engine/survey_padding.go",
			`g.members.IsVoter(m.ID) &&`, `g.members.IsVoter(m.ID) && !g.engine.receivesLarge(m.ID) &&`),
		breaks: mutants.TrueStatus,
		schedule: `seed 9100012, 3 members, snapshots after 1396 bytes, 3 groups, with lasting faults
0 try-roll 2 6 1000000 group 1
1 try-roll 3 4 1000000 group 1
2 try-drain 3 85 1000000 group 1
3 try-idle 1 88 1000000 group 1`,
	},
	{
		name:   "a leader hands over if the pieces of a restore do not reach it",
		undo:   replace("internal/replica/health/observe.go", `w.LosesPiece && v.leaderAwaitsProposals()`, `false`),
		breaks: mutants.Progress,
		schedule: `seed 5852, 3 members, snapshots after 1122 bytes, with lasting faults, in rounds
0 clients 0 0 0
0 slow-disk 2 57 51 aimed admission 4 9 leader none
0 large 2 96 254 aimed next 0 1 leader none
0 add 2 4 1000000
0 mend 0 0 0
1 clients 0 0 0
1 large-out 5 52 347 aimed comparison 0 0 leader none
1 large-out 1 14 1000000 aimed next 0 0 bystander none
1 verify 2 3 1000000
1 mend 0 0 0
2 clients 3 0 0
2 large 6 46 91 aimed restore 0 0 subject none
2 large 3 81 1000000 aimed next 0 5 subject none
2 restore 3 10016 1000000`,
	},
}

// trustsNewcomers lets each voter store and confirm the first directory id that a new member shows to it.
var trustsNewcomers = slices.Concat(
	replace("internal/replica/belonging/trust.go", `s.register(f)`, `s.storeDirs(f.From, map[uint64]string{f.From: f.Remote.DirID})`),
	replace("internal/replica/belonging/registration.go", `return !m.IsJoiner(id) || s.followsOldLeader()`, `return true`),
)
