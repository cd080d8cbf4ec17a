package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"slices"
	"time"

	"github.com/raft/raft/internal/sys/notify"
	"github.com/raft/raft/raftsql/internal/history"
)

// All that comes before a base expires when that base is older than Options.Keep, and has been read back whole. So the
// last state always stays. A cluster touches only its own chain.

// keepExpiring runs on all members. The others mostly find the work done.
func (u *uploader) keepExpiring(ctx context.Context) {
	var known ages
	usual := min(time.Hour, max(retryPause/4, u.Keep/8))
	for retry := retryPause; ctx.Err() == nil; {
		err := u.expire(ctx, &known)
		u.status.note(ctx, expiring, err)
		if err != nil {
			retry = min(2*retry, usual)
			_ = notify.Sleep(ctx, retry)
			continue
		}
		retry = retryPause
		stagger := u.rank() * usual / 4
		_ = notify.Sleep(ctx, usual+stagger)
	}
}

// aged is a base, and the sum of the steps in time from the beginning of its chain.
type aged struct {
	history.Object
	at     time.Duration
	seenAt time.Time
}

// ages holds the bases of a chain, so that only the objects since the last one are listed again.
type ages struct{ bases []aged }

// update returns the sum of the steps up to the end of the chain. No step counts for more than `longest`.
func (a *ages) update(ctx context.Context, s Store, chain history.Chain, longest time.Duration) (time.Duration, error) {
	var last aged
	if len(a.bases) > 0 {
		last = a.bases[len(a.bases)-1]
	}
	at, before := last.at, last.Last
	err := chain.Each(ctx, s, last.To.Index, func(o history.Object) bool {
		isCounted := o.To.Index == last.To.Index && o.Name() <= last.Name()
		if o.Kind == history.Start || isCounted {
			return true
		}
		at += max(-longest, min(longest, time.Duration(o.Last-before)))
		before = o.Last
		if o.Kind == history.Base {
			a.bases = append(a.bases, aged{Object: o, at: at, seenAt: time.Now()})
		}
		return true
	})
	return at, err
}

// oldBases returns the bases that are old enough. It trusts no single wall clock: this process must have seen the base for
// long enough, or the later objects must show that time in small steps.
func (u *uploader) oldBases(ctx context.Context, known *ages) ([]aged, error) {
	longest := u.Keep / 4
	at, err := known.update(ctx, u.store, u.chain, longest)
	return slices.DeleteFunc(slices.Clone(known.bases), func(b aged) bool {
		byClocks := at-b.at-2*longest >= u.Keep && u.db.WallClock().Sub(time.Unix(0, b.Last)) >= u.Keep
		return !byClocks && time.Since(b.seenAt) < u.Keep
	}), err
}

// oldestIndex returns that of the first object that can expire.
func (u *uploader) oldestIndex(ctx context.Context) (uint64, error) {
	index := uint64(math.MaxUint64)
	err := u.chain.Each(ctx, u.store, 0, func(o history.Object) bool {
		if o.Kind != history.Start {
			index = o.To.Index
		}
		return o.Kind == history.Start
	})
	return index, err
}

func (u *uploader) expire(ctx context.Context, known *ages) error {
	old, err := u.oldBases(ctx, known)
	if err != nil || len(old) == 0 {
		return err
	}
	oldest, err := u.oldestIndex(ctx)
	if err != nil {
		return err
	}
	known.bases = slices.DeleteFunc(known.bases, func(b aged) bool { return b.To.Index < oldest })
	base := old[len(old)-1]
	if base.To.Index <= oldest {
		return nil
	}
	if _, err := base.Read(ctx, u.store, nil); err != nil {
		if flaw, is := errors.AsType[*history.Flaw](err); is && errors.Is(flaw.Cause, fs.ErrNotExist) {
			known.bases = slices.DeleteFunc(known.bases, func(b aged) bool { return b == base })
			return nil
		}
		return fmt.Errorf("cannot delete expired archive objects, "+
			"because the database copy that supersedes them could not be read and verified: %w", err)
	}
	var failure error
	started := false
	err = u.chain.Each(ctx, u.store, 0, func(o history.Object) bool {
		if o.To.Index >= base.To.Index {
			return false
		}
		if o.Kind == history.Start && !started { // it says until when an earlier chain counts
			started = true
			return true
		}
		failure = o.Delete(ctx, u.store)
		return failure == nil
	})
	return cmp.Or(failure, err)
}
