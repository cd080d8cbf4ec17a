package member

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/raft/raft"
	"github.com/raft/raft/raftexample/api"
	"github.com/raft/raft/raftexample/httpapi"
	"github.com/raft/raft/raftexample/kvstore"
	"github.com/raft/raft/raftexample/raftnode"
)

// forwardPause is the time between attempts to reach the leader. A new leader is tried at once.
const forwardPause = 50 * time.Millisecond

// localApplyWait limits a wait after a member has forwarded a membership change. When the leader
// has made the change, the member waits until it has applied the change too. Only then does it
// answer the client.
const localApplyWait = time.Second

// store is the httpapi.Store for clients. It uses the local node, and the leader for requests
// that only the leader can serve.
type store struct {
	*raftnode.Node
	id       uint64
	cluster  string
	room     *room
	shortage *shortage
	peers    *peerClient
	// membersAsReached is Member.membersAsReached.
	membersAsReached func() []api.Member
	// filesAreMissing is storage.Store.FilesAreMissing.
	filesAreMissing func() bool
}

func (s *store) Write(ctx context.Context, cmd kvstore.Command) (kvstore.Result, error) {
	if s.filesAreMissing() { // the member keeps running, because it may hold the last copy
		return kvstore.Result{}, fmt.Errorf("%w: the files of member %d were deleted or moved: "+
			"take a backup before you stop it, or move them back", httpapi.ErrNoSpace, s.id)
	}
	if cmd.Op == kvstore.OpPut {
		done, ok := s.room.take(len(cmd.Key) + len(cmd.Value))
		if !ok {
			return kvstore.Result{}, fmt.Errorf("%w: the disk of member %d is nearly full, "+
				"and the remaining space is reserved (--disk-reserve): free disk space on that member", httpapi.ErrNoSpace, s.id)
		}
		defer done()
		if err := s.shortage.err(); err != nil {
			return kvstore.Result{}, err
		}
	}
	return s.Node.Write(ctx, cmd)
}

func (s *store) Backup(ctx context.Context) (io.ReadCloser, error) {
	state, err := s.Node.Backup(ctx)
	if err != nil {
		return nil, err
	}
	return struct {
		io.Reader
		io.Closer
	}{kvstore.NewBackup(s.cluster, state), state}, nil
}

func (s *store) SetMember(ctx context.Context, id uint64, peerURL string, learner bool, safety api.Safety) error {
	query := api.SafetyQuery(safety)
	if learner {
		query.Set("learner", "true")
	}
	return s.atLeader(ctx,
		func() error { return s.Node.SetMember(ctx, id, peerURL, learner, safety) },
		http.MethodPost, memberPath(id, "", query), peerURL)
}

func (s *store) RemoveMember(ctx context.Context, id uint64, safety api.Safety) error {
	return s.atLeader(ctx,
		func() error { return s.Node.RemoveMember(ctx, id, safety) },
		http.MethodDelete, memberPath(id, "", api.SafetyQuery(safety)), "")
}

func (s *store) TransferLeader(ctx context.Context, id uint64) error {
	return s.atLeader(ctx,
		func() error { return s.Node.TransferLeader(ctx, id) },
		http.MethodPost, memberPath(id, "/leader", nil), "")
}

// atLeader executes a request on the leader. If this member leads, atLeader calls here().
// Otherwise, it forwards the request, and tries again if the receiver has lost leadership.
func (s *store) atLeader(ctx context.Context, here func() error, method, path, body string) error {
	for {
		leader, changed := s.Leader()
		err := s.attempt(ctx, leader, here, method, path, body)
		if !errors.Is(err, raft.ErrNotLeader) {
			return err
		}
		select {
		case <-time.After(forwardPause):
		case <-changed:
		case <-ctx.Done():
			return fmt.Errorf("%w: %w", raftnode.ErrNotServed, err)
		}
	}
}

// attempt executes a request on the given leader, which may be this member. An error that matches
// raft.ErrNotLeader means that the request had no effect and may be repeated.
func (s *store) attempt(ctx context.Context, leader uint64, here func() error, method, path, body string) error {
	switch leader {
	case raft.None:
		return fmt.Errorf("%w, and no leader is known", raft.ErrNotLeader)
	case s.id:
		return here()
	}
	leaderURL := find(s.membersAsReached(), leader).URL
	if leaderURL == "" {
		return fmt.Errorf("%w, and the URL of the leader, %d, is not known", raft.ErrNotLeader, leader)
	}
	if err := s.peers.forward(ctx, leaderURL, method, path, body); err != nil {
		return err
	}
	// The leader has made the change. Wait until this member has applied it too, so that the client's
	// next request to this member sees the change. Ignore an error of the wait, because the change
	// has succeeded anyway. For example, the wait fails if the change removed this member.
	ctx, cancel := context.WithTimeout(ctx, localApplyWait)
	defer cancel()
	_ = s.Barrier(ctx)
	return nil
}
