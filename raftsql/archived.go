package raftsql

import (
	"cmp"
	"context"
	"time"

	"github.com/raft/raft/internal/core/hooks"
	"github.com/raft/raft/internal/sys/notify"
	"github.com/raft/raft/raftsql/internal/driver"
	"github.com/raft/raft/raftsql/internal/engine"
	"github.com/raft/raft/raftsql/internal/schema"
)

// ForArchive is only for package archive. It is not part of the API.
func (db *DB) ForArchive(hooks.Key) engine.Archived {
	return engine.Archived{Engine: db.engine, Log: db.log, IsUnused: (&newcomer{db: db}).isUnused}
}

// newcomer is a cluster that may have been started without its data.
type newcomer struct {
	db    *DB
	first schema.RowSum // at the first look
}

// isUnused implements engine.Archived.IsUnused.
func (n *newcomer) isUnused(ctx context.Context) (bool, error) {
	own, err := schema.SumOfFirstRows(ctx, n.db.pool)
	if err != nil {
		return false, err
	}
	n.first = cmp.Or(n.first, own)
	fresh := n.migratedRows(ctx)
	written := own.Count != fresh.Count || own != n.first
	if own == fresh || written {
		return own == fresh, ctx.Err()
	}
	_ = notify.Sleep(ctx, time.Second)
	migrationsVary := n.migratedRows(ctx) != fresh // they insert times or random values
	return migrationsVary, ctx.Err()
}

// migratedRows returns zero if the migrations fail, because they need the tables of a restored file.
func (n *newcomer) migratedRows(ctx context.Context) (sum schema.RowSum) {
	model := driver.NewScratch(n.db.engine.Empty(), n.db.config)
	defer model.Close()
	if err := n.db.migrations().Run(ctx, model.Pool, func(int) {}); err == nil {
		sum, _ = schema.SumOfFirstRows(ctx, model.Pool) // after an error, it equals no other
	}
	return sum
}
