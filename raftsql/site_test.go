package raftsql_test

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replica/sim/workload"
	"github.com/raft/raft/raftsql"
	"github.com/raft/raft/raftsql/sqltest"
	"github.com/raft/raft/replica"
)

const siteSchema = "CREATE TABLE t (id INTEGER PRIMARY KEY, data)"

// site describes a cluster under load. The cost of a call is the time for which its transaction stays open.
type site struct {
	RoundTrip time.Duration
	// Commit is the time that each member takes to apply a batch of entries.
	Commit workload.Times
	// Called is the number of members that share the calls. A transaction writes Bytes.
	Called, Bytes int
	// warns may be nil. It learns whether the status warns of an overload at the end of the load.
	warns *bool
}

func drawSite(seed uint64) (site, workload.Load) {
	r := rand.New(rand.NewPCG(seed, 0))
	l := workload.DrawArrivals(r, workload.OneOf(r, 10, 30, 100))
	cost := time.Second * workload.OneOf[time.Duration](r, 1, 10, 30, 70) / 100 / time.Duration(l.Rate)
	l.Cost = workload.Times{Mean: cost, Spread: r.IntN(3) == 0, Rare: workload.OneOf(r, 0, 20)}
	s := site{
		RoundTrip: workload.OneOf[time.Duration](r, 0, 2, 20, 100) * time.Millisecond,
		Commit:    workload.Times{Mean: l.Deadline / workload.OneOf[time.Duration](r, 2000, 200, 50, 15), Rare: workload.OneOf(r, 0, 5)},
		Called:    workload.OneOf(r, 1, 3), Bytes: workload.OneOf(r, 10, 10, 20000),
	}
	return s, l
}

func (s site) call(db func(id uint64) *raftsql.DB) workload.Call {
	return func(ctx context.Context, caller int, cost time.Duration) error {
		return s.transact(ctx, db(uint64(1+caller%s.Called)), caller%16, cost)
	}
}

func (s site) transact(ctx context.Context, db *raftsql.DB, row int, cost time.Duration) error {
	tx, err := db.SQL().BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer tx.Rollback()
	if _, err := tx.ExecContext(ctx, "REPLACE INTO t VALUES (?, randomblob(?))", row, s.Bytes); err != nil {
		return err
	}
	time.Sleep(cost)
	return tx.Commit()
}

// Package compat runs this file alone, in the last release too. So it uses only the public API, which cannot slow down Commit.
func TestReport(t *testing.T) {
	workload.Report(t, 24, func(t *testing.T, seed uint64) []workload.Outcome {
		s, l := drawSite(seed)
		s.Commit = workload.Times{}
		if seed%3 == 2 {
			l = l.DrawLeaving(rand.New(rand.NewPCG(seed, 1)))
		}
		t.Logf("%+v %+v", s, l)
		silent := func(cfg *replica.Config) { cfg.Logger = slog.New(slog.DiscardHandler) }
		c := sqltest.NewCluster(t, 3, raftsql.New(siteSchema), silent, workload.RoundTrip(s.RoundTrip))
		call := s.call(c.DB)
		for caller := range s.Called {
			require.NoError(t, call(t.Context(), caller, 0))
		}
		require.NoError(t, c.DB(1).Member().Lead(t.Context(), 1))
		return []workload.Outcome{{Class: "transactions", Load: l, Tally: l.Offer(call).Wait()}}
	})
}
