package raftlog_test

import (
	"errors"
	"fmt"
	"log"
	"log/slog"
	"os"

	"github.com/raft/raft"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftpb"
)

// A cluster of one member, whose log is on disk, is stopped and started again. Its state
// machine is in memory, so the second run applies all commands once more.
func Example() {
	dir, err := os.MkdirTemp("", "raftlog")
	check(err)
	defer os.RemoveAll(dir)
	run(dir, "hello")
	run(dir, "again")
	// Output:
	// start
	// applied hello
	// start
	// applied hello
	// applied again
}

// run starts the member whose log is in dir, proposes a command and stops.
func run(dir, command string) {
	fmt.Println("start")
	// Without a Logger, the core cannot report misuse.
	logger := slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn}))
	disk, err := raftlog.Open(dir, raftlog.Options{Logger: logger})
	check(err)
	group := disk.Group(1)
	snap, err := lastSnapshot(group)
	check(err)
	// A program that takes snapshots restores its state machine from snap here, and in work.
	node, err := raft.NewRawNode(&raft.Config{ID: 1, Storage: group, Applied: snap.GetMetadata().GetIndex(), Logger: logger})
	check(err)
	if last, err := group.LastIndex(); err == nil && last == 0 { // the first start
		check(node.Bootstrap([]raft.Peer{{ID: 1}}))
	}
	var batch raftlog.Batch
	work(node, disk, group, &batch)
	check(node.Campaign())
	work(node, disk, group, &batch)
	check(node.Propose([]byte(command)))
	work(node, disk, group, &batch)

	check(disk.Write(&batch)) // the batch may still hold a commit index
	check(disk.Close())
}

// lastSnapshot returns the snapshot from which the member starts, or nil if there is none yet.
func lastSnapshot(group *raftlog.Group) (*raftpb.Snapshot, error) {
	snap, err := group.Snapshot()
	if err != nil && !errors.Is(err, raft.ErrSnapshotTemporarilyUnavailable) {
		return nil, err
	}
	// Snapshot also returns that error if the log was compacted too far. A start would then skip commands.
	first, err := group.FirstIndex()
	if err != nil {
		return nil, err
	}
	if first > snap.GetMetadata().GetIndex()+1 {
		return nil, fmt.Errorf("the log begins at %d, and no snapshot covers the entries before", first)
	}
	return snap, nil
}

// work handles Readys until there are none left. With only one member, there are no messages.
func work(node *raft.RawNode, disk *raftlog.Log, group *raftlog.Group, batch *raftlog.Batch) {
	for node.HasReady() {
		rd, err := node.Ready()
		check(err)
		check(batch.Save(group, rd.Snapshot, rd.Entries, rd.HardState))
		if rd.MustSync { // else the records are written with the next ones
			check(disk.Write(batch))
			batch.Reset()
		}
		if rd.Snapshot != nil {
			// A program that takes snapshots replaces its state, applied index and ConfState here.
			log.Fatal("this example cannot restore a snapshot")
		}
		for _, e := range rd.CommittedEntries {
			if e.Type != raftpb.EntryNormal {
				change, err := raftpb.DecodeConfChange(e)
				check(err)
				_, err = node.ApplyConfChange(change)
				check(err)
			} else if len(e.Data) > 0 { // a leader begins with an empty entry
				fmt.Println("applied", string(e.Data))
			}
		}
		node.Advance()
	}
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
