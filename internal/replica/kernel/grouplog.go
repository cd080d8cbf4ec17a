package kernel

import (
	"context"
	"log/slog"
)

// groupHandler adds the number of a group to each log line. It needs less memory than Logger.With,
// which matters on a host with thousands of groups.
type groupHandler struct {
	slog.Handler
	group uint64
}

// OfGroup returns a logger that adds the number of the group to each line. For group 0, it adds
// nothing: that is the group of a member started with Open, whose host has no other group.
func OfGroup(l *slog.Logger, group uint64) *slog.Logger {
	if group == 0 {
		return l
	}
	return slog.New(&groupHandler{Handler: l.Handler(), group: group})
}

// Handle implements slog.Handler.
func (h *groupHandler) Handle(ctx context.Context, r slog.Record) error {
	r = r.Clone()
	r.AddAttrs(slog.Uint64("group", h.group))
	return h.Handler.Handle(ctx, r)
}

// WithAttrs implements slog.Handler.
func (h *groupHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return &groupHandler{Handler: h.Handler.WithAttrs(attrs), group: h.group}
}

// WithGroup implements slog.Handler.
func (h *groupHandler) WithGroup(name string) slog.Handler {
	return &groupHandler{Handler: h.Handler.WithGroup(name), group: h.group}
}
