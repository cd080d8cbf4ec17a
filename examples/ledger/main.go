// Ledger keeps the balances of accounts on several hosts: no account is ever overdrawn. Start
// three members, each in a terminal of its own, and stop any of them at any time:
//
//	go run ./examples/ledger -id 1
//	go run ./examples/ledger -id 2
//	go run ./examples/ledger -id 3
//
// Then transfer money, on any member. A transfer without a sender creates money:
//
//	curl -X POST 'http://127.0.0.1:8001/transfers?to=ann&amount=10'
//	curl -X POST 'http://127.0.0.1:8002/transfers?from=ann&to=bob&amount=7'
//	curl http://127.0.0.1:8003/accounts/ann
//
// http://127.0.0.1:8001/raft/ shows the cluster. If the members have a secret in the environment variable
// RAFT_TOKEN, you can add, replace and remove members there, or with curl. This replaces the first by a fourth:
//
//	go run ./examples/ledger -id 4 -join -members 4=127.0.0.1:7004
//	curl -H "Authorization: Bearer $RAFT_TOKEN" -d '{"member": "1", "id": 4, "address": "127.0.0.1:7004"}' http://127.0.0.1:8002/raft/replace
//
// With -disk, the balances are in a file instead of memory.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"net"
	"net/http"
	"os"
	"os/signal"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/raft/raft/replica"
)

func main() {
	id := flag.Uint64("id", 1, "the `number` of this member")
	members := flag.String("members", "1=127.0.0.1:7001,2=127.0.0.1:7002,3=127.0.0.1:7003", "the `addresses` of all members")
	join := flag.Bool("join", false, "wait to be added to a cluster, and never found one")
	listen := flag.String("http", "", "the `address` for clients (default: port 8000 + id of this computer)")
	dir := flag.String("dir", "ledger-data", "the `directory` for the data; each member has a subdirectory")
	snapshot := flag.Int64("snapshot", 0, "take a snapshot whenever the log has grown by this many `bytes` (default: 8 MiB)")
	disk := flag.Bool("disk", false, "keep the balances on disk")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if *listen == "" {
		*listen = fmt.Sprintf("127.0.0.1:%d", 8000+*id)
	}
	addresses, err := parseMembers(*members)
	if err != nil {
		log.Fatal(err)
	}
	cfg := replica.Config{ID: *id, Dir: filepath.Join(*dir, fmt.Sprint(*id)), Members: addresses, Join: *join, SnapshotBytes: *snapshot}
	if *disk {
		var machine *DiskLedger
		if machine, err = OpenDiskLedger(filepath.Join(cfg.Dir, "balances.json")); err == nil {
			err = run(ctx, cfg, *listen, machine)
		}
	} else {
		err = run(ctx, cfg, *listen, Ledger{})
	}
	if err != nil {
		log.Fatal(err)
	}
}

// parseMembers reads a list such as 1=host-1:7000,2=host-2:7000.
func parseMembers(list string) (map[uint64]string, error) {
	members := map[uint64]string{}
	for part := range strings.SplitSeq(list, ",") {
		number, address, _ := strings.Cut(strings.TrimSpace(part), "=")
		id, err := strconv.ParseUint(number, 10, 64)
		if err != nil || address == "" {
			return nil, fmt.Errorf("-members: %q: want a number and an address, such as 1=127.0.0.1:7001", part)
		}
		members[id] = address
	}
	return members, nil
}

// book is a ledger in memory or on disk.
type book interface {
	replica.Machine[Transfer, string]
	Balance(account string) int
	Total() int
}

func run[M book](ctx context.Context, cfg replica.Config, listen string, machine M) error {
	member, err := replica.Open(ctx, cfg, machine)
	if err != nil {
		return err
	}
	l, err := net.Listen("tcp", listen)
	if err != nil {
		return errors.Join(err, member.Close())
	}
	server := &http.Server{Handler: handler(member), ReadHeaderTimeout: 5 * time.Second}
	go func() {
		select {
		case <-ctx.Done():
		case <-member.Done():
		}
		_ = server.Close()
	}()
	if err := server.Serve(l); !errors.Is(err, http.ErrServerClosed) {
		return errors.Join(err, member.Close())
	}
	return member.Close()
}
