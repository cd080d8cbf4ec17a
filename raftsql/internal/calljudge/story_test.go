// Package calljudge_test draws calls of database/sql, and judges their results.
//
// The long check "last-release" copies this directory into the last release, and runs the same seeds there. So it may
// use only package tier, and the public API of that release.
package calljudge_test

import (
	"context"
	"database/sql"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/replica"
)

// story makes the choices of a seed, and shows its last calls if it fails.
type story struct {
	*rand.Rand
	t     *testing.T
	mu    sync.Mutex
	lines []string
}

func forSeeds(t *testing.T, n int, test func(*story)) {
	tier.LongWithRace(t)
	for _, seed := range tier.Seeds(n) {
		inVirtualTime(t, fmt.Sprint(seed), func(t *testing.T) {
			s := &story{t: t, Rand: rand.New(rand.NewPCG(seed, 0))}
			t.Cleanup(s.showIfFailed)
			test(s)
		})
	}
}

func inVirtualTime(t *testing.T, name string, test func(*testing.T)) {
	t.Run(name, func(t *testing.T) { synctest.Test(t, test) })
}

func (s *story) showIfFailed() {
	if s.t.Failed() {
		s.t.Log("the last calls:\n" + strings.Join(s.lines[max(0, len(s.lines)-25):], "\n"))
	}
}

func (s *story) tell(what string, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lines = append(s.lines, fmt.Sprintf("%.300s: %v", what, err))
}

func (s *story) oneOf(choices ...string) string { return choices[s.IntN(len(choices))] }

func quiet(cfg *replica.Config) { cfg.Logger = slog.New(slog.DiscardHandler) }

// handle is a pool, a connection or a transaction.
type handle interface {
	ExecContext(context.Context, string, ...any) (sql.Result, error)
	QueryContext(context.Context, string, ...any) (*sql.Rows, error)
	PrepareContext(context.Context, string) (*sql.Stmt, error)
}

// beginner is a pool or a connection.
type beginner interface {
	BeginTx(context.Context, *sql.TxOptions) (*sql.Tx, error)
}

func soon(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	t.Cleanup(cancel)
	return ctx
}

func try(ctx context.Context, h handle, text string, args ...any) error {
	_, err := h.ExecContext(ctx, text, args...)
	return err
}

func connOf(t *testing.T, pool *sql.DB) *sql.Conn {
	conn, err := pool.Conn(soon(t))
	require.NoError(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	return conn
}

func number(t *testing.T, pool *sql.DB, query string, args ...any) (n int) {
	require.NoError(t, pool.QueryRowContext(soon(t), query, args...).Scan(&n))
	return n
}
