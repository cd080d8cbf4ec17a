package rafttest_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/raft/raft"
	"github.com/raft/raft/raftpb"
	"github.com/raft/raft/rafttest"
)

// runLoop starts a cluster of one, and handles its Readys.
func runLoop(t testing.TB) {
	check := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	watch := rafttest.Watch(t) // once for each cluster

	disk := raft.NewMemoryStorage()
	cfg := &raft.Config{ID: 1, Storage: disk}
	watch(cfg) // at each start of each member
	node, err := raft.NewRawNode(cfg)
	check(err)
	check(node.Bootstrap([]raft.Peer{{ID: 1}}))

	for node.HasReady() {
		rd, err := node.Ready()
		check(err)
		for _, e := range rd.CommittedEntries {
			if change, err := raftpb.DecodeConfChange(e); err == nil {
				_, err = node.ApplyConfChange(change)
				check(err)
			}
		}
		node.Advance()
		check(disk.Save(rd.Snapshot, rd.Entries, rd.HardState)) // too late
	}
}

// printingTest stands in for the *testing.T of a test. It prints the first line of each error.
type printingTest struct{ testing.TB }

func (printingTest) Helper()        {}
func (printingTest) Cleanup(func()) {}

func (printingTest) Errorf(format string, args ...any) {
	line, _, _ := strings.Cut(fmt.Sprintf(format, args...), "\n")
	fmt.Println(line)
}

// This loop seems to work, but would lose data in a crash.
func ExampleWatch() {
	runLoop(printingTest{})
	// Output:
	// rafttest: your code breaks rule WriteBeforeAck: member 1 acknowledged the entries up to index 1, but its Storage ends at index 0
}
