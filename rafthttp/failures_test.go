package rafthttp

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftpb"
)

// dialOutcome plays the network for one attempt to connect.
type dialOutcome func() (net.Conn, error)

func dialFails(err error) dialOutcome {
	return func() (net.Conn, error) { return nil, err }
}

func dialReaches(serve func(net.Conn)) dialOutcome {
	return func() (net.Conn, error) {
		near, far := net.Pipe()
		go func() {
			defer far.Close()
			serve(far)
		}()
		return near, nil
	}
}

func proxyResponds(status int) dialOutcome {
	return dialReaches(func(c net.Conn) {
		_, _ = http.ReadRequest(bufio.NewReader(c))
		_, _ = fmt.Fprintf(c, "HTTP/1.1 %d\r\n\r\nat %v", status, time.Now())
	})
}

// logOfDials returns the log of a member whose dials have these outcomes in turn, again and again.
func logOfDials(t *testing.T, url string, secure *tls.Config, outcomes ...dialOutcome) *logText {
	log, start := &logText{}, time.Now()
	a := new(pipeNet).member(t, 1, withLog(log), func(cfg *Config, _ *fakeRaft) {
		cfg.TLS = secure
		cfg.DialContext = func(context.Context, string, string) (net.Conn, error) {
			return outcomes[int(time.Since(start)/(3*time.Second))%len(outcomes)]()
		}
	})
	require.NoError(t, a.AddPeer(2, url))
	wait(time.Minute)
	a.stop()
	return log
}

func TestLogNamesEachCauseOnce(t *testing.T) {
	down := dialFails(errors.New("connection refused"))
	for _, c := range []struct {
		name            string
		outcomes        []dialOutcome
		infos, warnings int // for each stream
	}{
		{"down", []dialOutcome{down}, 1, 0},
		{"down behind a proxy", []dialOutcome{proxyResponds(502), proxyResponds(503), dialReaches(func(net.Conn) {})}, 3, 0},
		{"unknown name", []dialOutcome{down, dialFails(&net.DNSError{Err: "no such host"})}, 2, 0},
		{"wrong proxy", []dialOutcome{down, proxyResponds(404), proxyResponds(403), proxyResponds(101)}, 1, 3},
	} {
		runVirtual(t, c.name, func(t *testing.T) {
			log := logOfDials(t, "http://m2", nil, c.outcomes...)
			require.Equal(t, 2*c.infos, log.count(slog.LevelInfo))
			require.Equal(t, 2*c.warnings, log.count(slog.LevelWarn))
		})
	}
	runVirtual(t, "certificates", func(t *testing.T) {
		serve := func(cfg *tls.Config) dialOutcome {
			return dialReaches(func(c net.Conn) {
				_ = c.SetDeadline(time.Now().Add(time.Second)) // both sides may write at once, and a pipe has no buffer
				_, _ = io.Copy(io.Discard, tls.Server(c, cfg))
			})
		}
		expired := serve(newPKI(t).server(2))
		wait(2 * time.Hour)
		log := logOfDials(t, "https://127.0.0.1", newPKI(t).client(1), down, expired, serve(newPKI(t).server(2)))
		wait(time.Second)
		require.Equal(t, 4, log.count(slog.LevelWarn))
		require.Contains(t, log.text.String(), "expired")
		require.Contains(t, log.text.String(), "unknown authority")
	})
}

func withConns(wrap func(net.Conn) net.Conn) option {
	return func(cfg *Config, _ *fakeRaft) {
		dial := cfg.DialContext
		cfg.DialContext = func(ctx context.Context, network, addr string) (net.Conn, error) {
			c, err := dial(ctx, network, addr)
			return wrap(c), err
		}
	}
}

// smallMTUConn delivers nothing from its first large write on.
type smallMTUConn struct {
	net.Conn
	stalled bool
}

func (c *smallMTUConn) Write(b []byte) (int, error) {
	c.stalled = c.stalled || len(b) > 1400
	if c.stalled {
		return len(b), nil
	}
	return c.Conn.Write(b)
}

func TestLogWarnsIfOnlyEntriesFail(t *testing.T) {
	for _, down := range []bool{false, true} {
		log := &warnings{}
		pipePair(t, func(t *testing.T, n *pipeNet, a, _ *member) {
			n.silent.Store(down)
			for i := range uint64(30) {
				a.Send([]*raftpb.Message{appendOf(i, 2000)})
				wait(time.Second)
			}
			if down {
				require.NotContains(t, log.String(), "check")
			} else {
				require.Contains(t, log.String(), "MTU")
			}
		}, log.collect, withConns(func(c net.Conn) net.Conn { return &smallMTUConn{Conn: c} }))
	}
}
