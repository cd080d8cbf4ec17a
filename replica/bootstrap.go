package replica

import "context"

// Bootstrap says that the cluster is new. Empty data directories can also mean that volumes are not mounted, so a new
// member waits for this request, unless it finds a cluster to join. Call it once, on any initial member, when a person
// has said so: for example from a command, or through "raftctl bootstrap". Never call it at each start.
//
// Bootstrap does not wait. The cluster begins once all initial members are running with empty directories, and the
// request lasts until this member stops. It has no effect on a member that belongs to a cluster, or that finds one.
// No request is needed if all addresses of the initial members are on loopback.
//
// The error matches [ErrConfig] if Join is set, or if Config.Dir holds the data of another Raft library, or names a
// directory ~. If this member has stopped, it matches [ErrClosed] or the error that Err returns.
func (m *Member[M, C, R]) Bootstrap(ctx context.Context) error { return m.member.Bootstrap(ctx) }

// Bootstrap is like [Member.Bootstrap], for all groups that run on this host or are started later, except those with
// Group.Join. A host that has ever held a group needs no request. So a new group needs one only if all its hosts are new.
func (h *Host) Bootstrap(ctx context.Context) error { return h.host.Bootstrap(ctx) }
