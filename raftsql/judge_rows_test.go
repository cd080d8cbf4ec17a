package raftsql_test

import (
	"context"
	"database/sql"
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/raftsql"
)

// Each write gives a cell a new value, and appends that to the history.
const (
	cellCount = 12
	cells     = `CREATE TABLE cells (id INTEGER PRIMARY KEY, value); CREATE TABLE history (step INTEGER PRIMARY KEY, cell, value);
		CREATE TABLE scratch (value);
		CREATE TRIGGER record AFTER UPDATE ON cells WHEN new.value != old.value BEGIN
			INSERT INTO history (cell, value) VALUES (new.id, new.value);
		END;
		INSERT INTO cells SELECT value, -value FROM generate_series(1, 12); INSERT INTO history (cell, value) SELECT * FROM cells`
)

// waysToSee return the value of a cell. The first is the most usual one.
var waysToSee = []string{
	"SELECT value FROM cells WHERE id = ?",
	"SELECT cells.value FROM cells, generate_series(1, 200) WHERE id = ?",
	"UPDATE cells SET value = value WHERE id = ? RETURNING value",
	"DELETE FROM scratch; INSERT INTO scratch SELECT value FROM cells WHERE id = ?; SELECT value FROM scratch",
	"INSERT INTO cells VALUES (?, 0) ON CONFLICT DO UPDATE SET id = id RETURNING value",
}

// glance is what a transaction has seen before it rolled back.
type glance struct {
	values []int64
	// after counts the writes that were acknowledged before it began.
	after int
}

type witnesses struct {
	mu           sync.Mutex
	acknowledged []int64
	glances      []glance
	last         atomic.Int64 // value
}

// This judge ignores the errors of Rollback, as programs do. All values that a transaction has seen must have been in
// their cells at one moment of the committed history, and no earlier than a write that was acknowledged before it began.
func TestJudgeRowsBeforeARollbackAreTrue(t *testing.T) {
	t.Parallel()
	forSeeds(t, tier.Size(2, 60), func(t *testing.T, seed uint64) {
		c := newFaultyCluster(t, raftsql.New(cells), quiet)
		var w witnesses
		var clients sync.WaitGroup
		var stopped atomic.Bool
		for client := range uint64(9) {
			clients.Go(func() {
				for r := rand.New(rand.NewPCG(seed, client)); !stopped.Load(); time.Sleep(time.Duration(r.IntN(4)*r.IntN(30)) * time.Millisecond) {
					ctx, cancel := context.WithTimeout(t.Context(), []time.Duration{5, 30, 300, 3000}[r.IntN(4)]*time.Millisecond)
					w.call(ctx, c.db(max(1, client%4)).SQL(), r)
					cancel()
				}
			})
		}
		r := rand.New(rand.NewPCG(seed, 99))
		for range tier.Size(4, 10) {
			time.Sleep(time.Duration(r.IntN(1000)) * time.Millisecond)
			id, lasting := max(1, r.Uint64N(4)), time.Duration(r.IntN(3000))*time.Millisecond
			switch r.IntN(4) {
			case 0:
				c.cutPower(id, r)
				time.Sleep(lasting)
				c.start(id)
			case 1:
				c.SlowDisk(id, time.Second)
				time.Sleep(lasting)
				c.SlowDisk(id, usualSync)
			default:
				c.CutOff(id)
				time.Sleep(lasting)
				c.Heal()
			}
		}
		stopped.Store(true)
		clients.Wait()
		w.check(t, query(t, c.db(1).SQL(), "SELECT cell || ',' || value FROM history ORDER BY step"))
	})
}

func (w *witnesses) call(ctx context.Context, pool *sql.DB, r *rand.Rand) {
	w.mu.Lock()
	g := glance{after: len(w.acknowledged)}
	w.mu.Unlock()
	tx, err := pool.BeginTx(ctx, nil)
	if err != nil {
		return
	}
	defer tx.Rollback()
	for queries := r.IntN(4); queries > 0 && err == nil; queries-- {
		var value int64
		if err = tx.QueryRow(waysToSee[r.IntN(2)*r.IntN(len(waysToSee))], 1+r.IntN(cellCount)).Scan(&value); err == nil {
			g.values = append(g.values, value)
		}
		time.Sleep(time.Duration(r.IntN(2)*r.IntN(4)) * time.Millisecond)
	}
	value, written := w.last.Add(1), false
	if err == nil && r.IntN(3) > 0 {
		_, err = tx.Exec("UPDATE cells SET value = ? WHERE id = ?", value, 1+r.IntN(cellCount))
		written = err == nil && tx.Commit() == nil
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.glances = append(w.glances, g)
	if written {
		w.acknowledged = append(w.acknowledged, value)
	}
}

func (w *witnesses) check(t *testing.T, history string) {
	type life struct{ from, until int } // steps
	lives, current := map[int64]life{}, map[int]int64{}
	for step, row := range strings.Fields(history) {
		var cell int
		var value int64
		_, err := fmt.Sscanf(row, "%d,%d", &cell, &value)
		require.NoError(t, err)
		if former, had := current[cell]; had {
			lives[former] = life{lives[former].from, step}
		}
		lives[value], current[cell] = life{step, math.MaxInt}, value
	}
	reached := []int{0} // by the number of acknowledged writes
	for _, value := range w.acknowledged {
		require.Contains(t, lives, value, "an acknowledged write is lost")
		reached = append(reached, max(reached[len(reached)-1], lives[value].from))
	}
	seen := 0
	for _, g := range w.glances {
		all := life{reached[g.after], math.MaxInt}
		for _, value := range g.values {
			l, committed := lives[value]
			require.True(t, committed, "a transaction has seen the value %d, which never committed", value)
			all = life{max(all.from, l.from), min(all.until, l.until)}
			seen++
		}
		require.Less(t, all.from, all.until, "the values %v are outdated, or never existed together", g.values)
	}
	require.Greater(t, seen, 20)
}
