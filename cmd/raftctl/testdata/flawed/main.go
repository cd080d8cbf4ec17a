// Flawed runs a cluster of three, in which only member 1 has an intact state. It builds with the last release, too.
//
// It takes a directory and a token, prints the URLs of the members on one line, and runs until its input is closed.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"

	"github.com/raft/raft/replica"
	"github.com/raft/raft/replica/admin"
)

type empty struct{}

func (*empty) Apply(int) int           { return 0 }
func (*empty) Restore(io.Reader) error { return nil }
func (*empty) Snapshot() (func(io.Writer) error, error) {
	return func(io.Writer) error { return nil }, nil
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func main() {
	quiet := slog.New(slog.DiscardHandler)
	members, listeners := map[uint64]string{}, map[uint64]net.Listener{}
	for id := uint64(1); id <= 3; id++ {
		listeners[id] = must(net.Listen("tcp", "127.0.0.1:0"))
		members[id] = listeners[id].Addr().String()
	}
	var urls []string
	for id, l := range listeners {
		cfg := replica.Config{ID: id, Dir: filepath.Join(os.Args[1], fmt.Sprint(id)), Members: members, Listener: l, Plaintext: true, Logger: quiet}
		m := must(replica.Open(context.Background(), cfg, &empty{}))
		if id != 1 {
			m.ReportFlaw(errors.New("a block cannot be read"))
		}
		mux := http.NewServeMux()
		mux.Handle("/raft/", admin.Handler(m, admin.Options{Token: os.Args[2], Logger: quiet}))
		web := must(net.Listen("tcp", "127.0.0.1:0"))
		go http.Serve(web, mux)
		urls = append(urls, fmt.Sprint("http://", web.Addr(), "/raft/"))
	}
	fmt.Println(strings.Join(urls, ","))
	must(io.Copy(io.Discard, os.Stdin))
}
