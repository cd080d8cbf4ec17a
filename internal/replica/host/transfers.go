package host

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/disk"
	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/internal/replica/kernel"
	"github.com/raft/raft/internal/replica/runner"
	"github.com/raft/raft/internal/replica/wire"
)

// mostReceived limits the snapshots that a host receives at the same time. A host that was down for
// long may need thousands, and each transfer needs memory for its buffers on both sides.
const mostReceived = 64

// fetch begins to receive a snapshot file. If an earlier transfer to the same group still runs,
// fetch stops it.
func (h *Host) fetch(w *kernel.Worker, e engine.FetchSnapshot) {
	ctx, cancel := context.WithCancelCause(h.fetches.context(h.ctx))
	r := runner.Of(e.Group)
	done := make(chan struct{})
	former := r.BeginFetch(func() { cancel(nil) }, done)
	r.Go(func() {
		defer close(done)
		defer cancel(nil)
		if former != nil {
			<-former // the former transfer may have the same file open
		}
		select {
		case h.receiving <- struct{}{}:
			defer func() { <-h.receiving }()
		case <-ctx.Done():
		}
		var size int64
		dial := func(ctx context.Context, req *wire.SnapshotRequest) (net.Conn, *wire.Answer, error) {
			conn, answer, err := h.transport.DialSnapshot(ctx, e.From, e.Cluster, req)
			if err != nil || answer.Snapshot == nil {
				return conn, answer, err
			}
			size = answer.Snapshot.Size
			if h.log.Full() != nil && h.lacksRoomFor(r, size) { // votes and other groups need what is left
				cancel(base.ErrFull)
				return nil, nil, errors.Join(base.ErrFull, conn.Close())
			}
			return conn, answer, nil
		}
		w.BeforeFetch(e)
		h.shrinkLog()
		info, err := r.Files().Fetch(ctx, e.Info, e.From, dial, h.logger)
		if err != nil {
			r.NoteFailedFetch()
			if h.log.Full() != nil { // the transfer may have begun after Kernel.dropParts
				err = errors.Join(err, r.Files().RemoveParts())
			}
		}
		w.Fetched(e, info, size, err, errors.Is(context.Cause(ctx), base.ErrFull))
	})
}

// lacksRoomFor reports whether the disk is known to be too full for a snapshot. A machine on disk may need as much
// again for Restore.
func (h *Host) lacksRoomFor(r *runner.Runner, bytes int64) bool {
	files, measurable := h.Identity().FS().(disk.Measurable)
	if !measurable {
		return false
	}
	if r.IsPersistent() {
		bytes *= 2
	}
	free, size := files.Space(h.cfg.Dir)
	return size > 0 && free < bytes
}

// fetches lets a host stop all transfers to its members at once.
type fetches struct {
	mu     sync.Mutex
	ctx    context.Context // nil until the next transfer begins
	cancel context.CancelCauseFunc
}

func (f *fetches) context(host context.Context) context.Context {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.ctx == nil {
		f.ctx, f.cancel = context.WithCancelCause(host)
	}
	return f.ctx
}

func (f *fetches) stop(why error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.ctx != nil {
		f.cancel(why)
		f.ctx = nil
	}
}

// serve answers a host that has connected to receive a snapshot. The transfer stops when the group's
// member ends.
func (h *Host) serve(conn net.Conn, g *wire.Greeting, checks bool) error {
	h.mu.Lock()
	m := h.groups[g.Snapshot.Group]
	if m != nil {
		defer m.runner.Hold()() // so that Member.finish waits until the file is closed
	}
	h.mu.Unlock()
	if m == nil || !m.mayFetch(h.Greeter().Sender(g), g.Cluster) {
		why := fmt.Sprintf("no group %d with member %d", g.Snapshot.Group, g.From)
		return wire.WriteGreeting(conn, wire.Answer{Cause: string(base.CauseRefused), Refused: why})
	}
	served := make(chan struct{})
	defer close(served)
	m.runner.Go(func() {
		select {
		case <-m.ended:
			_ = conn.Close()
		case <-served:
		}
	})
	return m.runner.Files().Serve(conn, g.Snapshot, checks)
}

// mayFetch asks the engine whether a host may receive a snapshot of this group.
func (m *Member) mayFetch(from *wire.Remote, cluster wire.ClusterID) bool {
	return query(m, m.ended, func(*engine.Engine) bool { return m.group.MayFetch(from, cluster) })
}
