package store

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/raft/raft/compare/internal/load"
	"github.com/raft/raft/raftexample/client"
	"github.com/raft/raft/raftexample/kvstore"
	"github.com/raft/raft/raftexample/member"
	"github.com/raft/raft/raftexample/raftnode"
)

type ours struct {
	members []*member.Member
	// clients are shared by the callers. If there are none, each caller sends its own requests.
	clients []*client.Client
	http    *http.Client
	leader  string
}

// startOurs starts a cluster of raftexample. The callers share a few instances of client.Client.
// Each instance combines its waiting operations in one request. A write takes effect at most once,
// as with etcd.
func startOurs(dir string, clients int) (cluster, error) {
	started, err := startOursAlone(dir, clients)
	if err != nil {
		return nil, err
	}
	c := started.(*ours)
	for range (clients + sharing - 1) / sharing {
		shared, err := client.New(client.Config{Endpoints: []string{c.leader}, HTTP: c.http, AtMostOnce: true})
		if err != nil {
			return nil, errors.Join(err, c.stop())
		}
		c.clients = append(c.clients, shared)
	}
	return c, nil
}

// startOursAlone starts members whose clients do not combine operations. Each client has its own
// connection, because an HTTP/1.1 connection carries only one request at a time.
func startOursAlone(dir string, clients int) (cluster, error) {
	c := &ours{http: &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: clients, DisableCompression: true}}}
	all := make([]raftnode.Member, members)
	listeners := make([]net.Listener, members)
	for i := range all {
		var err error
		if listeners[i], err = net.Listen("tcp", "127.0.0.1:0"); err != nil {
			return nil, err
		}
		all[i] = raftnode.Member{ID: uint64(i + 1), URL: "http://" + listeners[i].Addr().String()}
	}
	ctx, cancel := context.WithTimeout(context.Background(), load.Patience)
	defer cancel()
	c.members = make([]*member.Member, members)
	group, starting := errgroup.WithContext(ctx)
	for i, m := range all {
		group.Go(func() (err error) {
			c.members[i], err = member.Start(starting, member.Config{
				ID: m.ID, Dir: filepath.Join(dir, fmt.Sprint(m.ID)), Cluster: all,
				ClientAddr: "127.0.0.1:0", PeerListener: listeners[i],
				MemTableBytes: writeBuffer,
			})
			return err
		})
	}
	if err := group.Wait(); err != nil {
		return nil, errors.Join(err, c.stop())
	}
	leader, err := c.members[0].WaitLeader(ctx)
	if err != nil {
		return nil, errors.Join(err, c.stop())
	}
	c.leader = "http://" + c.members[leader-1].ClientAddr()
	return c, nil
}

func (c *ours) put(ctx context.Context, i int, key string, value []byte) error {
	if len(c.clients) > 0 {
		_, err := c.clients[i%len(c.clients)].Put(ctx, key, value, kvstore.Condition{})
		return err
	}
	_, err := c.request(ctx, http.MethodPut, key, value)
	return err
}

func (c *ours) get(ctx context.Context, i int, key string) ([]byte, error) {
	if len(c.clients) > 0 {
		v, err := c.clients[i%len(c.clients)].Get(ctx, key, false)
		return v.Data, err
	}
	return c.request(ctx, http.MethodGet, key, nil)
}

func (c *ours) request(ctx context.Context, method, key string, value []byte) ([]byte, error) {
	rq, err := http.NewRequestWithContext(ctx, method, c.leader+"/kv/"+key, bytes.NewReader(value))
	if err != nil {
		return nil, err
	}
	rs, err := c.http.Do(rq)
	if err != nil {
		return nil, err
	}
	body, err := io.ReadAll(rs.Body)
	if err = errors.Join(err, rs.Body.Close()); err == nil && rs.StatusCode/100 != 2 {
		err = fmt.Errorf("%s: %s", rs.Status, body)
	}
	return body, err
}

func (c *ours) each(ctx context.Context, visit func(value []byte)) error {
	lister, err := client.New(client.Config{Endpoints: []string{c.leader}, HTTP: c.http})
	if err != nil {
		return err
	}
	return lister.List(ctx, "", true, func(item kvstore.Item) error {
		visit(item.Data)
		return nil
	})
}

func (c *ours) stop() error {
	c.http.CloseIdleConnections()
	errs := make([]error, len(c.members))
	var group sync.WaitGroup
	for i, m := range c.members {
		if m != nil {
			group.Go(func() { errs[i] = m.Close() })
		}
	}
	group.Wait()
	return errors.Join(errs...)
}
