package rafttest_test

import (
	"bytes"
	"encoding/gob"
	"encoding/json"
	"io"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/raft/raft/internal/testing/race"
	"github.com/raft/raft/internal/testing/testmachine"
	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
)

func TestMachineInMemory(t *testing.T) {
	race.Skip(t) // TestMachineOnDisk runs the same code
	machine := testmachine.InMemory
	machine.Seeds = tier.Size(30, 100)
	machine.Run(t)
}

// The file of a restore may be durable before any machine has got its last piece.
func TestMachineStartsFromRestoredFile(t *testing.T) {
	machine := testmachine.InMemory
	machine.Schedule = `seed 2003, 1 members, snapshots after 1504 bytes, beside another cluster, verified every 22 ticks
7 restore 1 10000 1000000
55 kill 1 1 365`
	machine.Run(t)
}

// Both members restart and apply old markers, while a caller of Verify waits.
func TestMachineVerifiesAfterRestart(t *testing.T) {
	machine := testmachine.OnDisk
	machine.Schedule = `seed 3704, 2 members, snapshots after 224 bytes, from an earlier version, verified every 60 ticks
622 verify 1 2 159
636 joiners 2 3 3`
	machine.Run(t)
}

func TestMachineOnDisk(t *testing.T) {
	machine := testmachine.OnDisk
	machine.Seeds = tier.Size(5, 100)
	machine.Run(t)
}

// A replaced member must keep running until a voter knows that the change is committed.
//
// The only voter of the new configuration is down when the change is committed. It restarts without
// knowing of the commit, so it still needs the vote of the replaced member.
func TestMachineReplacedMemberWaitsForAVoter(t *testing.T) {
	machine := testmachine.InMemory
	machine.Schedule = `seed 400329, 1 members, snapshots after 1839 bytes
173 kill 1 1 5
329 replace 1 2 1
361 replace 1 3 1
390 kill 2 2 140
480 remove 1 3 202`
	machine.Run(t)
}

// A snapshot for another member must wait until the commit index has reached the applied index.
//
// After a restart, a machine on disk may have applied entries beyond the commit index. A snapshot
// taken then would contain the effects of commands beyond the snapshot's index. The receiver would
// also get these commands from the log, and apply them a second time.
func TestMachineSnapshotWaitsForTheLog(t *testing.T) {
	machine := testmachine.OnDisk
	machine.Schedule = `seed 3878, 4 members, snapshots after 514 bytes, 2 groups
320 kill 4 4 9
329 kill 3 1 2215
524 kill 1 3 73
708 kill 4 2 227
712 full 1 4 8
713 fill 1 1 40542
841 do 1 127 1000000 group 1 # {Number:3100876191}
1564 kill 1 2 19
1597 kill 1 2 420
1974 read 4 4 70 group 2`
	machine.Run(t)
}

// A removed member must stop, even if its group rests. Here the message that commits the removal
// also tells the member to rest, so the member must wake up again in order to stop.
func TestMachineRemovedMemberOfARestingGroupEnds(t *testing.T) {
	machine := testmachine.OnDisk
	machine.Schedule = `seed 446, 3 members, snapshots after 2741 bytes, 2 groups, idle groups rest
3657 replace 1 6 1 group 2
3861 replace 6 5 3 group 2`
	machine.Run(t)
}

// Load balancing must not give leadership back to a member that is being replaced.
//
// Here the old leader is being replaced. It transfers leadership to another member, which must
// complete the change. The new leader's host now leads one more group than before. To balance the
// load, that host could hand this group back to the old leader.
func TestMachineReplacedMemberLeadsNoMore(t *testing.T) {
	machine := testmachine.InMemory
	machine.Schedule = `seed 200986, 4 members, snapshots after 490 bytes, 4 groups, idle groups rest
550 renew 3 8 19 group 2
660 renew 3 9 94 group 1
741 stall 4 1 335
2509 stall 4 3 25
2788 replace 4 6 4 group 2`
	machine.Run(t)
}

// The final check must wait until the state machines have applied the last entry. In these runs,
// a group begins to rest while a state machine still applies that entry.
func TestMachineFinalCheckWaitsForTheStateMachines(t *testing.T) {
	machine := testmachine.InMemory
	machine.Schedule = "seed 238, 2 members, snapshots after 722 bytes, 3 groups, idle groups rest"
	machine.Run(t)
	machine.Schedule = `seed 3162, 3 members, snapshots after 883 bytes, 5 groups, idle groups rest
9214 remove 3 2 38 group 1
9237 remove 1 2 28 group 2
11185 kill 1 4 30
11614 remove 1 2 204 group 3`
	machine.Run(t)
}

// A member of another cluster was added by mistake, and refuses the connections of a new member. That
// must not end the new member, even while the only member that answers has not applied its log yet.
func TestMachineForeignLearnerEndsNoJoiner(t *testing.T) {
	machine := testmachine.OnDisk
	machine.Schedule = `seed 116256, 5 members, snapshots after 2759 bytes, 3 groups, idle groups rest, beside another cluster
4351 do 2 85 1000000 group 3
4373 foreign 2 6 2 group 3
5200 joiners 2 3 4 group 3
6095 stop 2 2 45 group 3
6142 do 1 132 306 group 2
6152 stop 2 2 348 group 3
6186 joiners 5 6 2 group 2`
	machine.Run(t)
}

// In a cluster without an id, a removed member must believe a voter that it knows only as a learner.
func TestMachineRemovalIsToldByFormerLearner(t *testing.T) {
	machine := testmachine.OnDisk
	machine.Schedule = `seed 5158, 2 members, snapshots after 667 bytes, without an id
106 remove 3 3 312
125 replace 2 4 1
146 remove 2 2 23
201 do 5 21 1000000`
	machine.Run(t)
}

// Only member 1 has met member 3 before that loses its disk. Then member 2 replaces member 1.
func TestMachineLostDiskIsNoticedByLaterVoters(t *testing.T) {
	machine := testmachine.InMemory
	machine.Schedule = `seed 8019531, 1 members, snapshots after 2864 bytes
153 restore 1 10016 13
603 replace 1 2 1
605 add 1 3 1
656 wipe 3 1 147
700 cut 1 3 1`
	machine.Run(t)
}

// A new member must find its cluster in the end.
func TestMachineNewMemberIsNotLedAstray(t *testing.T) {
	for name, schedule := range map[string]string{
		"a stranger claims the founder's id": `seed 319345, 2 members, snapshots after 3119 bytes
40 stranger 2 1 398`,
		"it has moved since it met the leader as a new member": `seed 6001780, 3 members, snapshots after 1173 bytes, with Peers
562 add 1 0 7
973 add 1 0 160
1913 wipe 3 4 63
1930 wipe 2 2 34
2071 shift 4 3 274`,
		"only a foreign learner answers for a while": `seed 302711, 1 members, snapshots after 201 bytes, beside another cluster
173 foreign 1 2 74
769 replace 1 3 1
1321 power 3 9 490
1425 replace 3 4 3
1613 slow 1 4 2`,
	} {
		t.Run(name, func(t *testing.T) {
			machine := testmachine.InMemory
			machine.Schedule = schedule
			machine.Run(t)
		})
	}
}

// The voters that a lagging member knows may still be a majority, while those of the newest
// configuration are not. Then the cluster cannot go on, and the run must not demand it.
func TestMachineMajorityIsLostAfterAnUnknownChange(t *testing.T) {
	for _, schedule := range []string{`seed 406526, 3 members, snapshots after 3146 bytes
100 remove 2 2 8
105 cut 1 3 285
179 wipe 1 6 29
273 lead 2 3 31`, `seed 411864, 3 members, snapshots after 1984 bytes
1093 power 3 5 424
1126 remove 2 2 113
1242 kill 1 4 225
1535 wipe 1 5 5`, `seed 412377, 1 members, snapshots after 882 bytes
185 replace 1 2 1
252 replace 2 3 2
287 kill 1 2 15
404 damage 3 1 5
498 read 1 3 8`} {
		machine := testmachine.InMemory
		machine.Schedule = schedule
		machine.Run(t)
	}
}

// Two members whose large packets are lost have the longest logs.
func TestMachineIsolatedLeadersDoNotTakeTurns(t *testing.T) {
	machine := testmachine.OnDisk
	machine.Schedule = `seed 8014712, 5 members, snapshots after 5488 bytes, with lasting faults
0 large-out 2 34 1000000
1 large 5 78 1000000
2 try-add 4 97 1000000`
	machine.Run(t)
}

func TestMachineStatusIsTrue(t *testing.T) {
	for name, schedule := range map[string]string{
		"only the leader misses a member that stores nothing": `seed 5010012, 5 members, snapshots after 5240 bytes, idle groups rest, with lasting faults
0 large 0 68 1000000
1 hidden 3 49 1000000`,
		"on slow disks, the next leader campaigns late": `seed 5002837, 5 members, snapshots after 2106 bytes, 2 groups, idle groups rest, with lasting faults
0 slow-disk 3 69 1000000 group 1
1 try-restore 4 32 1000000 group 1
2 mend 5 47 1000000 group 1
3 slow-disks 2 47 1000000 group 2
4 large-in 5 47 1000000 group 2`,
		"on slow disks, the next leader catches up late": `seed 6007682, 5 members, snapshots after 2670 bytes, with lasting faults
0 slow-disks 3 48 1000000
1 stuck-machine 0 94 1000000`,
		"the first answer to a new leader is late during a removal": `seed 7010357, 3 members, snapshots after 2954 bytes, 2 groups, idle groups rest, with lasting faults
0 far 1 11 1000000 group 2
1 try-remove 0 1 1000000 group 2`,
		"only the leader that is to be demoted reaches both other voters": `seed 8010452, 3 members, snapshots after 1953 bytes, with lasting faults
1 try-add 1 9 1000000
2 mend 3 57 1000000
3 hidden 1 12 1000000
4 try-remove 0 11 1000000`,
		"a packet is lost during a removal": `seed 5009162, 3 members, snapshots after 666 bytes, with lasting faults
0 apart 1 47 1000000
2 mend 1 22 1000000
3 far 3 12 1000000
4 try-remove 0 48 1000000`,
		"a distant leader briefly misses a follower that stores nothing": `seed 28124167, 5 members, snapshots after 960 bytes, 3 groups, with lasting faults
0 far 4 13 1000000 group 3
1 try-restore 4 29 1000000 group 3
2 mend 5 24 1000000 group 3
3 far 0 13 1000000 group 2
4 large-in 5 71 1000000 group 2`,
	} {
		t.Run(name, func(t *testing.T) {
			machine := testmachine.InMemory
			machine.Schedule = schedule
			machine.Run(t)
		})
	}
}

func TestMachineDemandsNothingImpossible(t *testing.T) {
	for name, tt := range map[string]struct {
		onDisk   bool
		schedule string
	}{
		"a full disk refuses the command that would stall the leader": {true, `seed 600058, 3 members, snapshots after 965 bytes
144 replace 2 4 2
1524 full 3 2 364
1691 fill 3 1 35617`},
		"a removed member knows only a former address": {true, `seed 609646, 3 members, snapshots after 476 bytes
104 do 1 1 1000000
124 move 2 1 7
159 kill 2 1 1010
183 do 1 6 1000000
204 do 1 8 1000000
730 do 1 48 1000000
763 move 3 1 62
779 remove 3 2 54
809 do 3 54 1000000
816 remove 3 3 85
839 do 1 56 40
872 kill 1 2 15`},
		"an auditor hears of a write just before its power fails": {false, `seed 5015907, 2 members, snapshots after 1068 bytes, beside another cluster
145 move 2 1 91
155 power 1 6 57
183 do 2 16 1000000
184 do 1 17 1000000
414 lag 2 1 212
440 image 2 0 8
455 revert 2 1 12`},
		"commands wait while a restore passes a distant leader": {false, `seed 5010647, 2 members, snapshots after 5248 bytes, with lasting faults
3 far 0 13 1000000
4 try-restore 5 84 1000000`},
		"a new host hears of a member from another cluster": {false, `seed 9002313, 5 members, snapshots after 692 bytes, 3 groups, beside another cluster
183 foreign 3 6 479 group 2
863 joiners 1 4 2 group 2
916 joiners 1 5 3 group 1
1065 wipe 6 7 19
1179 joiners 3 5 3 group 3
1356 renew 3 4 90 group 3`},
		"a leader gets no large packets, and no follower is beyond doubt": {false, `seed 9003152, 5 members, snapshots after 2692 bytes, idle groups rest, with lasting faults
0 flap 0 86 1000000
1 slow-disks 4 54 1000000
3 mend 5 88 1000000
4 apart 1 29 1000000
5 large-in 0 78 1000000`},
		"a sole founder loses its disk after its return": {false, `seed 28123131, 3 members, snapshots after 1408 bytes, 3 groups, idle groups rest
47 replace 2 3 2 group 3
1188 add 3 2 3 group 3
1403 wipe 2 1 102`},
		"a machine stalls while its group rests": {false, `seed 9012382, 4 members, snapshots after 2844 bytes, idle groups rest, with lasting faults
0 stuck-machine 1 36 1000000`},
		"two distant voters split their votes": {false, `seed 6000147, 3 members, snapshots after 2156 bytes, with lasting faults
0 no-snapshots 1 65 1000000
1 try-remove 1 37 1000000
2 mend 1 77 1000000
3 far 3 13 1000000`},
		"a new member knows only a founder that has lost its disk": {false, `seed 7003181, 1 members, snapshots after 1866 bytes, idle groups rest, beside another cluster
881 add 1 3 2
1620 joiners 3 7 1
1648 image 1 0 4
1842 revert 1 0 13
1859 kill 3 1 1610
1869 kill 7 1 5
2012 read 2 4 33`},
		"a leader changes just before the final check": {false, `seed 7008345, 2 members, snapshots after 1791 bytes, 5 groups, from an earlier version
174 lead 3 1 1 group 5
660 restore 3 10232 1000000 group 4
666 remove 3 2 96 group 1
2696 remove 3 1 10 group 5
2722 snapshot 2 2 184 group 1
4483 break 2 3 1
4529 upgrade 2 1 53
6263 full 2 3 10
6526 wait 2 1 112 group 3
7740 slow 2 3 366
7770 do 1 307 1000000 group 3
7774 stall 3 3 342
7826 do 2 310 1000000 group 5
8091 do 3 321 1000000 group 1`},
		"a member without snapshots also loses its link to the leader": {false, `seed 7005377, 5 members, snapshots after 2851 bytes, with lasting faults
0 no-snapshots 3 35 1000000
1 hidden 1 33 1000000`},
		"the power fails just after a machine has stored a new entry": {true, `seed 7014836, 3 members, snapshots after 456 bytes, from an earlier version, without an id
324 observer 2 4 0
645 kill 1 4 6
689 upgrade 1 3 36
729 upgrade 1 3 193
787 demote 2 1 274
913 observer 3 5 2
1004 upgrade 1 4 382
1144 promote 3 5 282
1186 restore 4 10456 1000000
1507 observer 3 7 4
1773 upgrade 3 4 9
1816 power 1 10 56
1850 promote 5 1 23
1964 submit 3 10824 29
1978 submit 3 10832 1000000
1991 submit 3 10848 1000000
1991 do 3 74 1000000
1996 do 7 75 1000000
2047 demote 3 5 90
2055 upgrade 1 3 382
2226 upgrade 7 1 357
2233 submit 3 11000 1000000
2468 kill 1 4 10
2536 restore 5 11176 1000000
2536 do 3 101 1000000
2632 power 3 10 8
2658 submit 2 11224 48`},
		"a member that advises a restart is busy once a round": {true, `seed 8017550, 5 members, snapshots after 1119 bytes, with Peers
155 add 4 0 273
331 wipe 3 1 215
345 add 6 2 137
404 wipe 1 0 5
437 wipe 6 0 8
1120 wipe 2 0 126
1129 do 1 62 1000000`},
		"an older copy has no auditor after a Move to a wrong address": {false, `seed 17985277890409, 3 members, snapshots after 2569 bytes, idle groups rest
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
2208 revert 3 1 5`},
		"a removed member knows only a non-voter": {false, `seed 1005592, 3 members, snapshots after 2686 bytes
100 kill 3 2 1675
200 remove 1 3 200
400 replace 2 4 1
800 demote 4 2 200`},
	} {
		t.Run(name, func(t *testing.T) {
			inMemory, onDisk := testmachine.InMemory, testmachine.OnDisk
			if inMemory.Schedule, onDisk.Schedule = tt.schedule, tt.schedule; tt.onDisk {
				onDisk.Run(t)
			} else {
				inMemory.Run(t)
			}
		})
	}
}

func TestMachineAcceptsCorrectMachines(t *testing.T) {
	race.Skip(t)
	for _, tt := range []struct {
		name string
		run  func(*testing.T)
	}{
		{"on disk, behind an interface", passes(func(dir string) replica.Machine[int, int] { return openFileTotal(dir) }, nil)},
		{"with Close, behind an interface", func(t *testing.T) {
			open := 0
			passes(func(dir string) replica.Machine[int, int] {
				open++
				return closingTotal{openFileTotal(dir), &open}
			}, nil)(t)
			require.Zero(t, open)
		}},
		{"an empty slice that is restored as nil", passes(zeroMachine[gobQueue], func(q *gobQueue) any { return slices.Clone(q.Items) })},
		{"protobuf results", passes(func(string) *protoRegister { return &protoRegister{value: wrapperspb.Int64(1)} }, nil)},
		{"a time that is restored in another zone", passes(zeroMachine[lastSeen], nil)},
		{"errors with a stack", passes(zeroMachine[tracingTotal], nil)},
		{"NaN", passes(zeroMachine[rootOfTotal], nil)},
		{"Apply waits for the snapshot", passes(zeroMachine[lockingTotal], nil)},
		{"Close waits for the snapshot", passes(zeroMachine[drainingTotal], nil)},
		{"a Read that returns no copy", passes(zeroMachine[gobQueue], func(q *gobQueue) any { return q })},
	} {
		t.Run(tt.name, tt.run)
	}
}

// passes returns a test of a machine whose commands are digits.
func passes[M replica.Machine[int, R], R any](create func(string) M, read func(M) any) func(*testing.T) {
	return func(t *testing.T) {
		t.Chdir(t.TempDir())
		rafttest.Machine[M, int, R]{New: create, Command: func(r *rand.Rand) int { return r.IntN(10) }, Read: read, Seeds: tier.Size(1, 3)}.Run(t)
		files, err := os.ReadDir(".")
		require.NoError(t, err)
		require.Empty(t, files, "the machine has got no directory")
	}
}

// fileTotal is a correct Persistent machine.
type fileTotal struct {
	total
	Index uint64
	path  string
}

func openFileTotal(dir string) *fileTotal {
	m := &fileTotal{path: filepath.Join(dir, "state")}
	if data, err := os.ReadFile(m.path); err == nil {
		_ = json.Unmarshal(data, m)
	}
	return m
}

func (m *fileTotal) Applied() (uint64, error) { return m.Index, nil }
func (m *fileTotal) Sync() error              { return nil }

func (m *fileTotal) Commit(index uint64) error {
	m.Index = index
	data, _ := json.Marshal(m)
	if err := os.WriteFile(m.path+".new", data, 0o644); err != nil {
		return err
	}
	return os.Rename(m.path+".new", m.path)
}

// closingTotal counts the machines that are open.
type closingTotal struct {
	*fileTotal
	open *int
}

func (m closingTotal) Close() error { *m.open--; return nil }

func zeroMachine[T any](string) *T { return new(T) }

func writerOf(data []byte, err error) (func(io.Writer) error, error) {
	return func(w io.Writer) error { _, err := w.Write(data); return err }, err
}

// gobQueue has an empty slice after its last item is taken. Package gob restores that as nil.
type gobQueue struct{ Items []int }

func (q *gobQueue) Apply(n int) int {
	if n < 4 {
		q.Items = append(q.Items, n)
	} else if len(q.Items) > 0 {
		q.Items = q.Items[1:]
	}
	return len(q.Items)
}

func (q *gobQueue) Snapshot() (func(io.Writer) error, error) {
	var b bytes.Buffer
	err := gob.NewEncoder(&b).Encode(q)
	return writerOf(b.Bytes(), err)
}

func (q *gobQueue) Restore(r io.Reader) error {
	*q = gobQueue{}
	return gob.NewDecoder(r).Decode(q)
}

// protoRegister returns the message that a command replaces. It never uses that message again.
type protoRegister struct{ value *wrapperspb.Int64Value }

func (m *protoRegister) Apply(n int) (former *wrapperspb.Int64Value) {
	former, m.value = m.value, wrapperspb.Int64(int64(n))
	return former
}

func (m *protoRegister) Snapshot() (func(io.Writer) error, error) {
	return writerOf(proto.Marshal(m.value))
}

func (m *protoRegister) Restore(r io.Reader) error {
	data, err := io.ReadAll(r)
	if err != nil {
		return err
	}
	m.value = &wrapperspb.Int64Value{}
	return proto.Unmarshal(data, m.value)
}

// lastSeen takes its times from commands, as Unix seconds.
type lastSeen struct{ At time.Time }

func (m *lastSeen) Apply(seconds int) (former time.Time) {
	former, m.At = m.At, time.Unix(1_700_000_000+int64(seconds), 0).In(time.FixedZone("CET", 3600))
	return former
}

func (m *lastSeen) Snapshot() (func(io.Writer) error, error) { return writerOf(json.Marshal(m)) }
func (m *lastSeen) Restore(r io.Reader) error                { return json.NewDecoder(r).Decode(m) }

// tracedError records its stack, which differs between any two callers.
type tracedError struct{ stack []byte }

func (*tracedError) Error() string { return "refused" }

type tracingTotal struct{ total }

func (m *tracingTotal) Apply(n int) error {
	if n%2 == 0 {
		return &tracedError{stack: debug.Stack()}
	}
	m.Sum += n
	return nil
}

type rootOfTotal struct{ total }

func (m *rootOfTotal) Apply(n int) float64 { return math.Sqrt(float64(m.total.Apply(n - 5))) }

// lockingTotal holds its lock from Snapshot until the snapshot is written.
type lockingTotal struct {
	mu sync.RWMutex
	total
}

func (m *lockingTotal) Apply(n int) int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.total.Apply(n)
}

func (m *lockingTotal) Snapshot() (func(io.Writer) error, error) {
	m.mu.RLock()
	return func(w io.Writer) error {
		defer m.mu.RUnlock()
		return json.NewEncoder(w).Encode(m.total)
	}, nil
}

// drainingTotal waits in Close for its snapshots, as a database waits for its transactions.
type drainingTotal struct {
	writers sync.WaitGroup
	total
}

func (m *drainingTotal) Snapshot() (func(io.Writer) error, error) {
	m.writers.Add(1)
	write, err := m.total.Snapshot()
	return func(w io.Writer) error { defer m.writers.Done(); return write(w) }, err
}

func (m *drainingTotal) Close() error { m.writers.Wait(); return nil }

// The link breaks soon after the member has connected, at an address that only the other host had named.
func TestMachineStaysReadyBesideAnEarlyBreak(t *testing.T) {
	m := testmachine.OnDisk
	m.Schedule = `seed 17985951660357, 3 members, snapshots after 1195 bytes, idle groups rest, with lasting faults
0 apart 2 50 1000000`
	m.Run(t)
}
