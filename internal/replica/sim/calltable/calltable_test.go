package calltable

import (
	"errors"
	"io"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestCallsOutsideTheTableAreReported(t *testing.T) {
	for name, tt := range map[string]struct {
		inMemory bool
		// done have returned, and running have not, when the last call begins.
		done, running []Call
		last          Call
		want          string
	}{
		"a batch beside Sync":        {done: []Call{Applied, At, Apply, At, Apply}, running: []Call{Sync, Function}, last: Commit},
		"a restore":                  {done: []Call{Applied, Clear, At, Restore, Commit}, last: Read},
		"a restore in memory":        {inMemory: true, done: []Call{At, Apply, At, Restore}, running: []Call{Read}, last: Snapshot},
		"Apply beside a read":        {inMemory: true, running: []Call{Read}, last: At, want: "At runs concurrently with a read"},
		"Restore beside a function":  {inMemory: true, done: []Call{At}, running: []Call{Function}, last: Restore, want: "Restore runs concurrently with a function of Snapshot or Digest"},
		"Commit(0) beside Sync":      {done: []Call{Applied}, running: []Call{Sync}, last: Clear, want: "Commit(0) runs concurrently with Sync"},
		"two calls of Snapshot":      {inMemory: true, running: []Call{Snapshot}, last: Snapshot, want: "Snapshot or Digest runs concurrently with Snapshot or Digest"},
		"a read before Commit":       {done: []Call{Applied, At, Apply}, last: Read, want: "a read is called between Apply and Commit"},
		"Sync after Restore":         {done: []Call{Applied, Clear, At, Restore}, last: Sync, want: "Sync is called between Restore and Commit"},
		"Restore without Commit(0)":  {done: []Call{Applied, At}, last: Restore, want: "Restore is called after At"},
		"Apply without its position": {inMemory: true, last: Apply, want: "Apply is called between two batches"},
		"an intact state resumes":    {done: []Call{Applied}, last: Resume, want: "ResumeDamaged is called between two batches"},
		"a batch before Applied":     {last: At, want: "At is called before Applied"},
	} {
		var got string
		c := New(!tt.inMemory, func(err error) { got += err.Error() })
		for _, call := range tt.done {
			c.Begin(call)
			c.End(call, nil)
		}
		for _, call := range append(tt.running, tt.last) {
			c.Begin(call)
		}
		assert.Equal(t, tt.want, got, name)
	}
}

func TestFunctionIsCalledOnce(t *testing.T) {
	for calls, want := range []string{"was not called", "", "is called twice"} {
		var got error
		c := New(false, func(err error) { got = errors.Join(got, err) })
		write, _ := c.Take(func() (func(io.Writer) error, error) { return func(io.Writer) error { return nil }, nil })
		for range calls {
			assert.NoError(t, write(io.Discard))
		}
		c.Close()
		if want == "" {
			assert.NoError(t, got)
		} else {
			assert.ErrorContains(t, got, want)
		}
	}
}
