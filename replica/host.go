package replica

import (
	"context"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raft/raft/internal/replica/host"
	"github.com/raft/raft/internal/replica/kernel"
	"github.com/raft/raft/internal/replica/runner"
	"github.com/raft/raft/internal/sys/metrics"
)

// Host runs members of many groups in one process. Each group has its own state machine, members
// and leader. The groups share a directory, a log, and the connections to other hosts. The host
// writes, syncs and sends data of several groups together. All methods may be called from any
// goroutine.
type Host struct {
	host   *shared
	closed sync.Once
}

// shared is what the members on a host share.
type shared struct {
	*host.Host
	// The calls of all groups. Host.Commands counts the commands.
	reads   metrics.Durations
	failed  atomic.Uint64
	pending sync.Map // a *sync.Pool for each type of result: see pendingOf
}

// Group identifies a Raft group on a Host, and lists its initial members.
type Group struct {
	// ID is the number of the group. It is the same on all hosts of the group. Choose any number
	// below 1<<64 - 1<<32, but never reuse the number of a removed group. Members that were started
	// with Open are in group 0.
	ID uint64

	// Members maps the ids of the group's initial hosts to their addresses. It must be the same on each of these
	// hosts. Once this host has a log for the group, the membership is read from the log. Default: the host's
	// Config.Members.
	Members map[uint64]string

	// Join makes this host wait to be added to the group, instead of bootstrapping it: see Config.Join. Set it when
	// a group moves to this host, or back to it. If Config.Join is set, it applies to all groups.
	Join bool
}

// NewHost opens the directory and the log of a host, and listens for connections. Use Start to run
// groups on the host.
//
// Config.ID is the id of the host, and of its member in each group. Config.Members are the
// addresses of the hosts, for groups without Members of their own. Config.SnapshotRate limits all
// groups together, and Config.SnapshotBytes applies to each group. A Host cannot use Config.Peers.
//
// A host that runs over 128 groups takes snapshots earlier. It divides a log budget of 1 GiB equally among its
// groups, and each takes a snapshot when its commands fill its share. A share is at least 256 KiB.
func NewHost(cfg Config) (*Host, error) {
	return newHost(cfg, true)
}

func newHost(cfg Config, many bool) (*Host, error) {
	h, err := host.Open(kernel.Config(cfg), many)
	if err != nil {
		return nil, err
	}
	return &Host{host: &shared{Host: h}}, nil
}

// Start starts a member of a group on h, from the data that the host has stored for it. The state machine must be
// new. As with [Open], Start waits for the newest snapshot, and Apply may be called before it returns. ctx limits only
// the time until Start returns.
//
// If a group fails, for example because its state machine panics, its member stops. The host's other groups keep
// running. A member can be started again when Done is closed.
//
// The error of Start matches:
//   - [ErrClosed] if the host is closed before the member runs;
//   - [ErrConfig] if the group is running already;
//   - [ErrRemoved] if the group's data was removed from this host, and Join is not set;
//   - [ErrFull] if writes from the group's previous run are still waiting for disk space;
//   - raft.ErrDataLoss if the group's data on disk is corrupt, or an earlier run has stopped with that error. If it
//     also matches raft.ErrTwoHistories, this host may hold the only good copy: do not remove the group.
func Start[M Machine[C, R], C, R any](ctx context.Context, h *Host, group Group, machine M) (*Member[M, C, R], error) {
	m := &Member[M, C, R]{host: h.host, opened: time.Now(), pending: pendingOf[R](h.host)}
	var err error
	if m.typed.Typed, err = runner.NewTyped[M, C, R](machine, findExtras); err != nil {
		return nil, err
	}
	started := func(member *host.Member) {
		m.handle, m.member, m.done = member.Handle(), member, member.Done()
		member.Owner = m
	}
	if _, err = h.host.Start(ctx, kernel.Group(group), &m.typed, started); err != nil {
		return nil, err
	}
	return m, nil
}

// pendingOf returns the host's pool for calls with results of type R. All groups share the pool.
// With one pool per group, most calls would find their pool empty and have to allocate.
func pendingOf[R any](h *shared) *sync.Pool {
	pool, _ := h.pending.LoadOrStore(reflect.TypeFor[R](), &sync.Pool{New: func() any {
		p := &pending[R]{}
		p.call.Done = make(chan struct{}, 1)
		p.call.Result = &p.result
		return p
	}})
	return pool.(*sync.Pool)
}

// ID returns Config.ID.
func (h *Host) ID() uint64 { return h.host.ID() }

// Done returns a channel that is closed when Close has stopped all members.
func (h *Host) Done() <-chan struct{} { return h.host.Done() }

// Groups returns the numbers of all groups that run or have data on this host, ascending.
func (h *Host) Groups() []uint64 {
	return h.host.Groups()
}

// Member returns the member of a group, or nil if the group does not run on this host.
func (h *Host) Member(group uint64) AnyMember {
	m, _ := h.host.Owner(group).(AnyMember)
	return m
}

// Remove removes the data of a group from this host. Use it after the member has stopped with [ErrRemoved]. To delete
// the whole group, call [Member.Close] and then Remove on every host.
//
// In any other case this host may hold the only copy, so Remove needs [Force]: if the member has failed, if a recovery
// has removed it, or if the group was not started since NewHost. Force turns off only this check.
//
// The group must not be running here. The host keeps the group's last term and vote, so it can safely rejoin later:
// start the group with Group.Join, and call [Member.Add] on another host. If the data was already removed, Remove
// returns nil.
//
// The error matches:
//   - [ErrClosed] if the host is closed;
//   - [ErrLastCopy] if the call needs Force;
//   - [ErrConfig] if the group is running;
//   - [ErrConfig] if the group has no data on this host and was not started since NewHost;
//   - [ErrFull] if there is no disk space to record the removal. Free some space, and call Remove again.
//
// The log records which groups were removed. If that record is corrupt, the host keeps running, but refuses new
// groups.
func (h *Host) Remove(group uint64, options ...ChangeOption) error {
	return h.host.Remove(group, slices.Contains(options, Force))
}

// Replace replaces an old host with a new one, in every group of this host. The argument former is the old host's
// id; id and address identify the new host. Replace is like calling [Member.Replace] for each group. The groups
// must be running both here and on the new host; the old host may be down. If id is 0, Replace asks the host at
// address for its id.
//
// If Replace fails in some groups, it continues with the others, and the error says how many failed. A group that
// has data here but does not run counts as failed, unless its member has stopped with [ErrRemoved]. After an error,
// call Replace again. It skips groups in which the old host has no member.
func (h *Host) Replace(ctx context.Context, former, id uint64, address string, options ...ChangeOption) error {
	return h.host.Replace(ctx, former, id, address, changeOptions(options))
}

// Close stops all members, and releases the directory and the port. Leaders first transfer leadership to other
// hosts. Close also waits for calls of Start and Remove that are in progress, so no state machine is used after it
// has returned.
func (h *Host) Close() error {
	h.closed.Do(func() {
		h.host.Resign()
		h.host.End()
	})
	return h.host.Err()
}
