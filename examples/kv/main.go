// Kv is a replicated key-value store on the core. Without flags, it runs three members:
//
//	go run ./examples/kv
//	curl -X PUT -d hello http://127.0.0.1:7201/keys/greeting
//	curl http://127.0.0.1:7202/keys/greeting
//
// A write passes through http.go, node.go and store.go. docs/core/start.md walks through them.
// There is neither TLS nor authentication, so keep strangers away from its ports.
package main

import (
	"flag"
	"fmt"
	"log"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"
)

type config struct {
	dir           string
	members       map[uint64]string // host and port, by id
	join          bool
	snapshotEvery uint64
}

func main() {
	var cfg config
	only := flag.Uint64("id", 0, "run only the member with this id")
	members := flag.String("members", "1=127.0.0.1:7201,2=127.0.0.1:7202,3=127.0.0.1:7203", "the ids and addresses of all members")
	flag.StringVar(&cfg.dir, "dir", "kv-data", "holds a directory for each member")
	flag.BoolVar(&cfg.join, "join", false, "wait to be added to a running cluster")
	flag.Uint64Var(&cfg.snapshotEvery, "snapshot-every", 1000, "the entries between two snapshots")
	flag.Parse()
	var err error
	cfg.members, err = parseMembers(*members)
	switch {
	case err != nil:
		log.Fatalf("-members: %v", err)
	case flag.NArg() > 0:
		log.Fatalf("%q is no flag: see -help", flag.Arg(0))
	case (*only != 0 || cfg.join) && cfg.members[*only] == "":
		log.Fatal("-id must name one of -members")
	}
	for id := range cfg.members {
		if *only == 0 || *only == id {
			go func() { log.Fatalf("member %d: %v", id, serve(id, cfg)) }()
		}
	}
	select {} // each answered write is on disk, so any signal may end the process
}

// serve runs a member until it fails. Clients and other members share one port.
func serve(id uint64, cfg config) error {
	listener, err := net.Listen("tcp", cfg.members[id])
	if err != nil {
		return err
	}
	n, err := openNode(id, cfg)
	if err != nil {
		return err
	}
	log.Printf("member %d runs; try: curl -X PUT -d hello http://%s/keys/greeting", id, listener.Addr())
	server := &http.Server{Handler: n.routes(), ReadTimeout: time.Minute}
	failed := make(chan error, 2)
	go func() { failed <- server.Serve(listener) }()
	go func() { failed <- n.run() }()
	return <-failed
}

func parseMembers(list string) (map[uint64]string, error) {
	members := map[uint64]string{}
	for item := range strings.SplitSeq(list, ",") {
		number, address, _ := strings.Cut(strings.TrimSpace(item), "=")
		id, err := strconv.ParseUint(number, 10, 64)
		if err != nil || id == 0 || members[id] != "" || !isAddress(address) {
			return nil, fmt.Errorf("%q must look like 1=127.0.0.1:7201, with an id of its own above 0", item)
		}
		members[id] = address
	}
	return members, nil
}

func isAddress(address string) bool {
	u, err := url.Parse("http://" + address)
	if err != nil || u.Host != address || u.Hostname() == "" {
		return false
	}
	port, err := strconv.ParseUint(u.Port(), 10, 16)
	return err == nil && port != 0
}
