package durable

import (
	"cmp"
	"context"
	"errors"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/raft/raft/compare/internal/measure"
	"github.com/raft/raft/compare/internal/stack"
)

// Config describes a member of all groups.
type Config struct {
	Library string
	ID      uint64
	Dir     string
	Listen  string
	Members map[uint64]string
	Groups  int
	// RoundTrip is the delay that proxies add between the members.
	RoundTrip time.Duration
	Commands  commands
	// With TLS, the members use the certificate in their working directory.
	TLS bool
	// SnapshotAfter is the number of commands after which a snapshot is due. With 0,
	// package replica keeps its default, and the others take no snapshots.
	SnapshotAfter int
	// CommandBytes is the size of those commands. Default valueSize.
	CommandBytes int
	// StateBytes is the size of the filling in a snapshot.
	StateBytes int
	// If CommitTime is not 0, the machine syncs a file for each commit, and then waits that long.
	CommitTime time.Duration
	// ApplyTime is the time that each command takes. If it is set, a request that a library sheds is not repeated.
	ApplyTime time.Duration
	// Gaps makes the machine record the longest time between two commands.
	Gaps bool
}

// keptEntries is the log that the others keep before a snapshot. Like that of package replica, it reaches back to
// the previous one, so a follower that lags a little needs no snapshot.
func (c Config) keptEntries() uint64 { return uint64(cmp.Or(c.SnapshotAfter, 1024)) }

// node is a library's member of all groups. Groups are numbered from 1.
type node interface {
	start(group int, s *state) error
	// write returns nil when the command is applied on this member.
	write(ctx context.Context, group int, command []byte) error
	// submit begins a write to group 1. Commands take effect in the order of the calls.
	submit(ctx context.Context, command []byte) (wait func() error)
	// read makes a linearizable read.
	read(ctx context.Context, group int) error
	// leader returns the id of the group's leader, or 0 if this member knows none.
	leader(group int) uint64
}

// writesOnly completes a node whose scenarios only call write.
type writesOnly struct{}

func (writesOnly) submit(context.Context, []byte) func() error {
	return func() error { return errors.ErrUnsupported }
}
func (writesOnly) read(context.Context, int) error { return errors.ErrUnsupported }

// errNotTaken means that a member has not accepted a request, because it has no leader or is busy.
var errNotTaken = errors.New("not taken")

var openers = map[string]func(Config) (node, error){
	Ours:       openOurs,
	Hashicorp:  openHashicorp,
	Dragonboat: openDragonboat,
	bareLimit:  openBare,

	ourReplica:       openOurs,
	etcdPlain:        openStack(stack.Etcd{}.Start),
	etcdAsync:        openStack(stack.Etcd{Async: true}.Start),
	etcdBatched:      openStack(stack.Etcd{Batched: true}.Start),
	etcdAsyncBatched: openStack(stack.Etcd{Async: true, Batched: true}.Start),
}

// programs has the libraries whose members run in another program than this one.
var programs = map[string]func() (path string, _ error){
	ourCore:    stack.Tutorial,
	coreOnHTTP: stack.Tutorial,
	coreOnGRPC: stack.TutorialOnGRPC,
}

// BuildsTutorial reports whether this library's side of a case is compiled when it runs.
func BuildsTutorial(c measure.Case) bool {
	return programs[c.Sides[0].Library] != nil
}

// Member is the service of a child that runs members. Most methods take the id of a member.
type Member struct {
	// Tutorial starts the member, if this process is one of programs.
	Tutorial func(stack.Config) (stack.Member, error)

	mu      sync.Mutex
	members [members + 1]*member // by id
}

type member struct {
	node
	cfg    Config
	states []state // by group
	// empty is the memory of the process before the library was opened.
	empty uint64
	// position is that of the last ordered command. The next Load continues from it.
	position atomic.Uint64
}

func (m *Member) all() [members + 1]*member {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.members
}

// Open starts a member of each group.
func (m *Member) Open(cfg Config, _ *bool) (err error) {
	if err := os.MkdirAll(cfg.Dir, 0o755); err != nil {
		return err
	}
	n := &member{cfg: cfg, states: make([]state, cfg.Groups+1)}
	n.empty = measure.Memory()
	open := openers[cfg.Library]
	if m.Tutorial != nil {
		open = openStack(m.Tutorial)
	}
	if n.node, err = open(cfg); err != nil {
		return err
	}
	if cfg.Commands != plainBytes && cfg.Library != Ours {
		n.node = encodingNode{n.node, cfg.Commands}
	}
	var starting errgroup.Group
	starting.SetLimit(64)
	for group := 1; group <= cfg.Groups; group++ {
		starting.Go(func() error {
			if err := n.states[group].open(&n.cfg); err != nil {
				return err
			}
			return n.start(group, &n.states[group])
		})
	}
	err = starting.Wait()
	m.mu.Lock()
	defer m.mu.Unlock()
	m.members[cfg.ID] = n
	return err
}

// Status describes a member.
type Status struct {
	// Applied counts the commands of all groups, and Led the groups that the member leads.
	Applied, Led uint64
	// The other fields describe group 1. See state.
	Leader, Disorder, Commits, Snapshots, Saved uint64
	LongestGap                                  time.Duration
}

// Status describes a member.
func (m *Member) Status(id uint64, s *Status) error {
	n := m.all()[id]
	for group := 1; group <= n.cfg.Groups; group++ {
		s.Applied += n.states[group].applied.Load()
		if n.leader(group) == id {
			s.Led++
		}
	}
	first := &n.states[1]
	s.Leader = n.leader(1)
	s.Disorder = first.disorder.Load()
	s.Commits = first.commits.Load()
	s.Snapshots = first.snapshots.Load()
	s.Saved = first.saved.Load()
	s.LongestGap = time.Duration(first.longestGap.Load())
	return nil
}

// Leaders is the argument of AwaitLeaders.
type Leaders struct{ Member, Dead uint64 }

// AwaitLeaders returns when a member knows a leader for each group, other than the dead member.
func (m *Member) AwaitLeaders(l Leaders, _ *bool) error {
	n := m.all()[l.Member]
	for group := 1; group <= n.cfg.Groups; {
		if leader := n.leader(group); leader != 0 && leader != l.Dead {
			group++
		} else {
			time.Sleep(5 * ms)
		}
	}
	return nil
}

// ResetGap forgets the longest gap.
func (m *Member) ResetGap(id uint64, _ *bool) error {
	m.all()[id].states[1].longestGap.Store(0)
	return nil
}

// Memory returns by how many bytes the heap and the stacks have grown since Open.
func (m *Member) Memory(id uint64, bytes *float64) error {
	*bytes = float64(measure.Memory()) - float64(m.all()[id].empty)
	return nil
}

// Load runs clients.
func (m *Member) Load(l Load, o *Outcome) (err error) {
	*o, err = l.run(m.all()[l.Member])
	return err
}
