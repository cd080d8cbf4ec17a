package raftnode

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"time"

	"github.com/raft/raft"
	"github.com/raft/raft/raftexample/api"
	"github.com/raft/raft/raftexample/kvstore"
	"github.com/raft/raft/raftpb"
)

// Log stores entries and the HardState durably; *storage.Store implements it. An error of Save
// or Compact stops the member.
type Log interface {
	raft.Storage
	// Save makes a Ready durable.
	Save(rd raft.Ready) error
	// Compact removes the entry at this index and all earlier ones. All of them were applied.
	Compact(index uint64) error
	// IsNew reports whether nothing was ever saved.
	IsNew() bool
	// Failed is closed when the storage has failed permanently. Err returns the reason.
	Failed() <-chan struct{}
	Err() error
}

// Machine is the replicated state machine; *kvstore.Store implements it.
type Machine interface {
	// Apply applies entries in order, and returns a result for each entry with a request id. For
	// each configuration change, it calls applyConf. An error stops the member.
	Apply(entries []*raftpb.Entry, applyConf func(raftpb.ConfChangeI) (*raftpb.ConfState, error)) ([]kvstore.Result, error)
	// Get returns the value of key in this member's state, or kvstore.ErrNotFound. If admit is not
	// nil, Get first calls admit with the size of the value. If admit returns an error, Get returns
	// that error.
	Get(key []byte, admit func(size int) error) (api.Value, error)
	// List returns keys with their values in this member's state.
	List(rq kvstore.ListRequest) (kvstore.List, error)
	// Applied returns the last applied index.
	Applied() uint64
	// WaitApplied waits until the entry at this index is applied. It returns an error if ctx ends
	// first.
	WaitApplied(ctx context.Context, index uint64) error
	// Members and ConfState return the applied configuration.
	Members() ([]kvstore.Member, error)
	ConfState() *raftpb.ConfState
	// WasRemoved reports whether the member with this id was removed.
	WasRemoved(id uint64) (bool, error)
	// OpenSnapshot returns the current state, to be sent to another member.
	OpenSnapshot() (*kvstore.SnapshotReader, error)
	// ReceiveSnapshot stores a received state, but does not install it. Log.Save installs the state
	// later, when a Ready contains this snapshot.
	ReceiveSnapshot(meta *raftpb.SnapshotMetadata, body io.Reader) error
}

// Transport sends messages to other members; *rafthttp.Transport implements it. No method blocks.
type Transport interface {
	Send(msgs []*raftpb.Message)
	SendSnapshot(m *raftpb.Message, body io.ReadCloser, size int64)
	AddPeer(id uint64, url string) error
	RemovePeer(id uint64)
	// Connected reports whether Send accepts messages for the member with this id. After a
	// connection has failed, Send drops such messages until there is a new connection.
	Connected(id uint64) bool
}

// Config configures a Node.
type Config struct {
	// ID is this member's id, never 0.
	ID uint64
	// Log and Machine have this member's data. The Node does not close them.
	Log     Log
	Machine Machine

	// Bootstrap is the first configuration of a new cluster, sorted by id. It must be the same
	// on all members. It is only used if Log is new. Leave it empty for a member that joins.
	Bootstrap []api.Member
	// Contacts is for a member that joins a cluster. Until it receives the configuration, it can
	// exchange messages with the members listed here.
	Contacts []api.Member

	// TickInterval is the duration of a tick. A heartbeat interval has one tick, an election
	// timeout 10 to 20. Default 100 ms.
	TickInterval time.Duration
	// SnapshotEntries and SnapshotBytes divide the log into sections: a section ends when it
	// reaches one of these limits. Compaction keeps the current section and the last full one. For
	// active members that are catching up, the leader keeps up to eight full sections. A member
	// that needs earlier entries gets a snapshot. Default 100,000 entries and 64 MiB.
	SnapshotEntries, SnapshotBytes uint64
	// RemovalGrace is how long this member goes on sending messages to a removed member, so that
	// the removed member learns of its removal. Default 2 s.
	RemovalGrace time.Duration
	// Observer gets the durations of writes and of applying. Default: none.
	Observer Observer
	// Logger gets role changes and snapshot transfers at level Info, problems at Warn or Error, and
	// everything else at Debug. Default: none.
	Logger *slog.Logger
	// Watch, if set, gets the raft.Config before the start. Tests use it for rafttest.Watch.
	Watch func(*raft.Config)
}

var errConfig = errors.New("raftnode: invalid config")

func (c Config) withDefaults() (Config, error) {
	switch {
	case c.ID == raft.None:
		return c, fmt.Errorf("%w: ID is not set", errConfig)
	case c.Log == nil || c.Machine == nil:
		return c, fmt.Errorf("%w: Log and Machine must be set", errConfig)
	case c.TickInterval < 0 || c.RemovalGrace < 0:
		return c, fmt.Errorf("%w: TickInterval and RemovalGrace must not be negative", errConfig)
	}
	c.TickInterval = cmp.Or(c.TickInterval, 100*time.Millisecond)
	c.SnapshotEntries = cmp.Or(c.SnapshotEntries, 100_000)
	c.SnapshotBytes = cmp.Or(c.SnapshotBytes, 64<<20)
	c.RemovalGrace = cmp.Or(c.RemovalGrace, 2*time.Second)
	if c.Observer == nil {
		c.Observer = nobody{}
	}
	c.Logger = cmp.Or(c.Logger, slog.New(slog.DiscardHandler))
	return c, nil
}
