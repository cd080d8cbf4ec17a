package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/examples/internal/processes"
	"github.com/raft/raft/replica/admin"
)

func TestMain(m *testing.M) { processes.Main(m, main) }

const (
	banks = 4
	// capital is each bank's initial money. It is small, so that some transfers are refused.
	capital = 200
)

// newLedger returns a cluster that begins with members 1 to 3.
func newLedger(t *testing.T, dir string, options ...string) *processes.Cluster {
	var c *processes.Cluster
	c = processes.New(t, func(id int) []string {
		var members []string
		for other := 1; other <= max(3, id); other++ {
			if id <= 3 || other == id {
				members = append(members, fmt.Sprintf("%d=%s", other, address(c, other)))
			}
		}
		return append([]string{
			"-id", fmt.Sprint(id), "-members", strings.Join(members, ","), "-http", fmt.Sprintf("127.0.0.1:%d", c.Port()+1000+id),
			"-dir", dir, "-snapshot", "5000", fmt.Sprint("-join=", id > 3),
		}, options...)
	})
	return c
}

func address(c *processes.Cluster, id int) string { return fmt.Sprintf("127.0.0.1:%d", c.Port()+id) }

// Members are killed, one at a time and all together, and others are added, replaced and
// removed. Meanwhile, no money is lost, created or spent twice.
func TestNoWrongBalance(t *testing.T) {
	for _, options := range [][]string{nil, {"-disk"}} {
		t.Run(strings.Join(append(options, "test"), " "), func(t *testing.T) { testBalances(t, options) })
	}
}

func testBalances(t *testing.T, options []string) {
	dir := t.TempDir()
	c := newLedger(t, dir, options...)
	ctx, cancel := context.WithTimeout(t.Context(), 4*time.Minute)
	defer cancel()
	restart := func(ids ...int) {
		for _, id := range ids {
			c.Kill(id)
		}
		c.Start(ids...)
		for _, id := range ids {
			c.Await(ctx, id, "total")
		}
	}
	c.Start(1, 2, 3)
	for bank := range banks {
		c.Await(ctx, 1, "total")
		c.Must(ctx, http.MethodPost, 1, fmt.Sprintf("transfers?to=bank-%d&amount=%d", bank, capital))
	}

	clients := c.Write(4, 3, "done", func(account string) string {
		return fmt.Sprintf("transfers?from=bank-%d&to=%s&amount=1", rand.IntN(banks), account)
	})
	for id := 1; id <= 3; id++ {
		restart(id)
	}
	restart(1, 2, 3)
	require.Eventually(t, func() bool {
		files, err := filepath.Glob(filepath.Join(dir, "2", "snapshots", "0", "*.snap"))
		return err == nil && len(files) >= 2
	}, time.Minute, 10*time.Millisecond, "the log was not compacted, so a new member would need no snapshot")
	c.Start(4)
	c.Change(ctx, 2, "add", admin.Change{ID: 4, Address: address(c, 4)})
	c.Start(5)
	c.Change(ctx, 3, "replace", admin.Change{Member: address(c, 1), ID: 5, Address: address(c, 5)})
	c.Exited(1)
	c.Change(ctx, 5, "remove", admin.Change{Member: "4"})
	c.Exited(4)
	restart(2)
	clients.Stop()
	restart(2, 3, 5)

	reads := 0
	clients.Check(func(account string) string {
		reads++
		return c.Must(ctx, http.MethodGet, []int{2, 3, 5}[reads%3], "accounts/"+account)
	})
	require.Equal(t, fmt.Sprint(banks*capital), c.Must(ctx, http.MethodGet, 5, "total"))
	for bank := range banks {
		require.NotContains(t, c.Must(ctx, http.MethodGet, 3, fmt.Sprintf("accounts/bank-%d", bank)), "-", "the account is overdrawn")
	}
}
