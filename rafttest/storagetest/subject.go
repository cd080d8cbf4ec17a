package storagetest

import (
	"bytes"
	"errors"
	"io"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/raft/raft/rafttest/internal/rule"
)

// subject is the implementation under test, with the facts that probes have learned about its design.
type subject struct {
	open func(testing.TB) Store
	// crashes are the kinds that it supports, the harshest last.
	crashes       []crashKind
	interruptible bool
	failsOneStep  bool
	// keepsData is set if Snapshot returns the Data that Save got.
	keepsData bool
	// onDemand is set if a snapshot is not ready right after CreateSnapshot.
	onDemand bool
	// runsAhead is set if the state machine applies committed entries without CreateSnapshot.
	runsAhead bool
	// loadsOnce is set if InitialState keeps returning the values with which the store was opened.
	loadsOnce bool
	// patience limits the wait for a snapshot.
	patience time.Duration
	// createdData has the Data that CreateSnapshot has produced in the current scenario, by index.
	createdData map[uint64][]byte
	// dirs are the paths that are known to be directories.
	dirs map[string]bool
}

const (
	longPatience = 10 * time.Second
	// shortPatience applies after one wait has failed the test. Otherwise each later check would take as long.
	shortPatience = 10 * time.Millisecond
)

func newSubject(t testing.TB, patience time.Duration, open func(testing.TB) Store) *subject {
	sub := &subject{open: open, patience: patience, createdData: map[uint64][]byte{}, dirs: map[string]bool{}}
	sub.probe(t, sub.probeCrashes)
	sub.probe(t, sub.probeInitialState)
	hasSnapshots := sub.probe(t, sub.probeSnapshots)
	sub.keepsData = hasSnapshots && len(sub.crashes) > 0 && sub.returnsData(t, smallData)
	return sub
}

func (sub *subject) harshest() crashKind { return sub.crashes[len(sub.crashes)-1] }

// try runs f with a new store.
func (sub *subject) try(t testing.TB, f func(*trial)) { sub.tryOn(t, sub.open(t), f) }

func (sub *subject) tryOn(t tester, s Store, f func(*trial)) {
	tr := &trial{subject: sub, t: t, store: s, lost: rule.KeepAcknowledged}
	defer tr.close()
	f(tr)
}

// probe runs f with a new store, and reports whether it has succeeded. It never fails the test: the
// checks meet the same error, and explain it.
func (sub *subject) probe(t testing.TB, f func(*Store) error) bool {
	s := sub.open(t)
	err := catch(func() error { return f(&s) })
	if c, ok := s.(io.Closer); ok && !errors.Is(err, errPanic) {
		_ = catch(c.Close)
	}
	return err == nil
}

func (sub *subject) probeCrashes(s *Store) error {
	for _, kind := range []crashKind{kill, powerFailure} {
		if _, crash := kind.method(*s); crash != nil {
			sub.crashes = append(sub.crashes, kind)
		}
	}
	_, sub.interruptible = (*s).(Interrupter)
	_, sub.failsOneStep = (*s).(StepFailer)
	return nil
}

func (sub *subject) probeInitialState(s *Store) error {
	_, crash := kill.method(*s)
	if crash == nil {
		return nil
	}
	want := hardState(1, 1)
	if err := (*s).Save(nil, run(1, 1), want); err != nil {
		return err
	}
	got, _, err := (*s).InitialState()
	if err != nil || proto.Size(got) > 0 {
		return err
	}
	*s = nil
	next, err := crash()
	if err != nil {
		return err
	}
	*s = next
	got, _, err = next.InitialState()
	sub.loadsOnce = proto.Equal(want, got)
	return err
}

func (sub *subject) probeSnapshots(s *Store) error {
	received := snapshot(5, 1)
	if err := (*s).Save(received, run(6, 1, 1, 1), hardState(1, 8)); err != nil {
		return err
	}
	if err := (createSnapshot{6, received.Metadata.ConfState}).invoke(*s); err != nil {
		return err
	}
	snap, err := askSnapshot(*s)
	if err != nil {
		return err
	}
	sub.onDemand = indexOf(snap) < 6
	if err := (compact{6}).invoke(*s); err != nil {
		return err
	}
	first, err := (*s).FirstIndex()
	if err != nil {
		return err
	}
	snap, _, err = awaitSnapshot(*s, first-1, sub.patience)
	sub.runsAhead = indexOf(snap) > 6
	if snap == nil {
		return errors.New("no snapshot")
	}
	return err
}

// returnsData reports whether Snapshot returns the Data that Save got. A correct store may instead
// keep them elsewhere, or refuse data that its state machine cannot parse.
func (sub *subject) returnsData(t testing.TB, size int) (same bool) {
	sub.probe(t, func(s *Store) error {
		snap := snapshot(5, 1)
		snap.Data = snapshotData(5, size)
		if err := (*s).Save(snap, nil, hardState(1, 5)); err != nil {
			return err
		}
		got, _, err := awaitSnapshot(*s, 5, sub.patience)
		same = bytes.Equal(got.GetData(), snapshotData(5, size))
		return err
	})
	return same
}
