package replica

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/raft/raft/raftlog"
)

// Host runs members of many groups in one process. Each group has its own state machine, members
// and leader. The groups share a directory, a log, and the connections to other hosts. The host
// writes, syncs and sends data of several groups together. All methods may be called from any
// goroutine.
type Host struct {
	host   *host
	closed sync.Once
}

// Group names a group of a Host, and the members that it begins with.
type Group struct {
	// ID is the number of the group. It is the same on all hosts of the group. Choose any number
	// below 1<<64 - 1<<32, but never reuse the number of a removed group. Members that were started
	// with Open are in group 0.
	ID uint64

	// Members are the addresses of the hosts that the group begins with, by id. They must be the
	// same on each of these hosts. As soon as this host holds the log of the group, the members
	// come from the log. Default: Config.Members of the host.
	Members map[uint64]string

	// Join is like Config.Join, for this group. Set it when a group moves to this host. If
	// Config.Join is set, it counts for all groups.
	Join bool
}

// NewHost opens the directory and the log of a host, and listens for connections. Use Start to run
// groups on the host.
//
// Config.ID is the id of the host, and of its member in each group. Config.Members are the
// addresses of the hosts, for groups without Members of their own. Config.SnapshotRate limits all
// groups together, and Config.SnapshotBytes applies to each group.
func NewHost(cfg Config) (*Host, error) {
	return newHost(cfg, true)
}

func newHost(cfg Config, many bool) (_ *Host, err error) {
	defer func() {
		if err != nil {
			cfg.closeListener()
		}
	}()
	cfg, err = cfg.withDefaults()
	if err != nil {
		return nil, err
	}
	h, err := openHost(cfg, many)
	if err != nil {
		return nil, err
	}
	return &Host{host: h}, nil
}

// Start starts a member of a group from the data of the host. The state machine must be new. Start
// returns when the newest snapshot is restored. The log is applied afterwards. ctx limits only the
// time until Start returns.
//
// If a group fails, for example because its machine panics, its member ends. The other groups of
// the host go on. A member can be started again when Done is closed.
//
// The error of Start matches:
//   - ErrClosed if the host is closed before the member runs;
//   - ErrConfig if the group is running already;
//   - ErrRemoved if the group's data were removed from this host;
//   - ErrFull if writes of the group's former run still wait for room on the disk;
//   - raft.ErrDataLoss if the group's data on the disk are damaged.
func Start[M Machine[C, R], C, R any](ctx context.Context, h *Host, group Group, machine M) (*Member[M, C, R], error) {
	codec, err := newCodec[C]()
	if err != nil {
		return nil, err
	}
	m := &Member[M, C, R]{host: h.host, typed: typedMachine[M, C, R]{machine: machine, codec: codec}, opened: time.Now(), pending: pendingOf[R](h.host)}
	if err := h.host.enter(group.ID); err != nil {
		return nil, err
	}
	defer h.host.running.Done()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(h.host.ctx, cancel)() // so that Host.Close need not wait for a long restore
	m.member, err = h.host.start(ctx, group, &m.typed)
	if err != nil && h.host.ctx.Err() != nil {
		return nil, closedError(group.ID)
	} else if err != nil {
		return nil, err
	}
	m.done = m.member.done
	return m, nil
}

// pendingOf returns the host's pool for calls with results of type R. All groups share the pool.
// With one pool per group, most calls would find their pool empty and have to allocate.
func pendingOf[R any](h *host) *sync.Pool {
	pool, _ := h.pending.LoadOrStore(reflect.TypeFor[R](), &sync.Pool{New: func() any {
		p := &pending[R]{}
		p.call.done, p.call.result = make(chan struct{}, 1), &p.result
		return p
	}})
	return pool.(*sync.Pool)
}

// Groups returns the numbers of all groups that run or have data on this host, ascending.
func (h *Host) Groups() []uint64 {
	ids := slices.DeleteFunc(h.host.log.Groups(), isPage)
	h.host.mu.Lock()
	ids = slices.AppendSeq(ids, maps.Keys(h.host.groups))
	h.host.mu.Unlock()
	slices.Sort(ids)
	return slices.Compact(ids)
}

// Remove removes the data of a group from this host. Use it after the member has ended with
// ErrRemoved, or to give up the whole group on all its hosts. The group must not be running here.
// Remove also deletes the votes that this host gave in the group, so the group can never run on
// this host again. If the data were removed before, Remove returns nil.
//
// The error matches:
//   - ErrClosed if the host is closed;
//   - ErrConfig if the group is running;
//   - ErrConfig if the group has no data on this host and was not started since NewHost;
//   - ErrFull if the disk has no room to record the removal. Call Remove again when there is room.
func (h *Host) Remove(group uint64) error {
	host := h.host
	if err := host.enter(group); err != nil {
		return err
	}
	defer host.running.Done()
	release, err := host.placement.claim(group)
	if err == nil {
		defer release()
		host.mu.Lock()
		_, started := host.endings[group]
		host.mu.Unlock()
		if !started && !host.log.Has(group) {
			return fmt.Errorf("%w: group %d has no data on this host", ErrConfig, group)
		}
	} else if !errors.Is(err, ErrRemoved) { // ErrRemoved is no reason to stop: an earlier removal may have failed halfway
		return err
	}
	err = host.placement.remove(group, &host.worker(group).refused, func(b *raftlog.Batch) error {
		written := make(chan error, 1)
		host.writer.Submit(b, func(err error) { written <- err })
		return <-written
	})
	if err == nil {
		host.mu.Lock()
		defer host.mu.Unlock()
		delete(host.endings, group)
	}
	return err
}

// Close ends all members, and releases the directory and the port. Leaders first hand over to other
// hosts. Close also waits for calls of Start and Remove that have begun, so no state machine is used
// after it has returned.
func (h *Host) Close() error {
	h.closed.Do(func() {
		h.host.resign()
		h.host.end()
	})
	return h.host.whyFailed()
}

// resign makes all leaders of this host hand over, and waits for that at most an election timeout.
func (h *host) resign() {
	h.load.closing.Store(true)
	ctx, cancel := context.WithTimeout(h.ctx, electionTicks*h.cfg.Tick)
	defer cancel()
	var handing sync.WaitGroup
	for _, w := range h.workers {
		handing.Go(func() { w.resign(ctx, h.cfg.Tick) })
	}
	handing.Wait()
}

// resign makes this worker's leaders hand over. It waits until they have done so, or ctx ends.
func (w *worker) resign(ctx context.Context, tick time.Duration) {
	var handing []*group
	left := make(chan int, 1)
	w.event(func(e *engine) {
		e.sayAlive() // announces that this host is closing, so other hosts hand no groups back to it
		handing = slices.DeleteFunc(slices.Clone(e.order), func(g *group) bool { return !e.resign(g) })
		left <- len(handing)
	})
	for {
		select {
		case n := <-left:
			if n == 0 {
				return
			}
		case <-ctx.Done():
			return
		}
		select {
		case <-time.After(tick):
		case <-ctx.Done():
			return
		}
		w.event(func(*engine) {
			handing = slices.DeleteFunc(handing, func(g *group) bool { return g.err != nil || !g.leads })
			left <- len(handing)
		})
	}
}

// enter registers a call of Start or Remove, so that host.close waits for it. The call must end with
// h.running.Done. If the host is closing, enter refuses the call.
func (h *host) enter(group uint64) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.closing {
		return closedError(group)
	}
	h.running.Add(1)
	return nil
}

func closedError(group uint64) error { return fmt.Errorf("group %d: %w", group, ErrClosed) }
