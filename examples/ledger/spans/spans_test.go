package spans_test

import (
	"context"
	"fmt"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.opentelemetry.io/otel/codes"
	sdk "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"

	"github.com/raft/raft/examples/ledger/spans"
	"github.com/raft/raft/rafttest"
)

// sleeper is a state machine whose commands say how long they take.
type sleeper struct{}

func (sleeper) Apply(d time.Duration) bool { time.Sleep(d); return true }
func (sleeper) Restore(io.Reader) error    { return nil }
func (sleeper) Snapshot() (func(io.Writer) error, error) {
	return func(io.Writer) error { return nil }, nil
}

func TestSpansShowWhereACallHasWaited(t *testing.T) {
	for _, tt := range []struct {
		name        string
		disk, apply time.Duration
		read        bool
		want        []string
	}{
		{name: "command", disk: 5 * time.Millisecond, apply: 7 * time.Millisecond, want: []string{
			"replica.Do/queue 0s", "replica.Do/commit 5ms", "replica.Do/apply 7ms", "request/replica.Do 12ms"}},
		{name: "read", read: true, want: []string{
			"replica.Read/queue 0s", "replica.Read/confirm 0s", "replica.Read/apply 0s", "request/replica.Read 0s"}},
		{name: "timeout", disk: time.Second, want: []string{
			"replica.Do/queue 0s", "replica.Do/commit 100ms failed", "request/replica.Do 100ms failed"}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := rafttest.NewCluster(t, 1, func(string) sleeper { return sleeper{} })
				_, err := c.Member(1).Do(t.Context(), 0)
				require.NoError(t, err)
				time.Sleep(time.Second)
				c.SlowDisk(1, tt.disk)

				recorder := tracetest.NewSpanRecorder()
				tracer := sdk.NewTracerProvider(sdk.WithSpanProcessor(recorder)).Tracer("test")
				ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
				defer cancel()
				ctx, _ = tracer.Start(ctx, "request")
				if tt.read {
					_ = c.Member(1).Read(spans.With(ctx, tracer), func(sleeper) {})
				} else {
					_, _ = c.Member(1).Do(spans.With(ctx, tracer), tt.apply)
				}
				assert.Equal(t, tt.want, describe(recorder))
			})
		})
	}
}

func describe(r *tracetest.SpanRecorder) (lines []string) {
	names := map[string]string{}
	for _, s := range r.Started() {
		names[s.SpanContext().SpanID().String()] = s.Name()
	}
	for _, s := range r.Ended() {
		line := fmt.Sprintf("%s/%s %v", names[s.Parent().SpanID().String()], s.Name(), s.EndTime().Sub(s.StartTime()))
		if s.Status().Code == codes.Error {
			line += " failed"
		}
		lines = append(lines, line)
	}
	return lines
}

func TestRequestThatIsNotSampledGetsNoTrace(t *testing.T) {
	tracer := sdk.NewTracerProvider(sdk.WithSampler(sdk.NeverSample())).Tracer("test")
	ctx, _ := tracer.Start(t.Context(), "request")
	assert.Same(t, ctx, spans.With(ctx, tracer))
}
