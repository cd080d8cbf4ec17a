package former

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/raft/raft/raftsql/internal/engine"
	"github.com/raft/raft/raftsql/internal/former/internal/state"
	"github.com/raft/raft/replica"
)

// One loop brings the database in line with this program: it runs the missing migrations, and announces the abilities of
// this member. It begins again whenever the catalog changes, also by a restore. Calls wait for it.

// agreement is the result of that loop for one revision of the catalog. It is never changed.
type agreement struct {
	*state.Catalog
	// problem says why this program cannot use the database.
	problem error
	// common are the abilities that all members have.
	common map[string]bool
}

func (a *agreement) has(abilities []string) bool {
	return a != nil && !slices.ContainsFunc(abilities, func(ability string) bool { return !a.common[ability] })
}

// agreement returns the agreement for the present catalog, or nil.
func (x *Executor) agreement() *agreement {
	if a := x.agreed.Load(); a != nil && a.Revision == x.calls.Revision() {
		return a
	}
	return nil
}

// retryPause is the time between two attempts that no event ends.
const retryPause = 20 * time.Millisecond

func (x *Executor) converge(ctx context.Context) {
	for ctx.Err() == nil {
		err := x.Member.Await(ctx, func() bool { return x.RunsCalls() && x.agreement() == nil })
		if err == nil {
			err = x.step(ctx)
		}
		if x.obstacle.Store(&err); err != nil {
			engine.Pause(ctx, 10*retryPause)
		}
	}
}

// step proposes the next entry that is missing, or makes the agreement.
func (x *Executor) step(ctx context.Context) error {
	catalog, err := x.calls.Catalog()
	if err != nil {
		return err
	}
	program, done := x.program, len(catalog.Migrations)
	a := &agreement{Catalog: catalog, problem: program.Check(catalog.Migrations)}
	if a.problem == nil && done < len(program.Migrations) {
		if a.problem, err = x.migrate(ctx, done); a.problem == nil {
			return err
		}
	}
	if a.problem != nil {
		x.Log.Error("the application's migrations failed or do not match the database; "+
			"this member rejects all database calls", "err", a.problem)
	}
	// Reads need no announcement, so they also work while a full disk refuses that.
	x.agreed.Store(x.withCommon(a))
	own := x.Member.Status().ID
	if announced, known := catalog.Abilities[own]; known && slices.Equal(announced, x.abilities) {
		return nil
	}
	for ctx.Err() == nil && x.agreement() != nil && x.RunsCalls() {
		if _, err := x.do(ctx, state.Announcement(own, x.abilities)); err != nil {
			engine.Pause(ctx, 10*retryPause)
		}
	}
	return nil
}

func (x *Executor) migrate(ctx context.Context, done int) (problem, err error) {
	if err := x.program.CheckPlain(done); err != nil {
		return err, nil
	}
	x.Log.Info("migrating the database", "migration", done+1)
	r, err := x.Member.Do(ctx, x.program.Migration(done).Stamped())
	if r.Err == state.ErrPaused {
		return nil, r.Err
	}
	return r.Err, err
}

// withCommon returns a copy of an agreement, for the present members.
func (x *Executor) withCommon(a *agreement) *agreement {
	next, status := &agreement{Catalog: a.Catalog, problem: a.problem, common: map[string]bool{}}, x.Member.Status()
	for _, ability := range x.abilities {
		lacking, _ := a.lacking(status, ability)
		next.common[ability] = lacking == "" && a.problem == nil
	}
	return next
}

// lacking returns the address of a member that lacks an ability, or "". A member that has announced nothing is new.
// If it is a voter that works, it will do so soon. Otherwise it must not hold up the others.
func (a *agreement) lacking(s replica.Status, ability string) (address string, certain bool) {
	for _, m := range s.Members {
		announced, known := a.Abilities[m.ID]
		if _, has := slices.BinarySearch(announced, ability); has || m.ID == s.ID {
			continue
		}
		if known {
			return m.Address, true
		} else if m.Voter && !m.Unfit {
			address = m.Address
		}
	}
	return address, false
}

// require waits until this member has caught up, and its migrations have run. It fails if
// another member lacks one of these abilities.
func (x *Executor) require(ctx context.Context, abilities []string) error {
	for wait := time.Millisecond; ; wait = min(2*wait, retryPause) {
		if err := x.Member.Barrier(ctx); err != nil {
			return err
		} else if !x.RunsCalls() {
			return state.ErrPaused
		}
		final, err := x.judge(abilities)
		if final {
			return err
		}
		engine.Pause(ctx, wait)
		if ctx.Err() != nil {
			return fmt.Errorf("%w: %v", ctx.Err(), err)
		}
	}
}

// judge returns why a call with these abilities cannot be made now. Unless that is final, the call should wait.
func (x *Executor) judge(abilities []string) (final bool, _ error) {
	a := x.agreement()
	switch obstacle := x.obstacle.Load(); {
	case a == nil && obstacle != nil && *obstacle != nil:
		return false, fmt.Errorf("raftsql: the migrations have not run yet: %w", *obstacle)
	case a == nil:
		return false, errors.New("raftsql: the migrations have not run yet")
	case a.problem != nil || a.has(abilities):
		return true, a.problem
	}
	status := x.Member.Status()
	for _, ability := range abilities {
		if address, certain := a.lacking(status, ability); certain {
			return true, fmt.Errorf("raftsql: member %s does not know %s: upgrade or remove that member first", address, ability)
		} else if address != "" {
			return false, fmt.Errorf("raftsql: member %s has not yet announced which commands it supports", address)
		}
	}
	x.agreed.CompareAndSwap(a, x.withCommon(a)) // the members have changed
	return true, nil
}
