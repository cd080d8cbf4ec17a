// Package raftsql provides a SQLite database that is replicated with Raft, using package replica. It needs no cgo.
//
//	db, err := raftsql.New().Open(ctx, replica.Config{Dir: "data", Address: address, Peers: peers, TLS: certificates})
//	pool := db.SQL() // a *sql.DB, on any member
//	_, err = pool.ExecContext(ctx, "INSERT INTO jobs (body) VALUES (?)", "hello")
//
// Beyond loopback addresses, a new cluster waits for "raftctl bootstrap", or for the method Bootstrap of [DB.Member].
//
// A transaction runs only on the member on which it is called. The Raft log carries the bytes that it changed in the
// database file, so the other members run no SQL for it. Once it has committed, it is on the disks of a majority.
//
// # Overview
//
// [New] creates an App from your migrations, if any. [App.Open] starts a member with a [replica.Config], and returns a
// [DB].
//   - [DB.SQL] is the connection pool for your queries, or for sqlx and GORM. [DB.Alone] runs a migration tool on one
//     member at a time.
//   - [Define] registers a named transaction, and [Once] makes it safe to retry. [App.Every] runs a transaction
//     periodically.
//   - [DB.Wait] waits for a condition. [DB.Seen], [DB.ReadAfter] and [After] let a client read its own writes, usually
//     without a network round trip.
//   - [App.OnConnect], [App.WriteTimes], [App.ForeignKeys] and [DB.Restore] help to move an existing SQLite database to raftsql.
//   - [DB.Handler] and [DB.Member] are for monitoring and administration.
//
// Package [github.com/raft/raft/raftsql/sqltest] runs clusters in tests. [The manual] describes errors and
// limits.
//
// [The manual]: https://github.com/raft/raft/blob/main/docs/program/sql.md
package raftsql
