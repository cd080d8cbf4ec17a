package clusterfaults

import (
	"context"
	"io"
	"log/slog"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
)

// damageHandler fails the run if a member finds its state damaged. These disks keep all that was synced, so the
// member has relied on something else. It would mend itself with the state of another member, and hide that.
type damageHandler struct {
	slog.Handler
	fail func(why string)
}

func (h damageHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return damageHandler{Handler: h.Handler.WithAttrs(attrs), fail: h.fail}
}

func (h damageHandler) Handle(ctx context.Context, record slog.Record) error {
	if _, damaged := ctx.(engine.DamageContext); damaged {
		h.fail(record.Message)
	}
	return h.Handler.Handle(ctx, record)
}

type stateless struct{}

func (stateless) Apply(int) int { return 0 }

func (stateless) Snapshot() (func(io.Writer) error, error) {
	return func(io.Writer) error { return nil }, nil
}

func (stateless) Restore(io.Reader) error { return nil }

func TestDamageFailsARun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		failures := make(chan string, 10)
		c := rafttest.NewCluster(t, 3, func(string) *stateless { return new(stateless) }, func(cfg *replica.Config) {
			cfg.Logger = slog.New(damageHandler{Handler: cfg.Logger.Handler(), fail: func(why string) { failures <- why }})
		})
		require.Empty(t, failures)
		c.Member(1).ReportDamage(nil)
		synctest.Wait()
		require.NotEmpty(t, failures)
	})
}
