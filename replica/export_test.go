package replica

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
