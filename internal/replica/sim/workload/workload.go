// Package workload draws callers from a seed, runs them in virtual time, and counts how their calls end.
//
// Package compat copies it into the last release, so it must compile there too.
package workload

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"
)

// OneOf draws one of the choices.
func OneOf[T any](r *rand.Rand, choices ...T) T { return choices[r.IntN(len(choices))] }

// Times is a distribution of durations. With only a Mean, all are equal.
type Times struct {
	Mean time.Duration
	// Spread makes them exponential.
	Spread bool
	// Rare: one in so many is long, and these take nine tenths of all the time.
	Rare int
}

// Draw returns a duration.
func (t Times) Draw(r *rand.Rand) time.Duration {
	switch {
	case t.Spread:
		return time.Duration(r.ExpFloat64() * float64(t.Mean))
	case t.Rare == 0:
		return t.Mean
	case r.IntN(t.Rare) == 0:
		return t.Mean * time.Duration(1+9*t.Rare) / 10
	}
	return t.Mean / 10
}

func (t Times) String() string {
	switch mean := t.Mean.Round(time.Microsecond); {
	case t.Spread:
		return fmt.Sprintf("~%v", mean)
	case t.Rare > 0:
		return fmt.Sprintf("%v(1 in %d)", mean, t.Rare)
	default:
		return mean.String()
	}
}

// NoDeadline is a Deadline for calls that have none.
const NoDeadline time.Duration = -1

// Load describes callers.
type Load struct {
	Seed uint64
	// Cost is the work that a call asks for.
	Cost Times
	// Rate is the mean number of calls in a second.
	Rate int
	// Burst calls arrive together, at even intervals. With 0, single ones arrive at random times.
	Burst int
	// Callers makes the loop closed: each waits for its answer, and then pauses. They reach the Rate only if calls take no time.
	Callers int
	// Deadline is the time that each call has. The default is 2 s.
	Deadline time.Duration
	// Cancel, unless it is 0, is the time after which a caller cancels its call. The member cannot foresee that.
	Cancel time.Duration
	// Retries is how often a caller repeats a failed call, at once. All attempts count as one call.
	Retries int
	// Calls begin for the time Lasts. Those in the first part of it, Skip, are not counted.
	Lasts, Skip time.Duration
}

// DrawArrivals returns a load without a Cost: open, closed or in bursts.
func DrawArrivals(r *rand.Rand, rate int) Load {
	l := Load{Seed: r.Uint64N(1000), Rate: rate, Lasts: 10 * time.Second}
	l.Deadline = OneOf[time.Duration](r, 300, 1000, 2000, 2000, 5000) * time.Millisecond
	switch r.IntN(3) {
	case 0:
		l.Callers = OneOf(r, 20, 100, 500)
	case 1:
		l.Burst = int(float64(rate) * l.Deadline.Seconds() * OneOf(r, 0.1, 0.3, 0.6, 0.9))
	}
	return l
}

// DrawLeaving returns the load with callers that cancel when their time is up, and may retry. They have a later deadline, or none.
func (l Load) DrawLeaving(r *rand.Rand) Load {
	l.Cancel = l.Deadline
	l.Deadline = OneOf(r, NoDeadline, 5*l.Cancel, time.Minute)
	l.Retries = OneOf(r, 0, 2)
	return l
}

// Call makes a call with a cost. The number of the caller selects a member.
type Call func(ctx context.Context, caller int, cost time.Duration) error

// Offer makes the calls, and returns after the time Lasts. It does not wait for the last answers.
func (l Load) Offer(call Call) *Calls {
	l.Deadline = cmp.Or(l.Deadline, 2*time.Second)
	calls, began := &Calls{tally: Tally{patience: cmp.Or(l.Cancel, l.Deadline)}}, time.Now()
	goesOn := func(pause time.Duration) bool {
		time.Sleep(min(pause, l.Lasts-time.Since(began)))
		return time.Since(began) < l.Lasts
	}
	one := func(caller int, cost time.Duration) {
		at := time.Now()
		err := l.attempt(call, caller, cost)
		for left := l.Retries; err != nil && left > 0; left-- {
			err = l.attempt(call, caller, cost)
		}
		if at.Sub(began) >= l.Skip {
			calls.note(time.Since(at), err)
		}
	}
	pause := Times{Mean: time.Duration(max(1, l.Burst, l.Callers)) * time.Second / time.Duration(l.Rate), Spread: l.Burst == 0}
	for caller := range l.Callers {
		calls.running.Go(func() {
			for r := rand.New(rand.NewPCG(l.Seed, uint64(caller))); goesOn(pause.Draw(r)); {
				one(caller, l.Cost.Draw(r))
			}
		})
	}
	r, size := rand.New(rand.NewPCG(l.Seed, 0)), max(1, l.Burst)
	for first, more := 0, l.Callers == 0; more; first, more = first+size, goesOn(pause.Draw(r)) {
		for i := range size {
			cost := l.Cost.Draw(r)
			calls.running.Go(func() { one(first+i, cost) })
		}
	}
	goesOn(l.Lasts)
	return calls
}

func (l Load) attempt(call Call, caller int, cost time.Duration) error {
	ctx, cancel := l.context()
	defer cancel()
	if l.Cancel > 0 {
		defer time.AfterFunc(l.Cancel, cancel).Stop()
	}
	return call(ctx, caller, cost)
}

func (l Load) context() (context.Context, context.CancelFunc) {
	if l.Deadline == NoDeadline {
		return context.WithCancel(context.Background())
	}
	return context.WithTimeout(context.Background(), l.Deadline)
}

// Calls are the calls of a Load.
type Calls struct {
	running sync.WaitGroup
	mu      sync.Mutex
	tally   Tally
}

func (c *Calls) note(took time.Duration, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.tally.note(took, err)
}

// Wait waits for the end of all calls.
func (c *Calls) Wait() Tally {
	c.running.Wait()
	return c.tally
}
