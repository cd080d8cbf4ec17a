package driver

import (
	"context"
	"time"
)

// MaxWait limits each wait for the cluster. 0 is no limit.
type MaxWait time.Duration

// Limit returns the context for one wait. A deadline of the caller comes first.
func (m MaxWait) Limit(ctx context.Context) (context.Context, context.CancelFunc) {
	if m == 0 {
		return ctx, func() {}
	}
	if _, limited := ctx.Deadline(); limited {
		return ctx, func() {}
	}
	return context.WithTimeout(context.WithValue(ctx, unlimitedKey{}, ctx), time.Duration(m))
}

type unlimitedKey struct{}

// Unlimited returns the context that Limit has got. That one does not end with the wait.
func Unlimited(ctx context.Context) context.Context {
	if caller, limited := ctx.Value(unlimitedKey{}).(context.Context); limited {
		return caller
	}
	return ctx
}

// toSend adds a second for each MiB, because sending a large change is work.
func (m MaxWait) toSend(bytes int64) MaxWait {
	if m == 0 {
		return 0
	}
	return max(m, m+MaxWait(bytes>>20)*MaxWait(time.Second)) // the sum may overflow
}
