package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/raft/raft/raftfsm"
	"github.com/raft/raft/replica"
)

// journal is an FSM whose state is a line for each entry.
type journal []string

func (j *journal) Apply(entry *raft.Log) any {
	*j = append(*j, fmt.Sprintf("%d %d %d %s", entry.Index, entry.Term, entry.AppendedAt.UnixNano(), entry.Data))
	return nil
}

func (j *journal) Restore(r io.ReadCloser) error { return json.NewDecoder(r).Decode(j) }

func (j journal) Snapshot() (raft.FSMSnapshot, error) { return slices.Clone(j), nil }

func (j journal) Persist(sink raft.SnapshotSink) error { return json.NewEncoder(sink).Encode(j) }

func (journal) Release() {}

// writeFSM leaves snapshots, and a compacted log that ends with commands of both formats.
func writeFSM(ctx context.Context, dir string) (entries journal) {
	cfg := replica.Config{ID: 1, Dir: dir, Members: map[uint64]string{1: "127.0.0.1:0"}}
	m := must(replica.Open(ctx, cfg, raftfsm.New(&entries)))
	for _, data := range []string{"in both snapshots", "in the last snapshot"} {
		must(m.Do(ctx, raftfsm.NewCommand([]byte(data))))
		check(m.Snapshot(ctx))
	}
	must(m.Do(ctx, raftfsm.Command{Data: []byte("in the log, in the former format"), Former: true}))
	must(m.Do(ctx, raftfsm.NewCommand([]byte("in the log"))))
	check(m.Close())
	return entries
}
