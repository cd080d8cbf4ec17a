package raftgrpc_test

import (
	"bytes"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/test/bufconn"

	"github.com/raft/raft"
	"github.com/raft/raft/raftgrpc"
	"github.com/raft/raft/rafthttp"
	"github.com/raft/raft/raftpb"
)

// setup says how two members run.
type setup struct{ tls, serveHTTP bool }

var setups = map[string]setup{"plain": {}, "TLS": {tls: true}, "ServeHTTP": {serveHTTP: true}}

// pair returns members 1 and 2, connected over loopback, on servers with gRPC's default limits.
func (s setup) pair(t *testing.T, sink rafthttp.SnapshotSink) (one, two *endpoint) {
	var members [2]*endpoint
	listeners := [2]net.Listener{listen(t), listen(t)}
	var secure *tls.Config
	if s.tls {
		secure = newCA(t)("members")
	}
	for i, l := range listeners {
		server := newServer(secure)
		members[i] = newEndpoint(t, raftgrpc.Config{ID: uint64(i + 1), ClusterID: 7, TLS: secure, Plaintext: secure == nil, Snapshots: sink}, server)
		require.NoError(t, members[i].AddPeer(uint64(2-i), listeners[1-i].Addr().String()))
		if s.serveHTTP {
			web := &http.Server{Handler: server, Protocols: new(http.Protocols)}
			web.Protocols.SetUnencryptedHTTP2(true)
			t.Cleanup(func() { _ = web.Close() })
			go web.Serve(l)
		} else {
			go server.Serve(l)
		}
	}
	members[0].awaitConnection(t)
	return members[0], members[1]
}

func TestEntriesMayExceedTheMessageLimit(t *testing.T) {
	for name, s := range setups {
		t.Run(name, func(t *testing.T) {
			one, two := s.pair(t, nil)
			sizes := []int{1, 16<<10 - 16, 9 << 20, 100}
			for i, size := range sizes {
				entries := []*raftpb.Entry{{Data: bytes.Repeat([]byte{byte(i)}, size)}}
				one.Send([]*raftpb.Message{{Type: raftpb.MsgApp, From: 1, To: 2, Term: 1, Entries: entries}})
			}
			for i, size := range sizes {
				require.True(t, bytes.Equal(bytes.Repeat([]byte{byte(i)}, size), receive(t, two.messages).Entries[0].Data), "entry %d", i)
			}
		})
	}
}

// counted counts the bytes that were read.
type counted struct {
	io.Reader
	bytes atomic.Int64
}

func (c *counted) Read(b []byte) (int, error) {
	n, err := c.Reader.Read(b)
	c.bytes.Add(int64(n))
	return n, err
}

func TestStalledSnapshotNeitherFillsMemoryNorDelaysHeartbeats(t *testing.T) {
	const size = 12 << 20
	for name, s := range setups {
		t.Run(name, func(t *testing.T) {
			resume, sent, stored := make(chan struct{}), sha256.New(), sha256.New()
			one, two := s.pair(t, sinkFunc(func(ctx context.Context, body io.Reader) error {
				select {
				case <-resume:
				case <-ctx.Done():
				}
				_, err := io.Copy(stored, body)
				return err
			}))
			body := &counted{Reader: io.TeeReader(io.LimitReader(rand.NewChaCha8([32]byte{}), size), sent)}
			one.SendSnapshot(snapshotMessage(), io.NopCloser(body), size)
			eventually(t, func() bool { return body.bytes.Load() > 3<<20 })
			for range 300 {
				one.Send(heartbeat())
				require.Equal(t, raftpb.MsgHeartbeat, receive(t, two.messages).Type)
			}
			require.Less(t, body.bytes.Load(), int64(6<<20))

			close(resume)
			require.Equal(t, raft.SnapshotFinish, receive(t, one.snapshots))
			require.Equal(t, raftpb.MsgSnap, receive(t, two.messages).Type)
			require.Equal(t, sent.Sum(nil), stored.Sum(nil))
		})
	}
}

func TestStoppedPeerIsReported(t *testing.T) {
	one, two := setup{}.pair(t, nil)
	two.Stop()
	two.server.GracefulStop() // no stream holds it up
	require.EqualValues(t, 2, receive(t, one.lost))
	one.Send([]*raftpb.Message{snapshotMessage()})
	require.Equal(t, raft.SnapshotFailure, receive(t, one.snapshots))
}

// link leads to a server in memory. It can be down, and its open connections can lose all that is sent either way.
type link struct {
	*bufconn.Listener
	down        atomic.Bool
	dials, open atomic.Int64
	silentUpTo  atomic.Int64
}

type linkConn struct {
	net.Conn
	link   *link
	number int64
	closed atomic.Bool
}

func (l *link) dial(ctx context.Context, _, _ string) (net.Conn, error) {
	if l.down.Load() {
		return nil, syscall.ECONNREFUSED
	}
	c, err := l.DialContext(ctx)
	if err != nil {
		return nil, err
	}
	l.open.Add(1)
	return &linkConn{Conn: c, link: l, number: l.dials.Add(1)}, nil
}

func (c *linkConn) isSilent() bool { return c.number <= c.link.silentUpTo.Load() }

func (c *linkConn) Read(b []byte) (int, error) {
	for {
		if n, err := c.Conn.Read(b); !c.isSilent() || c.closed.Load() || err != nil {
			return n, err
		}
	}
}

func (c *linkConn) Write(b []byte) (int, error) {
	if c.isSilent() {
		return len(b), nil
	}
	return c.Conn.Write(b)
}

func (c *linkConn) Close() error {
	if !c.closed.Swap(true) {
		c.link.open.Add(-1)
	}
	return c.Conn.Close()
}

func TestReconnection(t *testing.T) {
	for _, tt := range []struct {
		name      string
		fault     func(*link)
		within    time.Duration
		wantDials int64
	}{
		{"idle for an hour", func(*link) { time.Sleep(time.Hour) }, 0, 2},
		{"silent", func(l *link) { l.silentUpTo.Store(l.dials.Load()) }, rafthttp.DefaultIdleTimeout + time.Second, 4},
		{"down for ten minutes", func(l *link) {
			l.down.Store(true)
			l.silentUpTo.Store(l.dials.Load())
			time.Sleep(10 * time.Minute)
			l.down.Store(false)
		}, raftgrpc.DefaultBackoffMax, 4},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				toTwo, toOne := &link{Listener: bufconn.Listen(1 << 20)}, &link{}
				toOne.down.Store(true) // or member 2 would end the pauses of member 1 by connecting
				one := newEndpoint(t, raftgrpc.Config{ID: 1, ClusterID: 7, Plaintext: true, DialContext: toTwo.dial}, grpc.NewServer())
				two := newEndpoint(t, raftgrpc.Config{ID: 2, ClusterID: 7, Plaintext: true, DialContext: toOne.dial}, grpc.NewServer())
				go two.server.Serve(toTwo)
				require.NoError(t, two.AddPeer(1, "one:1"))
				require.NoError(t, one.AddPeer(2, "two:1"))
				synctest.Wait()

				tt.fault(toTwo)
				time.Sleep(tt.within)
				synctest.Wait()
				one.Send(heartbeat())
				receive(t, two.messages)
				require.Equal(t, tt.wantDials, toTwo.dials.Load())
				time.Sleep(time.Second)
				synctest.Wait()
				require.EqualValues(t, 2, toTwo.open.Load(), "only the sockets of the two present streams are open")
			})
		})
	}
}

func TestAddresses(t *testing.T) {
	for _, tt := range []struct {
		address string
		want    string // the URL, or a part of the error
	}{
		{"127.0.0.1:1", "http://127.0.0.1:1"},
		{"http://localhost:1", "http://localhost:1"},
		{"two.test:1", "http://two.test:1"},
		{"[fe80::1%lo]:1", "http://[fe80::1%25lo]:1"},
		{"https://localhost:1", "not host:port"},
		{"dns:///localhost:1", "not host:port"},
		{"localhost", "not host:port"},
	} {
		t.Run(tt.address, func(t *testing.T) {
			cfg := raftgrpc.Config{ID: 1, ClusterID: 7, Plaintext: true}
			nowhere := &link{}
			nowhere.down.Store(true)
			if tt.want[:4] == "http" {
				cfg.DialContext = nowhere.dial
			}
			e := newEndpoint(t, cfg, grpc.NewServer())
			if err := e.AddPeer(2, tt.address); err != nil {
				require.ErrorIs(t, err, rafthttp.ErrURL)
				require.ErrorContains(t, err, tt.want)
			} else {
				require.Equal(t, tt.want, e.Stats().Peers[0].URL)
			}
		})
	}
}

func TestServerTakesOneMember(t *testing.T) {
	first := newEndpoint(t, raftgrpc.Config{ID: 1, ClusterID: 7, Plaintext: true}, grpc.NewServer())
	_, err := raftgrpc.New(first.server, raftgrpc.Config{ID: 2, ClusterID: 7, Plaintext: true, Raft: first})
	require.ErrorIs(t, err, rafthttp.ErrConfig)
}
