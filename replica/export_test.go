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

// Fetch asks the host for the newest snapshot of a group, as host 2 would. It returns the connection
// on which the file arrives, and the size of the file.
func (h *Host) Fetch(ctx context.Context, group uint64) (net.Conn, int64, error) {
	newest := make(chan *snapshotInfo, 1)
	h.host.worker(group).event(func(e *engine) { newest <- e.groups[group].snapshots.newest() })
	info := <-newest
	request := greeting{Purpose: purposeSnapshot, Snapshot: &snapshotRequest{Group: group, Index: info.Index, Term: info.Term}}
	conn, answer, err := (&dialer{self: 2, dirID: "x"}).dial(ctx, h.host.cfg.ID, h.host.cfg.Listen, request)
	if err != nil {
		return nil, 0, err
	}
	return conn, answer.Snapshot.Size, nil
}
