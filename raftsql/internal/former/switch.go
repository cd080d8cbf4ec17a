package former

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/raft/raft/raftsql/internal/engine"
	"github.com/raft/raft/raftsql/internal/former/internal/state"
	"github.com/raft/raft/replica"
)

// When all members run, have announced hasPages, and have the room, the leader switches the cluster:
//
//  1. It pauses all calls, by a note with a new name.
//  2. Each member notes that name and the sum of its rows, under the complement of its id.
//  3. If all sums are equal, the leader's file becomes that of all, by a restore.
//
// Otherwise the leader ends the pause, with the reason. All it sends is bound to its leadership, and a new
// leader begins again. So no call is answered between the comparison and the restore.

const (
	hasPages = "pages"
	// failed begins the note that ends a pause.
	failed = "failed"
	// afterFailure is the time until the next attempt, unless the members change, or a restore comes.
	afterFailure = 10 * time.Minute
)

// noted returns the second word of a note, if it has this first one.
func noted(c *state.Catalog, id uint64, first string) string {
	if words := c.Abilities[id]; len(words) == 2 && words[0] == first {
		return words[1]
	}
	return ""
}

// ErrNotUpgraded matches the only Obstacle that is no fault: each rolling upgrade meets it.
var ErrNotUpgraded = errors.New("has not been upgraded")

// waitsFor names a member that keeps the switch from beginning.
func waitsFor(c *state.Catalog, s replica.Status) error {
	if !slices.Contains(c.Abilities[s.ID], hasPages) {
		return errors.New("this member has not announced its upgrade yet")
	}
	for _, m := range s.Members {
		if !slices.Contains(c.Abilities[m.ID], hasPages) {
			return fmt.Errorf("member %s %w: upgrade or remove it", m.Address, ErrNotUpgraded)
		} else if m.Unfit || m.Silent > 0 {
			return fmt.Errorf("member %s is unreachable or unhealthy: start or remove it", m.Address)
		}
	}
	return nil
}

// Obstacle says why the cluster has not switched. It is nil while the switch is under way.
func (x *Executor) Obstacle(s replica.Status) error {
	a := x.agreed.Load()
	if a == nil {
		return nil
	}
	why := waitsFor(a.Catalog, s)
	if failure := noted(a.Catalog, state.Switch, failed); why == nil && failure != "" {
		why = errors.New(failure)
	}
	if why == nil {
		return nil
	}
	return fmt.Errorf("raftsql: the cluster still uses the format of version 0.4, which does not support DB.SQL, because %w", why)
}

// vouch answers each pause with the sum of this member's rows.
func (x *Executor) vouch(ctx context.Context) {
	for ; ctx.Err() == nil; engine.Pause(ctx, 2*retryPause) {
		c, err := x.calls.Catalog()
		if err != nil {
			continue
		}
		name, own := noted(c, state.Switch, state.Paused), x.Member.Status().ID
		if name == "" || noted(c, ^own, name) != "" {
			_ = x.Member.Await(ctx, func() bool { return x.calls.Revision() != c.Revision })
			continue
		}
		sum, err := x.calls.SumOfRows("raftsql_state", "raftsql_members") // notes change these
		if err != nil {
			x.Log.Error("this member cannot read its rows to compare them with the other members before the format upgrade", "err", err)
			sum = fmt.Sprint("unreadable on ", own)
		}
		_, _ = x.do(ctx, state.NewNote(^own, name, sum)) // the next round finds it missing
	}
}

func (x *Executor) lead(ctx context.Context) {
	for ; ctx.Err() == nil; engine.Pause(ctx, retryPause) {
		if leading, err := x.Member.Leading(ctx); err == nil {
			x.leadOnce(leading)
		}
	}
}

// setback is the last attempt that has failed.
type setback struct {
	at      time.Time
	members []replica.MemberStatus // nil if the next attempt need not wait
	why     string
}

func newSetback(why string, s replica.Status) setback {
	if why == "" || why == errInterrupted.Error() || strings.HasPrefix(why, errNoRoom.Error()) {
		return setback{why: why}
	}
	return setback{at: time.Now(), members: s.Members, why: why}
}

func (b setback) delays(s replica.Status) bool {
	sameID := func(a, b replica.MemberStatus) bool { return a.ID == b.ID }
	return time.Since(b.at) < afterFailure && slices.EqualFunc(b.members, s.Members, sameID)
}

func (x *Executor) leadOnce(ctx context.Context) {
	var last setback
	for first := true; ctx.Err() == nil && x.RunsCalls(); engine.Pause(ctx, 5*retryPause) {
		c, err := x.calls.Catalog()
		if err != nil {
			continue
		}
		s := x.Member.Status()
		if first && s.Term != x.ledTerm { // within a term, a restore has ended the leadership
			last = newSetback(noted(c, state.Switch, failed), s) // a new leader keeps the pause after a failure of the former one
		}
		first, x.ledTerm = false, s.Term
		switch {
		case noted(c, state.Switch, state.Paused) != "":
			_, _ = x.do(ctx, state.NewNote(state.Switch, failed, last.why)) // the next round tries again
		case waitsFor(c, s) != nil:
			last.members = nil
		case !last.delays(s):
			err := x.attempt(ctx)
			if err == nil || ctx.Err() != nil {
				return
			}
			if err.Error() != last.why {
				x.Log.Error("the cluster cannot switch to page replication, and continues to use the format of version 0.4", "err", err)
			}
			last = newSetback(err.Error(), s)
			if errors.Is(err, errNoRoom) {
				x.explain(ctx, c, last.why)
			}
		}
	}
}

// explain tells all members why no attempt begins, and waits until the disks have been measured again.
func (x *Executor) explain(ctx context.Context, c *state.Catalog, why string) {
	if noted(c, state.Switch, failed) != why {
		_, _ = x.do(ctx, state.NewNote(state.Switch, failed, why)) // the next round tries again
	}
	engine.Pause(ctx, 2*time.Second)
}

var errNoRoom = errors.New("the switch needs room")

// requireRoom checks all members. Each gets the database into its log, a snapshot file and its pages. The leader also
// keeps the copy that it sends.
func (x *Executor) requireRoom(ctx context.Context) error {
	size, err := x.calls.Size()
	if err != nil {
		return err
	}
	own, answers := x.Member.Status(), x.Member.Survey(ctx)
	for _, m := range own.Members {
		i := slices.IndexFunc(answers, func(s replica.Status) bool { return s.ID == m.ID })
		if i < 0 {
			return fmt.Errorf("%w, and member %s did not report its free disk space", errNoRoom, m.Address)
		}
		needed := 3*size + size/4 + 16<<20
		if m.ID == own.ID {
			needed += size
		}
		if u := answers[i].Usage; u != nil && u.DiskSize > 0 && u.DiskFree < needed {
			return fmt.Errorf("%w: member %s must have %s free, so enlarge its disk", errNoRoom, m.Address, engine.InMiB(needed))
		}
	}
	return nil
}

var errInterrupted = errors.New("a member has failed during the switch")

func (x *Executor) attempt(ctx context.Context) error {
	if err := x.requireRoom(ctx); err != nil {
		return err
	}
	x.Log.Info("all members are upgraded: pausing commands to compare the members' data and switch to page replication")
	name := rand.Text()
	if _, err := x.do(ctx, state.NewNote(state.Switch, state.Paused, name)); err != nil {
		return err
	}
	if err := x.compare(ctx, name); err != nil {
		return err
	}
	write, err := x.calls.Copy(ctx)
	if err == nil {
		err = x.Convert(ctx, write)
	}
	if errors.Is(err, replica.ErrUnknownOutcome) {
		<-ctx.Done() // the pause must last until the restore is decided
	}
	return err
}

// compare waits for the sums of all members.
func (x *Executor) compare(ctx context.Context, name string) error {
	for ; ctx.Err() == nil; engine.Pause(ctx, retryPause) {
		c, err := x.calls.Catalog()
		if err != nil {
			return err
		}
		s, bySum := x.Member.Status(), map[string][]string{}
		for _, m := range s.Members {
			sum := noted(c, ^m.ID, name)
			bySum[sum] = append(bySum[sum], m.Address)
		}
		switch missing := len(bySum[""]) > 0; {
		case missing && waitsFor(c, s) != nil:
			return errInterrupted
		case missing:
		case len(bySum) == 1:
			return nil
		default:
			return fmt.Errorf("the rows differ between the members %v. Take a backup from each member, and compare the backups. "+
				"Then either restore the correct backup, or remove the members whose rows are wrong",
				slices.SortedFunc(maps.Values(bySum), slices.Compare))
		}
	}
	return ctx.Err()
}
