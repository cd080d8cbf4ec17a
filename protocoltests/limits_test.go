package protocoltests

import (
	"fmt"
	"runtime"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/testing/memcluster"
	"github.com/raft/raft/internal/testing/race"
	"github.com/raft/raft/raftpb"
)

// allocsOf returns the number of allocations in n calls of f. It measures all n calls as one run,
// because AllocsPerRun rounds its average down, which would hide rare allocations.
func allocsOf(n int, f func()) float64 {
	return testing.AllocsPerRun(10, func() {
		for range n {
			f()
		}
	})
}

// idleCluster returns a cluster of n members that has only exchanged heartbeats for a while.
func idleCluster(tb testing.TB, n int, change func(*raft.Config)) *memcluster.Cluster[*raft.RawNode] {
	c := memcluster.New(tb, n, func(cfg *raft.Config) (*raft.RawNode, error) {
		change(cfg)
		return raft.NewRawNode(cfg)
	})
	require.Equal(tb, raft.StateLeader, c.Nodes[0].Status().RaftState)
	for range 100 {
		c.Nodes[0].Tick()
		c.Settle()
	}
	return c
}

func TestLimitsTickAllocatesNothing(t *testing.T) {
	q := idleCluster(t, 3, func(c *raft.Config) { c.HeartbeatTick, c.ElectionTick = 10_000, 100_000 })
	for i, role := range []raft.StateType{raft.StateLeader, raft.StateFollower} {
		t.Run(role.String(), func(t *testing.T) {
			require.Equal(t, role, q.Nodes[i].Status().RaftState)
			// allocsOf makes 11 runs of 100 ticks. No heartbeat or election is due in that time.
			require.Zero(t, allocsOf(100, q.Nodes[i].Tick))
			require.False(t, q.Nodes[i].HasReady())
			require.Zero(t, allocsOf(10, func() { q.Nodes[i].TickN(10) }))
			require.Zero(t, allocsOf(100, func() { q.Nodes[i].HasReady() }))
		})
	}
}

// A heartbeat round must reuse the messages of the previous round, and allocate no new ones. It may
// allocate slices for the messages, but at most one slice for every 8 messages.
func TestLimitsHeartbeatAllocations(t *testing.T) {
	for _, n := range []int{1, 3, 5} {
		t.Run(fmt.Sprintf("%d members", n), func(t *testing.T) {
			q := idleCluster(t, n, func(*raft.Config) {})
			round := func() {
				q.Nodes[0].Tick()
				q.Settle()
			}
			const rounds = 1000
			messages := rounds * 2 * (n - 1)
			allocs := allocsOf(rounds, round)
			t.Logf("%v allocations in %d rounds of %d messages", allocs, rounds, messages/rounds)
			require.LessOrEqual(t, allocs, float64(messages/8))
		})
	}
}

func TestLimitsProposalAllocations(t *testing.T) {
	const runs = 20
	data := make([]byte, 64)
	for _, tt := range []struct {
		name  string
		batch int
		most  float64
	}{
		{"one at a time", 1, 1},
		{"256 at a time", 256, 0.25},
	} {
		t.Run(tt.name, func(t *testing.T) {
			q := idleCluster(t, 3, func(*raft.Config) {})
			allocs := allocsOf(runs, func() {
				for range tt.batch {
					if err := q.Nodes[0].Propose(data); err != nil {
						t.Fatal(err)
					}
				}
				if q.Settle() != 3*tt.batch {
					t.Fatal("not applied everywhere")
				}
			})
			each := allocs / runs / float64(tt.batch)
			t.Logf("%.2f allocations for each proposal, on three members together", each)
			if race.Enabled {
				tt.most += 8 / float64(tt.batch) // with the race detector, sync.Pool drops some of its items
			}
			require.LessOrEqual(t, each, tt.most)
		})
	}
}

func TestLimitsStatusAllocatesNothing(t *testing.T) {
	q := idleCluster(t, 3, func(*raft.Config) {})
	var last raft.BasicStatus
	var peers [3]raft.PeerStatus
	for _, rn := range q.Nodes {
		require.Zero(t, allocsOf(100, func() {
			last = rn.BasicStatus()
			n := 0
			rn.WithProgress(func(p raft.PeerStatus) { peers[n] = p; n++ })
			if _, err := rn.Term(last.LastIndex); err != nil {
				t.Fatal(err)
			}
		}))
		require.True(t, last == rn.BasicStatus())
		require.Equal(t, rn.Status().BasicStatus, last)
		if progress := rn.Status().Progress; progress != nil {
			require.Equal(t, peers[:], progress)
		}
	}
}

// A process may have thousands of groups, so idle members must free memory allocated in advance.
func TestLimitsMemoryOfIdleMember(t *testing.T) {
	const groups = 50
	var rested []*memcluster.Cluster[*raft.RawNode]
	for range groups {
		q := idleCluster(t, 3, func(*raft.Config) {})
		for range 100 {
			require.NoError(t, q.Nodes[0].Propose(make([]byte, 64)))
			q.Settle()
		}
		for range 64 {
			for _, rn := range q.Nodes {
				rn.Tick()
			}
			q.Settle()
		}
		for i, disk := range q.Disks {
			require.NoError(t, disk.Compact(q.Nodes[i].Status().Applied))
		}
		rested = append(rested, q)
	}
	full := liveHeap()
	for _, q := range rested {
		clear(q.Nodes)
	}
	each := (full - liveHeap()) / (3 * groups)
	runtime.KeepAlive(rested)
	t.Logf("%d bytes for each member", each)
	require.Less(t, each, int64(1579), "an idle member of etcd's raft needs that much: see docs/figures.md")
}

// Number and size of unanswered appends are limited. After an answer, the leader sends more.
func TestLimitsInflight(t *testing.T) {
	const most = 3
	for name, limit := range map[string]func(*raft.Config){
		"in number": func(c *raft.Config) { c.MaxInflightMsgs = most },
		"in bytes":  func(c *raft.Config) { c.MaxSizePerMsg, c.MaxInflightBytes = 100, 250 },
	} {
		t.Run(name, func(t *testing.T) {
			l := startLeader(t, stored{config: limit})
			for range 20 {
				require.NoError(t, l.Propose(make([]byte, 90)))
				l.handle()
			}
			pr := progressOf(t, l.RawNode, 2)
			assert.Equal(t, most, pr.Inflight)
			for pr.Match < l.Status().LastIndex {
				before := pr.Match
				l.ackAppends(pr.Next-1, 2)
				pr = progressOf(t, l.RawNode, 2)
				require.Greater(t, pr.Match, before)
				require.LessOrEqual(t, pr.Inflight, most)
			}
			assert.Zero(t, pr.Inflight)
			assert.Zero(t, pr.InflightBytes)
		})
	}
}

// Small entries take more memory than their data, so MaxInflightBytes also limits their number.
func TestLimitsInflightSmallEntries(t *testing.T) {
	l := startLeader(t, stored{config: func(c *raft.Config) {
		c.MaxSizePerMsg, c.MaxInflightBytes, c.MaxInflightMsgs = 100, 20_000, 10_000
	}})
	for range 1500 {
		require.NoError(t, l.Propose([]byte("x")))
	}
	l.handle()
	pr := progressOf(t, l.RawNode, 2)
	assert.Less(t, pr.InflightBytes, uint64(20_000))
	assert.InDelta(t, 1024, pr.Next-pr.Match, 20)
	l.ackAppends(pr.Next-1, 2)
	assert.Equal(t, l.Status().LastIndex+1, progressOf(t, l.RawNode, 2).Next)
}

// A new leader must know the correct size of its uncommitted entries. If it counted too much, it
// would drop proposals. If it counted too little, the log could exceed MaxUncommittedSize.
func TestLimitsUncommittedSize(t *testing.T) {
	payload := make([]byte, 40)
	l := startLeader(t, stored{config: func(c *raft.Config) { c.MaxUncommittedSize = 100 }})
	full := func() {
		t.Helper()
		droppedFor(t, raft.DropTooMuchUncommitted, l.Propose(payload))
	}
	for range 10 {
		require.NoError(t, l.Propose(payload))
		require.NoError(t, l.Propose(payload))
		full()
		l.receive(&raftpb.Message{Type: raftpb.MsgAppResp, From: 2, Term: l.Status().Term + 1, Reject: true})
		l.become(raft.StateLeader)
		full() // the entries of the old term still count towards the limit
		l.ackAppends(l.Status().LastIndex, 2)
		require.NoError(t, l.Propose(make([]byte, 1000)), "the first uncommitted proposal may have any size")
		full()
		require.NoError(t, l.Propose(nil), "an empty proposal is always accepted")
		l.ackAppends(l.Status().LastIndex, 3)
	}
}

// Without a quorum, the log of a leader must not grow without limit, even if callers repeat
// their proposals. This must also hold with the default options.
func TestLimitsUncommittedSizeByDefault(t *testing.T) {
	payload := make([]byte, 1<<20)
	l := startLeader(t, stored{config: noCheckQuorum})
	taken := 0
	for range 200 {
		if err := l.Propose(payload); err != nil {
			require.ErrorIs(t, err, raft.ErrProposalDropped)
			continue
		}
		taken++
	}
	assert.Equal(t, 64, taken)
	l.ackAppends(l.Status().LastIndex, 2)
	require.NoError(t, l.Propose(payload))
}

// A leader that read a long tail from a slow disk would be deposed meanwhile, and so would each successor.
// The member checks its count against the entries after each step: see CheckInvariants.
func TestLimitsLeaderCountsALongTailWithoutReading(t *testing.T) {
	t.Run("by default", func(t *testing.T) { countLongTail(t, stored{}, func(*testMember) {}) })
	t.Run("with BackgroundFetch", func(t *testing.T) {
		countLongTail(t, stored{config: backgroundFetch}, func(l *testMember) { l.finishFetch(l.takeFetch()) })
	})
}

func countLongTail(t *testing.T, start stored, applyFirst func(*testMember)) {
	receive := func(l *testMember, term, after uint64, size int) {
		ents := entries(after+1, terms(term, 10, term+1)...)
		for i, e := range ents {
			e.Data = make([]byte, size+i)
		}
		l.receive(&raftpb.Message{Type: raftpb.MsgApp, From: 2, Term: term, Index: after, LogTerm: min(after, 1), Entries: ents, Commit: 1})
	}
	for name, meanwhile := range map[string]func(*testMember){
		"it was received":             func(*testMember) {},
		"it has grown":                func(l *testMember) { receive(l, 1, 10, 1<<20) },
		"large entries replaced some": func(l *testMember) { receive(l, 2, 4, 1<<20) },
		"small entries replaced some": func(l *testMember) { receive(l, 2, 4, 5) },
		"the member has restarted":    func(l *testMember) { l.conf.Applied = 1; l.restart() },
	} {
		t.Run(name, func(t *testing.T) {
			l := startMember(t, start)
			receive(l, 1, 0, 1<<20)
			applyFirst(l)
			meanwhile(l)
			l.become(raft.StateCandidate)
			withoutReading := func(m *raftpb.Message) {
				before := l.Status()
				m.From, m.To, m.Term = 2, 1, before.Term
				require.NoError(t, l.Step(m))
				require.Equal(t, before.Counters.StorageReads, l.Status().Counters.StorageReads)
				l.handle()
			}
			withoutReading(&raftpb.Message{Type: raftpb.MsgVoteResp})
			require.NoError(t, l.Propose(make([]byte, 9<<20)))
			l.handle()
			last := l.Status().LastIndex
			withoutReading(&raftpb.Message{Type: raftpb.MsgAppResp, Index: last - 1})
			withoutReading(&raftpb.Message{Type: raftpb.MsgAppResp, Index: last})
			require.Equal(t, last, l.Status().Commit)
		})
	}
}

// Entries need memory besides their data, so a limit in bytes must also limit their number.
func TestLimitsSmallProposals(t *testing.T) {
	for _, tt := range []struct {
		limit uint64
		data  []byte
		taken int
	}{{1 << 20, nil, 1 << 20 / 96}, {1 << 20, []byte{1}, 1 << 20 / 96}, {100, nil, 1024}} {
		t.Run(fmt.Sprintf("%d bytes each, limit %d", len(tt.data), tt.limit), func(t *testing.T) {
			l := startLeader(t, stored{config: func(c *raft.Config) { c.MaxUncommittedSize = tt.limit }})
			l.ackAppends(1, 2)
			taken := 0
			for l.Propose(tt.data) == nil {
				taken++
			}
			assert.Equal(t, tt.taken, taken)
			l.ackAppends(l.Status().LastIndex, 2)
			require.NoError(t, l.Propose(tt.data), "proposals are accepted again")
		})
	}
}

// MaxUncommittedSize also limits how many forwarded proposals a follower keeps for the next Ready.
func TestLimitsSmallForwardedProposals(t *testing.T) {
	l := startMember(t, stored{term: 1, config: func(c *raft.Config) { c.MaxUncommittedSize = 100 }})
	l.receive(&raftpb.Message{Type: raftpb.MsgHeartbeat, From: 2, Term: 1})
	taken := 0
	for taken < 2000 && l.Propose(nil) == nil {
		taken++
	}
	assert.Equal(t, 1024, taken)
	l.handle()
	require.NoError(t, l.Propose(nil), "proposals are accepted again")
}

// Even empty entries take memory. So MaxCommittedSizePerReady also limits the number of entries
// that are being applied.
func TestLimitsSmallCommittedEntries(t *testing.T) {
	disk := storageOf(t, &raftpb.HardState{Term: 1, Commit: 5010}, []uint64{1, 2, 3})
	for i := uint64(11); i <= 5010; i++ {
		require.NoError(t, disk.Append([]*raftpb.Entry{{Index: i, Term: 1}}))
	}
	rn, err := raft.NewRawNode(&raft.Config{ID: 1, Storage: disk, MaxCommittedSizePerReady: 64 << 10})
	require.NoError(t, err)
	rd, err := rn.Ready()
	require.NoError(t, err)
	assert.Len(t, rd.CommittedEntries, 1024)
	require.False(t, rn.HasReady(), "the first entries are not applied yet")
	require.NoError(t, rn.AckApply(rd.CommittedEntries[9].Index))
	rd, err = rn.Ready()
	require.NoError(t, err)
	assert.Len(t, rd.CommittedEntries, 10)
}

// A leader must limit its queued refusals of read requests. Here the application takes no Ready, and
// a follower keeps sending requests beyond MaxPendingReads.
func TestLimitsRefusedReads(t *testing.T) {
	l := startLeader(t, stored{config: func(c *raft.Config) { c.MaxPendingReads = 1 }})
	for i := range byte(200) {
		for k := range byte(200) {
			require.NoError(t, l.step(&raftpb.Message{Type: raftpb.MsgReadIndex, From: 2, Epoch: 1, Entries: []*raftpb.Entry{{Data: []byte{i, k}}}}))
		}
	}
	rd, err := l.Ready()
	require.NoError(t, err)
	assert.Less(t, len(rd.Messages), 2000)
}

func TestLimitsPendingReads(t *testing.T) {
	few := func(c *raft.Config) { c.MaxPendingReads = 2 }
	l := startLeader(t, stored{config: few})
	l.startRead()
	l.startRead()
	_, err := l.ReadIndex()
	require.ErrorIs(t, err, raft.ErrReadDropped)
	l.takeSent()
	read := &raftpb.Message{Type: raftpb.MsgReadIndex, From: 3, Epoch: 1, Entries: []*raftpb.Entry{{Data: []byte("key")}}}
	assert.Equal(t, []string{`1->3 MsgReadIndexResp term:1 reject entries:[0/0 "key"]`}, l.receive(read), "reads of followers are limited, too")
	l.ticks(1)
	l.ackHeartbeats(2)
	assert.Len(t, l.takeReadStates(), 2)
	_, err = l.ReadIndex()
	require.NoError(t, err)
}

// A member has many unapplied entries in its storage. It must not read them again and again, even
// if it campaigns repeatedly, or its caller is slow to take Readys.
func TestLimitsBacklogIsReadOnce(t *testing.T) {
	const backlog = 1000
	disk := storageOf(t, &raftpb.HardState{Term: 3, Commit: 10 + backlog}, []uint64{1, 2, 3}, entries(11, terms(3, backlog, 4)...)...)
	read := 0
	storage := fake(disk)
	storage.OnEntries = func(lo, hi, maxBytes uint64) ([]*raftpb.Entry, error) {
		ents, err := disk.Entries(lo, hi, maxBytes)
		read += len(ents)
		return ents, err
	}
	t.Run("by repeated campaigns", func(t *testing.T) {
		rn, err := raft.NewRawNode(&raft.Config{ID: 1, Storage: storage})
		require.NoError(t, err)
		read = 0
		for range 10 {
			require.NoError(t, rn.Campaign())
		}
		assert.Equal(t, backlog, read)
	})
	t.Run("by a Node with a slow caller", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			node, err := raft.RestartNode(&raft.Config{ID: 1, Storage: storage, MaxCommittedSizePerReady: 2000})
			require.NoError(t, err)
			defer node.Stop()
			synctest.Wait()
			read = 0
			for range 100 {
				node.Tick()
				synctest.Wait()
			}
			assert.Equal(t, backlog, read, "the first campaign searches the log")
			read = 0
			for next := uint64(11); next < 11+backlog; {
				rd := <-node.Ready()
				for _, e := range rd.CommittedEntries {
					require.Equal(t, next, e.Index)
					next++
				}
				node.Advance()
			}
			assert.LessOrEqual(t, read, backlog+backlog/10, "the limit may cut off some entries, which are read again")
		})
	})
}
