package raftfsm_test

import (
	"context"
	"fmt"
	"log"
	"os"

	"github.com/hashicorp/raft"

	"github.com/raft/raft/raftfsm"
	"github.com/raft/raft/replica"
)

func Example() {
	dir, err := os.MkdirTemp("", "member")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)
	ctx, fsm := context.Background(), &raft.MockFSM{}
	member, err := replica.Open(ctx, replica.Config{ID: 1, Dir: dir, Members: map[uint64]string{1: "127.0.0.1:0"}}, raftfsm.New(fsm))
	if err != nil {
		log.Fatal(err)
	}
	defer member.Close()
	_, err = member.Do(ctx, raftfsm.NewCommand([]byte("hello")))
	fmt.Printf("%s %v\n", fsm.Logs(), err)
	// Output: [hello] <nil>
}
