package clusterfaults

import (
	"context"
	"slices"
	"time"

	"github.com/raft/raft/internal/sys/notify"
	"github.com/raft/raft/raftlog/memfs"
	"github.com/raft/raft/replica"
)

// founders is also the number of members at the end of each round.
const founders = 3

// operate may begin a change of the members, which goes on during the faults of a round. The result
// is closed when the change is complete.
func (r *run) operate(round int) <-chan struct{} {
	change := func() {}
	switch draw := r.random.IntN(3); {
	case round == 0:
	case round == rounds-1 && draw == 0:
		change = r.loseMajority()
	case draw < 2:
		change = r.replace(pick(r.random, r.servers...))
	}
	done := make(chan struct{})
	r.background.Go(func() {
		defer close(done)
		change()
	})
	return done
}

// retire takes a server out of the run, and wipes its disk if asked to.
func (r *run) retire(s *server, wipe bool) {
	s.disarm()
	s.kill(0)
	r.mu.Lock()
	r.servers = slices.DeleteFunc(slices.Clone(r.servers), func(other *server) bool { return other == s })
	for _, other := range r.servers {
		other.join = true
	}
	r.mu.Unlock()
	if wipe {
		r.notef("member %d loses its disk", s.id)
		r.net.Wipe(s.id)
	}
}

// replace wipes a member, and returns the change that replaces it.
func (r *run) replace(old *server) (change func()) {
	r.retire(old, true)
	wait := r.between(0, 1500)
	if pick(r.random, true, false) {
		r.comeBack(r.newServer(old.id))
	}
	via, added := pick(r.random, r.servers...), r.addServer()
	return func() {
		_ = notify.Sleep(r.ctx, wait)
		r.repeat(via, func(ctx context.Context, m *member) error {
			return m.Replace(ctx, old.id, added.id, r.net.Address(added.id))
		})
	}
}

// comeBack starts a member that has lost its disk, or that Recover has shut out. It must answer nothing.
func (r *run) comeBack(s *server) {
	r.notef("member %d comes back, although it must not", s.id)
	if err := s.start(); err != nil {
		r.failf("member %d has failed by itself: it does not start: %v", s.id, err)
	}
	r.background.Go(func() {
		ctx, cancel := context.WithTimeout(r.ctx, stormTime)
		defer cancel()
		if r.call(ctx, s, 0, call{kind: kindRead}, 0) {
			r.failf("member %d takes part again, after it has lost its disk or was shut out", s.id)
		}
	})
}

// repeat makes a change in each group, and repeats it until it succeeds.
func (r *run) repeat(via *server, change func(context.Context, *member) error) {
	for group := 0; group < len(r.histories) && r.ctx.Err() == nil; _ = notify.Sleep(r.ctx, 2*stepTime) {
		if m := via.member(group); m != nil {
			ctx, cancel := context.WithTimeout(r.ctx, 3*time.Second)
			if change(ctx, m) == nil {
				r.notef("the members of group %d have changed", group)
				group++
			}
			cancel()
		}
	}
}

// loseMajority cuts the power everywhere, and recovers one member. It returns the change that adds
// new members. The survivor has the newest log of all, so no answered command may get lost.
func (r *run) loseMajority() (change func()) {
	r.delay(pick(r.random, r.servers...)) // so that the logs differ
	time.Sleep(r.between(100, 500))
	r.notef("all members lose power")
	for _, s := range r.servers {
		s.losePower(0)
	}
	survivor := r.newest()
	if survivor == nil {
		return func() {}
	}
	lost := slices.DeleteFunc(slices.Clone(r.servers), func(s *server) bool { return s == survivor })
	r.retire(lost[0], true)
	r.retire(lost[1], false)
	r.recover(survivor)
	r.comeBack(lost[1])
	added := []*server{r.addServer(), r.addServer()}
	return func() {
		for _, s := range added {
			r.repeat(survivor, func(ctx context.Context, m *member) error { return m.Add(ctx, s.id, r.net.Address(s.id)) })
		}
	}
}

// newest returns a server that has the newest log of each group, or nil if there is none.
func (r *run) newest() *server {
	stored := map[*server][]replica.GroupStatus{}
	for _, s := range r.servers {
		groups, err := replica.Inspect(r.net.Dir(s.id))
		if err != nil || len(groups) != len(r.histories) || slices.ContainsFunc(groups, func(g replica.GroupStatus) bool { return g.Stopped != "" }) {
			r.failf("member %d has failed by itself: Inspect returns %+v, %v", s.id, groups, err)
			return nil
		}
		stored[s] = groups
	}
	for _, s := range r.servers {
		newest := true
		for _, others := range stored {
			for group, other := range others {
				newest = newest && stored[s][group].CompareLog(other.Status) >= 0
			}
		}
		if newest {
			return s
		}
	}
	return nil
}

// recover calls Recover. The power may fail during the first call, and always fails after the last.
func (r *run) recover(s *server) {
	try := func() (err error) {
		r.notef("member %d is recovered", s.id)
		defer s.losePower(0)
		defer s.disarm()
		if r.Groups == 0 {
			_, err = replica.Recover(r.net.Dir(s.id))
			return err
		}
		var groups []uint64
		for group := range uint64(r.Groups) {
			groups = append(groups, group)
		}
		_, err = replica.RecoverGroups(r.net.Dir(s.id), groups...)
		return err
	}
	s.arm(trap{later: r.random.IntN(25), err: memfs.ErrPower})
	if try() != nil {
		if err := try(); err != nil {
			r.failf("member %d has failed by itself: Recover: %v", s.id, err)
		}
	}
}
