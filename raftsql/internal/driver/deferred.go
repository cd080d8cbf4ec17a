package driver

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/ncruces/go-sqlite3"
)

// SQLite enforces deferred foreign keys with one counter of violations, which must be zero at the commit. A drop without
// foreign keys leaves that counter wrong.
//
// For example, the parent of one order is dropped and created again. Then an orphan is inserted into any table, which counts
// 1. Then the order's parent row returns, which counts -1, although its absence was never counted. So the orphan would commit.
//
// After such a drop, the commit therefore clears the counter, and looks for new orphans itself.

// orphan is a key that leads nowhere.
type orphan struct {
	child, parent string
	key           uint64
}

// clearDeferred is called before the statement that ends a transaction with drops.
func (c *conn) clearDeferred() error {
	err := eachRow(c.raw, "PRAGMA defer_foreign_keys", func(row *sqlite3.Stmt) { c.defersAll = c.defersAll || row.ColumnBool(0) })
	if err != nil {
		return err
	}
	references, err := c.deferredReferences()
	if err != nil || len(references) == 0 && !c.defersAll {
		return err
	}
	return c.raw.Exec("PRAGMA defer_foreign_keys = OFF")
}

// deferredReferences may also return some that are immediate.
func (c *conn) deferredReferences() ([]reference, error) {
	word := "DEFERRED"
	if c.defersAll {
		word = "REFERENCES"
	}
	return c.references(word, func(string) bool { return true })
}

// requireDeferred reads the version from which the transaction has begun only if there are orphans.
func (h *hold) requireDeferred(ctx context.Context, l limits) error {
	c, orphans := h.conn, map[orphan]bool{}
	err := c.call(l, func() error {
		references, err := c.deferredReferences()
		for _, r := range references {
			err = cmp.Or(err, c.eachOrphan(r, func(key uint64) { orphans[orphan{FoldName(r.child), r.parent, key}] = true }))
		}
		return err
	})
	if err != nil || len(orphans) == 0 {
		return err
	}
	old, err := h.oldOrphans(ctx, l)
	if err != nil {
		return err
	}
	for _, o := range slices.SortedFunc(maps.Keys(orphans), func(a, b orphan) int { return cmp.Compare(a.child, b.child) }) {
		if !old[orphan{child: o.child, key: o.key}] && !old[orphan{parent: o.parent, key: o.key}] {
			return fmt.Errorf("%w: a row of %q would lack its row in %q", sqlite3.CONSTRAINT_FOREIGNKEY, o.child, o.parent)
		}
	}
	return nil
}

// oldOrphans has each orphan once by its child and once by its parent, because the transaction may have renamed the other.
func (h *hold) oldOrphans(ctx context.Context, l limits) (map[orphan]bool, error) {
	ctx, stop := h.pool.MaxWait.Limit(ctx)
	defer stop()
	if err := h.turn.Confirm(ctx); err != nil {
		return nil, err
	}
	base, err := h.turn.Committed(ctx)
	if err != nil {
		return nil, err
	}
	defer base.Release()
	c, err := openConn(&h.pool.cfg, base, true)
	if err != nil {
		return nil, err
	}
	defer c.close()
	old := map[orphan]bool{}
	return old, c.call(l, func() error {
		references, err := c.references("REFERENCES", func(string) bool { return true })
		for _, r := range references {
			err = cmp.Or(err, c.eachOrphan(r, func(key uint64) {
				old[orphan{child: FoldName(r.child), key: key}], old[orphan{parent: r.parent, key: key}] = true, true
			}))
		}
		return err
	})
}
