package main

import (
	"context"
	"os"
	"path/filepath"

	"github.com/raft/raft/internal/replica/sim/testmachine"
	"github.com/raft/raft/rafttest"
)

// machineTest is a rafttest.Machine without its type parameters.
type machineTest interface {
	Simulate(seed uint64) (*rafttest.MachineFailure, error)
	Shrink(ctx context.Context, f *rafttest.MachineFailure) (*rafttest.MachineFailure, error)
}

// machineOf returns the test for a seed. Even seeds test a state machine with its state on disk.
func machineOf(seed uint64) machineTest {
	if seed%2 == 0 {
		return testmachine.OnDisk
	}
	return testmachine.InMemory
}

// simulateMachine simulates a cluster of package replica with this seed.
func simulateMachine(seed uint64, _ *rafttest.Pulse) (outcome, error) {
	o := outcome{marks: rafttest.NewMarks()}
	o.Seed = seed
	f, err := machineOf(seed).Simulate(seed)
	if f != nil {
		o.Violation = &rafttest.Violation{Rule: f.Rule, Detail: f.Detail}
	}
	return o, err
}

// showMachine shrinks a failing run and writes its schedule to a file. To repeat the run in a test,
// set rafttest.Machine.Schedule to the contents of that file.
func (f *runFlags) showMachine(ctx context.Context, broken *failure) error {
	machine := machineOf(broken.Seed)
	found, err := machine.Simulate(broken.Seed)
	if found == nil || err != nil {
		return err
	}
	broken.Actions = found.Events
	if f.shrink > 0 {
		ctx, cancel := context.WithTimeout(ctx, f.shrink)
		defer cancel()
		if found, err = machine.Shrink(ctx, found); err != nil {
			return err
		}
	}
	broken.Shrunk, broken.Detail = found.Events, found.Detail
	path := filepath.Join(f.out, "machine-seed-"+(&seedRange{broken.Seed, broken.Seed}).String()+".txt")
	if err := os.MkdirAll(f.out, 0o755); err != nil {
		return err
	}
	broken.Files = []string{path}
	return os.WriteFile(path, []byte(found.Schedule), 0o644)
}
