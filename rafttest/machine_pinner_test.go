//go:build slow

package rafttest_test

import (
	"bytes"
	"io"
	"testing"

	"github.com/raft/raft/internal/replica/sim/testmachine"
	"github.com/raft/raft/internal/testing/race"
	"github.com/raft/raft/rafttest"
)

// pinning is a replica.Pinner, so the snapshot files of its member hold no state.
type pinning struct{ *testmachine.Disk }

func (p pinning) Pin() (snapshot io.ReaderAt, size int64, release func()) {
	var state bytes.Buffer
	write, err := p.Snapshot()
	if err != nil || write(&state) != nil {
		return nil, 0, nil
	}
	return bytes.NewReader(state.Bytes()), int64(state.Len()), func() {}
}

func TestMachineAcceptsAPinner(t *testing.T) {
	race.Skip(t) // the simulation runs on one goroutine
	rafttest.Machine[pinning, testmachine.Note, testmachine.Place]{
		New:     func(dir string) pinning { return pinning{testmachine.OpenDisk(dir)} },
		Command: testmachine.OnDisk.Command,
		Read:    func(p pinning) any { return p.Place() },
		Seeds:   8,
	}.Run(t)
}
