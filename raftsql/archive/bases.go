package archive

import (
	"cmp"
	"context"
	"errors"
	"io"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/raft/raft/internal/sys/notify"
	"github.com/raft/raft/raftsql/internal/history"
	"github.com/raft/raft/raftsql/internal/pages"
)

const (
	// A new base is due when the pieces since the last one are as much work as that, and at least leastWork.
	leastWork = 1 << 20
	// mostPieces limits the requests of an extraction.
	mostPieces = 20_000
	// longestReviewPause lies between two searches for a missing object.
	longestReviewPause = 10 * time.Minute
	// A member that stands by expects another one to upload a base at slowRate bytes a second.
	slowRate = 1 << 20
)

func workOf(piece history.Object) int64 { return piece.Work + max(4<<10, piece.Size/mostPieces) }

func (o Options) reviewPause() time.Duration {
	return min(longestReviewPause, max(retryPause, o.Keep/8))
}

var errNoBase = errors.New("the archive store has no full copy of the database")

// baseKeeper uploads a base when the newest state cannot be extracted, or takes too much work.
type baseKeeper struct {
	*archiver
	progress *progress
	// added gets a signal for each piece. wake calls for a review.
	added, wake chan struct{}
	// broken says that the newest state is known to be out of reach.
	broken atomic.Bool

	first *frozen // or nil
	// index is that of the last base that was listed.
	index    uint64
	scrubber *scrubber
	// examined is the last position.suspect that was looked for.
	examined string
	// renewals limits the bases that only save work.
	renewals budget
}

func (a *archiver) newBaseKeeper(p *progress, index uint64) *baseKeeper {
	return &baseKeeper{
		archiver: a, progress: p, added: newSignal(), wake: newSignal(), index: index,
		scrubber: newScrubber(a.store, a.Keep), renewals: budget{interval: min(time.Minute, a.Keep/8), burst: 3},
	}
}

// lack returns an error if pieces alone do not help. Any goroutine may call it.
func (k *baseKeeper) lack() error {
	if k.broken.Load() {
		return errNoBase
	}
	return nil
}

// alert takes the note of another member's review. Any goroutine may call it.
func (k *baseKeeper) alert(suspect string) {
	if suspect != "" && suspect == k.progress.get().suspect {
		return
	}
	k.progress.update(func(p *position) { p.suspect = cmp.Or(suspect, p.suspect) })
	notify.Send(k.wake)
}

// review is what the store says of the newest state.
type review struct {
	usable bool
	flaw   *history.Flaw // or nil
	// The next base is due when position.work reaches mostWork, or with a change after renewAt.
	mostWork, renewAt int64
}

// repair is a time in which the newest state is not known to be in reach.
type repair struct {
	since time.Time
	// A store may spoil each new base, so the pause after one grows.
	notBefore time.Time
	failure   error
}

// run returns with errForked, or when ctx has ended.
func (k *baseKeeper) run(ctx context.Context) error {
	var open *repair
	if k.first != nil {
		failure := k.put(ctx, k.first)
		open = &repair{since: time.Now(), failure: failure}
	}
	for ctx.Err() == nil {
		r, err := k.review(ctx)
		if err == errForked || ctx.Err() != nil {
			return err
		}
		if err == nil {
			k.broken.Store(!r.usable)
		}
		k.announce(r, open == nil)
		if r.usable {
			open = nil
			k.status.confirm(basing)
			k.renewWhenDue(ctx, r)
			continue
		}
		open = cmp.Or(open, &repair{since: time.Now()})
		if err != nil {
			k.status.fail(ctx, basing, err, time.Now())
			_ = notify.Sleep(ctx, 2*retryPause)
			continue
		}
		k.mend(ctx, r.flaw, open)
	}
	return ctx.Err()
}

// announce repeats a flaw, for members that start later.
func (k *baseKeeper) announce(r review, wasUsable bool) {
	switch {
	case r.flaw != nil && k.watches(k.progress.get()):
		k.peers.announce(note{Kind: reviewed, Name: r.flaw.Object.Name()})
	case r.usable != wasUsable:
		k.peers.announce(note{Kind: reviewed})
	}
}

// mend uploads a base, or waits a while for another member to do so. The flaw may be nil.
func (k *baseKeeper) mend(ctx context.Context, flaw *history.Flaw, r *repair) {
	if flaw == nil {
		k.status.fail(ctx, basing, r.failure, r.since)
	} else {
		k.status.fail(ctx, basing, cmp.Or(r.failure, error(flaw)), time.Unix(0, flaw.Object.First))
	}
	lasted := time.Since(r.since)
	wait := time.Until(r.notBefore)
	if p := k.progress.get(); !p.active {
		uploadTime := time.Duration(1+k.db.Outline().Size/slowRate) * time.Second
		patience := takeOver + (1+k.rank())*uploadTime
		wait = max(wait, patience-min(lasted, time.Since(p.baseAt)))
	}
	if wait > 0 {
		notify.ReceiveWithin(ctx, k.wake, min(wait, max(retryPause, lasted), time.Minute))
		return
	}
	k.db.Log.Warn("archive objects are missing or corrupt; uploading a new full copy of the database: " +
		"check that the archive store is mounted")
	r.failure = k.renew(ctx)
	longest := min(time.Hour, k.Keep/8)
	if r.failure != nil {
		longest = min(time.Minute, time.Duration(k.db.Outline().Size/slowRate)*time.Second)
	}
	r.notBefore = time.Now().Add(max(retryPause, min(lasted, longest)))
}

// renewWhenDue returns when a review may have another result.
func (k *baseKeeper) renewWhenDue(ctx context.Context, r review) {
	if !k.isDue(r) {
		k.status.note(ctx, basing, nil)
	} else if k.renewals.wait() <= 0 {
		k.renewals.spend(1)
		if view, _, err := k.db.Local(); err == nil { // renew meets the same error
			k.wipe(ctx, view)
		}
		err := k.renew(ctx)
		k.status.note(ctx, basing, err)
		if err != nil {
			_ = notify.Sleep(ctx, retryPause)
		}
		return
	}
	nextReview := time.After(k.reviewPause())
	for {
		var renewal <-chan time.Time
		if k.isDue(r) {
			renewal = time.After(k.renewals.wait())
		}
		select {
		case <-k.added:
			continue
		case <-renewal:
		case <-k.wake:
		case <-nextReview:
		case <-ctx.Done():
		}
		return
	}
}

// isDue leaves out the work for an incomplete change, because a base would hold its parts again.
func (k *baseKeeper) isDue(r review) bool {
	const margin = 2 // position.staged is an estimate
	p := k.progress.get()
	isOld := p.head.Last > r.renewAt && p.head.To.Index > k.index // only a new base lets the old one expire
	return p.active && (p.work-margin*p.staged >= r.mostWork || isOld)
}

func (k *baseKeeper) review(ctx context.Context) (review, error) {
	p := k.progress.get()
	l, _, err := p.head.Chain.List(ctx, k.store, k.index)
	if err != nil || len(l) == 0 || l[len(l)-1].To.Index < p.head.To.Index {
		return review{}, err
	}
	if branches := l.Branches(ctx, k.store); len(branches) > 1 {
		return review{}, errForked
	}
	k.index = max(k.index, lastBaseIndex(l))
	l = slices.DeleteFunc(l, func(o history.Object) bool { return o.To.Index < k.index })
	route, flaw := k.route(ctx, l, p)
	if route == nil {
		return review{flaw: flaw}, nil
	}
	base, last := route[0], route[len(route)-1]
	left := max(leastWork, last.Size)
	left -= max(0, base.Size-last.Size) // the database has shrunk
	for _, piece := range route[1:] {
		left -= workOf(piece)
	}
	return review{usable: true, mostWork: p.work + left, renewAt: base.Last + int64(k.Keep/2)}, nil
}

// route returns the way to the newest state. It reads that back now and then, and after any member has found a flaw in it.
func (k *baseKeeper) route(ctx context.Context, l history.Line, p position) (history.Line, *history.Flaw) {
	s := k.scrubber
	route := s.route(l)
	if suspect, _ := history.Parse(p.suspect); p.suspect != k.examined && slices.Contains(route, suspect) {
		s.doubted = true
		k.status.doubt(basing)
	}
	k.examined = p.suspect
	if s.doubted || !time.Now().Before(s.dueAt) && k.watches(p) {
		return s.scrub(ctx, l)
	}
	return route, nil
}

// lastBaseIndex returns 0 if there is no base.
func lastBaseIndex(l history.Line) uint64 {
	for _, o := range slices.Backward(l) {
		if o.Kind == history.Base {
			return o.To.Index
		}
	}
	return 0
}

func (k *baseKeeper) renew(ctx context.Context) error {
	base, err := k.freeze(ctx, k.progress.get().head.Chain)
	if err != nil {
		return err
	}
	return k.put(ctx, base)
}

// releasing is the body of a base.
type releasing struct {
	io.Reader
	file *pages.File
}

func (r releasing) Close() error {
	r.file.Release()
	return nil
}

func (k *baseKeeper) put(ctx context.Context, base *frozen) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if othersWait := k.broken.Load(); othersWait {
		go k.peers.announceBase(ctx)
	}
	snapshot := io.NewSectionReader(base.file.Snapshot(nil), 0, math.MaxInt64)
	progress := k.db.NewProgress("uploading the database to the archive")
	return base.Put(ctx, k.store, k.header(base.cursor), releasing{Reader: io.TeeReader(snapshot, progress), file: base.file})
}
