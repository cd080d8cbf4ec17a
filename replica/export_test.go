//go:build slow

package replica

// Resign does the first part of Close: the leaders of the host hand over.
func (h *Host) Resign() { h.host.Resign() }
