package member

import (
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"strings"

	"github.com/raft/raft/raftexample/api"
	"github.com/raft/raft/raftexample/raftnode"
)

// Empty directories can mean a first start, or volumes that are not mounted. So beyond loopback, a new cluster waits until
// one of its members gets a request. That member starts, and the others follow it. The request is not stored, and
// skips no check of awaitAdmission.

const noRequest = "this member's data directory is empty. If the cluster has run before, check --data, the volumes and the " +
	"other servers. Only if the cluster is new, run raftexample bootstrap"

// requestBootstrap lets this member begin a new cluster. With check, it only reports whether it would accept the request.
func (m *Member) requestBootstrap(check bool) error {
	switch me := m.record.get(); {
	case me.Joined:
		return fmt.Errorf("%w: member %d was started with --join, so it cannot bootstrap a cluster", raftnode.ErrConflict, me.ID)
	case me.Admitted || me.Stored:
		return fmt.Errorf("%w: member %d has data, so its cluster is already bootstrapped", raftnode.ErrConflict, me.ID)
	case !check:
		m.requested.Store(true)
	}
	return nil
}

// needsRequest reports whether this member, whose directory is empty, must wait for requestBootstrap.
func (m *Member) needsRequest(answers []introduced) bool {
	initial := slices.Sorted(slices.Values(ids(m.cfg.Cluster)))
	hasBegun := func(a introduced) bool { // only a running member lists Members
		return len(a.Members) > 0 && slices.Equal(slices.Sorted(slices.Values(a.Founders)), initial)
	}
	return !m.requested.Load() && slices.ContainsFunc(m.cfg.Cluster, beyondLoopback) && !slices.ContainsFunc(answers, hasBegun)
}

func beyondLoopback(m api.Member) bool {
	host := hostOf(m)
	return !strings.EqualFold(host, "localhost") && !net.ParseIP(host).IsLoopback()
}

// hasTilde reports whether the path names a directory ~. The data is then probably in the home directory.
func hasTilde(path string) bool {
	return slices.Contains(strings.Split(filepath.ToSlash(filepath.Clean(path)), "/"), "~")
}
