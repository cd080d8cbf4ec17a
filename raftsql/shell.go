package raftsql

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/raft/raft/raftsql/internal/shell"
	"github.com/raft/raft/replica/admin"
)

// mostScripts limits the scripts that run at a time. The admin handler has the same limit, but sees only their requests.
const mostScripts = 4

// Shell is the server side of the command "raftsql shell": it runs an operator's SQL script. To enable that command, pass
// Shell to the admin handler:
//
//	db.Handler(admin.Options{Token: token, Shell: db.Shell})
//
// The script runs on its own connection, which cannot access files on the server, and is read-only unless write is true.
// It stops at its first error. The result is the JSON response for "raftsql shell", and is valid even if the error is not
// nil.
//
// At most 4 scripts run at a time. A cancelled script counts until its last statement has ended. For a further script,
// Shell returns no result, and an *admin.Error.
func (db *DB) Shell(ctx context.Context, script string, write bool) (json.RawMessage, error) {
	select {
	case db.scripts <- struct{}{}:
	default:
		return nil, &admin.Error{Code: admin.CodeUnavailable, Message: fmt.Sprintf("this member is running %d scripts already, "+
			"including cancelled ones that cannot be interrupted: try again later, or on another member", mostScripts)}
	}
	guest := db.pool.NewGuest(write)
	defer guest.Close(func() { <-db.scripts })
	answer, failure := shell.Run(ctx, guest, script)
	text, err := json.Marshal(answer)
	return text, errors.Join(failure, err)
}
