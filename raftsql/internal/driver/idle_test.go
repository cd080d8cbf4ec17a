package driver

import (
	"database/sql"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ncruces/go-sqlite3"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftlog/memfs"
	"github.com/raft/raft/raftsql/internal/pages"
)

const largeQuery = "SELECT length(CAST(zeroblob(40e6) AS TEXT) || random())"

// measuredPool counts the connections that it has opened.
type measuredPool struct {
	*Scratch
	t       *testing.T
	session *sql.Conn
	opened  int
}

func newMeasuredPool(t *testing.T) *measuredPool {
	p, disk := &measuredPool{t: t}, pages.Disk{FS: memfs.New(), Dir: "/sqlite"}
	store, _, _, err := pages.Open(disk)
	require.NoError(t, err)
	p.Scratch = NewScratch(store.Empty(), Config{Disk: disk, OnConnect: []func(*sqlite3.Conn) error{func(*sqlite3.Conn) error {
		p.opened++
		return nil
	}}})
	t.Cleanup(p.Close)
	p.session, err = p.DB.Conn(t.Context())
	require.NoError(t, err)
	t.Cleanup(func() { _ = p.session.Close() })
	p.exec("CREATE TABLE t (n)")
	return p
}

func (p *measuredPool) exec(query string) {
	_, err := p.session.ExecContext(p.t.Context(), query)
	require.NoError(p.t, err)
}

func (p *measuredPool) idleBytes() (sum int) {
	p.idle.mu.Lock()
	defer p.idle.mu.Unlock()
	for _, list := range p.idle.lists {
		for _, e := range list {
			sum += e.bytes
		}
	}
	return sum
}

func TestIdleMemoryIsLimited(t *testing.T) {
	for _, tt := range []struct {
		name, large, meanwhile, stillTrue string
		pinned                            bool
	}{
		{name: "query", large: largeQuery, stillTrue: "SELECT 1"},
		{name: "write", large: "INSERT INTO t " + largeQuery, stillTrue: "SELECT last_insert_rowid() = 1 AND changes() = 1"},
		{name: "small queries go on", large: largeQuery, meanwhile: "SELECT 1", stillTrue: "SELECT 1"},
		{name: "pragma", large: "PRAGMA recursive_triggers = 1;" + largeQuery, stillTrue: "PRAGMA recursive_triggers"},
		{name: "temporary table", large: "CREATE TEMP TABLE u AS " + largeQuery, stillTrue: "SELECT count(*) FROM u", pinned: true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := newMeasuredPool(t)
				p.exec(tt.large)
				require.Equal(t, tt.pinned, p.idleBytes() < mostIdleBytes)
				for range 14 {
					time.Sleep(time.Second / 2)
					p.exec(tt.meanwhile)
				}
				require.Less(t, p.idleBytes(), mostUnused)
				time.Sleep(mostIdleTime + 2*sweepPause)
				require.Zero(t, p.idleBytes())
				var holds bool
				require.NoError(t, p.session.QueryRowContext(t.Context(), tt.stillTrue).Scan(&holds))
				require.True(t, holds)
			})
		})
	}
}

func TestRepeatedLargeQueryKeepsItsConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newMeasuredPool(t)
		before := p.opened
		for range 5 {
			p.exec(largeQuery)
			time.Sleep(time.Second)
		}
		require.Equal(t, before+1, p.opened)
	})
}
