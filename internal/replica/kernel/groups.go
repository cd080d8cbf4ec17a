package kernel

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/belonging"
	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/internal/replica/runner"
	"github.com/raft/raft/internal/replica/snapshot"
	"github.com/raft/raft/raftlog"
)

// Launch is the start of a member. Its steps are Kernel.Claim, Open and Admit.
type Launch struct {
	Entrance belonging.Entrance
	Worker   *Worker
	// Release lets the group be started again. Call it if the start fails, or when the member is done.
	Release func()

	id    uint64
	group *engine.Group
}

// LaunchOptions are the choices of a driver for a member.
type LaunchOptions struct {
	SnapshotBytes int64
	Random        *rand.Rand
	// Prepare gets the snapshot files before their first use. It may be nil.
	Prepare func(*snapshot.Dir)
	// Jobs runs the slow functions of the runner. If it is nil, each gets a goroutine.
	Jobs *runner.SimulatedJobs
}

// Claim reserves a group for a start.
func (k *Kernel) Claim(group Group) (*Launch, error) {
	id := group.ID
	members := k.cfg.trimmedAll(group.Members)
	if members == nil {
		members = k.cfg.Members
	} else if problem := k.cfg.checkMembers(members); problem != "" {
		return nil, fmt.Errorf("%w: Group: %s", base.ErrConfig, problem)
	}
	how := belonging.Entrance{
		Members: members, Peers: k.cfg.Peers, Drawn: k.cfg.DrawsID(), NonVoter: k.cfg.NonVoter,
		Join: k.cfg.Join || group.Join, OfHost: k.many && group.Members == nil,
		NeedsRequest: !k.held && k.cfg.needsRequest(members), Unfit: k.unfit,
	}
	release, err := k.placement.Claim(id)
	if err != nil {
		return nil, err
	}
	if how.Trace, err = k.placement.Admit(id, how.Join && k.many); err != nil {
		release()
		return nil, err
	}
	if id == 0 {
		how.Former = k.identity.Get().Founders
	}
	return &Launch{Entrance: how, Worker: k.worker(id), Release: release, id: id}, nil
}

// Open makes the group from the data of this host. It restores the newest snapshot. The log is applied after Admit.
func (l *Launch) Open(ctx context.Context, machine runner.AnyMachine, o LaunchOptions) (*engine.Group, error) {
	k := l.Worker.kernel
	w := l.Worker
	id := l.id
	members := l.Entrance.Members
	if err := errors.Join(k.placement.CheckSettled(id, w.Refused()), k.placement.CheckKnown(id)); err != nil {
		return nil, err
	}
	if err := k.identity.Get().CheckGroup(id); err != nil {
		return nil, err
	}
	if last, err := k.log.Group(id).LastIndex(); err != nil {
		return nil, engine.ExplainLoss("member", err)
	} else if problem := k.cfg.checkInitialMembers(members, l.Entrance.Join); last == 0 && problem != "" {
		return nil, fmt.Errorf("%w: group %d: %s", base.ErrConfig, id, problem)
	}
	if len(members) > 1 || l.Entrance.Join {
		k.WarnOfAddresses(members)
	}
	files, err := snapshot.OpenDir(k.identity.FS(), snapshot.Path(k.cfg.Dir, id), id)
	if err != nil {
		return nil, err
	}
	files.Log = k.log
	if o.Prepare != nil {
		o.Prepare(files)
	}
	l.group, err = runner.OpenGroup(ctx, engine.GroupConfig{
		Self: k.cfg.ID, ID: id, Log: k.log.Group(id), Interval: o.SnapshotBytes, Many: k.many, Random: o.Random, Observer: k.Observer,
		Logger: OfGroup(k.logger, id), CoreLogger: OfGroup(k.cfg.Logger, id), Compared: k.compared.Get(id), Attempted: k.storedAttempt(id),
	}, files, k.identity.Marks(id), machine)
	if err != nil {
		return nil, err
	}
	if machine.Pinner() != nil {
		k.frugal.Store(true)
	}
	runner.Of(l.group).Connect(func(f func(*engine.Engine)) { w.Event(f) }, w.applied, o.Jobs)
	k.network.Reach(members, false) // use the configured addresses until the log provides addresses
	return l.group, nil
}

// Admit gives the group to its engine. From then on, the driver gets its tasks and effects.
func (l *Launch) Admit() { l.Worker.Event(func(e *engine.Engine) { e.Admit(l.group, l.Entrance) }) }

// RemoveData deletes a group that does not run. `check` may refuse that, once no start can interfere.
// `write` must make a batch durable.
func (k *Kernel) RemoveData(group uint64, check func() error, write func(*raftlog.Batch) error) error {
	release, err := k.placement.Claim(group)
	if err != nil {
		return err
	}
	defer release()
	if err := check(); err != nil {
		return err
	}
	if err := k.placement.Remove(group, k.worker(group).Refused(), write); err != nil {
		return err
	}
	k.compared.Set(group, 0)
	return k.identity.Marks(group).ClearAll()
}

// storedAttempt returns engine.GroupConfig.Attempted.
func (k *Kernel) storedAttempt(group uint64) (unixNano int64) {
	if k.cfg.VerifyEvery < 0 {
		return 0
	}
	return k.identity.Marks(group).Attempt()
}

// Group has the fields of replica.Group, which describes them.
type Group struct {
	ID      uint64
	Members map[uint64]string
	Join    bool
}
