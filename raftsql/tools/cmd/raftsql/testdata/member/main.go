// Member is the program of the recipes. It runs the SQL in the body of a request, and answers with the first value.
package main

import (
	"context"
	"io"
	"log"
	"net/http"
	"os"
	"os/signal"
	"strings"
	"sync"

	"github.com/raft/raft/raftsql"
	"github.com/raft/raft/raftsql/archive"
	"github.com/raft/raft/raftsql/tools/s3"
	"github.com/raft/raft/replica"
	"github.com/raft/raft/replica/admin"
)

const schema = `CREATE TABLE notes (body);
CREATE TABLE jobs (id INTEGER PRIMARY KEY, body);
CREATE TABLE steps (job REFERENCES jobs ON DELETE CASCADE);
CREATE TABLE mails (id INTEGER PRIMARY KEY, owner, size AS (length(body)) STORED, initial AS (substr(owner, 1, 1)), body)`

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func main() {
	ctx, place := context.Background(), os.Getenv("STORE")
	dir, clients, address, peers := os.Args[1], os.Args[2], os.Args[3], os.Args[4:]
	store := archive.Dir(place)
	if strings.HasPrefix(place, "s3://") {
		store = must(s3.Open(ctx, place))
	}
	db := must(raftsql.New(schema).ForeignKeys(true).Open(ctx, replica.Config{Dir: dir, Address: address, Peers: peers}))
	defer db.Close()
	ctx, stop := context.WithCancel(context.Background())
	var archiving sync.WaitGroup
	archiving.Go(func() {
		err := archive.Run(ctx, db, store, archive.Options{})
		if err != context.Canceled {
			log.Print("the archive may lack changes: ", err)
		}
	})
	defer archiving.Wait() // for the last upload, before db.Close
	defer stop()
	http.Handle("/raft/", db.Handler(admin.Options{Token: os.Getenv("RAFTCTL_TOKEN"), Shell: db.Shell}))
	http.HandleFunc("POST /sql", func(w http.ResponseWriter, r *http.Request) {
		var value string
		err := db.SQL().QueryRowContext(r.Context(), string(must(io.ReadAll(r.Body)))).Scan(&value)
		io.WriteString(w, must(value, err))
	})
	interrupted := make(chan os.Signal, 1)
	signal.Notify(interrupted, os.Interrupt)
	go func() { log.Fatal(http.ListenAndServe(clients, nil)) }()
	<-interrupted
}
