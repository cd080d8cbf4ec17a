package raftsql

import (
	"context"
	"iter"

	"github.com/raft/raft/raftsql/internal/changed"
)

// Change identifies a row or a table in which data may have been inserted, updated or deleted. [DB.Changes] yields it.
// The zero Change means that anything in the database may have changed.
type Change struct {
	// Table is the name of the changed table, spelled as in its CREATE TABLE statement. If it is empty, any table may have
	// changed.
	Table string
	// Key holds the changed row's primary key values in their declared order, or its rowid if the table has no primary key.
	// If Key is nil, any row of the table may have changed. The values have SQLite's storage types: int64, float64, string,
	// []byte or nil. The caller may keep or modify them.
	Key []any
}

// Changes returns an iterator over the rows changed by transactions that commit on any member. Use it to invalidate
// caches or update live web pages. It may report rows that did not change, but never misses one that did. The first item
// is always the zero Change, which means that anything may have changed. A query that starts on this member after an item
// was yielded sees that change.
//
// Writers never wait for the consumer. If a transaction is large or the consumer is slow, items become coarser: a whole
// table is reported beyond 1,024 rows or 64 KiB of keys, or for a key above 2 KiB. A schema change, an installed
// snapshot, a restore, and a write by an older version of raftsql are reported as the zero Change.
//
// A member that cannot confirm that it is up to date, as in a partition, yields the zero Change within 5 seconds, or
// 100 ticks if that is longer. So does one that stops on its own, before the last item. A cache therefore does not stay
// stale. An ordinary election yields nothing.
//
// The last item carries the error of ctx, or the error that stopped the member (replica.ErrClosed after Close).
//
// Updating a primary key yields two items, for the old and the new key. Views, temporary tables and FTS5 external content
// are not reported, but the shadow tables of virtual tables are.
func (db *DB) Changes(ctx context.Context) iter.Seq2[Change, error] {
	return func(yield func(Change, error) bool) {
		err := db.engine.Changes(ctx, func(item changed.Item) bool {
			return yield(Change{Table: item.Table, Key: item.Key.Values()}, nil)
		})
		if err != nil {
			yield(Change{}, err)
		}
	}
}
