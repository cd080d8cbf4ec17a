package driver

import (
	"fmt"
	"slices"

	"github.com/ncruces/go-sqlite3"
)

// This file has what errors and the status say about a transaction that a statement has begun.

// errLocked is matched by each error of a writer that such a transaction keeps out.
var errLocked = fmt.Errorf("%w: raftsql: a BEGIN or SAVEPOINT statement started a transaction on another "+
	"connection of this pool", sqlite3.BUSY)

var (
	errLockedByConn = fmt.Errorf("%w, and that transaction is still open: send COMMIT or ROLLBACK on that sql.Conn, "+
		"before you close it", errLocked)
	errLockedByOpen = fmt.Errorf("%w, and that transaction is still open. A COMMIT or ROLLBACK sent through the pool ends "+
		"the transaction only if the pool picks that connection. To avoid this, use BeginTx, which keeps statements "+
		"on one connection", errLocked)
	errLockedByLost = fmt.Errorf("%w, and that transaction was aborted: %s; "+
		"to keep statements on one connection, use BeginTx", errLocked, remedyIfLost)
)

const (
	remedyIfLost = "execute ROLLBACK on the connection pool after a single write (one outside a transaction) has failed on that pool"

	warningIfLost = "a connection pool of this member refuses statements that write outside a transaction. " +
		"A transaction started by BEGIN or " +
		"SAVEPOINT on that pool was aborted, and all writes that ran in it were rolled back. To recover, " + remedyIfLost +
		", or restart the application. To prevent this, use BeginTx"
	warningIfOpen = "a BEGIN or SAVEPOINT statement has left a transaction open on a connection pool of this member, " +
		"past its time limit. " +
		"Writes that are given that transaction's connection join it: they return no error, but are not committed. " +
		"Autocommit writes on other connections fail with BUSY. " +
		"COMMIT and ROLLBACK work only if the pool picks that connection. A ROLLBACK, " +
		"a restart or a write on another member erases all writes in that transaction. " +
		"To prevent this, use BeginTx"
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
	gs.pool.Log.Warn("a BEGIN or SAVEPOINT statement left a transaction open on a pooled connection. Other callers' writes"+
		" can become part of that transaction, and are lost if it rolls back. If the transaction is aborted, writes "+
		"outside a transaction fail until ROLLBACK is executed",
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
