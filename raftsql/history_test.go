package raftsql_test

import (
	"bytes"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/raftsql"
	"github.com/raft/raft/replica"
)

// Each writing transaction appends a link to a chain, and moves money between accounts on different pages. So the chain
// is the serial order, and each transaction can say where in it it stands.
const bank = `CREATE TABLE chain (n INTEGER PRIMARY KEY, token INTEGER UNIQUE, previous INTEGER); INSERT INTO chain VALUES (0, 0, 0);
	CREATE TABLE accounts (id INTEGER PRIMARY KEY, amount, padding); INSERT INTO accounts SELECT value, 0, NULL FROM generate_series(0, 9);
	CREATE TRIGGER transfer AFTER INSERT ON chain BEGIN
		UPDATE accounts SET amount = amount + new.n, padding = randomblob(iif(new.token % 97 = 0, 600000, new.token % 5000)) WHERE id = new.token % 10;
		UPDATE accounts SET amount = amount - new.n WHERE id = new.n % 10;
	END`

// sight is the last link that a transaction has seen.
type sight struct {
	N, Token, Sum     int64
	Failure           string
	NoEffect, Unknown bool
}

// Only these tokens append themselves.
func appends(token int64) bool { return token%7 < 4 }

// transact runs the kind of transaction that a token stands for.
func transact(ctx context.Context, pool *sql.DB, token int64) (s sight) {
	const sum = "(SELECT sum(amount) FROM accounts)"
	const last = "SELECT n, token, " + sum + " FROM chain ORDER BY n DESC LIMIT 1"
	err := func() error {
		switch token % 7 {
		case 0, 1:
			rows, err := pool.QueryContext(ctx, "INSERT INTO chain SELECT n + 1, ?, token FROM chain ORDER BY n DESC LIMIT 1 RETURNING n - 1, previous", token)
			if err != nil {
				return err
			}
			defer rows.Close()
			if !rows.Next() || rows.Scan(&s.N, &s.Token) != nil {
				return replica.ErrUnknownOutcome // the context has just ended
			}
			return nil
		case 4:
			return pool.QueryRowContext(ctx, last).Scan(&s.N, &s.Token, &s.Sum)
		}
		tx, err := pool.BeginTx(ctx, &sql.TxOptions{ReadOnly: token%7 == 5})
		if err != nil {
			return err
		}
		defer tx.Rollback()
		time.Sleep(time.Duration(token%11) * time.Millisecond)
		if err := tx.QueryRow(last).Scan(&s.N, &s.Token, &s.Sum); err != nil {
			return err
		}
		if !appends(token) {
			return nil // like most programs, it ignores the error of Rollback
		}
		if _, err = tx.Exec("INSERT INTO chain VALUES (?, ?, ?)", s.N+1, token, s.Token); err != nil {
			return err
		}
		return tx.Commit()
	}()
	if err != nil {
		ofPackageSQL := err == ctx.Err() || err == context.Canceled || strings.HasPrefix(err.Error(), "sql: ") && err != sql.ErrNoRows
		s = sight{Failure: err.Error(), NoEffect: ofPackageSQL || errors.Is(err, replica.ErrNoEffect), Unknown: errors.Is(err, replica.ErrUnknownOutcome)}
	}
	return s
}

type history struct {
	mu      sync.Mutex
	reached int64 // the last link that any finished transaction has seen or made
	calls   map[int64]recorded
}

type recorded struct {
	sight
	reached int64 // when it began
}

// clients call until stop is called.
func (h *history) clients(seed uint64, pause time.Duration, call func(member uint64, token int64) sight) (stop func()) {
	var clients sync.WaitGroup
	var stopped atomic.Bool
	h.calls = map[int64]recorded{}
	for client := range uint64(9) {
		clients.Go(func() {
			for r := rand.New(rand.NewPCG(seed, client)); !stopped.Load(); time.Sleep(time.Duration(r.IntN(3)) * pause) {
				h.mu.Lock()
				c, token := recorded{reached: h.reached}, r.Int64()
				h.mu.Unlock()
				c.sight = call(1+client%3, token)
				h.mu.Lock()
				if h.calls[token], h.reached = c, max(h.reached, c.N); appends(token) && c.Failure == "" {
					h.reached = max(h.reached, c.N+1)
				}
				h.mu.Unlock()
			}
		})
	}
	return func() { stopped.Store(true); clients.Wait() }
}

// check takes the backups of all members.
func (h *history) check(t *testing.T, files [][]byte) {
	for _, file := range files {
		require.True(t, bytes.Equal(files[0], file), "the files differ")
	}
	plain, err := sql.Open("sqlite3", edited(t, files[0], "").Name())
	require.NoError(t, err)
	defer plain.Close()
	require.Equal(t, "ok", query(t, plain, "PRAGMA integrity_check"))
	place := map[string]int64{}
	for n, token := range strings.Fields(query(t, plain, "SELECT token FROM chain ORDER BY n")) {
		place[token] = int64(n)
	}
	failed := 0
	for token, c := range h.calls {
		own, tookEffect := place[fmt.Sprint(token)]
		require.True(t, !tookEffect || own > c.reached, "it is ordered before a transaction that had ended: %+v", c)
		if c.Failure != "" {
			require.NotEqual(t, c.NoEffect, c.Unknown, c.Failure)
			require.False(t, c.NoEffect && tookEffect, c.Failure)
			failed++
			continue
		}
		seen, committed := place[fmt.Sprint(c.Token)]
		require.True(t, committed && seen == c.N && c.Sum == 0, "it has seen what was never committed: %+v", c)
		require.GreaterOrEqual(t, c.N, c.reached, "it has seen an outdated state")
		require.Equal(t, appends(token), tookEffect && own == c.N+1, "%+v", c)
	}
	t.Logf("%d transactions, %d failed, %d links", len(h.calls), failed, len(place))
	require.Greater(t, len(place), 10)
}

func TestHistoryIsStrictlySerializable(t *testing.T) { forSeeds(t, tier.Size(1, 40), runHistory) }

func runHistory(t *testing.T, seed uint64) {
	n := newFaultyCluster(t, raftsql.New(bank), func(cfg *replica.Config) { cfg.SnapshotBytes = 64 << 10 })
	r := rand.New(rand.NewPCG(seed, 99))
	var h history
	stop := h.clients(seed, 150*time.Millisecond, func(id uint64, token int64) sight {
		return transact(within(t, time.Duration(1+token%3000)*time.Millisecond), n.db(id).SQL(), token)
	})
	defer stop()
	pause := func() { time.Sleep(time.Duration(r.IntN(2500)) * time.Millisecond) }
	for _, fault := range r.Perm(tier.Size(4, 12)) {
		pause()
		ids := []uint64{1 + r.Uint64N(3)}
		if r.IntN(4) == 0 {
			ids = []uint64{1, 2, 3}
		}
		var repairs []func()
		for _, id := range ids {
			switch d := &n.disks[id]; fault % 4 {
			case 0:
				n.cutPower(id, r)
				repairs = append(repairs, func() { n.start(id) })
			case 1:
				n.CutOff(id)
				repairs = append(repairs, n.Heal)
			case 2:
				d.full.Store(true)
				repairs = append(repairs, func() { d.full.Store(false) })
			case 3: // it falls behind, and loses its turn
				n.SlowDisk(id, time.Second)
				repairs = append(repairs, func() { n.SlowDisk(id, usualSync) })
			}
		}
		pause()
		for _, repair := range repairs {
			repair()
		}
	}
	pause()
	stop()
	time.Sleep(10 * time.Second)
	var files [][]byte
	for id := uint64(1); id <= 3; id++ {
		files = append(files, backup(t, n.db(id)).Bytes())
	}
	h.check(t, files)
}
