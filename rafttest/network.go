package rafttest

import (
	"cmp"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/raft/raft/internal/replica/disk"
	"github.com/raft/raft/internal/sys/notify"
	"github.com/raft/raft/raftlog/memfs"
	"github.com/raft/raft/rafttest/internal/memnet"
	"github.com/raft/raft/replica"
)

// Network is a set of servers in memory, one for each member id. Each server has a disk, and runs
// one process at a time: a replica.Member, or a replica.Host with its groups. Most tests use a
// Network through Cluster. Use it directly for hosts with many groups.
//
// A Network works inside testing/synctest, if it is created there, and also in real time. All
// processes are stopped when the test ends. Methods may be called from any goroutine, but only one at
// a time may start or stop the process of a server. A mistake, such as an unknown id, fails the test
// with t.Fatalf.
type Network struct {
	t         testing.TB
	founders  uint64
	configure []func(*replica.Config)
	root      string // the disks are mounted below this temporary directory
	began     time.Time
	net       memnet.Net
	volumes   bool // a new cluster needs Member.Bootstrap, as on real servers

	mu      sync.Mutex // guards servers and their fields
	servers map[uint64]*server
}

type server struct {
	disk    *memfs.FS
	syncs   latency
	process *process // nil if none runs
}

// process is a running program, with its ways to the network and the disk.
type process struct {
	program io.Closer
	net     *memnet.Process
	fence   *fence
}

// NewNetwork returns a network on which nothing runs yet. The members with the ids 1 to founders are
// the initial members, which bootstrap the cluster without a call of Bootstrap. Each member with a
// higher id waits until it is added.
//
// The functions in configure adjust the Config before each start of a process. The Config already has
// ID, Dir, Members, Join, Listener, Dial, Plaintext and a Logger that writes to the test's log. The
// process listens at its own address in the adjusted Members. The functions may wrap Listener and
// Dial. They must not change Dir, and may change ID only as [Peers] does.
func NewNetwork(t testing.TB, founders int, configure ...func(*replica.Config)) *Network {
	t.Helper()
	if founders < 0 {
		t.Fatalf("rafttest: the number of initial members (%d) must not be negative", founders)
	}
	n := &Network{
		t: t, founders: uint64(founders), configure: configure, began: time.Now(), servers: map[uint64]*server{},
		root: t.TempDir(),
	}
	for id := range n.founders {
		n.server(id + 1)
	}
	t.Cleanup(n.close)
	return n
}

func (n *Network) close() {
	n.mu.Lock()
	ids := slices.Sorted(maps.Keys(n.servers))
	n.mu.Unlock()
	for _, id := range ids {
		n.kill(id, true)
		n.SlowDisk(id, 0) // a call of Stop may still wait
		disk.Unmount(n.Dir(id))
	}
}

// server returns the server of a member, and creates it if necessary.
func (n *Network) server(id uint64) *server {
	n.t.Helper()
	if id == 0 {
		n.t.Fatalf("rafttest: member id must not be 0")
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.servers[id] == nil {
		n.servers[id] = &server{disk: n.newDisk(id)}
	}
	return n.servers[id]
}

func (n *Network) newDisk(id uint64) *memfs.FS {
	files := memfs.New()
	_ = files.MkdirAll(n.Dir(id)) // cannot fail on an empty disk, and is durable without SeparateDirs
	files.SeparateDirs = true
	disk.Mount(n.Dir(id), files)
	return files
}

// mustKnow fails the test if a member is no founder, and was never used.
func (n *Network) mustKnow(id uint64) {
	n.t.Helper()
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.servers[id] == nil {
		n.t.Fatalf("rafttest: there is no member %d; the known members are %v", id, slices.Sorted(maps.Keys(n.servers)))
	}
}

// Address returns the address of a member, for Member.Add and Group.Members.
func (n *Network) Address(id uint64) string { return addressOf(id) }

func addressOf(id uint64) string { return fmt.Sprintf("member-%d", id) }

// Peers returns a configure function for NewCluster or Start. It replaces ID, Members and Join by
// Config.Address, and by Config.Peers with the addresses of the servers 1 to n:
//
//	c := rafttest.NewCluster(t, 3, create, rafttest.Peers(3))
//	c.Wipe(2)
//	c.Start(2) // takes the place of the member that has lost its disk
//
// The members then choose their own random ids, which their Status shows. The methods of Network and
// Cluster still take and return the numbers of the servers. A server that the leader does not list must be added:
//
//	c.Start(4, rafttest.Peers(4))
//	err := c.Member(1).Add(ctx, 0, c.Address(4))
func Peers(n int) func(*replica.Config) {
	return func(cfg *replica.Config) {
		cfg.Address = cmp.Or(cfg.Address, cfg.Members[cfg.ID])
		cfg.ID = 0
		cfg.Members = nil
		cfg.Join = false
		cfg.Peers = nil
		for id := range uint64(max(n, 0)) {
			cfg.Peers = append(cfg.Peers, addressOf(id+1))
		}
	}
}

// Dir returns the Config.Dir of a member. The library's files there exist only on the member's Disk.
// An application may create a real directory at that path for its own files, which Crash does not
// touch and Wipe removes. While the member does not run, replica.Inspect, Recover and RecoverGroups
// accept it.
func (n *Network) Dir(id uint64) string { return filepath.Join(n.root, n.Address(id)) }

// Disk returns the disk of a member, for tests that fill it or corrupt its files. The names of its
// files begin with Dir. Set its fields only while the member does not run. Wipe replaces the disk.
func (n *Network) Disk(id uint64) *memfs.FS {
	n.t.Helper()
	s := n.server(id)
	n.mu.Lock()
	defer n.mu.Unlock()
	return s.disk
}

// Run starts your application on the simulated server of member id. You supply the startup code as
// the function open, which should pass the Config that it receives to replica.Open or replica.NewHost,
// and return the resulting member or host. If open fails, Run returns that error. Otherwise, the member
// or host is closed by Stop, Kill or Crash, or at the end of the test.
//
// Before open is called, the Config is adjusted first by the functions given to NewNetwork, and then by
// those in configure. Run fails the test if the member is already running.
func (n *Network) Run(id uint64, open func(replica.Config) (io.Closer, error), configure ...func(*replica.Config)) error {
	n.t.Helper()
	s := n.server(id)
	if n.Running(id) {
		n.t.Fatalf("rafttest: member %d is already running: stop or crash it before you start it again", id)
	}
	n.kill(id, false) // a member that has ended by itself still has its process
	p := &process{net: n.net.Spawn(id), fence: &fence{killed: make(chan struct{}), syncs: &s.syncs}}
	cfg := n.config(id, p)
	for _, adjust := range slices.Concat(n.configure, configure) {
		adjust(&cfg)
	}
	if cfg.ID != id && (cfg.ID != 0 || cfg.Address == "") {
		n.t.Fatalf("rafttest: a configure function must not change Config.ID, but that of member %d was changed to %d", id, cfg.ID)
	}
	if cfg.Dir != n.Dir(id) {
		n.t.Fatalf("rafttest: a configure function must not change Config.Dir, but that of member %d was changed to %q", id, cfg.Dir)
	}
	err := p.net.Listen(cmp.Or(strings.TrimSpace(cfg.Address), cfg.Members[id]))
	if err == nil {
		// The program keeps the file system that is mounted when it starts.
		files := n.Disk(id)
		disk.Mount(cfg.Dir, fencedFS{fence: p.fence, files: files})
		defer disk.Mount(cfg.Dir, files)
		if n.volumes {
			disk.MarkVolume(cfg.Dir)
		}
		p.program, err = open(cfg)
	}
	if err != nil {
		p.net.Kill(false)
		return err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	s.process = p
	return nil
}

func (n *Network) config(id uint64, p *process) replica.Config {
	members := map[uint64]string{id: n.Address(id)}
	for founder := uint64(1); founder <= n.founders && id <= n.founders; founder++ {
		members[founder] = n.Address(founder)
	}
	sinceStart := func(groups []string, a slog.Attr) slog.Attr {
		if a.Key == slog.TimeKey && len(groups) == 0 && a.Value.Kind() == slog.KindTime {
			a.Value = slog.DurationValue(a.Value.Time().Sub(n.began).Round(time.Millisecond))
		}
		return a
	}
	log := slog.NewTextHandler(fencedWriter{fence: p.fence, w: n.t.Output()}, &slog.HandlerOptions{ReplaceAttr: sinceStart})
	return replica.Config{
		ID: id, Dir: n.Dir(id), Members: members, Join: id > n.founders,
		Listener: p.net, Dial: p.net.Dial, Plaintext: true, Logger: slog.New(log),
	}
}

// StartHost starts a replica.Host on the server of a member, or fails the test. Start its groups
// with replica.Start.
func (n *Network) StartHost(id uint64, configure ...func(*replica.Config)) (host *replica.Host) {
	n.t.Helper()
	err := n.Run(id, func(cfg replica.Config) (_ io.Closer, err error) {
		host, err = replica.NewHost(cfg)
		return host, err
	}, configure...)
	if err != nil {
		n.t.Fatalf("rafttest: Network.StartHost cannot start host %d: %v; if your test expects this error, call Network.Run, which returns it", id, err)
	}
	return host
}

// Running reports whether a member or host was started on the server with this id, and has not stopped.
// If the value that you returned to [Network.Run] has no Done method, Running cannot detect that the
// test has closed it directly. Close such a value with [Network.Stop].
func (n *Network) Running(id uint64) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	s := n.servers[id]
	if s == nil || s.process == nil {
		return false
	}
	member, ok := s.process.program.(interface{ Done() <-chan struct{} })
	return !ok || !notify.IsClosed(member.Done())
}

// take removes the process of a server, and returns it. The result is nil if there is none.
func (n *Network) take(id uint64) (p *process) {
	n.mu.Lock()
	defer n.mu.Unlock()
	p, n.servers[id].process = n.servers[id].process, nil
	return p
}

// Stop closes a member or host, and returns the error of its Close. A leader first transfers
// leadership.
func (n *Network) Stop(id uint64) error {
	n.t.Helper()
	n.mustKnow(id)
	p := n.take(id)
	if p == nil {
		n.t.Fatalf("rafttest: member %d cannot be stopped, because it is not running; start it first, or check Network.Running", id)
	}
	defer p.net.Kill(false)
	return p.program.Close()
}

// Kill ends the process of a member, if one runs, like the signal SIGKILL. A leader does not transfer
// leadership. The other members see its connections close. Its disk keeps all data, including unsynced
// writes.
func (n *Network) Kill(id uint64) {
	n.t.Helper()
	n.mustKnow(id)
	n.kill(id, false)
}

// Crash cuts the power of a member's server. A leader does not transfer leadership. The member's
// connections stop delivering data without being closed, and its disk loses all unsynced data. Calls
// on the member return errors.
//
// A goroutine cannot be killed. So Crash, like Kill and Wipe, returns only when the state machine's
// current call has returned. To crash a member inside Apply, call Crash in a goroutine, and then let
// Apply continue.
func (n *Network) Crash(id uint64) {
	n.t.Helper()
	n.mustKnow(id)
	n.kill(id, true)
	n.Disk(id).PowerFailure(nil, 0)
}

// kill cuts a process off from the network and the disk, and then lets its goroutines end.
func (n *Network) kill(id uint64, silently bool) {
	p := n.take(id)
	if p == nil {
		return
	}
	p.fence.close(func() { p.net.Kill(silently) })
	_ = p.program.Close() // it fails, because the disk is gone
	n.Disk(id).Kill()
}

// Wipe crashes a member, and replaces its disk by an empty one. The cluster does not take the member
// back under the same id: start one with a new id, and call Member.Replace. In a cluster configured
// with [Peers], just start the member again.
func (n *Network) Wipe(id uint64) {
	n.t.Helper()
	n.Crash(id)
	n.SlowDisk(id, 0)
	if err := os.RemoveAll(n.Dir(id)); err != nil {
		n.t.Fatalf("rafttest: Network.Wipe cannot delete the files of member %d: %v; check that your test has not left them open or read-only", id, err)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.servers[id].disk = n.newDisk(id)
}

// CutOff separates some members from all others, until Heal is called. They still reach each other. As
// with a pulled cable, connections do not fail at once: they just stop delivering data.
func (n *Network) CutOff(ids ...uint64) {
	n.t.Helper()
	for _, id := range ids {
		n.mustKnow(id)
	}
	n.net.Isolate(ids...)
}

// Heal undoes all calls of CutOff and DropLarge.
func (n *Network) Heal() { n.net.Heal() }
