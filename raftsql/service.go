package raftsql

import (
	"context"
	"io"
	"time"

	"github.com/raft/raft/raftsql/internal/command"
	"github.com/raft/raft/raftsql/internal/driver"
	"github.com/raft/raft/replica"
)

// service is the work of a DB that depends on the format of its cluster. paged does that work, and upgradable wraps it.
type service interface {
	checkLocally(context.Context) error
	converge(context.Context)
	awaitPages(context.Context) error
	health(replica.Status) health

	call(context.Context, command.Request) (any, error)
	read(context.Context, func(command.Statements, time.Time) error) error
	export(context.Context, io.Writer) error
	adopt(ctx context.Context, file *driver.Scratch, sealed bool) error
}

// paged is the service of a cluster that replicates pages. Its methods stand beside their callers.
type paged struct{ *DB }
