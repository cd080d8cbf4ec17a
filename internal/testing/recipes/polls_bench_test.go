//go:build slow

package recipes

import (
	"context"
	"fmt"
	"net"
	"strconv"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/replica"
)

// BenchmarkIdlePolls measures the writes of 32 clients on the leader, while 10,000 polls wait for other keys. The polls
// are spread over three members, which run in this process, on real sockets and disks:
//
//	go test -tags slow -run '^$' -bench IdlePolls -benchtime 3s -count 5 ./internal/testing/recipes
func BenchmarkIdlePolls(b *testing.B) {
	for _, bb := range []struct {
		name        string
		polls, keys int
		waitOn      func(*boardMember) waitFunc
	}{
		{"no-polls", 0, 0, ownWaits},
		{"one-Wait-each", 10_000, 10_000, ownWaits},
		{"shared-10-keys", 10_000, 10, sharedWait},
		{"shared-10000-keys", 10_000, 10_000, sharedWait},
	} {
		b.Run(bb.name, func(b *testing.B) {
			members := openBoards(b)
			var waits []waitFunc
			for _, m := range members {
				waits = append(waits, bb.waitOn(m))
			}
			var begun, ended sync.WaitGroup
			b.Cleanup(ended.Wait)
			for i := range bb.polls {
				key := fmt.Sprint("idle-", i%bb.keys)
				begun.Add(1)
				begin := sync.OnceFunc(begun.Done)
				ended.Go(func() {
					defer begin()
					err := waits[i%len(waits)](b.Context(), key, func(b *Board) bool { begin(); return b.Values[key] != "" })
					assert.ErrorIs(b, err, context.Canceled)
				})
			}
			begun.Wait()
			measureWrites(b, members[0])
		})
	}
}

type waitFunc func(ctx context.Context, key string, until func(*Board) bool) error

func ownWaits(m *boardMember) waitFunc {
	return func(ctx context.Context, _ string, until func(*Board) bool) error { return m.Wait(ctx, until) }
}

func sharedWait(m *boardMember) waitFunc { return startPolls(context.Background(), m).Wait }

// openBoards starts three members. The first one leads.
func openBoards(b *testing.B) (members []*boardMember) {
	listeners, addresses := map[uint64]net.Listener{}, map[uint64]string{}
	for id := uint64(1); id <= 3; id++ {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		require.NoError(b, err)
		listeners[id], addresses[id] = l, l.Addr().String()
	}
	for id := uint64(1); id <= 3; id++ {
		cfg := replica.Config{ID: id, Dir: b.TempDir(), Members: addresses, Listener: listeners[id], Plaintext: true}
		quiet(&cfg)
		m, err := replica.Open(b.Context(), cfg, newBoard(""))
		require.NoError(b, err)
		b.Cleanup(func() { assert.NoError(b, m.Close()) })
		members = append(members, m)
	}
	require.NoError(b, members[0].Lead(b.Context(), 1))
	return members
}

// measureWrites changes a value with each write.
func measureWrites(b *testing.B, m *boardMember) {
	commands := make(chan Set)
	var clients sync.WaitGroup
	for range 32 {
		clients.Go(func() {
			for c := range commands {
				_, err := m.Do(b.Context(), c)
				assert.NoError(b, err)
			}
		})
	}
	for i := 0; b.Loop(); i++ {
		commands <- Set{Key: strconv.Itoa(i % 1000), Value: strconv.Itoa(i)}
	}
	close(commands)
	clients.Wait()
	b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "writes/s")
}
