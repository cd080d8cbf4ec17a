// Package spans turns the traces of package replica into OpenTelemetry spans. Copy it into your program.
//
//	result, err := member.Do(spans.With(ctx, tracer), command)
package spans

import (
	"cmp"
	"context"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/trace"

	"github.com/raft/raft/replica"
)

// With returns a context with which each command or read becomes a child of the span in ctx, with one child of its
// own for each stage. If that span is not recorded, With returns ctx, so the calls pay nothing.
//
// Call it just before the call. A second With on the returned context would give each span twice.
func With(ctx context.Context, tracer trace.Tracer) context.Context {
	if !trace.SpanFromContext(ctx).IsRecording() {
		return ctx
	}
	return replica.WithTrace(ctx, func(t replica.Trace) { record(ctx, tracer, t) })
}

func record(ctx context.Context, tracer trace.Tracer, t replica.Trace) {
	name, commit := "replica.Do", "commit"
	if t.Read {
		name, commit = "replica.Read", "confirm"
	}
	ctx, call := tracer.Start(ctx, name, trace.WithTimestamp(t.Start),
		trace.WithAttributes(attribute.Int("raft.attempts", t.Attempts), attribute.Int64("raft.index", int64(t.Index))))
	defer call.End(trace.WithTimestamp(t.End))
	if t.Err != nil {
		call.SetStatus(codes.Error, t.Err.Error())
	}
	for _, stage := range []struct {
		name     string
		from, to time.Time
	}{
		{"queue", t.Start, t.Admitted},
		{"retry", t.Admitted, t.Proposed},
		{commit, t.Proposed, t.Committed},
		{"apply", t.Committed, t.Applied},
	} {
		if stage.from.IsZero() || stage.name == "retry" && t.Attempts == 1 {
			continue
		}
		_, span := tracer.Start(ctx, stage.name, trace.WithTimestamp(stage.from))
		if stage.to.IsZero() {
			span.SetStatus(codes.Error, "the call ended in this stage")
		}
		span.End(trace.WithTimestamp(cmp.Or(stage.to, t.End)))
	}
}
