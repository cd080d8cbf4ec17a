// Counters is a replicated map of counters behind HTTP. This runs three members, and prints what to try:
//
//	go run ./examples/counters -demo
//
// Or start each member in a terminal of its own, and stop any of them at any time:
//
//	go run ./examples/counters -id 1
//	go run ./examples/counters -id 2
//	go run ./examples/counters -id 3
//
// Then count, on any member:
//
//	curl -X POST 'http://127.0.0.1:8001/visits?by=2'
//	curl http://127.0.0.1:8002/visits
//
// A member whose directory is deleted gets the counters back from the others when it starts again.
//
// http://127.0.0.1:8001/raft/ shows the cluster. To change it there, or to take backups, start the members
// with a secret in the environment variable RAFT_TOKEN. Beyond loopback, they need that and -tls, and clients must
// send a token: see package examples/clientport. docs/operate/deploy.md runs this program on three servers.
package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"maps"
	"net/http"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"syscall"
	"time"
	"unicode/utf8"

	"github.com/raft/raft/examples/clientport"
	"github.com/raft/raft/replica"
	"github.com/raft/raft/replica/admin"
	"github.com/raft/raft/replica/certs"
)

// Add is the command: it adds to a counter.
type Add struct {
	Key string
	By  int
}

// Counters is the state machine.
type Counters map[string]int

// Apply returns the new value of the counter.
func (c Counters) Apply(a Add) int {
	c[a.Key] += a.By
	return c[a.Key]
}

// Snapshot copies the counters, and returns a function that writes the copy.
func (c Counters) Snapshot() (func(io.Writer) error, error) {
	state := maps.Clone(c)
	return func(w io.Writer) error { return json.NewEncoder(w).Encode(state) }, nil
}

// Restore replaces the counters.
func (c Counters) Restore(r io.Reader) error {
	clear(c)
	return json.NewDecoder(r).Decode(&c)
}

func main() {
	isDemo := flag.Bool("demo", false, "run three members with temporary data, and print what to try")
	id := flag.Uint64("id", 1, "the `number` of this member: 1, 2 or 3, or a higher one for a member that you add with raftctl")
	port := flag.Int("port", 7000, "base `port`: member n listens on port+n for other members, and on port+n+1000 for clients")
	dir := flag.String("dir", "counters-data", "the `directory` for the data of all members")
	snapshot := flag.Int64("snapshot", 0, "take a snapshot whenever the log has grown by this many `bytes` (default: 8 MiB)")
	address := flag.String("address", "", "the `address` at which other members reach this one, if each runs on its own server; "+
		"-dir is then the data directory of this member only")
	peers := flag.String("peers", "", "with -address: the comma-separated `addresses` of all members")
	nonVoter := flag.Bool("non-voter", false, "join the cluster as a non-voter")
	clients := flag.String("http", "", "the HTTP listen `address` for clients and operators (default: see -port)")
	certificates := flag.String("tls", "", "the `directory` with the TLS certificates created by 'raftctl certs', for members and clients")
	insecure := flag.Bool("insecure", false, clientport.InsecureUsage)
	flag.Parse()
	cfg := replica.Config{
		Dir:           *dir,
		Address:       *address,
		Peers:         strings.Split(*peers, ","),
		Plaintext:     *insecure,
		NonVoter:      *nonVoter,
		SnapshotBytes: *snapshot,
		VerifyEvery:   time.Hour,
	}
	if *address == "" && *peers == "" {
		cfg.Dir = fmt.Sprintf("%s/%d", *dir, *id)
		cfg.Address = loopback(*port + int(*id))
		cfg.Peers = []string{loopback(*port + 1), loopback(*port + 2), loopback(*port + 3)}
	}
	*clients = cmp.Or(*clients, loopback(*port+1000+int(*id)))
	signal.Ignore(syscall.SIGPIPE) // or a log line ends the process, once the reader of the log has gone
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	var err error
	switch {
	case *isDemo:
		err = runDemo(ctx, *port)
	case os.Getenv(demoDirVariable) != "":
		err = runInDemo(cfg, *clients)
	default:
		err = run(ctx, cfg, *clients, *certificates)
	}
	if err != nil {
		log.Fatal(err)
	}
}

func loopback(port int) string { return fmt.Sprintf("127.0.0.1:%d", port) }

func run(ctx context.Context, cfg replica.Config, clients, certificates string) (err error) {
	if certificates != "" {
		if cfg.TLS, err = certs.Load(certificates); err != nil {
			return err
		}
	}
	port, err := clientport.Open(clients, cfg.TLS, cfg.Plaintext)
	if err != nil {
		return err
	}
	defer port.Close()
	member, err := replica.Open(ctx, cfg, Counters{})
	if err != nil {
		return err
	}
	restore := func(ctx context.Context, _ uint64, r io.Reader) error { return member.Restore(ctx, r, Counters{}) }
	operators := admin.Handler(member, admin.Options{Token: port.AdminToken, Restore: restore})
	failed := make(chan error, 1)
	go func() { failed <- port.Serve(port.Routes(handler(member), operators)) }()
	if cfg.TLS == nil {
		log.Printf("to increment a counter, run: curl -X POST '%s/visits?by=2'", port.URL)
	} else { // a client needs the CA's certificate, and usually a token
		log.Printf("serving clients at %s", port.URL)
	}
	select {
	case <-ctx.Done():
	case <-member.Done():
	case err = <-failed:
	}
	port.Close()
	return errors.Join(err, member.Close())
}

func handler(member *replica.Member[Counters, Add, int]) http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("POST /{key}", func(w http.ResponseWriter, r *http.Request) {
		by, err := strconv.Atoi(r.FormValue("by"))
		if err != nil || !utf8.ValidString(r.PathValue("key")) {
			http.Error(w, "the counter name must be UTF-8, and the parameter 'by' an integer, as in /visits?by=1",
				http.StatusBadRequest)
			return
		}
		value, err := member.Do(r.Context(), Add{Key: r.PathValue("key"), By: by})
		answer(w, value, err)
	})
	mux.HandleFunc("GET /{key}", func(w http.ResponseWriter, r *http.Request) {
		value := 0
		err := member.Read(r.Context(), func(c Counters) { value = c[r.PathValue("key")] })
		answer(w, value, err)
	})
	return mux
}

func answer(w http.ResponseWriter, value int, err error) {
	if err != nil {
		clientport.Fail(w, err)
		return
	}
	fmt.Fprintln(w, value)
}
