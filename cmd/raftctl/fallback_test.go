package main

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/cli"
	"github.com/raft/raft/internal/replica/sqlitefile"
	"github.com/raft/raft/replica"
	"github.com/raft/raft/replica/admin"
)

// failingBackups fails after the beginning of a backup, which may be empty.
type failingBackups struct {
	replica.AnyMember
	beginning []byte
}

func (f failingBackups) Backup(_ context.Context, w io.Writer) error {
	_, _ = w.Write(f.beginning) // it fails anyway
	return replica.ErrFull
}

func (n *node) failingHandler(beginning []byte) http.Handler {
	return admin.Handler(failingBackups{n.Member, beginning}, admin.Options{Token: token, Logger: quiet})
}

func TestBackupTurnsToAnotherMember(t *testing.T) {
	n, u := startCluster(t, 3)
	full, broken := serve(t, n[1].failingHandler(nil)), serve(t, n[1].failingHandler(make([]byte, 1<<20)))
	u.expect(cli.ExitFailed, "backup b --url "+full, "disk is full", "these were up: .*"+n[2].address)
	u.expect(cli.ExitFailed, "backup b --url "+broken)
	half := make([]byte, 1<<20)
	copy(half, sqlitefile.Magic)
	half[16], half[30] = 0x10, 2 // 512 pages of 4 KiB
	u.expect(cli.ExitFailed, "backup b --url "+serve(t, n[1].failingHandler(half)), "partial download: .*disk is full")
	balancer := http.NewServeMux() // sends the query for the cause to another member
	balancer.Handle("/raft/", n[1].failingHandler(half))
	balancer.Handle("/raft/progress", n[2].failingHandler(nil))
	u.expect(cli.ExitFailed, "backup b --url "+serve(t, balancer), "that member's logging output")
	u.expect(cli.ExitFailed, "backup - --url "+serve(t, n[1].failingHandler(half))+","+n[2].url)
	require.Equal(t, []string{"d1", "d2", "d3"}, must(filepath.Glob("*")))
	for _, bad := range []string{full, broken} {
		u.expect(0, "backup b --force --url "+bad+","+n[2].url, "Trying "+n[2].url)
		u.expect(0, "backup --check b")
	}
}

func TestBackupFindsAnotherMember(t *testing.T) {
	t.Chdir(t.TempDir())
	web1 := listen()
	defer web1.Close()
	web2, err := net.Listen("tcp", fmt.Sprint("127.0.0.2:", web1.Addr().(*net.TCPAddr).Port))
	if err != nil {
		t.Skip("there is no second loopback address:", err)
	}
	defer web2.Close()
	l1, l2, l3 := listen(), must(net.Listen("tcp", "127.0.0.2:0")), listen()
	members := map[uint64]string{1: l1.Addr().String(), 2: l2.Addr().String(), 3: l3.Addr().String()}
	startNode(t, config(3, l3, members))
	n1, n2 := startNode(t, config(1, l1, members)), startNode(t, config(2, l2, members))
	go http.Serve(web1, n1.failingHandler(nil))
	var neighbour atomic.Pointer[node]
	go http.Serve(web2, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		n := neighbour.Load()
		assert.True(t, n == n2 || r.Header.Get("Authorization") == "", "another cluster gets the token")
		admin.Handler(n.Member, admin.Options{Token: token, Logger: quiet}).ServeHTTP(w, r)
	}))
	u := operator(t, []string{web1.Addr().String()})
	neighbour.Store(n2)
	u.expect(0, "backup b", "Trying http://127.0.0.2")
	l4 := listen()
	neighbour.Store(startNode(t, config(4, l4, map[uint64]string{4: l4.Addr().String()})))
	u.expect(cli.ExitFailed, "backup c", "these were up")
}
