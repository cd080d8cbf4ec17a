package clusterfaults

import (
	"context"
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/raft/raft/internal/sys/notify"
	"github.com/raft/raft/replica"
)

const clients = 6

// client makes random calls on random members, until the run ends.
func (r *run) client(number uint64, random *rand.Rand) {
	for r.ctx.Err() == nil {
		r.mu.Lock()
		s, idle := pick(random, r.servers...), time.Until(r.idleUntil)
		r.mu.Unlock()
		_ = notify.Sleep(r.ctx, max(idle, time.Duration(random.IntN(160))*time.Millisecond))
		group := random.IntN(len(r.histories))
		ctx, cancel := context.WithTimeout(r.ctx, pick(random, 20*time.Millisecond, 300*time.Millisecond, time.Second, 2*time.Second))
		if number%3 != 0 {
			r.call(ctx, s, group, call{kind: kindDo}, random.IntN(2*r.CommandBytes))
		} else if pick(random, true, false) || r.call(ctx, s, group, call{kind: kindRead}, 0) {
			// A stale read needs no messages if it follows a read.
			maxAge := pick(random, 0, 20*time.Millisecond, 200*time.Millisecond)
			r.call(ctx, s, group, call{kind: kindStale, maxAge: maxAge}, 0)
		}
		cancel()
	}
}

// backUp takes backups of random members, with a slow reader, until the run ends. Faults may fail them.
func (r *run) backUp(random *rand.Rand) {
	for ; r.ctx.Err() == nil; _ = notify.Sleep(r.ctx, time.Duration(random.IntN(1000))*time.Millisecond) {
		r.mu.Lock()
		s := pick(random, r.servers...)
		r.mu.Unlock()
		if m := s.member(random.IntN(len(r.histories))); m != nil {
			ctx, cancel := context.WithTimeout(r.ctx, 2*time.Second)
			_ = m.Backup(ctx, slowWriter(pick(random, 0, 20*time.Millisecond, 200*time.Millisecond)))
			cancel()
		}
	}
}

// slowWriter needs its time for each write.
type slowWriter time.Duration

func (w slowWriter) Write(b []byte) (int, error) {
	time.Sleep(time.Duration(w))
	return len(b), nil
}

// insist repeats a command and a read on a member until both are answered, or ctx ends.
func (r *run) insist(ctx context.Context, s *server, group int) {
	for _, kind := range []callKind{kindDo, kindRead} {
		for ctx.Err() == nil && !r.call(ctx, s, group, call{kind: kind}, 0) {
			_ = notify.Sleep(ctx, stepTime)
		}
	}
}

// call makes a call and records it. It reports whether the call was answered.
func (r *run) call(ctx context.Context, s *server, group int, c call, padding int) bool {
	m, h := s.member(group), r.histories[group]
	if m == nil {
		return false
	}
	var err error
	read := func(m machine) { c.length = m.read() }
	c.member, c.begin = s.id, h.now(r.began)
	switch c.kind {
	case kindDo:
		c.command = uint64(group+1)<<32 | uint64(c.begin.count)
		c.length, err = m.Do(ctx, appendPadding(binary.LittleEndian.AppendUint64(nil, c.command), padding))
	case kindRead:
		err = m.Read(ctx, read)
	case kindStale:
		err = m.ReadStale(ctx, c.maxAge, read)
	}
	c.end = h.now(r.began)
	switch {
	case err == nil:
	case c.kind != kindDo:
		return false
	case errors.Is(err, replica.ErrNoEffect) == errors.Is(err, replica.ErrUnknownOutcome):
		r.failf("an error of Do must match either ErrNoEffect or ErrUnknownOutcome: %v", err)
		return false
	case errors.Is(err, replica.ErrNoEffect):
		c.outcome = noEffect
	default:
		c.outcome = unknown
	}
	h.record(c)
	return err == nil
}
