package member_test

import (
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"strconv"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftexample/api"
	"github.com/raft/raft/raftexample/client"
	"github.com/raft/raft/raftexample/internal/must"
	"github.com/raft/raft/raftexample/member"
)

var batchedOps = regexp.MustCompile(`raftexample_http_batch_operations_total\{[^}]*\} ([0-9]+)`)

// batched returns the number of operations that the members have received in batches.
func (c *cluster) batched() (count int) {
	for id := range c.members {
		for _, found := range batchedOps.FindAllStringSubmatch(c.must(200, id, "GET", "/metrics", "").body, -1) {
			count += must.Do(strconv.Atoi(found[1]))
		}
	}
	return count
}

// A client that combines the operations of many goroutines must apply each write exactly once. The
// goroutines append bytes to values by compare-and-swap, while the leader is first cut off and then
// shut down. No byte may be lost or appended twice.
func TestSharedClientAppliesWritesOnce(t *testing.T) {
	const users, steps, keys = 64, 12, 24
	c := newCluster(t, 3, member.Config{})
	leader := c.leader()
	var endpoints []string
	for _, id := range []uint64{leader, 1 + leader%3, 1 + (leader+1)%3} {
		endpoints = append(endpoints, "http://"+c.members[id].ClientAddr())
	}
	shared := must.Do(client.New(client.Config{Endpoints: endpoints, HTTP: c.client}))
	var latest sync.Map // an acknowledged revision of each key; later reads must not return an older one
	step := func(key string) error {
		for {
			known, _ := latest.LoadOrStore(key, uint64(0))
			v, err := shared.Get(t.Context(), key, false)
			if err != nil && !errors.Is(err, client.ErrNotFound) {
				return err
			}
			if v.Revision < known.(uint64) {
				return fmt.Errorf("a read at revision %d after a write at %d", v.Revision, known)
			}
			condition := api.Condition{Kind: api.IfRevision, Revision: v.Revision}
			if v.Revision == 0 {
				condition = api.Condition{Kind: api.IfAbsent}
			}
			revision, err := shared.Put(t.Context(), key, append(v.Data, 'x'), condition)
			if refusal, ok := errors.AsType[*client.Error](err); ok && refusal.Status == http.StatusPreconditionFailed {
				continue
			}
			latest.CompareAndSwap(key, known, revision)
			return err
		}
	}
	var all sync.WaitGroup
	for user := range users {
		all.Go(func() {
			for i := range steps {
				if err := step(fmt.Sprint("key/", (user+i)%keys)); err != nil {
					t.Errorf("step %d of user %d: %v", i, user, err)
				}
			}
		})
	}
	c.eventually(func() bool { return c.batched() > 200 }, "the client sends batches")
	c.isolate(leader, true)
	c.eventually(func() bool { return c.members[1+leader%3].Status().Leader != leader }, "the other members notice the loss of the leader")
	c.isolate(leader, false)
	c.shutdown(leader)
	all.Wait()
	total := 0
	for key := range keys {
		total += len(c.get(1+leader%3, fmt.Sprint("key/", key)))
	}
	require.Equal(t, users*steps, total)
}
