package replica

import (
	"context"
	"net"
)

// Awake returns how many groups of a host do not rest.
func (h *Host) Awake() (n int) {
	for _, w := range h.host.workers {
		awake := make(chan int, 1)
		w.event(func(e *engine) { awake <- len(e.awake) })
		n += <-awake
	}
	return n
}

// Kill ends a host without handing leadership over.
func (h *Host) Kill() error { return h.host.close(ErrClosed) }

// FailLog makes all further writes to the log fail.
func (h *Host) FailLog() error { return h.host.log.Close() }

// Resign does the first part of Close: the leaders of the host hand over.
func (h *Host) Resign() { h.host.resign() }

// Refuse pretends that the last write of an ended group still waits for room on the disk. The
// returned function performs this write.
func (h *Host) Refuse(group uint64) (write func() error) {
	b, g, refused := &batch{}, h.host.log.Group(group), &h.host.worker(group).refused
	if err := b.SetNote(g, g.Note()); err != nil {
		panic(err)
	}
	refused.take(b, ErrFull)
	return func() error {
		defer refused.written(b)
		return h.host.log.Write(&b.Batch)
	}
}

// Fetch asks the host for the newest snapshot of a group, as host 2 would. With asMember, that
// host counts as a member. Fetch returns the connection on which the file arrives, and its size.
func (h *Host) Fetch(ctx context.Context, group uint64, asMember bool) (net.Conn, int64, error) {
	newest := make(chan *snapshotInfo, 1)
	d := &dialer{greeter: &greeter{self: *testRemote(2), dirOf: func(uint64) string { return "" }}}
	if err := h.host.identity.note(map[uint64]string{2: d.self.dirID}); err != nil {
		return nil, 0, err
	}
	h.host.worker(group).event(func(e *engine) {
		g := e.groups[group]
		if d.cluster = g.cluster; asMember {
			g.doubts().named.add(2)
		}
		newest <- g.snapshots.newest()
	})
	info := <-newest
	request := greeting{Purpose: purposeSnapshot, Snapshot: &snapshotRequest{Group: group, Index: info.Index, Term: info.Term}}
	conn, answer, err := d.dial(ctx, h.host.cfg.ID, h.host.cfg.Listen, request)
	if err != nil {
		return nil, 0, err
	}
	return conn, answer.Snapshot.Size, nil
}
