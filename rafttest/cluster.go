package rafttest

import (
	"errors"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/raft/raft/replica"
)

// Cluster runs members of your state machine in one test. They are real members of package replica,
// with its transport, snapshot files and log. Only the network and the disks are in memory:
//
//	c := rafttest.NewCluster(t, 3, func(dir string) Counters { return Counters{} })
//	sum, err := c.Member(1).Do(t.Context(), Add{Key: "visits", By: 1})
//
// CutOff, DropLarge, Heal, SlowDisk, Crash, Kill, Stop and Wipe are methods of the embedded Network.
//
// Inside testing/synctest, elections and timeouts take no real time. Give a deadline to each call that
// may get no response, such as one on a member that is cut off: otherwise it blocks until go test
// times out.
//
// A replica.Persistent state machine keeps its state in a real directory, which Crash does not touch.
// So a crash loses the changes since the state machine's last Commit, but never a Commit itself, even
// if Sync has not made it durable. Use [Machine] to test the loss of unsynced commits.
type Cluster[M replica.Machine[C, R], C, R any] struct {
	*Network
	create func(dir string) M
	dirs   string // holds the directories of the machines

	mu      sync.Mutex
	members map[uint64]*replica.Member[M, C, R]
}

// NewCluster starts a cluster of n initial members, with the ids 1 to n. Bootstrapping needs all of
// them, so NewCluster waits until it has finished, but for one second at most. It does not wait for an
// election: Do and Read do that. The members are stopped when the test ends.
//
// As on real servers, a new cluster needs a call of Member.Bootstrap. The Cluster makes that call at the
// first start of each initial member, or of each member if n is 0. So members that were all wiped wait
// for your own call.
//
// create returns a new state machine for each start of a member. A replica.Persistent state machine
// keeps its state in dir, which stays the same for a member until Wipe empties it. If the state
// machine is an io.Closer, it is closed after its member has stopped. The functions in configure
// adjust each member's replica.Config; see [NewNetwork].
func NewCluster[M replica.Machine[C, R], C, R any](t testing.TB, n int, create func(dir string) M, configure ...func(*replica.Config)) *Cluster[M, C, R] {
	t.Helper()
	c := &Cluster[M, C, R]{create: create, members: map[uint64]*replica.Member[M, C, R]{}}
	c.dirs = machineDirs(t) // first, so that it is removed after the members have ended
	c.Network = NewNetwork(t, n, configure...)
	c.volumes = true
	for id := range uint64(n) {
		c.Start(id + 1)
	}
	for id, began := uint64(1), time.Now(); id <= uint64(n) && time.Since(began) < time.Second; {
		// A founder knows the members when its first entries are durable.
		if len(c.Member(id).Status().Members) > 0 || !c.Running(id) {
			id++
		} else {
			time.Sleep(time.Millisecond)
		}
	}
	return c
}

// Member returns the member with this id. Each restart creates a new instance, and Member returns the
// latest one. If that instance has stopped, its methods return errors.
func (c *Cluster[M, C, R]) Member(id uint64) *replica.Member[M, C, R] {
	c.t.Helper()
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.members[id] == nil {
		c.t.Fatalf("rafttest: member %d was never started; the started members are %v; call Cluster.Start first", id, slices.Sorted(maps.Keys(c.members)))
	}
	return c.members[id]
}

// Start starts a member with a new state machine and the data on its disk, or fails the test. A member
// that is not one of the initial members waits until it is added to the cluster:
//
//	c.Start(4)
//	err := c.Member(1).Add(ctx, 4, c.Address(4))
//
// The functions in configure apply to this start only, after those of NewCluster.
func (c *Cluster[M, C, R]) Start(id uint64, configure ...func(*replica.Config)) *replica.Member[M, C, R] {
	c.t.Helper()
	m, err := c.Open(id, c.create, configure...)
	if err != nil {
		c.t.Fatalf("rafttest: Cluster.Start cannot start member %d: %v; if your test expects this error, call Cluster.Open, which returns it", id, err)
	}
	return m
}

// Open is like Start, but it returns the error of replica.Open, and gets its state machine from the
// given function. Use it for a start that may fail, or for a state machine that is set up differently.
func (c *Cluster[M, C, R]) Open(id uint64, create func(dir string) M, configure ...func(*replica.Config)) (m *replica.Member[M, C, R], err error) {
	c.t.Helper()
	err = c.Run(id, func(cfg replica.Config) (_ io.Closer, err error) {
		if err := os.MkdirAll(c.machineDir(id), 0o755); err != nil {
			return nil, err
		}
		machine := create(c.machineDir(id))
		if m, err = replica.Open[M, C, R](c.t.Context(), cfg, machine); err != nil {
			return nil, errors.Join(err, closeMachine(machine))
		}
		return memberProgram[M, C, R]{Member: m, machine: machine}, nil
	}, configure...)
	if err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if isInitial := id <= c.founders || c.founders == 0; isInitial && c.members[id] == nil {
		_ = m.Bootstrap(c.t.Context()) // a member with Join refuses, and one that has stopped reports that in Err
	}
	c.members[id] = m
	return m, nil
}

func (c *Cluster[M, C, R]) machineDir(id uint64) string { return filepath.Join(c.dirs, c.Address(id)) }

// memberProgram is a member that closes its machine.
type memberProgram[M replica.Machine[C, R], C, R any] struct {
	*replica.Member[M, C, R]
	machine M
}

func (p memberProgram[M, C, R]) Close() error {
	return errors.Join(p.Member.Close(), closeMachine(p.machine))
}

func closeMachine(machine any) error {
	if closer, ok := machine.(io.Closer); ok {
		return closer.Close()
	}
	return nil
}

// Wipe is like Network.Wipe, and also empties the directory of the member's state machine.
func (c *Cluster[M, C, R]) Wipe(id uint64) {
	c.t.Helper()
	c.Network.Wipe(id)
	if err := os.RemoveAll(c.machineDir(id)); err != nil {
		c.t.Fatalf("rafttest: Cluster.Wipe cannot delete the state machine's files of member %d: %v; check that your test has not left them open or read-only", id, err)
	}
}

// Cluster.Leader checks the members every leaderPoll, for at most leaderTimeout.
const (
	leaderPoll    = 5 * time.Millisecond
	leaderTimeout = time.Minute
)

// Leader waits until a member leads, and returns its id. A majority of the voters must follow it and
// reach it, so a leader that was just cut off does not count. After a minute without such a leader,
// the test fails.
func (c *Cluster[M, C, R]) Leader() uint64 {
	c.t.Helper()
	for start := time.Now(); ; time.Sleep(leaderPoll) {
		c.mu.Lock()
		members := maps.Clone(c.members)
		c.mu.Unlock()
		all := map[uint64]replica.Status{}
		for id, m := range members {
			all[id] = m.Status()
		}
		for _, id := range slices.Sorted(maps.Keys(all)) {
			if c.isFollowed(id, all) {
				return id
			}
		}
		if time.Since(start) >= leaderTimeout {
			c.t.Fatalf("rafttest: no leader after %v: check that a majority of the voters is running and connected. The members report %+v",
				leaderTimeout, all)
		}
	}
}

// isFollowed reports whether the member on a server leads a majority of its voters. With Peers, the
// ids of the members differ from the numbers of their servers, which are the keys of all.
func (c *Cluster[M, C, R]) isFollowed(server uint64, all map[uint64]replica.Status) bool {
	s := all[server]
	voters := 0
	followers := 0
	for _, m := range s.Members {
		if !m.Voter {
			continue
		}
		voters++
		for at, other := range all {
			follows := other.Leader == s.ID && other.Term == s.Term
			if other.ID == m.ID && follows && c.net.Linked(server, at) {
				followers++
			}
		}
	}
	return s.Leader == s.ID && followers > voters/2
}
