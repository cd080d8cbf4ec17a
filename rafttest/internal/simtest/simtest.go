// Package simtest has helpers for the tests of several packages below rafttest.
package simtest

import (
	"cmp"
	"fmt"
	"maps"
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/rafttest/internal/coresim"
	"github.com/raft/raft/rafttest/trace"
)

// NewTouchy returns a state machine that panics at every command.
func NewTouchy() coresim.StateMachine { return touchy{coresim.NewRegisters()} }

type touchy struct{ coresim.StateMachine }

func (touchy) Apply([]byte) []byte { panic("a command") }

// FailureOf runs a test, and returns the message of its first failure, or "" if it passes.
func FailureOf(t testing.TB, test func(testing.TB)) string {
	r := &recorder{TB: t}
	done := make(chan struct{})
	go func() {
		defer close(done)
		test(r)
	}()
	<-done
	return r.message
}

// recorder is the testing.TB of an inner test. It records the failure of the inner test, so that
// the outer test does not fail.
type recorder struct {
	testing.TB
	message string
}

func (r *recorder) Errorf(format string, args ...any) {
	r.message = cmp.Or(r.message, fmt.Sprintf(format, args...))
}

func (r *recorder) Fatalf(format string, args ...any) {
	r.Errorf(format, args...)
	runtime.Goexit()
}

func (r *recorder) Fatal(args ...any)   { r.Fatalf("%s", fmt.Sprint(args...)) }
func (r *recorder) FailNow()            { r.Fatalf("it failed") }
func (r *recorder) Fail()               { r.Errorf("it failed") }
func (r *recorder) Failed() bool        { return r.message != "" }
func (r *recorder) Logf(string, ...any) {}
func (r *recorder) Log(...any)          {}

// States returns the last states of all members in a trace, and their logs by index.
func States(t require.TestingT, events []trace.Event) (states map[uint64]*trace.State, logs map[uint64]map[uint64]trace.Entry) {
	states = map[uint64]*trace.State{}
	logs = map[uint64]map[uint64]trace.Entry{}
	for _, e := range events {
		s, log := e.State, logs[e.Member]
		if s == nil {
			continue
		}
		if log == nil {
			log = map[uint64]trace.Entry{}
		}
		maps.DeleteFunc(log, func(i uint64, _ trace.Entry) bool { return i < s.First || s.LogFrom > 0 && i >= s.LogFrom })
		for i, entry := range s.Log {
			log[s.LogFrom+uint64(i)] = entry
		}
		require.True(t, s.First == 0 || uint64(len(log)) == s.Last+1-s.First, "the log of member %d has gaps: %v", e.Member, log)
		states[e.Member], logs[e.Member] = s, log
	}
	return states, logs
}
