package store

import (
	"context"
	"errors"
	"net/http"

	"github.com/raft/raft/raftexample/api"
	"github.com/raft/raft/raftexample/client"
	"github.com/raft/raft/raftexample/member"
)

type ours struct {
	servers
	// clients are shared by the callers.
	clients []*client.Client
	http    *http.Client
}

// startOurs starts a cluster of raftexample. The callers share a few instances of client.Client.
// Each instance combines its waiting operations in one request. A write takes effect at most once,
// as with etcd.
func startOurs(dir string, clients int) (cluster, error) {
	s, err := startServers(dir, "Server.Ours")
	if err != nil {
		return nil, err
	}
	c := &ours{servers: s, http: &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: clients, DisableCompression: true}}}
	for range (clients + sharing - 1) / sharing {
		shared, err := client.New(client.Config{Endpoints: []string{c.leader}, HTTP: c.http, AtMostOnce: true})
		if err != nil {
			return nil, errors.Join(err, c.stop())
		}
		c.clients = append(c.clients, shared)
	}
	return c, nil
}

// Ours starts a member of raftexample.
func (Server) Ours(cfg Config, leads *bool) error {
	var all []api.Member
	for i, address := range cfg.Peers {
		all = append(all, api.Member{ID: uint64(i + 1), URL: "http://" + address})
	}
	id := all[cfg.Index].ID
	m, err := member.Start(context.Background(), member.Config{
		ID: id, Dir: cfg.Dir, Cluster: all, ClientAddr: cfg.Client, MemTableBytes: writeBuffer,
	})
	if err != nil {
		return err
	}
	leader, err := m.WaitLeader(context.Background())
	*leads = leader == id
	return err
}

func (c *ours) put(ctx context.Context, i int, key string, value []byte) error {
	_, err := c.clients[i%len(c.clients)].Put(ctx, key, value, api.Condition{})
	return err
}

func (c *ours) get(ctx context.Context, i int, key string) ([]byte, error) {
	v, err := c.clients[i%len(c.clients)].Get(ctx, key, false)
	return v.Data, err
}

func (c *ours) each(ctx context.Context, visit func(value []byte)) error {
	lister, err := client.New(client.Config{Endpoints: []string{c.leader}, HTTP: c.http})
	if err != nil {
		return err
	}
	return lister.List(ctx, "", true, func(item api.Item) error {
		visit(item.Data)
		return nil
	})
}

func (c *ours) stop() error {
	c.http.CloseIdleConnections()
	c.servers.stop()
	return nil
}
