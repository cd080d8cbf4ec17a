package clusterfaults

import (
	"io"
	"time"

	"github.com/raft/raft/internal/replica/sim/calltable"
	"github.com/raft/raft/replica"
)

// strict asserts the table of calls for a list. With settings.Locks, it is like a database with one connection:
// most calls need that, and Snapshot keeps it until its function has run.
type strict struct {
	list  *list
	inner replica.Machine[[]byte, int]
	calls *calltable.Checker
	// connection holds a value while it is in use. It is nil without settings.Locks.
	connection chan struct{}
}

func newStrict(l *list, inner replica.Machine[[]byte, int]) *strict {
	s := &strict{list: l, inner: inner}
	s.calls = calltable.New(l.server.run.Persistent, func(err error) { l.failf("%v", err) })
	if l.server.run.Locks {
		s.connection = make(chan struct{}, 1)
	}
	return s
}

func strictInMemory(l *list) machine { return newStrict(l, l) }

// deadlockTime is far longer than any call keeps the connection.
const deadlockTime = 30 * time.Second

func (s *strict) connect(call calltable.Call) (release func()) {
	if s.connection != nil {
		select {
		case s.connection <- struct{}{}:
			return func() { <-s.connection }
		case <-time.After(deadlockTime):
			s.list.failf("%s waits for ever for a lock that Snapshot has taken", call)
		}
	}
	return func() {}
}

// do makes a call that needs the connection.
func (s *strict) do(call calltable.Call, f func() error) error {
	return s.calls.Do(call, func() error {
		defer s.connect(call)()
		return f()
	})
}

func (s *strict) At(replica.Position) { _ = s.calls.Do(calltable.At, func() error { return nil }) }

func (s *strict) Apply(command []byte) (n int) {
	_ = s.do(calltable.Apply, func() error { n = s.inner.Apply(command); return nil })
	return n
}

func (s *strict) read() (n int) {
	_ = s.calls.Do(calltable.Read, func() error { n = s.list.read(); return nil })
	return n
}

func (s *strict) Restore(r io.Reader) error {
	return s.do(calltable.Restore, func() error { return s.inner.Restore(r) })
}

func (s *strict) Snapshot() (func(io.Writer) error, error) {
	return s.calls.Take(func() (func(io.Writer) error, error) {
		release := s.connect(calltable.Snapshot)
		write, err := s.inner.Snapshot()
		return func(w io.Writer) error {
			defer release()
			return write(w)
		}, err
	})
}

func (s *strict) close() { s.calls.Close() }

// closeAfter closes a machine when its member is done, or at once if that has not started.
func closeAfter(m *member, machine machine) {
	if m == nil {
		machine.close()
		return
	}
	go func() {
		<-m.Done()
		machine.close()
	}()
}

// strictStored asserts the table of calls for a storedList.
type strictStored struct {
	*strict
	stored *storedList
	syncs  int
}

func strictOnDisk(l *storedList) machine {
	return &strictStored{strict: newStrict(&l.list, l), stored: l}
}

func (s *strictStored) Applied() (index uint64, err error) {
	err = s.do(calltable.Applied, func() error { index, err = s.stored.Applied(); return err })
	return index, err
}

func (s *strictStored) Commit(index uint64) error {
	return s.do(calltable.CommitOf(index), func() error { return s.stored.Commit(index) })
}

func (s *strictStored) Sync() error {
	return s.do(calltable.Sync, func() error {
		err := s.stored.Sync()
		if s.syncs++; s.syncs%4 == 0 {
			time.Sleep(300 * time.Millisecond) // the member goes on meanwhile
		}
		return err
	})
}
