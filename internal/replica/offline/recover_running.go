package offline

import (
	"context"
	"fmt"
	"maps"
	"net"
	"slices"
	"sync"

	"github.com/raft/raft/internal/replica/datadir"
	"github.com/raft/raft/internal/replica/snapshot"
	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/raftlog"
)

// A recovery beside running members makes a second cluster. It has no Config, and so no certificate with which it could
// greet them. It can only find out whether a process accepts connections at their addresses.

// Listening returns the ids of the addresses at which a process accepts a TCP connection before ctx ends, ascending.
// It reaches no member whose address only its Config.Dial understands.
func Listening(ctx context.Context, addresses map[uint64]string) []uint64 {
	var accepted sync.Map
	var dialing sync.WaitGroup
	for id, address := range addresses {
		dialing.Go(func() {
			if conn, err := new(net.Dialer).DialContext(ctx, "tcp", address); err == nil {
				accepted.Store(id, true)
				_ = conn.Close()
			}
		})
	}
	dialing.Wait()
	return slices.DeleteFunc(slices.Sorted(maps.Keys(addresses)), func(id uint64) bool {
		_, listens := accepted.Load(id)
		return !listens
	})
}

// refuseBesideMembers returns an error if another member in the log of a single member may be running.
func refuseBesideMembers(me *datadir.Identity, log *raftlog.Log) error {
	if me.FS() != raftlog.OS() {
		return nil // the addresses belong to a simulated network, too
	}
	files, err := snapshot.OpenDir(me.FS(), snapshot.Path(me.Dir(), 0), 0)
	if err != nil {
		return err
	}
	members, _, err := datadir.LastMembership(files, log.Group(0))
	if err != nil {
		return err
	}
	others := maps.Clone(members.Addresses)
	delete(others, me.Get().ID) // the program may have opened its Config.Listener already
	ctx, cancel := context.WithTimeout(context.Background(), wire.GreetTimeout)
	defer cancel()
	if running := Listening(ctx, others); len(running) > 0 {
		return fmt.Errorf("replica: nothing was recovered, because a process accepts connections at %s, the address of member %d, "+
			"and a recovery could create a second cluster: stop all members. If the process is no running member, such as a proxy, "+
			"pass Force, which turns off only this check", others[running[0]], running[0])
	}
	return nil
}
