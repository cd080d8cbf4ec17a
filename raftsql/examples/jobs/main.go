// Jobs is a replicated queue behind HTTP. Without flags, it runs as a single member:
//
//	go run ./raftsql/examples/jobs
//
//	curl -d 'send the invoice' http://127.0.0.1:8001/jobs        # adds a job
//	curl -X POST 'http://127.0.0.1:8001/leases?for=30s&wait=1m'  # takes one, and waits up to a minute for it
//	curl -X DELETE http://127.0.0.1:8001/leases/LEASE            # finishes it
//	curl http://127.0.0.1:8001/jobs                              # counts the jobs
//
// A job that is not finished in time goes to the next worker. A request with the header Idempotency-Key takes effect
// once, so repeat it after any failure, on any member. For three members, run this with N = 1, 2 and 3:
//
//	jobs -dir jobs-N -http 127.0.0.1:800N -address 127.0.0.1:700N -peers 127.0.0.1:7001,127.0.0.1:7002,127.0.0.1:7003
//
// http://127.0.0.1:8001/raft/ shows the cluster. To change it there, or to take backups, start the members
// with a secret in the environment variable RAFT_TOKEN. Beyond loopback, they need that and -tls, and clients must
// send a token: see package examples/clientport.
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"log"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/raft/raft/examples/clientport"
	"github.com/raft/raft/raftsql/archive"
	"github.com/raft/raft/replica"
	"github.com/raft/raft/replica/admin"
	"github.com/raft/raft/replica/certs"
)

var archiveDir = flag.String("archive", "", "archive the database's history in this `directory`, which all members must share; prepare it with \"raftsql archive init\"")

func main() {
	dir := flag.String("dir", "jobs-data", "this member's data `directory`")
	address := flag.String("address", "127.0.0.1:7001", "the `address` at which the other members reach this one")
	peers := flag.String("peers", "", "comma-separated `addresses` of all members (default: only this member)")
	clients := flag.String("http", "127.0.0.1:8001", "the HTTP listen `address` for clients and operators")
	certificates := flag.String("tls", "", "the `directory` with TLS certificates from \"raftctl certs\", "+
		"used for member and client connections")
	shell := flag.Bool("shell", false, "allow \"raftsql shell\", authenticated by the token in RAFT_TOKEN")
	insecure := flag.Bool("insecure", false, clientport.InsecureUsage)
	flag.Parse()
	signal.Ignore(syscall.SIGPIPE) // or a log line ends the process, once the reader of the log has gone
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	members := strings.Split(cmp.Or(*peers, *address), ",")
	cfg := replica.Config{Dir: *dir, Address: *address, Peers: members, VerifyEvery: time.Hour, Plaintext: *insecure}
	if *certificates != "" {
		var err error
		if cfg.TLS, err = certs.Load(*certificates); err != nil {
			log.Fatal(err)
		}
	}
	port, err := clientport.Open(*clients, cfg.TLS, *insecure)
	if err == nil {
		err = run(ctx, cfg, port, *shell)
	}
	if err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context, cfg replica.Config, port *clientport.Port, shell bool) error {
	db, err := app.Open(ctx, cfg)
	if err != nil {
		return err
	}
	options := admin.Options{Token: port.AdminToken}
	if shell {
		options.Shell = db.Shell
	}
	failed := make(chan error, 1)
	go func() { failed <- port.Serve(port.Routes(handler(db), db.Handler(options))) }()
	archiving, stopArchive := context.WithCancel(context.Background()) // it outlasts the server
	archived := make(chan error, 1)
	if *archiveDir == "" {
		close(archived)
	} else {
		go func() { archived <- archive.Run(archiving, db, archive.Dir(*archiveDir), archive.Options{}) }()
	}
	if cfg.TLS == nil {
		log.Printf("to add a job, type: curl -d hello %s/jobs", port.URL)
	} else { // a client needs the CA's certificate, and usually a token
		log.Printf("serving clients at %s", port.URL)
	}
	select {
	case <-ctx.Done():
	case <-db.Member().Done():
	case err = <-failed:
	}
	port.Close()
	stopArchive()
	if failure := <-archived; failure != context.Canceled { // the last upload may have failed
		err = errors.Join(err, failure)
	}
	return errors.Join(err, db.Close())
}
