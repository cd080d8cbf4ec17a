package realparts

import (
	"errors"
	"net"
	"testing"
	"time"

	"golang.org/x/net/nettest"

	"github.com/raft/raft/rafttest/internal/memnet"
)

func TestSimulatedConnFollowsNetConn(t *testing.T) {
	for name, shape := range map[string]func(memnet.Flow) memnet.Delivery{
		"as in Network": nil,
		"as in Program": func(memnet.Flow) memnet.Delivery { return memnet.Delivery{Delay: 100 * time.Microsecond, Split: true} },
	} {
		t.Run(name, func(t *testing.T) {
			nettest.TestConn(t, func() (from, to net.Conn, stop func(), err error) {
				n := &memnet.Net{Shape: shape, SpareMutexes: shape != nil}
				one, two := n.Spawn(1), n.Spawn(2)
				if err := errors.Join(one.Listen("one:1"), two.Listen("two:1")); err != nil {
					return nil, nil, nil, err
				}
				if from, err = one.Dial(t.Context(), "two:1"); err != nil {
					return nil, nil, nil, err
				}
				to, err = two.Accept()
				return from, to, func() { _, _ = from.Close(), to.Close() }, err // the test may have closed them
			})
		})
	}
}
