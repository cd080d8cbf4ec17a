// Shards spreads counters over 64 groups on three hosts. Each group has its own leader, so that
// all hosts share the work. Start three hosts, each in a terminal of its own:
//
//	go run ./examples/shards -id 1
//	go run ./examples/shards -id 2
//	go run ./examples/shards -id 3
//
// Then count, on any host, and read one counter or all:
//
//	curl -X POST 'http://127.0.0.1:8001/counters/visits?by=2'
//	curl http://127.0.0.1:8002/counters/visits
//	curl http://127.0.0.1:8003/counters
//
// http://127.0.0.1:8001 shows who leads each group. /metrics is for Prometheus.
//
// The first write to a group needs all three hosts. After that, you can stop any one of them. The
// data are in the directory shards-data. To start afresh, stop all hosts and delete it.
//
// Replace a host, for example one whose disk was lost, by a new one. Use the page, or curl. Both need the
// secret that the hosts have in the environment variable RAFT_TOKEN:
//
//	go run ./examples/shards -id 4
//	curl -H "Authorization: Bearer $RAFT_TOKEN" -d '{"member": "3", "id": 4, "address": "127.0.0.1:7004"}' http://127.0.0.1:8001/raft/replace
//
// There are no transactions across groups: a command changes one counter. The answer with all
// counters does not show a single moment, because each group is read on its own. It may contain a
// later write to one group, and lack an earlier write to another.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"log/slog"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"

	"github.com/raft/raft/examples/clientport"
	"github.com/raft/raft/replica"
)

func main() {
	id := flag.Uint64("id", 1, "the `number` of this host: 1, 2 or 3, or a higher one for a host that replaces another")
	port := flag.Int("port", 7000, "base `port`: host n listens on port+n for other hosts, and on port+n+1000 for clients")
	dir := flag.String("dir", "shards-data", "the `directory` for the data of all hosts")
	snapshot := flag.Int64("snapshot", 0, "take a snapshot of a group whenever its log has grown by this many `bytes` (default: 8 MiB)")
	flag.Parse()
	slog.SetLogLoggerLevel(slog.LevelWarn) // with 64 groups, changes of leaders and members would fill the log
	signal.Ignore(syscall.SIGPIPE)         // or a log line ends the process, once the reader of the log has gone
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx, *id, *port, *dir, *snapshot); err != nil {
		log.Fatal(err)
	}
}

// groups is the number of groups. It decides which group holds a counter, so it must never change.
const groups = 64

func run(ctx context.Context, id uint64, port int, dir string, snapshot int64) error {
	address := func(id uint64) string { return fmt.Sprintf("127.0.0.1:%d", port+int(id)) }
	hosts := map[uint64]string{1: address(1), 2: address(2), 3: address(3), id: address(id)}
	cfg := replica.Config{ID: id, Dir: filepath.Join(dir, fmt.Sprint(id)), Members: hosts, SnapshotBytes: snapshot}
	clients, err := clientport.Open(fmt.Sprintf("127.0.0.1:%d", port+1000+int(id)), nil, false)
	if err != nil {
		return err
	}
	defer clients.Close()
	s, err := open(ctx, cfg, groups)
	if err != nil {
		return err
	}
	return s.serve(ctx, clients)
}

// serve answers clients until ctx ends, or all groups on this host have ended.
func (s *shards) serve(ctx context.Context, port *clientport.Port) error {
	log.Print("see ", port.URL)
	failed := make(chan error, 1)
	go func() { failed <- port.Serve(handler(s, port)) }()
	var err error
	select {
	case <-ctx.Done():
	case err = <-failed:
	case err = <-s.ended:
		if err != nil {
			err = fmt.Errorf("no Raft groups are left on this host: %w", err)
		} else {
			log.Print("all groups have moved to other hosts")
		}
	}
	port.Close()
	return errors.Join(err, s.host.Close())
}
