package driver

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ncruces/go-sqlite3"
)

// A program that sends BEGIN as a statement may send the next one to another session, without knowing it. If that
// statement waited for the turn, it would end the transaction at its limit, and then commit alone. So it first waits
// for the transaction's guard, and fails as it would with a local file.

const (
	// leastWait is how long a writer waits for a guard. It goes on while that transaction is within its limit.
	leastWait = 5 * time.Second
	// The program may have abandoned the transaction. So its guard lapses this long after the first refusal, but
	// not before it has refused a write.
	lapse = time.Minute
	// If it is still open, it is ruined earlier. A caller that goes on then gets errors, and does not commit alone.
	overdue = lapse / 2
)

var errLocked = fmt.Errorf("%w: raftsql: a statement BEGIN or SAVEPOINT has left a transaction open on another connection of this pool: "+
	"end it with COMMIT or ROLLBACK; to keep statements on one connection, use BeginTx", sqlite3.BUSY)

// guard lasts until it lapses, or the program ends the transaction, even if that has lost its turn.
type guard struct {
	of     *guards
	turn   Turn // or nil
	lifted chan struct{}
	// These describe the transaction.
	pooled, ruined atomic.Bool
	// ruinIsKnown says that a write has got an error for the ruin. A query or a BEGIN may have been that of a stranger.
	ruinIsKnown atomic.Bool
	// refusedWrite also counts a BEGIN, and refusals before the ruin.
	refusedWrite atomic.Bool
	firstRefusal atomic.Pointer[time.Time]
}

// refuses reports whether the transaction has lost its turn, or is past its limit.
func (g *guard) refuses() bool { return g.turn == nil || !g.turn.WithinLimit() }

// noteRefusal is called when a call has failed because of the transaction. g may be nil.
func (g *guard) noteRefusal(script []statement) {
	if g == nil || !g.refuses() {
		return
	}
	if !areQueries(script) {
		g.refusedWrite.Store(true)
	}
	if g.ruined.Load() && slices.ContainsFunc(script, statement.writes) && !script[0].kind.opens() {
		g.ruinIsKnown.Store(true)
	}
	if first := g.firstRefusal.CompareAndSwap(nil, new(time.Now())); first {
		time.AfterFunc(lapse, g.liftIfLapsed)
	}
	g.liftIfLapsed()
}

func (g *guard) liftIfLapsed() {
	if g.age() >= lapse && g.refusedWrite.Load() {
		g.of.lift(g)
	}
}

// age counts from the first refusal.
func (g *guard) age() time.Duration {
	if first := g.firstRefusal.Load(); first != nil {
		return time.Since(*first)
	}
	return 0
}

func (g *guard) isLifted() bool {
	select {
	case <-g.lifted:
		return true
	default:
		return false
	}
}

func (g *guard) await(ctx context.Context) error {
	for {
		select {
		case <-g.lifted:
			return nil
		case <-ctx.Done():
			return interruption{fmt.Errorf("%w: %w", ctx.Err(), errLocked)}
		case <-time.After(leastWait):
		}
		if g.refuses() && !g.isLifted() {
			return interruption{errLocked}
		}
	}
}

// guards are those of one sql.DB.
type guards struct {
	pool *Pool
	mu   sync.Mutex
	all  []*guard
}

func (gs *guards) add(t Turn) *guard {
	g := &guard{of: gs, turn: t, lifted: make(chan struct{})}
	gs.pool.guarded.Store(g, nil)
	gs.mu.Lock()
	defer gs.mu.Unlock()
	gs.all = append(gs.all, g)
	return g
}

// lift may be called again, and with nil.
func (gs *guards) lift(g *guard) {
	gs.mu.Lock()
	defer gs.mu.Unlock()
	if i := slices.Index(gs.all, g); i >= 0 {
		gs.all = slices.Delete(gs.all, i, i+1)
		gs.pool.guarded.Delete(g)
		close(g.lifted)
	}
}

func (gs *guards) present() []*guard {
	gs.mu.Lock()
	defer gs.mu.Unlock()
	return slices.Clone(gs.all)
}

// liftRuined is for a program that sends ROLLBACK. It cannot choose the session that gets it.
func (gs *guards) liftRuined() (lifted bool) {
	for _, g := range gs.present() {
		if g.ruinIsKnown.Load() {
			gs.lift(g)
			lifted = true
		}
	}
	return lifted
}

// anyPooled reports whether a ROLLBACK on an idle session may be meant for another one.
func (gs *guards) anyPooled() bool {
	return slices.ContainsFunc(gs.present(), func(g *guard) bool { return g.pooled.Load() })
}

// awaitGuards waits for the present guards. The caller cannot belong to a transaction that begins later.
func (s *session) awaitGuards(ctx context.Context, sc *script) error {
	for _, g := range s.guards.present() {
		if sc.cannotStray() {
			return nil
		}
		ctx, stop := s.pool.MaxWait.Limit(ctx)
		err := g.await(ctx)
		stop()
		if err != nil {
			g.refusedWrite.Store(g.refuses()) // also if it is a pragma
			g.noteRefusal(sc.rest)
			return err
		}
	}
	return nil
}

// Warnings says whether one of the program's pools refuses statements.
func (p *Pool) Warnings() []string {
	for key := range p.guarded.Range {
		if g := key.(*guard); g.refuses() && g.age() < lapse {
			return []string{"a pool of this member refuses statements, because a transaction that a statement BEGIN or SAVEPOINT has begun on it " +
				"was not ended in time. That lasts until a ROLLBACK, or for a minute after the first refusal. To prevent it, use BeginTx or a sql.Conn"}
		}
	}
	return nil
}
