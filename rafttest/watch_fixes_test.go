//go:build slow

package rafttest_test

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/raftpb"
)

// endsAtZero is an empty log that has forgotten where it is.
type endsAtZero struct{ raft.Storage }

func (endsAtZero) LastIndex() (uint64, error) { return 0, nil }

// confStateOf has a wrong ConfState.
type confStateOf struct {
	raft.Storage
	conf *raftpb.ConfState
}

func (s confStateOf) InitialState() (*raftpb.HardState, *raftpb.ConfState, error) {
	hs, _, err := s.Storage.InitialState()
	return hs, s.conf, err
}

func TestWatchFitsTheFixToTheCase(t *testing.T) {
	restartWithConf := func(conf *raftpb.ConfState) func(*rawCluster) {
		return func(c *rawCluster) {
			c.change(raftpb.ConfChangeAddLearnerNode, 4)
			c.restart(2, func(cfg *raft.Config) { cfg.Applied, cfg.Storage = 5, confStateOf{cfg.Storage, conf} })
		}
	}
	for _, tt := range []struct {
		name, want string
		act        func(*rawCluster)
	}{
		{"only the voters are stored", "Fix: Store all fields of the ConfState", restartWithConf(&raftpb.ConfState{Voters: []uint64{1, 2, 3}})},
		{"Applied is the commit index", "Fix: .*not to the commit index", restartWithConf(&raftpb.ConfState{})},
		{"another ConfState", "Fix: Store the ConfState with the state", restartWithConf(&raftpb.ConfState{Voters: []uint64{1, 2}})},
		{"a torn write hides later ones", "(?s)all that it wrote since its previous start.*Fix: At start, cut off", func(c *rawCluster) {
			old := c.members[2].disk.Clone()
			c.restart(2)
			c.settle()
			c.propose(1, 2)
			c.start(2, old)
		}},
		{"only the last write is lost", "Fix: Store all fields, and sync", func(c *rawCluster) {
			c.restart(2)
			c.settle()
			c.propose(1, 2)
			old := c.members[2].disk.Clone()
			c.propose(1, 2)
			c.start(2, old)
		}},
		{"the log is deleted before a snapshot is saved", "(?s)while it saved a snapshot.*Fix: Make a received snapshot durable", func(c *rawCluster) {
			c.cut = 3
			c.propose(1, 5)
			c.members[1].compact()
			hasCrashed := false
			c.members[3].handle = func(m *rawMember, rd raft.Ready) {
				if hasCrashed = hasCrashed || rd.Snapshot != nil; !hasCrashed {
					m.save(rd)
					m.Advance()
				}
			}
			c.cut = 0
			c.tick(3)
			c.start(3, raft.NewMemoryStorage())
		}},
		{"an empty log ends at 0", "(?s)rule ReadBack.*Fix: If the log is empty", func(c *rawCluster) {
			c.members[2].snapshot(4, c.members[2].conf, 4)
			cfg := &raft.Config{ID: 2, Storage: endsAtZero{c.members[2].disk}}
			c.watch(cfg)
			_, err := raft.NewRawNode(cfg)
			require.Error(t, err)
		}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			c := newRawCluster(t)
			c.bootstrap()
			tt.act(c)
			assert.Regexp(t, tt.want, c.reports.firstError())
		})
	}
}

func TestWatchDoesNotSuspectAStateMachineOnDisk(t *testing.T) {
	c := newRawCluster(t)
	c.bootstrap()
	c.members[2].snapshot(4, c.members[2].conf, 3)
	c.propose(1, 2)
	c.restart(2, func(cfg *raft.Config) { cfg.Applied = 6 })
	c.settle()
	c.reports.failed = true
	c.reports.end()
	assert.Empty(t, c.reports.errors)
	assert.Empty(t, c.reports.logs)
}
