package remote

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/url"
	"time"

	"github.com/raft/raft/internal/cli"
	"github.com/raft/raft/replica/admin"
)

// keepAlive is how often a member sends a byte during a long call. It is well below the usual timeouts of proxies.
const keepAlive = 2 * time.Second

// Post makes a call that may change the cluster, and decodes its answer. It never repeats the call.
func (f *Flags) Post(ctx context.Context, a *Answer, route string, more url.Values, body io.Reader, result any) error {
	ctx, cancel, parameters := f.Limit(ctx)
	defer cancel()
	ctx, e, stop := f.Watch(ctx, a.Endpoint, nil)
	defer stop()
	maps.Copy(parameters, more)
	parameters.Set("keepalive", keepAlive.String())
	err := e.Call(ctx, route, parameters, body, result)
	if errors.Is(err, errTooLarge) {
		return fmt.Errorf("%s: %w", a.URL, err)
	}
	if _, answered := errors.AsType[*admin.Error](err); err != nil && !answered {
		return &cli.Exit{Status: cli.ExitUnknown, Text: fmt.Sprintf("%s: %v", a.URL, err)}
	}
	return err
}

// Limit applies --timeout to a call. The member gives up first, because its error says what it has waited for.
func (f *Flags) Limit(ctx context.Context) (context.Context, context.CancelFunc, url.Values) {
	if f.Timeout == 0 {
		return ctx, func() {}, url.Values{}
	}
	ctx, cancel := context.WithTimeoutCause(ctx, f.Timeout+2*time.Second, fmt.Errorf("no response within %v", f.Timeout))
	return ctx, cancel, url.Values{"timeout": {f.Timeout.String()}}
}
