package clusterfaults

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"runtime/debug"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/raft/raft/internal/testing/garble"
	"github.com/raft/raft/raftlog/memfs"
	"github.com/raft/raft/replica"
)

// server is a server of the network, with the faults that wait for it.
type server struct {
	run       *run
	id        uint64
	databases []*database // by group
	restartAt time.Time   // only for the test's goroutine

	// run.mu guards the following fields.
	members []*member // by group; nil while no process runs
	join    bool
	traps   []*trap
	off     bool // the power is off, and supervise has not handled that yet
	// hurt: an operation of the disk has failed since the process was started, so it may end.
	hurt bool
	// stall is how long the worker stands still when it next logs a change of its role.
	stall time.Duration
	// exhaustedUntil is the time until which the running process has no free file descriptor.
	exhaustedUntil time.Time
}

// addServer adds a server with a new id. The next step starts it.
func (r *run) addServer() *server {
	r.lastID++
	s := r.newServer(r.lastID)
	if r.random.IntN(3) == 0 {
		s.arm(trap{name: pick(r.random, "", "identity.json"), later: r.random.IntN(30), err: pick(r.random, memfs.ErrPower, errDisk)})
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.servers = append(r.servers, s)
	return s
}

func (r *run) newServer(id uint64) *server {
	s := &server{run: r, id: id}
	for range r.histories {
		s.databases = append(s.databases, &database{versions: []version{{}}})
	}
	disk := r.net.Disk(id)
	disk.Fault, disk.OpenFault, disk.Windows = s.fault, s.openFault, r.Windows
	return s
}

// locked changes or reads the fields that run.mu guards.
func (s *server) locked(f func()) {
	s.run.mu.Lock()
	defer s.run.mu.Unlock()
	f()
}

// member returns the server's member of a group, or nil if no process runs.
func (s *server) member(group int) (m *member) {
	s.locked(func() {
		if s.members != nil {
			m = s.members[group]
		}
	})
	return m
}

func (s *server) newMachine(group int) machine {
	l := list{server: s, history: s.run.histories[group]}
	if s.run.Persistent {
		return strictOnDisk(openStoredList(l, s.databases[group]))
	}
	return strictInMemory(&l)
}

func (s *server) configure(cfg *replica.Config) {
	r := s.run
	cfg.Quiesce, cfg.SnapshotBytes = r.Quiesce, int64(10*r.CommandBytes)
	cfg.Dial = r.wires.dialer(cfg.Dial)
	cfg.Listener = &garble.Listener{Listener: cfg.Listener, Change: r.wires.garbler(s.id)}
	fail := func(why string) { r.failf("member %d has failed by itself: %s", s.id, why) }
	cfg.Logger = slog.New(stallingHandler{Handler: damageHandler{Handler: cfg.Logger.Handler(), fail: fail}, server: s})
	s.locked(func() { cfg.Join = cfg.Join || s.join })
}

// start starts a process with a member of each group.
func (s *server) start() error {
	r := s.run
	var members []*member
	s.locked(func() { s.hurt, s.exhaustedUntil = s.off, time.Time{} })
	err := r.net.Run(s.id, func(cfg replica.Config) (io.Closer, error) {
		if r.Groups == 0 {
			machine := s.newMachine(0)
			m, err := replica.Open(context.Background(), cfg, machine)
			closeAfter(m, machine)
			members = append(members, m)
			return m, err
		}
		host, err := replica.NewHost(cfg)
		if err != nil {
			return nil, err
		}
		for group := range r.Groups {
			machine := s.newMachine(group)
			m, err := replica.Start(context.Background(), host, replica.Group{ID: uint64(group)}, machine)
			closeAfter(m, machine)
			if err != nil {
				return nil, errors.Join(err, host.Close())
			}
			members = append(members, m)
		}
		return host, nil
	}, s.configure)
	if err == nil {
		s.locked(func() { s.members = members })
	}
	return err
}

// supervise handles a power failure or the end of a member, and restarts the process when it is time.
// Only a failing disk may end a member, or keep it from starting.
func (s *server) supervise() {
	r := s.run
	var members []*member
	var off, hurt bool
	s.locked(func() { members, off = s.members, s.off })
	var err error
	switch {
	case off:
		s.losePower(r.between(0, 600))
	case members != nil:
		for _, m := range members {
			err = errors.Join(err, m.Err())
		}
	case !time.Now().Before(s.restartAt):
		r.notef("member %d starts", s.id)
		if err = s.start(); err != nil {
			err = fmt.Errorf("it does not start: %w", err)
		}
	}
	if err == nil {
		return
	}
	if s.locked(func() { hurt = s.hurt }); !hurt {
		r.failf("member %d has failed by itself: %v", s.id, err)
	}
	r.notef("member %d has ended", s.id)
	s.kill(r.between(0, 300))
}

// kill ends the process. Data that are not synced stay in the cache.
func (s *server) kill(downtime time.Duration) {
	s.run.net.Kill(s.id)
	s.ended(downtime)
}

func (s *server) ended(downtime time.Duration) {
	s.restartAt = time.Now().Add(downtime)
	s.locked(func() { s.members = nil })
}

// losePower ends the process. None, some or all of the data that are not synced survive.
func (s *server) losePower(downtime time.Duration) {
	r := s.run
	s.locked(func() { s.off, s.hurt = true, true })
	if survives := pick(r.random, 0, 0, 0.5, 0.9); survives == 0 {
		r.net.Crash(s.id)
	} else {
		r.net.Kill(s.id)
		r.net.Disk(s.id).PowerFailure(r.newRandom(), survives)
	}
	for _, d := range s.databases {
		d.powerFailure(r.random)
	}
	s.locked(func() { s.off = false })
	s.ended(downtime)
}

var errDisk = errors.New("input/output error")

// trap makes one operation of a disk fail. It waits for an operation that has this kind and a file
// name that contains this name, where "" matches all. Then it lets `later` operations pass.
type trap struct {
	kind  memfs.OpKind
	name  string
	later int
	err   error // errDisk or memfs.ErrPower
	// everywhere: all servers lose power at that moment.
	everywhere bool
	// then is armed when this trap has fired.
	then *trap

	counting bool
}

func (t *trap) fires(op memfs.Op) bool {
	if strings.HasSuffix(op.Name, ".new") && t.name != ".new" {
		return false // the log fills a new file with hundreds of writes, which would use up most traps
	}
	t.counting = t.counting || (t.kind == "" || t.kind == op.Kind) && strings.Contains(op.Name, t.name)
	if t.counting {
		t.later--
	}
	return t.later < 0
}

func (s *server) arm(t trap) { s.locked(func() { s.traps = append(s.traps, &t) }) }

func (s *server) disarm() { s.locked(func() { s.traps, s.stall = nil, 0 }) }

// fault is called before each operation of the disk and the databases.
func (s *server) fault(op memfs.Op) error {
	r := s.run
	r.mu.Lock()
	defer r.mu.Unlock()
	if s.off {
		return memfs.ErrPower
	}
	i := slices.IndexFunc(s.traps, func(t *trap) bool { return t.fires(op) })
	if i < 0 {
		return nil
	}
	t := s.traps[i]
	if s.traps = slices.Delete(s.traps, i, i+1); t.then != nil {
		s.traps = append(s.traps, t.then)
	}
	s.hurt, s.off = true, t.err == memfs.ErrPower
	r.noteLocked(fmt.Sprintf("member %d: %s %s: %v", s.id, op.Kind, strings.TrimPrefix(op.Name, r.net.Dir(s.id)), t.err))
	if t.everywhere {
		r.noteLocked("all members lose power")
		for _, other := range r.servers {
			other.hurt, other.off = true, true
		}
	}
	return t.err
}

// openFault is called before each operation that needs a file descriptor.
func (s *server) openFault(string) (err error) {
	s.locked(func() {
		if s.members != nil && time.Now().Before(s.exhaustedUntil) { // the operator's tools have their own descriptors
			err = syscall.EMFILE
		}
	})
	return err
}

// stallingHandler lets a worker stand still in the middle of a step, while its ticks and input pile
// up. Only Enabled is called by the worker itself, and the core calls it without holding a mutex.
type stallingHandler struct {
	slog.Handler
	server *server
}

func (h stallingHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return stallingHandler{Handler: h.Handler.WithAttrs(attrs), server: h.server}
}

func (h stallingHandler) Enabled(ctx context.Context, level slog.Level) bool {
	if level == slog.LevelInfo && bytes.Contains(debug.Stack(), []byte(".(*raft).become")) {
		var stall time.Duration
		h.server.locked(func() { stall, h.server.stall = h.server.stall, 0 })
		time.Sleep(stall)
	}
	return h.Handler.Enabled(ctx, level)
}
