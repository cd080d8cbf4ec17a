// Package raftsql is a SQLite database that several members keep the same, by package replica. It needs no cgo.
//
//	app := raftsql.New("CREATE TABLE jobs (id INTEGER PRIMARY KEY, body TEXT NOT NULL, due INTEGER)")
//	enqueue := raftsql.Define(app, "enqueue", func(tx *raftsql.Tx, body string) (id int64, err error) {
//		err = tx.QueryRow("INSERT INTO jobs (body, due) VALUES (?, ?) RETURNING id", body, tx.Now().Unix()).Scan(&id)
//		return id, err
//	})
//	db, err := app.Open(ctx, replica.Config{Dir: "data", Address: address, Peers: peers, TLS: certificates})
//	id, err := enqueue.Do(ctx, db, "hello", raftsql.Once(requestID))
//
// A command is a Go function that runs as a transaction on every member. Its SQL gives the same result everywhere, or
// is refused. Its Go code must do so, too: it may depend only on its input and its Tx. Package sqltest checks that.
//
// docs/program/sql.md is the manual, with upgrades, backups and limits.
package raftsql
