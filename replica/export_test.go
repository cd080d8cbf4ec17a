package replica

// Awake returns how many groups of a host do not rest.
func (h *Host) Awake() int {
	t := h.host.Totals()
	return t.Running - t.Resting
}

// Kill ends a host without handing leadership over.
func (h *Host) Kill() error {
	h.closed.Do(h.host.End)
	return h.host.Err()
}

// FailLog makes all further writes to the log fail.
func (h *Host) FailLog() error { return h.host.Log().Close() }

// Resign does the first part of Close: the leaders of the host hand over.
func (h *Host) Resign() { h.host.Resign() }
