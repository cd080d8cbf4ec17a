package main

import (
	"maps"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
)

func tick(at time.Duration) Command {
	return Command{Op: "tick", Now: time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC).Add(at)}
}

func elapse(d time.Duration) Command { return Command{Op: "tick", Elapsed: d} }

// stateOf returns a copy of the whole state.
func stateOf(l *Locks) Locks {
	state := *l
	state.Held = maps.Clone(l.Held)
	state.Answers = maps.Clone(l.Answers)
	state.at = replica.Position{}
	return state
}

func TestLocks(t *testing.T) {
	rafttest.Machine[*Locks, Command, uint64]{
		New: func(string) *Locks { return NewLocks() },
		Command: func(r *rand.Rand) Command {
			op := []string{"acquire", "acquire", "renew", "release", "skip", "tick"}[r.IntN(6)]
			if op == "tick" && r.IntN(2) == 0 {
				return elapse(time.Duration(1+r.IntN(5)) * time.Minute)
			}
			if op == "tick" {
				return tick(time.Duration(r.IntN(60)) * time.Minute)
			}
			return Command{
				Op: op, ID: []string{"", "", "x", "y"}[r.IntN(4)], Name: string(rune('a' + r.IntN(3))),
				Token: r.Uint64N(20), TTL: time.Duration(r.IntN(5)) * time.Minute,
				Deadline: []time.Time{{}, tick(time.Hour).Now}[r.IntN(2)],
			}
		},
		Read:    func(l *Locks) any { return stateOf(l) },
		Seeds:   tier.Size(3, 30),
		History: "testdata/history",
	}.Run(t)
}

func TestApply(t *testing.T) {
	type step struct {
		command Command
		want    uint64
	}
	acquire, once := Command{Op: "acquire", TTL: time.Minute}, Command{Op: "acquire", ID: "x", TTL: time.Minute}
	with := func(op string, token uint64) Command { return Command{Op: op, Token: token, TTL: time.Minute} }
	until := func(at time.Duration) Command {
		return Command{Op: "acquire", ID: "x", TTL: time.Minute, Deadline: tick(at).Now}
	}
	for name, steps := range map[string][]step{ // step n has the index n
		"only the holder releases":     {{acquire, 1}, {with("release", 2), 0}, {acquire, 0}, {with("release", 1), 1}, {acquire, 5}},
		"a lease runs from a tick":     {{acquire, 1}, {tick(time.Hour), 0}, {acquire, 0}, {tick(62 * time.Minute), 0}, {with("renew", 1), 0}},
		"a renewal starts it again":    {{acquire, 1}, {tick(0), 0}, {with("renew", 1), 1}, {tick(2 * time.Minute), 0}, {acquire, 0}},
		"the time never goes back":     {{tick(time.Hour), 0}, {acquire, 2}, {tick(0), 0}, {tick(time.Hour), 0}, {acquire, 0}},
		"a repetition has no effect":   {{once, 1}, {with("release", 1), 1}, {once, 1}, {acquire, 4}},
		"a refusal is decided anew":    {{acquire, 1}, {once, 0}, {with("release", 1), 1}, {once, 4}},
		"an answer expires":            {{once, 1}, {tick(0), 0}, {tick(retryTime), 0}, {once, 1}, {tick(retryTime + 1), 0}, {once, 6}},
		"measured time runs on":        {{tick(time.Hour), 0}, {acquire, 2}, {elapse(time.Hour), 0}, {elapse(time.Minute), 0}, {acquire, 0}, {elapse(1), 0}, {acquire, 7}},
		"a late attempt is refused":    {{tick(1), 0}, {until(0), 0}, {until(1), 3}},
		"the last attempt finds it":    {{tick(0), 0}, {until(attemptTime), 2}, {elapse(1), 0}, {elapse(retryTime + attemptTime - 1), 0}, {until(retryTime + attemptTime), 2}},
		"tokens grow beyond the index": {{with("skip", 70), 0}, {acquire, 71}, {with("release", 71), 71}, {acquire, 72}},
	} {
		t.Run(name, func(t *testing.T) {
			l := NewLocks()
			for i, s := range steps {
				l.At(replica.Position{Index: uint64(i + 1)})
				assert.Equal(t, s.want, l.Apply(s.command), "step %d", i+1)
			}
		})
	}
}

func TestRestoreRefusesOtherData(t *testing.T) {
	for _, data := range []string{"", `{"visits": 1}`, `{"Held": null}`} {
		assert.Error(t, NewLocks().Restore(strings.NewReader(data)), data)
	}
}
