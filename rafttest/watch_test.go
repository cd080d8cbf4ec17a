//go:build slow

package rafttest_test

import (
	"bytes"
	"io"
	"log/slog"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/raftpb"
	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/rafttest/internal/rule"
	"github.com/raft/raft/rafttest/internal/simtest"
	"github.com/raft/raft/rafttest/record"
)

// watchCase is a planted bug, or a correct caller that resembles the bug before it.
type watchCase struct {
	name string
	// want matches the first report.
	want string
	run  func(*rawCluster)
}

const correct = ""

func watchCases() []watchCase {
	return slices.Concat(startCases(), restartCases(), loopCases(), transportCases(), fetchCases())
}

// bootstrapped lets each case begin with a cluster that member 1 leads.
func bootstrapped(cases []watchCase, adjust ...func(*raft.Config)) []watchCase {
	for i, tt := range cases {
		cases[i].run = func(c *rawCluster) {
			c.bootstrap(adjust...)
			tt.run(c)
		}
	}
	return cases
}

func (tt watchCase) outcome(t *testing.T) *rawCluster {
	c := newRawCluster(t)
	tt.run(c)
	c.tick(3)
	c.reports.end()
	return c
}

func TestContractClaims(t *testing.T) {
	var bugs []simtest.PlantedBug
	for _, tt := range watchCases() {
		if tt.want == correct {
			continue
		}
		broken, _, _ := strings.Cut(tt.want, ":")
		bugs = append(bugs, simtest.PlantedBug{Rule: rule.Rule(broken), Name: tt.name, Find: func(t *testing.T, _ rule.Rule) string {
			report := tt.outcome(t).reports.firstError()
			assert.Regexp(t, "^rafttest: (?:your code breaks|violation of) rule "+tt.want+".*\n  Fix: ", report)
			return report
		}})
	}
	simtest.CheckClaims(t, simtest.Watch, bugs)
}

func TestWatchPassesCorrectCallers(t *testing.T) {
	for _, tt := range watchCases() {
		if tt.want != correct {
			continue
		}
		t.Run(tt.name, func(t *testing.T) {
			c := tt.outcome(t)
			assert.Empty(t, c.reports.errors)
			assert.NotContains(t, c.logged.String(), "ApplyConfChange", "the core's own diagnostics")
			assert.Greater(t, c.members[1].Status().Commit, uint64(0))
		})
	}
}

// growingLog is a storage whose last index never decreases.
type growingLog struct {
	raft.Storage
	last uint64
}

func (s *growingLog) LastIndex() (uint64, error) {
	last, err := s.Storage.LastIndex()
	s.last = max(s.last, last)
	return s.last, err
}

// reportingLog is a raft.AppliedStorage for a new member.
type reportingLog struct{ raft.Storage }

func (reportingLog) AppliedIndex() (uint64, error) { return 0, nil }

func withoutApplying(m *rawMember, rd raft.Ready) {
	m.save(rd)
	m.Advance()
}

func startCases() []watchCase {
	bootstrapWith := func(second ...raft.Peer) func(*rawCluster) {
		return func(c *rawCluster) {
			require.NoError(c.t, c.start(1, raft.NewMemoryStorage()).Bootstrap(threePeers))
			require.NoError(c.t, c.start(2, raft.NewMemoryStorage()).Bootstrap(second))
		}
	}
	seedWith := func(second ...uint64) func(*rawCluster) {
		return func(c *rawCluster) {
			for i, voters := range [][]uint64{{1, 2, 3}, second} {
				disk := raft.NewMemoryStorage()
				meta := &raftpb.SnapshotMetadata{Index: 1, Term: 1, ConfState: &raftpb.ConfState{Voters: voters}}
				require.NoError(c.t, disk.ApplySnapshot(&raftpb.Snapshot{Metadata: meta}))
				c.start(uint64(i+1), disk)
			}
		}
	}
	return []watchCase{
		{"other peers", `SamePeers: member 2 .*\[1, 2\], but member 1 was bootstrapped with \[1, 2, 3\]`, bootstrapWith(threePeers[:2]...)},
		{"another context", `SamePeers: .*2="here"`, bootstrapWith(raft.Peer{ID: 1}, raft.Peer{ID: 2, Context: []byte("here")}, raft.Peer{ID: 3})},
		{"peers in another order", correct, bootstrapWith(raft.Peer{ID: 3}, raft.Peer{ID: 2}, raft.Peer{ID: 1})},
		{"other voters in a first snapshot", "SamePeers", seedWith(1, 2)},
		{"the same voters in a first snapshot", correct, seedWith(3, 1, 2)},
		{"Applied covers the bootstrap, but the ConfState does not", "ResumeAtApplied: member 2 starts with Applied 3", func(c *rawCluster) {
			bootstrapWith(threePeers...)(c)
			c.settle()
			c.restart(2, func(cfg *raft.Config) { cfg.Applied = 3 })
		}},
		{"a fixed configuration, set up by ApplyConfChange", correct, func(c *rawCluster) {
			for _, p := range threePeers {
				m := c.start(p.ID, raft.NewMemoryStorage())
				for _, voter := range threePeers {
					_, err := m.ApplyConfChange(&raftpb.ConfChange{NodeId: voter.ID})
					require.NoError(c.t, err)
				}
			}
			c.elect()
		}},
		{"a replaced suffix stays", "ReadBack: member 1 acknowledged a log that ends at index 5, but its Storage has entries up to index 9", func(c *rawCluster) {
			c.bootstrap(func(cfg *raft.Config) { cfg.Storage = &growingLog{Storage: cfg.Storage} })
			c.overwrite()
		}},
		{"a snapshot with an old ConfState is sent from an own storage", "SnapshotMatchesIndex: member 1 has a snapshot at index 5", func(c *rawCluster) {
			c.bootstrap(ownStorage)
			c.cut = 3
			old := c.members[1].conf
			c.change(raftpb.ConfChangeAddLearnerNode, 4)
			c.members[1].snapshot(5, old, 5)
			c.tick(1)
			require.Empty(c.t, c.reports.errors)
			c.cut = 0
		}},
		{"all members of an AppliedStorage leave a change out", correct, func(c *rawCluster) {
			c.bootstrap(func(cfg *raft.Config) { cfg.Storage = reportingLog{cfg.Storage} })
			for _, m := range c.members {
				m.handle = withoutApplying
			}
			c.change(raftpb.ConfChangeRemoveNode, 3)
		}},
		{"only one of them does", "ApplyConfChanges: member 2 has the configuration", func(c *rawCluster) {
			c.bootstrap(func(cfg *raft.Config) { cfg.Storage = reportingLog{cfg.Storage} })
			c.members[2].handle = withoutApplying
			c.change(raftpb.ConfChangeRemoveNode, 3)
		}},
		{"directories of two clusters", "SameCommittedEntries: member 2 .*command 101", func(c *rawCluster) {
			for id := uint64(1); id <= 2; id++ {
				other := newRawCluster(c.t)
				other.bootstrap()
				other.commands = 100 * int(id-1)
				other.propose(1, 1)
				c.start(id, other.members[id].disk)
			}
		}},
		{"directories of one cluster, with a message from before the Watch", correct, func(c *rawCluster) {
			other := newRawCluster(c.t)
			other.bootstrap()
			other.propose(1, 1)
			for id, m := range other.members {
				c.start(id, m.disk)
			}
			c.send(only(&raftpb.Message{Type: raftpb.MsgHeartbeat, From: 1, To: 2, Term: 2}))
		}},
	}
}

func restartCases() []watchCase {
	restartWith := func(edit func(*raftpb.HardState)) func(*rawCluster) {
		return func(c *rawCluster) {
			_, err := c.members[2].ReadIndex() // it needs an incarnation
			require.NoError(c.t, err)
			c.propose(1, 2)
			c.members[2].editHardState(edit)
			c.restart(2)
		}
	}
	// behindWith restarts member 3 while it lacks committed entries. It has synced entry 5, together with CatchUp 7.
	behindWith := func(edit func(*rawCluster, *raftpb.HardState)) func(*rawCluster) {
		return func(c *rawCluster) {
			c.cut = 3
			c.propose(1, 5)
			c.appendTo(3, 5, 5, 7)
			c.members[3].editHardState(func(hs *raftpb.HardState) { edit(c, hs) })
			c.restart(3)
		}
	}
	applied := func(index uint64) func(*raft.Config) { return func(cfg *raft.Config) { cfg.Applied = index } }
	return bootstrapped([]watchCase{
		{"a lost term", "KeepAcknowledged: member 2 restarts with HardState.Term 1", restartWith(func(hs *raftpb.HardState) { hs.Term = 1 })},
		{"a lost vote", "KeepAcknowledged: .*Vote 0", restartWith(func(hs *raftpb.HardState) { hs.Vote = 0 })},
		{"a lost incarnation", "KeepAcknowledged: .*Incarnation 0", restartWith(func(hs *raftpb.HardState) { hs.Incarnation = 0 })},
		{"a lost CatchUp", "KeepAcknowledged: member 3 restarts with HardState.CatchUp 0, but had acknowledged HardState.CatchUp 7",
			behindWith(func(_ *rawCluster, hs *raftpb.HardState) { hs.CatchUp = 0 })},
		{"a CatchUp that is lost at the second start", "KeepAcknowledged: .*CatchUp 0", behindWith(func(c *rawCluster, hs *raftpb.HardState) {
			c.restart(3)
			hs.CatchUp = 0
		})},
		{"a kept CatchUp", correct, behindWith(func(*rawCluster, *raftpb.HardState) {})},
		{"a CatchUp that is dropped when the log reaches it", correct, behindWith(func(c *rawCluster, hs *raftpb.HardState) {
			c.members[3].handle = func(m *rawMember, rd raft.Ready) { m.save(rd) }
			c.appendTo(3, 6, 7, 5)
			hs.CatchUp = 0
		})},
		{"a crash after the term and vote of the Ready that clears CatchUp", correct, behindWith(func(c *rawCluster, hs *raftpb.HardState) {
			c.members[3].handle = func(*rawMember, raft.Ready) {}
			c.appendTo(3, 6, 7, 7)
			hs.CatchUp = 0
		})},
		{"a lost CatchUp that needed no sync", correct, func(c *rawCluster) {
			c.cut = 3
			c.propose(1, 5)
			c.appendTo(3, 5, 4, 4) // the new term needs a sync
			c.appendTo(3, 5, 4, 7)
			c.restart(3).editHardState(func(hs *raftpb.HardState) {
				require.EqualValues(c.t, 7, hs.CatchUp)
				hs.CatchUp = 0
			})
			c.restart(3)
		}},
		{"a lost commit of a change", "KeepAcknowledged: .*Commit 2", restartWith(func(hs *raftpb.HardState) { hs.Commit = 2 })},
		{"a lost commit of commands", correct, restartWith(func(hs *raftpb.HardState) { hs.Commit = 3 })},
		{"a commit beyond the log", `WriteOrder: .*commit index 9.*: were all snapshots and entries saved\?`,
			restartWith(func(hs *raftpb.HardState) { hs.Commit = 9 })},
		{"a state machine beyond the commit", "WriteOrder: member 2 starts with Applied 6", func(c *rawCluster) {
			c.propose(1, 2)
			c.members[2].editHardState(func(hs *raftpb.HardState) { hs.Commit = 4 })
			c.restart(2, applied(6))
		}},
		{"lost entries", "KeepAcknowledged: member 2 restarts with entries up to index 4, but had acknowledged entries up to index 6", func(c *rawCluster) {
			old := c.members[2].disk.Clone()
			c.propose(1, 2)
			c.start(2, old)
		}},
		{"lost entries that were not acknowledged", correct, func(c *rawCluster) {
			c.members[2].handle = func(*rawMember, raft.Ready) {}
			c.propose(1, 2)
			c.restart(2)
		}},
		{"a crash between an overwrite and its acknowledgement", correct, func(c *rawCluster) {
			c.members[1].handle = func(m *rawMember, rd raft.Ready) {
				if m.save(rd); len(rd.Entries) == 1 {
					c.restart(1)
				} else {
					m.Advance()
				}
			}
			c.overwrite()
		}},
		{"a wiped member", "KeepAcknowledged: .*an empty Storage.*new Watch", func(c *rawCluster) { c.start(3, raft.NewMemoryStorage()) }},
		{"the id of a removed member is reused", correct, func(c *rawCluster) {
			c.change(raftpb.ConfChangeRemoveNode, 3)
			c.tick(100)
			c.start(3, raft.NewMemoryStorage())
			c.change(raftpb.ConfChangeAddNode, 3)
		}},
		{"a ConfState that is newer than Applied", "ResumeAtApplied: member 2 starts with Applied 4 and the ConfState", func(c *rawCluster) {
			c.change(raftpb.ConfChangeAddLearnerNode, 4)
			c.members[2].snapshot(5, c.members[2].conf, 1)
			c.restart(2, applied(4))
		}},
		{"no Applied, but the caller skips what its snapshot has", correct, func(c *rawCluster) {
			c.change(raftpb.ConfChangeAddLearnerNode, 3)
			c.change(raftpb.ConfChangeAddNode, 3)
			_, err := c.members[2].disk.CreateSnapshot(6, c.members[2].conf, nil)
			require.NoError(c.t, err)
			c.restart(2, applied(0))
		}},
		{"a state machine on disk, ahead of its snapshot", correct, func(c *rawCluster) {
			c.members[2].compact()
			c.propose(1, 3)
			require.NoError(c.t, c.members[2].disk.Compact(6))
			c.restart(2, applied(7))
		}},
		{"a state machine behind the log's start", "CompactBehindSnapshot: member 2 starts with Applied 3", func(c *rawCluster) {
			c.members[2].compact()
			c.restart(2, applied(3))
		}},
	})
}

func loopCases() []watchCase {
	// inBatches keeps all Readys of member 1 until it has n. Then it calls finish.
	inBatches := func(n int, finish func(*rawMember, []raft.Ready)) func(*rawCluster) {
		return func(c *rawCluster) {
			var batch []raft.Ready
			c.members[1].handle = func(m *rawMember, rd raft.Ready) {
				if batch = append(batch, rd); len(batch) == n {
					finish(m, batch)
					batch = nil
				}
			}
			c.tick(1)
			c.overwrite()
			c.tick(10)
		}
	}
	// uncommitted gives member 1 the entries 5 and 6, which it cannot commit.
	uncommitted := func(c *rawCluster) *rawMember {
		c.cut = 1
		c.propose(1, 2)
		return c.members[1]
	}
	return bootstrapped([]watchCase{
		{"Advance covers a Ready that waits", "WriteBeforeAck: member 1 acknowledged the entries up to index 9, but its Storage ends at index 4",
			inBatches(2, func(m *rawMember, batch []raft.Ready) { m.handleSerially(batch[0]) })},
		{"AckAppend covers only its own, while later ones are saved", correct, inBatches(2, func(m *rawMember, batch []raft.Ready) {
			m.save(batch[0])
			m.save(batch[1])
			require.NoError(m.t, m.AckAppend(batch[0].Mark))
		})},
		{"an index for a mark", "AckEveryReady", func(c *rawCluster) { assert.Error(c.t, c.members[1].AckAppend(99)) }},
		{"an old mark again", correct, func(c *rawCluster) { assert.NoError(c.t, c.members[1].AckAppend(1)) }},
		{"a snapshot is not saved", "WriteBeforeAck: member 3 .*snapshot at index 7", func(c *rawCluster) {
			c.members[3].handle = func(m *rawMember, _ raft.Ready) { m.Advance() }
			c.sendSnapshot()
		}},
		{"the type of an entry is not saved", "ReadBack: .*EntryConfChange.*but its Storage returns.*EntryNormal", func(c *rawCluster) {
			c.members[1].handle = func(m *rawMember, rd raft.Ready) {
				rd.Entries = []*raftpb.Entry{{Index: 5, Term: 2, Data: rd.Entries[0].Data}}
				m.handleSerially(rd)
			}
			c.change(raftpb.ConfChangeRemoveNode, 3)
		}},
		{"TakeAcks", correct, func(c *rawCluster) {
			c.members[2].handle = func(m *rawMember, rd raft.Ready) {
				acks := m.TakeAcks()
				m.save(rd)
				c.send(acks)
				m.Advance()
			}
			c.propose(1, 2)
			c.restart(2)
		}},
		{"TakeAcks, sent before the write", "KeepAcknowledged: member 2 restarts with entries up to index 4", func(c *rawCluster) {
			c.members[2].handle = func(m *rawMember, _ raft.Ready) { c.send(m.TakeAcks()) }
			c.propose(1, 2)
			c.restart(2)
		}},
		{"a change is skipped", `ApplyConfChanges: member 2 acknowledged entry 5, the configuration change \[-3\]`, func(c *rawCluster) {
			c.members[2].handle = withoutApplying
			c.change(raftpb.ConfChangeRemoveNode, 3)
		}},
		{"a change without effect is skipped", correct, func(c *rawCluster) {
			c.members[2].handle = withoutApplying
			c.change(raftpb.ConfChangeUpdateNode, 3)
		}},
		{"a change before a snapshot is skipped", correct, func(c *rawCluster) {
			c.members[3].handle = func(m *rawMember, rd raft.Ready) {
				m.save(rd)
				require.NoError(m.t, m.AckAppend(rd.Mark))
				require.NoError(m.t, m.AckApply(rd.Snapshot.GetMetadata().GetIndex()))
			}
			c.change(raftpb.ConfChangeAddLearnerNode, 4)
			c.sendSnapshot()
		}},
		{"all members reject a change", correct, func(c *rawCluster) {
			for _, m := range c.members {
				m.handle = func(m *rawMember, rd raft.Ready) {
					for range rd.CommittedEntries {
						_, _ = m.ApplyConfChange(&raftpb.ConfChange{})
					}
					withoutApplying(m, rd)
				}
			}
			c.change(raftpb.ConfChangeRemoveNode, 3)
		}},
		{"a change without a proposal", `ApplyConfChanges: member 1 called ApplyConfChange\(\[\+4\]\)`, func(c *rawCluster) {
			_, _ = c.members[1].ApplyConfChange(&raftpb.ConfChange{NodeId: 4})
		}},
		{"a buffer changes after Propose", `ReadOnlyData: .*Propose: "one" became "two"`, func(c *rawCluster) {
			buffer := []byte("one")
			require.NoError(c.t, c.members[2].Propose(buffer))
			copy(buffer, "two")
		}},
		{"a buffer is proposed twice, and its rest is filled later", correct, func(c *rawCluster) {
			buffer := append(make([]byte, 0, 6), "one"...)
			require.NoError(c.t, c.members[2].Propose(buffer))
			require.NoError(c.t, c.members[2].Propose(buffer))
			require.NoError(c.t, c.members[2].Propose(append(buffer, "two"...)))
		}},
		{"a buffer changes after a refused proposal", correct, func(c *rawCluster) {
			buffer := []byte("one")
			require.Error(c.t, c.members[1].ProposeIn(9, buffer))
			copy(buffer, "two")
			require.NoError(c.t, c.members[1].Propose(buffer))
		}},
		{"a snapshot with an old ConfState", "SnapshotMatchesIndex: member 1 has a snapshot at index 5 with the ConfState", func(c *rawCluster) {
			old := c.members[1].conf
			c.change(raftpb.ConfChangeAddLearnerNode, 4)
			c.members[1].snapshot(5, old, 5)
		}},
		{"a slow snapshot, from before a change", correct, func(c *rawCluster) {
			old := c.members[1].conf
			c.change(raftpb.ConfChangeAddLearnerNode, 4)
			c.members[1].snapshot(4, old, 4)
		}},
		{"a snapshot at the last index", "SnapshotMatchesIndex: .*only up to index 4", func(c *rawCluster) { uncommitted(c).snapshot(6, c.members[1].conf, 2) }},
		{"compaction up to the last index", "CompactBehindSnapshot", func(c *rawCluster) { uncommitted(c).snapshot(4, c.members[1].conf, 6) }},
		{"a clone goes another way", correct, func(c *rawCluster) {
			clone := c.members[1].Clone(c.members[1].disk.Clone(), nil)
			require.NoError(c.t, clone.Propose(nil))
			_, _ = clone.Ready()
			clone.Advance()
		}},
	})
}

func transportCases() []watchCase {
	carrying := func(carry func(*raftpb.Message) []*raftpb.Message) func(*rawCluster) {
		return func(c *rawCluster) {
			c.carry = carry
			_, err := c.members[1].ReadIndex()
			require.NoError(c.t, err)
			c.propose(2, 3)
			c.propose(1, 3)
			c.sendSnapshot()
		}
	}
	editing := func(edit func(*raftpb.Message)) func(*rawCluster) {
		return carrying(func(m *raftpb.Message) []*raftpb.Message {
			edit(m)
			return only(m)
		})
	}
	var old []*raftpb.Message
	buffer := make([]byte, 100)
	return bootstrapped([]watchCase{
		{"Context is lost", "DeliverUnchanged: .*differs in Context", editing(func(m *raftpb.Message) { m.Context = nil })},
		{"Commit is lost", "DeliverUnchanged: .*Commit", editing(func(m *raftpb.Message) { m.Commit = 0 })},
		{"LogTerm is lost", "DeliverUnchanged: .*LogTerm", editing(func(m *raftpb.Message) { m.LogTerm = 0 })},
		{"optional fields are lost", correct, editing(func(m *raftpb.Message) { m.Epoch, m.NoAck = 0, false })},
		{"data are cut", "DeliverUnchanged: .*Entries differ", editing(func(m *raftpb.Message) {
			for _, e := range m.Entries {
				e.Data = e.Data[:2]
			}
		})},
		{"a buffer is reused", "ReadOnlyData: .*Step", editing(func(m *raftpb.Message) {
			if len(m.Entries) > 0 {
				m.Entries[0].Data = append(buffer[:0], m.Entries[0].Data...)
			}
		})},
		{"a snapshot loses its members", "SnapshotMatchesIndex: member 3 received", editing(func(m *raftpb.Message) {
			if m.Snapshot != nil {
				m.Snapshot.Metadata.ConfState.Voters = []uint64{3}
			}
		})},
		{"a snapshot loses its term", "SnapshotMatchesIndex: member 3 received .* with term 1", editing(func(m *raftpb.Message) {
			if m.Snapshot != nil {
				m.Snapshot.Metadata.Term = 1
			}
		})},
		{"a snapshot gets its data on the way", correct, editing(func(m *raftpb.Message) {
			if m.Snapshot != nil {
				m.Snapshot.Data = []byte("state")
			}
		})},
		{"appends are split", correct, carrying(func(m *raftpb.Message) []*raftpb.Message {
			if m.Type != raftpb.MsgApp || len(m.Entries) < 2 {
				return only(m)
			}
			rest := proto.CloneOf(m)
			rest.Index, rest.LogTerm, rest.Entries = m.Entries[0].Index, m.Entries[0].Term, m.Entries[1:]
			m.Entries = m.Entries[:1]
			return []*raftpb.Message{m, rest}
		})},
		{"all messages are repeated", `DeliverProposalsOnce: member 1 got the proposal "command 1" from member 2 twice`,
			carrying(func(m *raftpb.Message) []*raftpb.Message { return []*raftpb.Message{m, m} })},
		{"all but proposals are repeated, late and backwards", correct, func(c *rawCluster) {
			editing(func(m *raftpb.Message) { old = append(old, m) })(c)
			c.carry = only
			c.restart(2)
			slices.Reverse(old)
			c.send(slices.DeleteFunc(old, func(m *raftpb.Message) bool { return m.Type == raftpb.MsgProp }))
		}},
	})
}

func TestWatchNeedsBoundedMemory(t *testing.T) {
	tier.LongWithRace(t)
	c := newRawCluster(t)
	var first []*raftpb.Message
	c.carry = func(m *raftpb.Message) []*raftpb.Message {
		first = append(first, m)
		return only(m)
	}
	c.bootstrap()
	c.carry = only
	heapAfter := func(rounds int) int64 {
		for range rounds {
			c.propose(2, 100)
			for _, m := range c.members {
				m.compact()
			}
			c.restart(3)
			c.tick(1)
		}
		runtime.GC()
		var stats runtime.MemStats
		runtime.ReadMemStats(&stats)
		return int64(stats.HeapAlloc)
	}
	before := heapAfter(100)
	assert.Less(t, heapAfter(tier.Size(300, 5000))-before, int64(1<<20))
	c.send(first)
	assert.Empty(t, c.reports.errors, "a message that Watch has forgotten is no breach")
}

func TestWatchExplainsOnlyFailedTests(t *testing.T) {
	noApplied := func(cfg *raft.Config) { cfg.Applied = 0 }
	for _, tt := range []struct {
		failed bool
		adjust []func(*raft.Config)
		want   string
	}{
		{false, []func(*raft.Config){noApplied, ownStorage}, "^$"},
		{true, []func(*raft.Config){noApplied}, "^$"},
		{true, []func(*raft.Config){noApplied, ownStorage}, "ResumeAtApplied: member 2 restarted without Config.Applied, so it was asked to apply its compacted log from index 5 on"},
		{true, []func(*raft.Config){ownStorage}, "^$"},
	} {
		c := newRawCluster(t)
		c.bootstrap()
		c.members[2].snapshot(4, c.members[2].conf, 4)
		c.propose(1, 1)
		c.restart(2, tt.adjust...)
		c.settle()
		c.reports.failed = tt.failed
		c.reports.end()
		assert.Empty(t, c.reports.errors)
		assert.Regexp(t, tt.want, strings.Join(c.reports.logs, "\n"))
	}
}

func TestWatchIsSilentAfterTheTest(t *testing.T) {
	c := newRawCluster(t)
	c.bootstrap()
	c.reports.end()
	assert.Error(t, c.members[1].AckAppend(99))
	assert.Empty(t, c.reports.errors)
}

func TestWatchFollowsItsConfig(t *testing.T) {
	const breach, unwatched = "WriteBeforeAck", "member 1 was not watched"
	type watcher = func(*raft.Config)
	for name, tt := range map[string]struct {
		prepare func(cfg *raft.Config, watch watcher, logger *slog.Logger) *raft.Config
		want    string
	}{
		"the logger is set first": {want: breach, prepare: func(cfg *raft.Config, watch watcher, logger *slog.Logger) *raft.Config {
			cfg.Logger = logger
			watch(cfg)
			return cfg
		}},
		"the logger is set last": {want: breach, prepare: func(cfg *raft.Config, watch watcher, logger *slog.Logger) *raft.Config {
			watch(cfg)
			cfg.Logger = logger
			return cfg
		}},
		"the Config is copied": {want: breach, prepare: func(cfg *raft.Config, watch watcher, logger *slog.Logger) *raft.Config {
			watch(cfg)
			copied := *cfg
			copied.Logger = logger
			return &copied
		}},
		"the Config is overwritten": {want: unwatched, prepare: func(cfg *raft.Config, watch watcher, logger *slog.Logger) *raft.Config {
			watch(cfg)
			*cfg = raft.Config{ID: 1, Storage: cfg.Storage, Logger: logger}
			return cfg
		}},
		"only the logger is passed on": {want: unwatched, prepare: func(cfg *raft.Config, watch watcher, logger *slog.Logger) *raft.Config {
			partial := &raft.Config{ID: 1, Logger: logger}
			watch(partial)
			cfg.Logger = partial.Logger
			return cfg
		}},
	} {
		t.Run(name, func(t *testing.T) {
			reports := &watchedTest{TB: t}
			var logged bytes.Buffer
			cfg := &raft.Config{ID: 1, Storage: raft.NewMemoryStorage()}
			node, err := raft.NewRawNode(tt.prepare(cfg, rafttest.Watch(reports), slog.New(slog.NewTextHandler(&logged, nil))))
			require.NoError(t, err)
			require.NoError(t, node.Bootstrap(threePeers))
			_, err = node.Ready()
			require.NoError(t, err)
			node.Advance() // without a write
			reports.end()
			assert.Contains(t, reports.firstError(), tt.want)
			assert.Contains(t, logged.String(), "started")
		})
	}
}

func TestWatchAllowsAnUnusedConfig(t *testing.T) {
	reports := &watchedTest{TB: t}
	rafttest.Watch(reports)(&raft.Config{ID: 1, Storage: raft.NewMemoryStorage()})
	reports.end()
	assert.Empty(t, reports.errors)
}

func TestWatchAllowsATemplate(t *testing.T) {
	reports := &watchedTest{TB: t}
	watch := rafttest.Watch(reports)
	cfg, spare := raft.Config{ElectionTick: 10}, raft.Config{ID: 2}
	watch(&cfg)
	watch(&spare)
	copied := cfg
	copied.ID, copied.Storage = 1, raft.NewMemoryStorage()
	_, err := raft.NewRawNode(&copied)
	require.NoError(t, err)
	reports.end()
	assert.Empty(t, reports.errors)
}

func TestWatchKeepsARecordingReplayable(t *testing.T) {
	reports := &watchedTest{TB: t}
	cfg := &raft.Config{ID: 1, Storage: raft.NewMemoryStorage()}
	var plain, watched bytes.Buffer
	for _, file := range []io.Writer{&plain, &watched} {
		node, err := record.New(cfg, file)
		require.NoError(t, err)
		require.NoError(t, node.Bootstrap(threePeers))
		_, err = node.Ready()
		require.NoError(t, err)
		node.Advance()
		require.NoError(t, node.Flush())
		rafttest.Watch(reports)(cfg)
	}
	assert.Contains(t, reports.firstError(), "WriteBeforeAck")
	assert.Equal(t, plain.Bytes(), watched.Bytes())
}
