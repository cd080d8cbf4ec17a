package member

import (
	"context"
	"log/slog"
)

// routine is a log handler that lowers Info to Debug. It is for the transport, whose Info line for
// every connection would clutter the member's log.
type routine struct{ slog.Handler }

func demoted(level slog.Level) slog.Level {
	if level == slog.LevelInfo {
		return slog.LevelDebug
	}
	return level
}

func (r routine) Enabled(ctx context.Context, level slog.Level) bool {
	return r.Handler.Enabled(ctx, demoted(level))
}

func (r routine) Handle(ctx context.Context, record slog.Record) error {
	record.Level = demoted(record.Level)
	return r.Handler.Handle(ctx, record)
}

func (r routine) WithAttrs(attrs []slog.Attr) slog.Handler {
	return routine{r.Handler.WithAttrs(attrs)}
}

func (r routine) WithGroup(name string) slog.Handler { return routine{r.Handler.WithGroup(name)} }
