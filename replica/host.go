package replica

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"path/filepath"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raft/raft/internal/replica/disk"
	"github.com/raft/raft/raftlog"
)

// host owns what its groups share: the workers, the log, and the connections to other hosts.
type host struct {
	cfg    Config
	logger *slog.Logger
	ctx    context.Context // ends when the host does
	cancel context.CancelFunc

	identity *identity
	log      *raftlog.Log
	writer   *raftlog.Writer
	workers  []*worker
	listener *listener
	greeter  *greeter
	dialer   *dialer
	running  sync.WaitGroup // the goroutines of the host, and the calls of Start and Remove
	// maybeFull receives a signal when the log may be full.
	maybeFull chan struct{}
	// started is the time of tick 0.
	started time.Time
	// needsTicks receives a signal when a worker is no longer idle.
	needsTicks chan struct{}
	// writing and sending limit how fast the snapshots of all groups together are written and sent.
	writing, sending *pacer
	// receiving is a semaphore that limits the snapshots being received.
	receiving chan struct{}

	placement *placement

	mu      sync.Mutex // guards groups, closing, ended, endings, warned, broken, failure, and changes of peers
	peers   atomic.Pointer[map[route]*peer]
	groups  map[uint64]*member
	closing bool                 // no group can be started any more
	counts  callCounts           // the calls of all groups
	ended   groupCounts          // the summed counts of the groups that have ended
	endings map[uint64]error     // by group: why it has ended, or could not be started
	warned  map[string]time.Time // when each warning was last logged: see host.warn
	pending sync.Map             // a *sync.Pool for each type of result: see pendingOf
	many    bool
	load    ownLoad
	// measured is the log's statistics at the time when the average write time was last updated. Only
	// host.tick uses it.
	measured raftlog.Stats
	// broken says why no group can run any more, although the host is not closing.
	broken error
	// failure is the error of closing this host.
	failure error
}

const (
	// logFileSize is smaller than the usual number of bytes between two snapshots. So a compaction
	// usually frees whole files, which the log can reuse instead of creating new ones.
	logFileSize = 4 << 20
	// logCacheSize is enough for followers that keep up. Entries for lagging followers are read from
	// the log's files.
	logCacheSize = 8 << 20
)

// openHost opens the log, starts the workers, and listens. `many` is true for NewHost, and false for
// Open. With `many`, the host can have several workers, and balances leadership with other hosts.
func openHost(cfg Config, many bool) (*host, error) {
	if err := disk.MakeDir(cfg.Dir); err != nil {
		return nil, fmt.Errorf("replica: %w", err)
	}
	files := disk.Of(cfg.Dir)
	if err := checkLog(files, cfg.Dir); err != nil {
		return nil, err
	}
	var h *host
	// Open the log first: its file lock also keeps other processes away from the identity file.
	log, err := raftlog.Open(filepath.Join(cfg.Dir, "log"), raftlog.Options{
		FS: files, Logger: cfg.Logger, FileSize: logFileSize, CacheSize: logCacheSize, OnDamage: func(g *raftlog.Group) { h.damaged(g) },
	})
	if err != nil && many {
		return nil, explainLoss("host", err)
	} else if err != nil {
		return nil, explainLoss("member", err)
	}
	me, err := openIdentity(files, cfg.Dir, identityRecord{ID: cfg.ID, DirID: rand.Text()}, log)
	if err != nil {
		return nil, errors.Join(err, log.Close())
	}
	placed, err := openPlacement(log, files, cfg.Dir)
	if err != nil {
		return nil, errors.Join(err, log.Close())
	}
	l, err := listenOn(cfg.Listener, cfg.Listen)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("replica: %w", err), log.Close())
	}
	h = &host{
		cfg: cfg, logger: cfg.Logger.With("member", cfg.ID), log: log, writer: raftlog.NewWriter(log), groups: map[uint64]*member{}, placement: placed, endings: map[uint64]error{}, maybeFull: make(chan struct{}, 1),
		identity: me, warned: map[string]time.Time{},
	}
	h.many, h.receiving = many, make(chan struct{}, mostReceived)
	h.started, h.needsTicks = time.Now(), make(chan struct{}, 1)
	h.ctx, h.cancel = context.WithCancel(context.Background())
	h.writing, h.sending = newPacer(h.ctx, cfg.SnapshotRate), newPacer(h.ctx, cfg.SnapshotRate)
	h.connect(l)
	workers := 1
	if many {
		workers = max(1, runtime.GOMAXPROCS(0)/2)
	}
	for i := range workers {
		w := newWorker(h)
		w.engine.workerIndex, w.engine.workerCount = uint64(i), uint64(workers)
		h.workers = append(h.workers, w)
		h.running.Go(func() { w.run(h.ctx) })
	}
	h.running.Go(func() { h.listener.run(h.ctx, h.fail) })
	h.running.Go(h.tick)
	h.running.Go(h.watchRoom)
	return h, nil
}

func (h *host) worker(group uint64) *worker { return h.workers[workerOf(group, len(h.workers))] }

func workerOf(group uint64, workers int) int { return int(group % uint64(workers)) }

// damaged ends the member of a group whose log has lost data.
func (h *host) damaged(log *raftlog.Group) {
	h.worker(log.ID()).event(func(e *engine) { e.damaged(log) })
}

// releaseMemory releases unused buffers of the log and the peers. Each engine releases its own.
func (h *host) releaseMemory() {
	h.log.ReleaseMemory()
	for _, p := range *h.peers.Load() {
		p.releaseMemory()
	}
}

// deliver gives received frames to the workers of their groups.
func (h *host) deliver(frames []frame) {
	if len(h.workers) == 1 {
		h.workers[0].post(func(in *input) { in.frames = append(in.frames, frames...) })
		return
	}
	for i, w := range h.workers {
		w.post(func(in *input) {
			for _, f := range frames {
				if f.isFor(i, len(h.workers)) {
					in.frames = append(in.frames, f)
				}
			}
		})
	}
}

// isFor reports whether a worker gets this frame. Each worker gets the frames for its groups, and
// all signs of life.
func (f *frame) isFor(worker, workers int) bool {
	return workerOf(f.group, workers) == worker || f.kind == frameAlive
}

func (h *host) event(f func(*engine)) {
	for _, w := range h.workers {
		w.event(f)
	}
}

// perform begins what an effect of the engine asks for. It does not wait until that is done.
func (h *host) perform(w *worker, e effect) {
	switch e := e.(type) {
	case viewChanged:
		h.mu.Lock()
		if m := h.groups[e.g.id]; m != nil {
			if m.view = e.view; m.changed != nil {
				close(m.changed)
				m.changed = nil
			}
		}
		h.mu.Unlock()
	case hostsNamed: // worker.perform has passed the addresses on
	case saveDirs:
		h.running.Go(func() { h.saveDirs(w, e.dirs) })
	case fetchSnapshot:
		h.fetch(w, e)
	case dropSnapshots:
		e.g.runner.background.Go(func() {
			if err := e.g.runner.files.keepOnly(e.keep); err != nil {
				h.logger.Warn("removing old snapshots failed", "err", err)
			}
		})
	case groupEnded:
		h.mu.Lock()
		m := h.groups[e.g.id]
		delete(h.groups, e.g.id)
		h.noteEnd(e.g, e.err)
		h.mu.Unlock()
		m.err = e.err
		close(m.ended)
		h.running.Go(m.finish)
	default:
		panic(fmt.Sprintf("replica: effect of type %T", e))
	}
}

// mostReceived limits the snapshots that a host receives at the same time. A host that was down for
// long may need thousands, and each transfer needs memory for its buffers on both sides.
const mostReceived = 64

// fetch begins to receive a snapshot file. If an earlier transfer to the same group still runs,
// fetch stops it.
func (h *host) fetch(w *worker, e fetchSnapshot) {
	ctx, cancel := context.WithCancel(h.ctx)
	former := e.g.runner.fetch
	if former.cancel != nil {
		former.cancel()
	}
	done, d := make(chan struct{}), *h.dialer
	d.cluster = e.g.cluster
	e.g.runner.fetch = fetching{cancel: cancel, done: done}
	e.g.runner.background.Go(func() {
		defer close(done)
		defer cancel()
		if former.done != nil {
			<-former.done // the former transfer may have the same file open
		}
		select {
		case h.receiving <- struct{}{}:
			defer func() { <-h.receiving }()
		case <-ctx.Done():
		}
		f := fetcher{files: e.g.runner.files, dialer: &d, logger: h.logger, from: e.from, address: h.address, wanted: e.info}
		info, err := f.run(ctx)
		w.event(func(en *engine) { en.fetched(e.g, e.info, info, err) })
	})
}

// fail ends all groups, and lets no further ones start.
func (h *host) fail(why error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.broken = why
	h.event(func(e *engine) { e.removeAll(why) })
}

func (h *host) end() {
	err := h.close(ErrClosed)
	h.mu.Lock()
	defer h.mu.Unlock()
	h.failure = err
}

func (h *host) whyFailed() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.failure
}

// close ends all groups with err, and closes the log. It returns when no goroutine of the host runs
// any more, and no call of Start or Remove.
func (h *host) close(err error) error {
	h.mu.Lock()
	h.closing = true
	h.load.closing.Store(true)
	groups := maps.Clone(h.groups)
	h.mu.Unlock()
	h.event(func(e *engine) { e.removeAll(err) })
	for _, m := range groups {
		<-m.ended
	}
	h.cancel()
	h.running.Wait()
	h.writer.Close()
	for _, m := range groups {
		m.runner.wait()
	}
	return h.log.Close()
}
