package raftnode_test

import (
	"context"
	"fmt"
	"log"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"time"

	"github.com/raft/raft/raftexample/api"
	"github.com/raft/raft/raftexample/kvstore"
	"github.com/raft/raft/raftexample/raftnode"
	"github.com/raft/raft/raftexample/storage"
	"github.com/raft/raft/rafthttp"
)

type member struct {
	*raftnode.Node
	store     *storage.Store
	transport *rafthttp.Transport
	server    *http.Server
}

// startMember starts a member. The database holds the log and the state machine. The transport
// passes messages from peers to the Node.
func startMember(dir string, id uint64, all []api.Member, listener net.Listener) (*member, error) {
	store, err := storage.Open(storage.Options{Dir: dir, ClusterID: 1, MemberID: id})
	if err != nil {
		return nil, err
	}
	node, err := raftnode.New(raftnode.Config{ID: id, Log: store, Machine: kvstore.New(store), Bootstrap: all})
	if err != nil {
		return nil, err
	}
	transport, err := rafthttp.New(rafthttp.Config{ID: id, ClusterID: 1, Raft: node, Snapshots: node})
	if err != nil {
		return nil, err
	}
	server := &http.Server{Handler: transport.Handler(), ReadHeaderTimeout: 5 * time.Second}
	go func() { _ = server.Serve(listener) }() // it returns when the server is closed
	return &member{Node: node, store: store, transport: transport, server: server}, node.Start(transport)
}

func (m *member) close() error {
	m.transport.Stop()
	m.Stop()
	_ = m.server.Close() // an error does not matter
	return m.store.Close()
}

// This example runs three members that keep their data on disk and are connected over HTTP. All of
// them serve writes and reads.
func Example() {
	dir, err := os.MkdirTemp("", "raftnode-")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir) //nolint:errcheck // the directory is temporary

	listeners := make([]net.Listener, 3)
	all := make([]api.Member, 3)
	for i := range all {
		if listeners[i], err = net.Listen("tcp", "127.0.0.1:0"); err != nil {
			log.Fatal(err)
		}
		all[i] = api.Member{ID: uint64(i + 1), URL: "http://" + listeners[i].Addr().String()}
	}
	members := make([]*member, 3)
	for i, m := range all {
		if members[i], err = startMember(filepath.Join(dir, fmt.Sprint(m.ID)), m.ID, all, listeners[i]); err != nil {
			log.Fatal(err)
		}
		defer members[i].close() //nolint:errcheck // the example has read everything by then
	}

	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	if _, err := members[0].WaitLeader(ctx); err != nil {
		log.Fatal(err)
	}
	if err := members[0].Put(ctx, "greeting", []byte("hello")); err != nil {
		log.Fatal(err)
	}
	value, _, err := members[2].Get(ctx, "greeting")
	if err != nil {
		log.Fatal(err)
	}
	fmt.Printf("%s\n", value.Data)
	// Output: hello
}
