package driver

import (
	"fmt"
	"slices"

	"github.com/ncruces/go-sqlite3"
)

// This file has what errors and the status say about a transaction that a statement has begun.

// errLocked is matched by each error of a writer that such a transaction keeps out.
var errLocked = fmt.Errorf("%w: raftsql: a statement BEGIN or SAVEPOINT has begun a transaction on another connection of this pool", sqlite3.BUSY)

var (
	errLockedByConn = fmt.Errorf("%w, and it is still open: send COMMIT or ROLLBACK on that sql.Conn, before you close it", errLocked)
	errLockedByOpen = fmt.Errorf("%w, and it is still open: COMMIT or ROLLBACK ends it only if the pool picks that connection; "+
		"to keep statements on one connection, use BeginTx", errLocked)
	errLockedByLost = fmt.Errorf("%w, and it was aborted: %s; to keep statements on one connection, use BeginTx", errLocked, remedyIfLost)
)

const (
	remedyIfLost = "send ROLLBACK to the pool after a single write on it has failed"

	warningIfLost = "a pool of this member refuses statements that write outside a transaction, because a transaction that a statement BEGIN or " +
		"SAVEPOINT has begun on it was aborted, with all writes that had joined it. To recover, " + remedyIfLost +
		", or restart the program. To prevent it, use BeginTx"
	warningIfOpen = "a statement BEGIN or SAVEPOINT has left a transaction open on a pool of this member, past its time limit. " +
		"Writes that get its connection join it: they return no error, but are not committed. Single writes on other connections get BUSY. " +
		"COMMIT and ROLLBACK work only if they get that connection. A ROLLBACK, a restart or a write on another member erases all writes that have joined. " +
		"To prevent it, use BeginTx"
)

// explain returns the error for a writer that has waited for the guard in vain.
func (g *guard) explain() error {
	if g.isLost() {
		return errLockedByLost
	}
	return errLockedByOpen
}

// explainMiss adds to SQLite's "no transaction is active", if the pool has one on another session.
func (gs *guards) explainMiss(err error) error {
	if err == nil || isCutShort(err) {
		return err
	}
	for _, g := range gs.present() {
		if g.isLost() {
			return fmt.Errorf("%w; but this pool still has an aborted transaction: %s", err, remedyIfLost)
		} else if g.pooled.Load() {
			return fmt.Errorf("%w; but a transaction is open on another connection of this pool: to keep statements on one connection, use BeginTx", err)
		}
	}
	return err
}

// warnOnce is called when a transaction outlasts a call on the pool, or its sql.Conn.
func (gs *guards) warnOnce() {
	if warned := gs.warned.Swap(true); warned || gs.pool.Log == nil {
		return
	}
	gs.pool.Log.Warn("a statement BEGIN or SAVEPOINT has left a transaction on a pool across calls: "+
		"while it is open, writes of other callers can join it and be lost with it; once it is aborted, single writes fail until a ROLLBACK",
		"remedy", "use BeginTx; or keep one sql.Conn for the whole transaction, and send COMMIT or ROLLBACK before you close it")
}

// Warnings reports the transactions on the program's pools that are aborted, or past their limit.
func (p *Pool) Warnings() (all []string) {
	for key := range p.guarded.Range {
		for _, g := range key.(*guards).present() {
			if g.isLost() {
				all = append(all, warningIfLost)
			} else if g.refuses() {
				all = append(all, warningIfOpen)
			}
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}
