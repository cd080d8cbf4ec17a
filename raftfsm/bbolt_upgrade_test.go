package raftfsm_test

import (
	"encoding/json"
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftfsm"
	"github.com/raft/raft/rafttest"
)

// nextBoltFSM is the next release of BoltFSM. Its commands have the new field Append.
type nextBoltFSM struct{ *BoltFSM }

func (f nextBoltFSM) Apply(entry *raft.Log) any {
	var command struct {
		Put
		Append bool
	}
	if err := json.Unmarshal(entry.Data, &command); err != nil || !command.Append {
		return f.BoltFSM.Apply(entry)
	}
	previous := f.cache[command.Key]
	f.put(command.Key, previous+command.Value)
	return previous
}

func newNextBolt(dir string) *BoltMachine {
	m := newBolt(dir)
	m.Machine = raftfsm.New(nextBoltFSM{m.fsm})
	return m
}

func TestBoltSurvivesUpgrades(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := rafttest.NewCluster(t, 3, newBolt, quiet)
		want := map[string]string{}
		deploy := func(id uint64, release func(string) *BoltMachine) {
			c.Kill(id)
			_, err := c.Open(id, release)
			require.NoError(t, err)
		}
		check := func(id uint64) {
			key := fmt.Sprint("step", len(want))
			_, err := c.Member(id).Do(t.Context(), put(key, 1))
			require.NoError(t, err)
			want[key] = "1"
			require.NoError(t, c.Member(id).Read(t.Context(), func(m *BoltMachine) { assert.Equal(t, want, m.fsm.cache) }))
			require.NoError(t, c.Member(id).Verify(t.Context()))
		}
		check(3)
		c.Crash(3)
		for _, step := range []struct {
			id      uint64
			release func(string) *BoltMachine
		}{{1, newNextBolt}, {2, newNextBolt}, {2, newBolt}, {2, newNextBolt}} {
			deploy(step.id, step.release)
			check(step.id)
		}

		_, err := c.Member(1).Do(t.Context(), raftfsm.NewCommand([]byte(`{"Key": "step0", "Value": "2", "Append": true}`)))
		require.NoError(t, err)
		want["step0"] += "2"
		forgotten := c.Start(3)
		require.Error(t, forgotten.Read(t.Context(), func(*BoltMachine) {}), "a member that lacks the field must stop")
		<-forgotten.Done()
		require.ErrorContains(t, forgotten.Err(), "Append")
		deploy(3, newNextBolt)
		check(3)

		_, err = c.Open(4, newNextBolt)
		require.NoError(t, err)
		require.NoError(t, c.Member(1).Add(t.Context(), 4, c.Address(4)))
		check(4)
	})
}
