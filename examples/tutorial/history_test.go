package main

import (
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"strings"
	"testing"

	"github.com/raft/raft/rafttest"
)

// TestHistory replays the commands of each release in testdata/history. It finds some changes that would make members
// differ, but not those that these commands miss, nor a new command or snapshot that an old member cannot read.
func TestHistory(t *testing.T) {
	const history = "testdata/history"
	if _, err := os.Stat(history); os.IsNotExist(err) && os.Getenv("RAFTTEST_RECORD") == "" {
		t.Skip("record your first release: RAFTTEST_RECORD=v1 go test -run TestHistory")
	}
	keys := strings.Fields("a b c d")
	rafttest.Machine[*historyAdapter, []byte, string]{
		New: func(string) *historyAdapter { return newHistoryAdapter(newState(t.TempDir())) },
		Command: func(r *rand.Rand) []byte {
			values := []string{"", "1", "2", "x=y"}
			return fmt.Appendf(nil, "%s=%s", keys[r.IntN(len(keys))], values[r.IntN(len(values))])
		},
		Read: func(a *historyAdapter) any {
			all := map[string]string{}
			for _, key := range keys {
				all[key] = string(orPanic(a.state().Query([]byte(key))))
			}
			return all
		},
		Seeds:   1,
		History: history,
	}.Run(t)
}

// historyAdapter gives a stateMachine the methods of replica.Machine. It commits after each change.
type historyAdapter struct {
	state  func() stateMachine // a function hides the fields of a database from the comparison
	commit func() error
}

func newHistoryAdapter(state stateMachine) *historyAdapter {
	at := orPanic(state.Load())
	return &historyAdapter{
		state:  func() stateMachine { return state },
		commit: func() error { at.Index++; return state.Commit(at) },
	}
}

func (a *historyAdapter) Apply(command []byte) string {
	result := string(orPanic(a.state().Apply(command)))
	return orPanic(result, a.commit())
}

// Snapshot writes at once, because a stateMachine has only one frozen view at a time.
func (a *historyAdapter) Snapshot() (func(io.Writer) error, error) {
	if err := a.state().Freeze(); err != nil {
		return nil, err
	}
	var snapshot bytes.Buffer
	err := a.state().Snapshot(&snapshot)
	return func(w io.Writer) error { _, err := snapshot.WriteTo(w); return err }, err
}

func (a *historyAdapter) Restore(r io.Reader) error {
	if err := a.state().Restore(r); err != nil {
		return err
	}
	return a.commit()
}

func (a *historyAdapter) Close() error { return closeState(a.state()) }

// orPanic stands for a member that stops at an error.
func orPanic[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}
