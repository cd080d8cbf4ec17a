package raftsql

import (
	"context"
	"encoding/json"
	"errors"

	"github.com/raft/raft/raftsql/internal/shell"
)

// Shell is the server side of the command "raftsql shell": it runs an operator's SQL script. To enable that command, pass
// Shell to the admin handler:
//
//	db.Handler(admin.Options{Token: token, Shell: db.Shell})
//
// The script runs on its own connection, which cannot access files on the server, and is read-only unless write is true.
// It stops at its first error. The result is the JSON response for "raftsql shell", and is valid even if the error is not
// nil.
func (db *DB) Shell(ctx context.Context, script string, write bool) (json.RawMessage, error) {
	guest := db.pool.NewGuest(write)
	defer guest.Close()
	answer, failure := shell.Run(ctx, guest, script)
	text, err := json.Marshal(answer)
	return text, errors.Join(failure, err)
}
