package httpapi

import (
	"context"
	"io"

	"github.com/raft/raft/raftexample/api"
	"github.com/raft/raft/raftexample/kvstore"
)

// Store is the replicated store. Its methods are called from many goroutines. Each method returns
// soon after its context ends, and uses no resources after it has returned.
//
// The table storeErrors maps errors to status 400, 409, 412, 422, 503 or 507. Any other error leads
// to status 500.
type Store interface {
	// Write returns after this member has applied cmd. It may keep cmd.Value, so the caller must
	// not change it. The result is also valid if the error is kvstore.ErrCondition or
	// ErrIdempotencyReuse.
	Write(ctx context.Context, cmd kvstore.Command) (kvstore.Result, error)
	// Barrier returns nil when this member has applied all entries committed before the call.
	Barrier(ctx context.Context) error
	// GetStale returns the value of key in this member's own state. Before it allocates memory for
	// the value, it calls admit with the size. If admit returns an error, GetStale returns it.
	GetStale(key string, admit func(size int) error) (value api.Value, found bool, err error)
	// ListStale returns keys and their values in this member's own state.
	ListStale(rq kvstore.ListRequest) (kvstore.List, error)
	// Backup returns the current state as a snapshot stream. The read is linearizable.
	Backup(ctx context.Context) (io.ReadCloser, error)

	// Members returns the configuration that this member has applied, sorted by id.
	Members() []api.Member
	// SetMember adds a member as a voter or a learner. If the member exists, SetMember changes its
	// role or its URL. With an empty url, the member keeps its URL.
	SetMember(ctx context.Context, id uint64, url string, learner bool, safety api.Safety) error
	// RemoveMember returns nil after the member with this id is removed.
	RemoveMember(ctx context.Context, id uint64, safety api.Safety) error
	// TransferLeader returns nil after the member with this id has become leader.
	TransferLeader(ctx context.Context, id uint64) error

	// Status returns this member's own state.
	Status() api.Status
	// Health returns nil if this member can serve requests, otherwise the reason.
	Health() error
}
