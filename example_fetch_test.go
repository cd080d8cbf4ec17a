package raft_test

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/raft/raft"
)

// runWithFetches drives a member until ctx is done. After it has returned, disk may be closed.
func runWithFetches(ctx context.Context, node *raft.RawNode, disk raft.Storage, handleReadys func()) error {
	var reads sync.WaitGroup
	defer reads.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	results := make(chan raft.FetchResult)
	ticks := time.Tick(20 * time.Millisecond)
	for {
		handleReadys() // until HasReady is false
		for _, f := range node.TakeFetches() {
			reads.Go(func() {
				select {
				case results <- f.Do(disk):
				case <-ctx.Done():
				}
			})
		}
		select { // a real loop also receives messages and proposals here
		case res := <-results:
			if err := node.Fetched(res); err != nil {
				return err
			}
		case <-ticks:
			node.Tick()
		case <-ctx.Done():
			return nil
		}
	}
}

// A restarted member applies its log again. With Config.BackgroundFetch, another goroutine reads
// the entries, so the loop stays free for ticks and messages.
func ExampleRawNode_TakeFetches() {
	c := newCluster(1)
	check(c[1].Campaign())
	c.settle()
	check(c[1].Propose([]byte("hello")))
	c.settle()

	disk := c[1].disk
	node, err := raft.NewRawNode(&raft.Config{ID: 1, Storage: disk, BackgroundFetch: true})
	check(err)
	work(node, disk)
	fmt.Println("applied without a fetch:", node.Status().Applied)

	ctx, stop := context.WithTimeout(context.Background(), time.Minute)
	defer stop()
	check(runWithFetches(ctx, node, disk, func() {
		work(node, disk)
		if s := node.Status(); s.Applied == s.Commit {
			stop()
		}
	}))
	// Output:
	// applied without a fetch: 0
	// 1: member added
	// 3: hello
}
