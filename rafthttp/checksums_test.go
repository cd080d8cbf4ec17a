package rafthttp

import (
	"bufio"
	"bytes"
	"context"
	"iter"
	"net"
	"net/http"
	"net/url"
	"os"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/sys/checked"
	"github.com/raft/raft/internal/testing/garble"
	"github.com/raft/raft/raftpb"
)

func TestChecksumsKeepMessagesIntact(t *testing.T) {
	for name, fault := range garble.Faults {
		t.Run(name, func(t *testing.T) {
			change := garble.Once(fault, "payload")
			a, b := newCluster(t, false).pair(func(cfg *Config, _ *fakeRaft) {
				cfg.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
					conn, err := new(net.Dialer).DialContext(ctx, network, address)
					return &garble.Conn{Conn: conn, Change: change}, err
				}
			})
			var sent, last uint64
			eventually(t, "messages after the fault", func() bool {
				sent++
				m := appendOf(sent, 1)
				m.Entries[0].Data = []byte("payload")
				a.Send([]*raftpb.Message{m})
				return len(b.raft.got(raftpb.MsgApp)) >= 10
			})
			b.awaitRefused(ReasonGarbage, 1)
			for _, m := range b.raft.got(raftpb.MsgApp) {
				require.Equal(t, "payload", string(m.Entries[0].Data))
				require.Greater(t, m.Index, last)
				last = m.Index
			}
		})
	}
}

// eachFlip yields a text with each of its bits flipped.
func eachFlip(text []byte) iter.Seq[*bufio.Reader] {
	return func(yield func(*bufio.Reader) bool) {
		for bit := range 8 * len(text) {
			changed := bytes.Clone(text)
			changed[bit/8] ^= 1 << (bit % 8)
			if !yield(bufio.NewReader(bytes.NewReader(changed))) {
				return
			}
		}
	}
}

func TestFlippedBitChangesNoHandshake(t *testing.T) {
	h := hello{cluster: testCluster, from: 1, to: 2, kind: kindBulk, url: "http://one", reportInterval: time.Second}
	var request bytes.Buffer
	for answer := range eachFlip(h.accepted(1000)) {
		request.Reset()
		if limit, err := h.exchange(&request, answer, &url.URL{Host: "two"}); err == nil {
			require.Equal(t, 1000, limit)
		}
	}
	m, accepted := receiver(t), 0
	for changed := range eachFlip(request.Bytes()) {
		r, err := http.ReadRequest(changed)
		if err != nil {
			continue
		}
		if in, err := m.accept(r); err == nil {
			m.release(in)
			in.instance, in.reportInterval = h.instance, h.reportInterval // the sum does not cover these
			require.Equal(t, h, in.hello)
			accepted++
		}
	}
	require.NotZero(t, accepted, "a proxy may change the host, and the case of a name")
}

func TestChecksumsTellASlowLinkFromASilentOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sender, receiver := net.Pipe()
		in := checkedFrames(receiver, receiver, 1000, time.Second, nil)
		go func() {
			for piece := range slices.Chunk(new(checked.Encoder).Append(nil, bytes.Repeat(ping, 100)), 10) {
				time.Sleep(time.Second / 2)
				_, _ = sender.Write(piece)
			}
		}()
		for range 100 {
			_, err := in.next()
			require.NoError(t, err)
		}
		_, err := in.next()
		require.ErrorIs(t, err, os.ErrDeadlineExceeded)
	})
}

// boundedConn fails the test for a write of over 256 KiB.
type boundedConn struct {
	net.Conn
	t *testing.T
}

func (c boundedConn) Write(b []byte) (int, error) {
	if len(b) > 256<<10 {
		c.t.Errorf("a write has %d bytes", len(b))
	}
	return c.Conn.Write(b)
}

func TestChecksumsFitIntoWritesOf256KiB(t *testing.T) {
	a, b := newCluster(t, false).pair(func(cfg *Config, _ *fakeRaft) {
		cfg.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
			conn, err := new(net.Dialer).DialContext(ctx, network, address)
			return boundedConn{conn, t}, err
		}
	})
	a.Send([]*raftpb.Message{appendOf(1, 1<<20)})
	b.awaitGot(raftpb.MsgApp, 1)
}
