package transport

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replica/wire"
)

func TestOnlyNeededHostsAreKept(t *testing.T) {
	const stranger, caller, named, unnamed = 2, 3, 4, 5
	yes := func(string) bool { return true }
	tr := New(t.Context(), Config{
		Greeter: &wire.Greeter{Self: wire.Remote{ID: 1}, DirOf: func(uint64) string { return "" }},
		Usable:  yes, Dialable: yes, Logger: slog.New(slog.DiscardHandler), Events: Events{Connected: func(*wire.Remote) {}},
	})
	tr.Accepted(&wire.Greeting{From: stranger, Address: "stranger"})()
	tr.Accepted(&wire.Greeting{From: caller, Address: "caller"})
	tr.Reach(map[uint64]string{named: "named", unnamed: "unnamed"}, true)
	assert.Empty(t, tr.crew.running, "nothing was sent")

	for range unusedRounds {
		assert.Len(t, tr.hosts, 4)
		tr.Tidy(map[uint64]bool{named: true})
	}
	for id, kept := range map[uint64]bool{stranger: false, caller: true, named: true, unnamed: false} {
		assert.Equal(t, kept, tr.Knows(id), id)
	}
}

// pipeListener accepts the connections that its dial opens.
type pipeListener struct {
	conns  chan net.Conn
	closed <-chan struct{}
}

func (l *pipeListener) Close() error   { return nil }
func (l *pipeListener) Addr() net.Addr { return &net.TCPAddr{} }

func (l *pipeListener) Accept() (net.Conn, error) {
	select {
	case conn := <-l.conns:
		return conn, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *pipeListener) dial(_ context.Context, address string) (net.Conn, error) {
	if address != "there" {
		return nil, errors.New("nothing listens there")
	}
	near, far := net.Pipe()
	select {
	case l.conns <- far:
		return near, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

// A host audits only those that it has dialed, also if the other one's greeting has come before the log was read.
func TestConnectionIsReportedAndKeptAtAnyAddress(t *testing.T) {
	greet := func(address string) func(*Transport) {
		return func(tr *Transport) { tr.Accepted(&wire.Greeting{From: 2, DirID: "dir-2", Address: address}) }
	}
	name := func(address string) func(*Transport) {
		return func(tr *Transport) { tr.Reach(map[uint64]string{2: address}, true) }
	}
	type steps = []func(*Transport)
	tests := map[string]struct {
		first   func(*Transport)
		then    steps
		claimed bool
	}{
		"the claimed address is named": {first: greet("there"), then: steps{name("there")}, claimed: true},
		"another address is named":     {first: greet("there"), then: steps{name("elsewhere")}, claimed: true},
		"another address is claimed":   {first: greet("there"), then: steps{greet("elsewhere")}, claimed: true},
		"a second address is named":    {first: name("there"), then: steps{name("elsewhere")}},
	}
	for title, tt := range tests {
		t.Run(title, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				port := &pipeListener{conns: make(chan net.Conn), closed: t.Context().Done()}
				var lost, dialed atomic.Int32
				start := func(id uint64, address string, l net.Listener) *Transport {
					dirOf := func(id uint64) string { return fmt.Sprint("dir-", id) }
					yes := func(string) bool { return true }
					tr := New(t.Context(), Config{
						Greeter:  &wire.Greeter{Self: wire.Remote{ID: id, DirID: dirOf(id), Address: address}, DirOf: dirOf},
						Listener: l, Dial: port.dial, Usable: yes, Dialable: yes, Logger: slog.New(slog.DiscardHandler),
						Needs: func(uint64) bool { return false },
						Events: Events{
							Deliver:   func([]wire.Frame) {},
							Connected: func(*wire.Remote) {},
							Dialed:    func(r *wire.Remote) { assert.Equal(t, tt.claimed, r.Claimed); dialed.Add(1) },
							Lost:      func(uint64) { lost.Add(1) },
						},
					})
					go tr.Run()
					return tr
				}
				start(2, "there", port)
				tr := start(1, "here", &pipeListener{closed: port.closed})

				tt.first(tr)
				tr.Send(wire.Route{Host: 2, Lane: wire.LaneControl}, wire.AppendNumbers(nil, wire.Target{}, wire.FrameExtent, wire.Numbers{1}))
				synctest.Wait()
				require.True(t, tr.Contact(2).Connected)
				for _, step := range tt.then {
					step(tr)
					synctest.Wait()
				}

				assert.True(t, tr.Contact(2).Connected)
				assert.Zero(t, lost.Load(), "the connection may be the only way to the host")
				assert.EqualValues(t, 1, dialed.Load(), "calls of Events.Dialed")
			})
		})
	}
}
