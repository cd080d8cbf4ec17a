package state

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"database/sql"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/raftlog/memfs"
	"github.com/raft/raft/raftsql/internal/command"
	"github.com/raft/raft/raftsql/internal/former/internal/entry"
	"github.com/raft/raft/replica"
)

// careless runs statements with | between them, and ignores their errors. Only the word "refuse" refuses.
var careless = &Program{Commands: map[string]command.Command{"sql": {
	Remember: func(result any) ([]byte, error) { return []byte(result.(string)), nil },
	Bind: func(input []byte) (command.Body, error) {
		return func(db command.Statements, _ time.Time) (any, error) {
			var seen strings.Builder
			for query := range strings.SplitSeq(string(input), "|") {
				if query == "refuse" {
					return nil, io.EOF
				}
				var value any
				err := db.QueryRowContext(context.Background(), query).Scan(&value)
				fmt.Fprintln(&seen, value, err)
			}
			return seen.String(), nil
		}, nil
	},
}}}

func start(t *testing.T, d Disk) (m *Machine, applied uint64) {
	t.Helper()
	m = New(careless, d)
	t.Cleanup(func() { _ = m.Close() })
	applied, err := m.Applied()
	require.NoError(t, err)
	return m, applied
}

func apply(m *Machine, index uint64, query string) Result {
	m.At(replica.Position{Index: index})
	return m.Apply((&entry.Entry{Kind: entry.Call, Name: "sql", Time: int64(index) * 1e12, Seed: [16]byte{byte(index)}, Input: []byte(query)}).Encode())
}

func digest(t *testing.T, m *Machine) string {
	t.Helper()
	sum := sha256.New()
	write, err := m.Digest()
	require.NoError(t, err)
	require.NoError(t, write(sum))
	return fmt.Sprintf("%x", sum.Sum(nil))
}

func snapshot(m *Machine) ([]byte, error) {
	var b bytes.Buffer
	write, err := m.Snapshot()
	if err == nil {
		err = write(&b)
	}
	return b.Bytes(), err
}

func restore(m *Machine, state []byte, index uint64) (err error) {
	if err = m.Commit(0); err == nil {
		err = m.Restore(bytes.NewReader(state))
	}
	if err != nil {
		return err
	}
	return m.Commit(index)
}

// life is what a machine does until its disk fails. Step i leads to the index i+1.
type life struct {
	steps     []func(m *Machine, index uint64) error
	synced    uint64
	restoring bool
}

func newLife() *life {
	l, taken := &life{}, []byte(nil)
	then := func(f func(*Machine, uint64) error) func(*Machine, uint64) error {
		return func(m *Machine, index uint64) error {
			apply(m, index, "CREATE TABLE t (a, b)|INSERT INTO t VALUES (random(), randomblob(5000))|UPDATE t SET a = a / 2")
			if err := m.Commit(index); err != nil || f == nil {
				return err
			}
			return f(m, index)
		}
	}
	sync := then(func(m *Machine, index uint64) (err error) {
		if err = m.Sync(); err == nil {
			l.synced, l.restoring = index, false
		}
		return err
	})
	l.steps = append(l.steps, then(nil), sync,
		then(func(m *Machine, _ uint64) (err error) { taken, err = snapshot(m); return err }),
		then(func(m *Machine, _ uint64) error { return m.writer.Exec("PRAGMA wal_checkpoint") }), sync,
		func(m *Machine, index uint64) error { l.restoring = true; return restore(m, taken, index) },
		then(nil), sync, then(nil))
	return l
}

func (l *life) run(d Disk, reached func(*Machine)) {
	m := New(careless, d)
	defer m.Close()
	_, err := m.Applied()
	for i := 0; err == nil; i++ {
		if reached(m); i == len(l.steps) {
			return
		}
		err = l.steps[i](m, uint64(i+1))
	}
}

func TestStateFitsItsIndexAfterAFaultAtAnyPoint(t *testing.T) {
	var states []string
	whole := memfs.New()
	newLife().run(inMemory(t, whole), func(m *Machine) { states = append(states, digest(t, m)) })
	require.Len(t, states, 10)
	lost := 0
	for at := 1; at <= whole.Ops(); at += tier.Size(7, 1) {
		for kind, fault := range []error{memfs.ErrPower, memfs.ErrPower, []error{syscall.EIO, syscall.ENOSPC}[at%2]} {
			t.Run(fmt.Sprint(at, " ", fault), func(t *testing.T) {
				files, l, commits := memfs.New(), newLife(), -1
				files.SeparateDirs = true
				files.Fault = func(op memfs.Op) error { return map[bool]error{true: fault}[op.Number == at] }
				l.run(inMemory(t, files), func(*Machine) { commits++ })
				files.Fault = nil
				files.PowerFailure(rand.New(rand.NewPCG(uint64(at), 0)), []float64{0, 0.7, 1}[kind])
				m, index := start(t, inMemory(t, files))
				if int(index) < commits {
					lost++
				}
				if index > 0 || !l.restoring { // otherwise the member restores the snapshot again
					require.GreaterOrEqual(t, index, l.synced)
					require.Equal(t, states[index], digest(t, m))
				}
			})
		}
	}
	assert.NotZero(t, lost, "the power failures must lose commits")
}

func TestFailureInsideACommandIsNoRefusal(t *testing.T) {
	for name, tt := range map[string]struct {
		strike func(*memfs.FS)
		query  string
	}{
		"disk is full": {func(f *memfs.FS) { f.Capacity = 1 << 20 }, "INSERT INTO t VALUES (zeroblob(20000000))"},
		"disk I/O":     {func(f *memfs.FS) { f.ReadFault = func(string) error { return syscall.EIO } }, "SELECT hex(a) FROM t"},
		"malformed":    {func(f *memfs.FS) { f.Flip("/db/state-1.db", 7*4096, 0xff) }, "SELECT hex(a) FROM t"},
	} {
		for _, end := range []string{"", "|refuse"} {
			files := memfs.New()
			m, _ := start(t, inMemory(t, files))
			apply(m, 1, "CREATE TABLE t (a)|INSERT INTO t VALUES (1)")
			require.NoError(t, m.Commit(1))
			require.NoError(t, m.Close())
			m, _ = start(t, inMemory(t, files))
			apply(m, 2, "SELECT 1")
			tt.strike(files)
			r := apply(m, 3, tt.query+end)
			files.Capacity, files.ReadFault = 0, nil
			assert.ErrorContains(t, m.Commit(3), name, "%s: %v", name, r)
		}
	}
}

func randomSQL(r *rand.Rand) string {
	pick := func(choices ...string) string { return choices[r.IntN(len(choices))] }
	value := func() string {
		return pick("random() % 9", "randomblob(300)", "CURRENT_TIMESTAMP", "julianday()", "'now'", "NULL", "1", "2", "changes()", "total_changes()", "last_insert_rowid()",
			"(SELECT a FROM t1 LIMIT 1)", "(SELECT b FROM t2 ORDER BY random())", "(SELECT group_concat(hex(substr(b, 1, 1))) FROM t0 WHERE a > 0 AND b > 0)")
	}
	table, other, n := pick("t0", "t1", "t2"), pick("t0", "t1", "t2"), fmt.Sprint(r.IntN(4))
	if r.IntN(3) > 0 {
		return pick("INSERT", "INSERT", "REPLACE", "INSERT OR FAIL", "INSERT OR ROLLBACK") + " INTO " + table + " (a, b) VALUES (" + value() + ", " + value() + "), (" + value() + ", 1) RETURNING b"
	}
	create := "CREATE TABLE " + table + pick(" (a, b)", " (a UNIQUE, b)", " (a PRIMARY KEY, b) WITHOUT ROWID", " (id INTEGER PRIMARY KEY AUTOINCREMENT, a, b)",
		" (a PRIMARY KEY, b REFERENCES "+other+" ON DELETE CASCADE DEFERRABLE INITIALLY DEFERRED)")
	return pick(create, create, create, "refuse", "SAVEPOINT s", "ROLLBACK TO s", "ANALYZE", "REINDEX", "COMMIT", "SELECT "+value(), "SELECT * FROM "+table,
		"UPDATE "+table+" SET b = "+value()+" WHERE a > 1", "DELETE FROM "+table+" WHERE random() % 3 = 0",
		"CREATE INDEX i"+n+" ON "+table+pick(" (a)", " (b DESC)", " (a, b)", " (julianday(b))"), "ALTER TABLE "+table+" ADD c"+n+" DEFAULT 5",
		"CREATE TRIGGER g"+n+" AFTER INSERT ON "+table+" BEGIN UPDATE "+other+" SET b = "+value()+" WHERE a = 2; END",
		pick("DROP TABLE "+table, "DROP INDEX i"+n, "DROP TRIGGER g"+n, "ALTER TABLE "+table+" RENAME TO "+other))
}

// One member commits each entry. One commits batches. The third restarts now and then, or takes a snapshot of the second.
func TestRandomSQLLeavesAllMembersEqual(t *testing.T) {
	changes := 0
	seeds, _ := strconv.Atoi(cmp.Or(os.Getenv("RAFTSQL_SEEDS"), tier.Size("2", "12")))
	for seed := range uint64(seeds) {
		r, restarting := rand.New(rand.NewPCG(seed, 0)), inMemory(t, memfs.New())
		each, _ := start(t, inMemory(t, memfs.New()))
		batches, _ := start(t, inMemory(t, memfs.New()))
		third, _ := start(t, restarting)
		for index := uint64(1); index <= 200; index++ {
			query := randomSQL(r) + "|" + randomSQL(r) + "|SELECT total_changes() > 0"
			want := fmt.Sprint(apply(each, index, query))
			changes += strings.Count(want, "\n1 <nil>\n <nil>")
			require.NoError(t, each.Commit(index), "seed %d: %s", seed, query)
			for _, m := range []*Machine{batches, third} {
				require.Equal(t, want, fmt.Sprint(apply(m, index, query)), "seed %d: %s", seed, query)
			}
			if r.IntN(15) > 0 && index < 200 {
				continue
			}
			for _, m := range []*Machine{batches, third} {
				require.NoError(t, m.Commit(index))
				require.Equal(t, digest(t, each), digest(t, m), "seed %d", seed)
			}
			require.NoError(t, third.Close())
			if third, _ = start(t, restarting); r.IntN(2) == 0 {
				state, err := snapshot(batches)
				require.NoError(t, err)
				require.NoError(t, restore(third, state, index))
			}
		}
		require.NoError(t, errors.Join(each.Close(), batches.Close(), third.Close()))
	}
	assert.Greater(t, changes, 40*seeds, "entries that have changed rows")
}

func TestDigestSeesEachDifferenceOfRows(t *testing.T) {
	seen := map[string]string{}
	for _, values := range []string{"1, 1, 1", "2, 1, 1", "1, 1.0, 1", "1, '1', 1", "1, x'31', 1", "1, NULL, 1", "1, '', 'ab'", "1, 'a', 'b'"} {
		m, _ := start(t, inMemory(t, memfs.New()))
		apply(m, 1, "CREATE TABLE t (a, b)|INSERT INTO t (rowid, a, b) VALUES ("+values+")")
		require.NoError(t, m.Commit(1))
		require.Empty(t, seen[digest(t, m)], values)
		seen[digest(t, m)] = values
	}
}

func TestEndlessSQLIsRefusedEvenIfTheCommandIgnoresThat(t *testing.T) {
	m, _ := start(t, inMemory(t, memfs.New()))
	apply(m, 1, "CREATE TABLE t (a)")
	for _, query := range []string{
		strings.Repeat("SELECT count(*) FROM generate_series(1, 1000)|", 20),
		"WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i FROM n) INSERT INTO t SELECT count(*) FROM n",
	} {
		body, _ := careless.Commands["sql"].Bind([]byte(query))
		_, err := m.run(&applied{}, 10_000, func(db *sql.DB, now time.Time) (any, error) { return body(db, now) })
		assert.ErrorContains(t, err, "more than 10000 steps")
		assert.NoError(t, m.writer.Failure())
	}
}

func TestClockNeverGoesBackAndKeysExpire(t *testing.T) {
	m, _ := start(t, inMemory(t, memfs.New()))
	at := func(hours time.Duration, key string) any {
		return m.Apply((&entry.Entry{Kind: entry.Call, Name: "sql", Key: key, Time: int64(hours * time.Hour), Input: []byte("SELECT time()")}).Encode()).Value
	}
	assert.Equal(t, "05:00:00 <nil>\n", at(5, "a"))
	assert.Equal(t, "05:00:00 <nil>\n", at(3, "b"))
	assert.Equal(t, command.Remembered("05:00:00 <nil>\n"), at(28, "a"))
	assert.Equal(t, "06:00:00 <nil>\n", at(30, "a"))
	keys, err := m.writer.Texts("SELECT key FROM raftsql_once")
	assert.NoError(t, err)
	assert.Equal(t, []string{"a"}, keys)
}

func TestUnknownCommandEndsTheMember(t *testing.T) {
	m, _ := start(t, inMemory(t, memfs.New()))
	m.Apply(entry.Entry{Kind: entry.Call, Name: "later"}.Stamped())
	assert.ErrorContains(t, m.Commit(1), `"later" that this version of the program cannot run`)
}
