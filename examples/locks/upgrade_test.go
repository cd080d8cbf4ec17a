package main

import (
	"context"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
)

// mixed is a cluster whose members run this release, or version 0.
type mixed struct {
	*rafttest.Network
	t       *testing.T
	former  map[uint64]*replica.Member[*formerLocks, formerCommand, uint64]
	present map[uint64]service
	answers map[string]uint64 // the tokens that clients got, by the id of the request and the name of its lock
}

// newMixed starts three members with version 0. One has a snapshot, so the members replay different commands.
func newMixed(t *testing.T) mixed {
	c := mixed{
		Network: rafttest.NewNetwork(t, 3, quiet), t: t, answers: map[string]uint64{}, present: map[uint64]service{},
		former: map[uint64]*replica.Member[*formerLocks, formerCommand, uint64]{},
	}
	for id := range uint64(3) {
		c.runFormer(id + 1)
	}
	c.acquire(1, "in a snapshot")
	require.NoError(t, c.former[1].Snapshot(t.Context()))
	c.acquire(1, "in the log")
	return c
}

func (c mixed) stop(id uint64) {
	if c.Running(id) {
		require.NoError(c.t, c.Stop(id))
	}
	delete(c.former, id)
	delete(c.present, id)
}

func (c mixed) openFormer(id uint64) error {
	c.stop(id)
	return c.Run(id, func(cfg replica.Config) (_ io.Closer, err error) {
		c.former[id], err = replica.Open(c.t.Context(), cfg, newFormerLocks())
		return c.former[id], err
	})
}

// runFormer starts or restarts a member with version 0, whose ticks have the time of day.
func (c mixed) runFormer(id uint64) {
	require.NoError(c.t, c.openFormer(id))
	m := c.former[id]
	go func() {
		for {
			lead, err := m.Leading(c.t.Context())
			if err != nil {
				return
			}
			_, _ = m.Do(lead, formerCommand{Op: "tick", Now: time.Now().UTC()}) // the next tick makes up for it
			select {
			case <-time.After(tickTime):
			case <-lead.Done():
			}
		}
	}()
}

// runPresent starts or restarts a member with this release.
func (c mixed) runPresent(id uint64) {
	c.stop(id)
	require.NoError(c.t, c.Run(id, func(cfg replica.Config) (io.Closer, error) {
		m, err := replica.Open(c.t.Context(), cfg, NewLocks())
		c.present[id] = service{m}
		return m, err
	}, thisVersion))
	go c.present[id].keepTime(c.t.Context())
}

func (c mixed) soon() context.Context {
	ctx, cancel := context.WithTimeout(c.t.Context(), 20*time.Second)
	c.t.Cleanup(cancel)
	return ctx
}

func (c mixed) request(id uint64, name string) (token uint64) {
	var err error
	if m := c.former[id]; m != nil {
		token, err = m.Do(c.soon(), formerCommand{Op: "acquire", ID: name, Name: name, TTL: time.Hour})
	} else {
		token, err = c.present[id].do(c.soon(), Command{Op: "acquire", ID: name, Name: name, TTL: time.Hour}, 0)
	}
	require.NoError(c.t, err, "member %d", id)
	return token
}

func (c mixed) acquire(id uint64, name string) {
	c.answers[name] = c.request(id, name)
	require.NotZero(c.t, c.answers[name])
}

// check lets each of the members lead for a while. They must repeat all answers, and have the same state.
func (c mixed) check(step string, ids ...uint64) {
	var m *replica.Member[*Locks, Command, uint64]
	for _, id := range ids {
		m = c.present[id].member
		c.acquire(id, step+c.Address(id))
		require.NoError(c.t, m.Lead(c.soon(), id), step)
		time.Sleep(time.Second)
		for name, token := range c.answers {
			require.Equal(c.t, token, c.request(id, name), "%s: member %d, lock %q", step, id, name)
		}
	}
	require.NoError(c.t, m.Verify(c.soon()), step)
}

// leaseExpires reports whether a lease of 10 s ends within 15 s. It must not end early.
func (c mixed) leaseExpires(id uint64, name string) bool {
	start := time.Now()
	acquire := Command{Op: "acquire", Name: name, TTL: 10 * time.Second}
	token, err := c.present[id].do(c.t.Context(), acquire, 0)
	require.NoError(c.t, err)
	require.NotZero(c.t, token)
	token, err = c.present[id].do(c.t.Context(), acquire, 15*time.Second)
	require.NoError(c.t, err)
	require.GreaterOrEqual(c.t, time.Since(start), acquire.TTL)
	return token != 0
}

func TestUpgradeKeepsDataOfVersion0(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMixed(t)
		_, err := c.former[3].Do(c.soon(), formerCommand{Op: "tick", Now: time.Now().UTC().Add(5 * time.Minute)})
		require.NoError(t, err)
		for id := range uint64(3) {
			c.stop(id + 1)
		}
		c.runPresent(1)
		c.runPresent(2)
		c.check("one is down", 1, 2)
		assert.True(t, c.leaseExpires(1, "after a clock that was ahead"))

		require.NoError(t, c.openFormer(3))
		require.Error(t, c.former[3].Read(c.soon(), func(*formerLocks) {}))
		<-c.former[3].Done()
		require.ErrorContains(t, c.former[3].Err(), "does not know that field", "a member that was forgotten stops")

		c.runPresent(3)
		c.runPresent(4)
		require.NoError(t, c.present[1].member.Add(c.soon(), 4, c.Address(4)))
		c.check("a new member", 1, 2, 3, 4)
		require.Zero(t, c.present[4].member.Status().Snapshot, "it has replayed the whole log")
	})
}
