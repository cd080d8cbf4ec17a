// Hello counts how often it was run. The number is replicated, so far to one member.
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"os/signal"
	"syscall"

	"github.com/raft/raft/replica"
)

// Counter is the state machine. Its command is the number to add.
type Counter struct{ N int }

func (c *Counter) Apply(by int) int { c.N += by; return c.N }

func (c *Counter) Snapshot() (func(io.Writer) error, error) {
	state := *c
	return func(w io.Writer) error { return json.NewEncoder(w).Encode(state) }, nil
}

func (c *Counter) Restore(r io.Reader) error { return json.NewDecoder(r).Decode(c) }

func main() {
	signal.Ignore(syscall.SIGPIPE) // a log without a reader must not end a member
	ctx := context.Background()
	members := map[uint64]string{1: "127.0.0.1:0"} // id and address of each member
	member, err := replica.Open(ctx, replica.Config{ID: 1, Dir: "hello-data", Members: members}, &Counter{})
	if err != nil {
		log.Fatal(err)
	}
	defer member.Close()
	runs, err := member.Do(ctx, 1)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("run", runs)
}
