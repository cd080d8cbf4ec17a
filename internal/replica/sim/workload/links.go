package workload

import (
	"context"
	"net"
	"time"

	"github.com/raft/raft/replica"
)

// RoundTrip configures a member of a rafttest.Network, so that all which it receives is delayed by half of d.
func RoundTrip(d time.Duration) func(*replica.Config) {
	return func(cfg *replica.Config) {
		link, dial := slowLink{Listener: cfg.Listener, oneWay: d / 2}, cfg.Dial
		cfg.Listener = link
		cfg.Dial = func(ctx context.Context, address string) (net.Conn, error) { return link.delay(dial(ctx, address)) }
	}
}

type slowLink struct {
	net.Listener
	oneWay time.Duration
}

func (l slowLink) Accept() (net.Conn, error) { return l.delay(l.Listener.Accept()) }

func (l slowLink) delay(conn net.Conn, err error) (net.Conn, error) {
	if err == nil {
		conn.(interface{ Delay(time.Duration) }).Delay(l.oneWay)
	}
	return conn, err
}
