package host

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"path/filepath"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raft/raft/internal/logqueue"
	"github.com/raft/raft/internal/notify"
	"github.com/raft/raft/internal/replica/disk"
	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/internal/replica/snapshot"
	"github.com/raft/raft/internal/replica/transport"
	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/raftlog"
)

// Host owns what its groups share: the workers, the log, and the connections to other hosts.
type Host struct {
	cfg    Config
	logger *slog.Logger
	lines  *logqueue.Queue // between all loggers of the host and Config.Logger
	ctx    context.Context // ends when the host does
	cancel context.CancelFunc

	identity  *Identity
	witness   *Witness
	witnessed chan struct{} // receives a signal when the witness has something new to store
	log       *raftlog.Log
	writer    *raftlog.Writer
	workers   []*worker
	transport *transport.Transport
	greeter   *wire.Greeter
	listening string         // see Host.contact
	running   sync.WaitGroup // the goroutines of the host, and the calls of Start and Remove
	// maybeFull receives a signal when the log may be full.
	maybeFull chan struct{}
	// started is the time of tick 0.
	started time.Time
	// needsTicks receives a signal when a worker is no longer idle.
	needsTicks chan struct{}
	// writing and sending limit how fast the snapshots of all groups together are written and sent.
	writing, sending *snapshot.Pacer
	// receiving is a semaphore that limits the snapshots being received.
	receiving chan struct{}
	fetches   fetches

	placement *Placement

	mu      sync.Mutex // guards groups, closing, ended, endings, broken and failure
	groups  map[uint64]*Member
	closing bool             // no group can be started any more
	ended   engine.Counts    // the summed counts of the groups that have ended
	endings map[uint64]error // by group: why it has ended, or could not be started
	many    bool
	load    engine.Load
	// measured is the log's statistics at the time when the average write time was last updated. Only
	// Host.tick uses it.
	measured raftlog.Stats
	// Syncs holds the durations of the log's writes.
	Syncs       *Durations
	certificate atomic.Pointer[validity] // as it was last read, or nil
	// broken says why no group can run any more, although the host is not closing.
	broken error
	// failure is the error of closing this host.
	failure error
	space   diskSpace
	// Commands holds the durations of the answered commands of all groups.
	Commands Durations
}

const (
	// logFileSize is smaller than the usual number of bytes between two snapshots. So a compaction
	// usually frees whole files, which the log can reuse instead of creating new ones.
	logFileSize = 4 << 20
	// logCacheSize is enough for followers that keep up. Entries for lagging followers are read from
	// the log's files.
	logCacheSize = 8 << 20
)

// Open opens the log, starts the workers, and listens. `many` is true for replica.NewHost, and
// false for replica.Open. With `many`, the host can have several workers, and balances leadership with other hosts.
func Open(cfg Config, many bool) (h *Host, err error) {
	defer func() {
		if err != nil {
			cfg.CloseListener()
		}
	}()
	if many && cfg.NonVoter {
		return nil, fmt.Errorf("%w: %s", engine.ErrConfig, nonVoterAdvice)
	}
	if many && cfg.drawsID() {
		return nil, fmt.Errorf("%w: Address and Peers work only with Open: give a Host an ID and Members", engine.ErrConfig)
	}
	if cfg, err = cfg.withDefaults(); err != nil {
		return nil, err
	}
	lines := logqueue.New(cfg.Logger, 2*time.Millisecond) // workers log, too
	defer lines.Flush()
	cfg.Logger = lines.Logger()
	if err := disk.MakeDir(cfg.Dir); err != nil {
		return nil, explainDir(cfg.Dir, fmt.Errorf("replica: %w", err))
	}
	files := disk.Of(cfg.Dir)
	if err := CheckLog(files, cfg.Dir); err != nil {
		return nil, err
	}
	// Open the log first: its file lock also keeps other processes away from the identity file.
	syncs := &Durations{}
	log, err := raftlog.Open(filepath.Join(cfg.Dir, "log"), raftlog.Options{
		FS: files, Logger: cfg.Logger, FileSize: logFileSize, CacheSize: logCacheSize, OnWrite: syncs.Add,
		OnDamage: func(g *raftlog.Group) { h.damaged(g) },
	})
	if err != nil && many {
		return nil, engine.ExplainLoss("host", explainDir(cfg.Dir, err))
	} else if err != nil {
		return nil, engine.ExplainLoss("member", explainDir(cfg.Dir, err))
	}
	me, err := cfg.openIdentity(files, log)
	if err != nil {
		return nil, errors.Join(err, log.Close())
	}
	witness, err := OpenWitness(me)
	if err = cmp.Or(me.Get().CheckHost(), err); err != nil {
		return nil, errors.Join(err, log.Close())
	}
	placed, err := OpenPlacement(log, files, cfg.Dir)
	if err != nil {
		return nil, errors.Join(err, log.Close())
	}
	l, err := transport.Listen(cfg.Listener, cfg.Listen)
	if err != nil {
		return nil, errors.Join(cfg.explainListen(err), log.Close())
	}
	h = &Host{
		cfg: cfg, logger: cfg.Logger.With("member", cfg.ID), log: log, writer: raftlog.NewWriter(log), groups: map[uint64]*Member{}, placement: placed, endings: map[uint64]error{}, maybeFull: make(chan struct{}, 1),
		identity: me, witness: witness, witnessed: make(chan struct{}, 1), lines: lines, Syncs: syncs,
	}
	h.many, h.receiving = many, make(chan struct{}, mostReceived)
	h.started, h.needsTicks = time.Now(), make(chan struct{}, 1)
	h.ctx, h.cancel = context.WithCancel(context.Background())
	h.writing, h.sending = snapshot.NewPacer(h.ctx, cfg.SnapshotRate), snapshot.NewPacer(h.ctx, cfg.SnapshotRate)
	h.connect(l)
	h.warnOfConfig(l)
	h.run()
	return h, nil
}

// run starts the goroutines of a host.
func (h *Host) run() {
	workers := 1
	if h.many {
		workers = max(1, runtime.GOMAXPROCS(0)/2)
	}
	for i := range workers {
		w := newWorker(h, i, workers)
		h.workers = append(h.workers, w)
		h.running.Go(func() { w.run(h.ctx) })
	}
	h.running.Go(h.transport.Run)
	h.running.Go(h.forgetHosts)
	h.running.Go(h.tick)
	h.running.Go(h.watchRoom)
	h.running.Go(h.watchSpace)
	h.running.Go(h.saveWitness)
	if h.cfg.TLS != nil {
		h.running.Go(h.watchCertificate)
	}
}

func (h *Host) worker(group uint64) *worker { return h.workers[WorkerOf(group, len(h.workers))] }

// WorkerOf returns the index of the worker that runs a group.
func WorkerOf(group uint64, workers int) int { return int(group % uint64(workers)) }

// damaged ends the member of a group whose log has lost data.
func (h *Host) damaged(log *raftlog.Group) {
	h.worker(log.ID()).event(func(e *engine.Engine) { e.Damaged(log) })
}

// releaseMemory releases unused buffers of the log and the peers. Each engine releases its own.
func (h *Host) releaseMemory() {
	h.log.ReleaseMemory()
	h.transport.ReleaseMemory()
}

func (h *Host) event(f func(*engine.Engine)) {
	for _, w := range h.workers {
		w.event(f)
	}
}

// perform begins what an effect of the engine asks for. It does not wait until that is done.
func (h *Host) perform(w *worker, e engine.Effect) {
	switch e := e.(type) {
	case engine.ViewChanged:
		h.mu.Lock()
		if m := h.groups[e.Group.ID()]; m != nil {
			m.setView(e.View)
		}
		h.mu.Unlock()
	case engine.HostsNamed: // worker.perform has passed the addresses on
	case engine.Identify:
		h.transport.Identify(e.Address)
	case engine.SaveDirs:
		h.running.Go(func() { h.saveDirs(w, e.Dirs) })
	case engine.Witnessed:
		h.witness.Note(e.Host, e.Extent)
		notify.Send(h.witnessed)
	case engine.StoreLoss:
		h.storeLoss(w, e)
	case engine.FetchSnapshot:
		h.fetch(w, e)
	case engine.DropSnapshots:
		r := RunnerOf(e.Group)
		r.background.Go(func() {
			if err := r.files.KeepOnly(e.Keep); err != nil {
				h.logger.Warn("removing old snapshots failed", "err", err)
			}
		})
	case engine.GroupEnded:
		h.mu.Lock()
		m := h.groups[e.Group.ID()]
		delete(h.groups, e.Group.ID())
		h.noteEnd(e.Group, e.Err)
		m.err = e.Err
		m.setView(engine.View{Lead: m.view.Lead, Members: m.view.Members}) // it leads no more
		h.mu.Unlock()
		m.runner.stop(e.Err)
		close(m.ended)
		h.running.Go(m.finish)
	default:
		panic(fmt.Sprintf("replica: effect of type %T", e))
	}
}

// fail ends all groups, and lets no further ones start.
func (h *Host) fail(why error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.broken = why
	h.event(func(e *engine.Engine) { e.RemoveAll(why) })
}

// ID returns the id of the host.
func (h *Host) ID() uint64 { return h.cfg.ID }

// Done implements replica.Host.Done.
func (h *Host) Done() <-chan struct{} { return h.ctx.Done() }

// Log returns the log of all groups.
func (h *Host) Log() *raftlog.Log { return h.log }

// End ends all groups without a handover, and releases the directory and the port. Call it once.
func (h *Host) End() {
	err := h.close(engine.ErrClosed)
	h.mu.Lock()
	defer h.mu.Unlock()
	h.failure = err
}

// Err returns the error of End, or nil.
func (h *Host) Err() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.failure
}

// close ends all groups with err, and closes the log. It returns when no goroutine of the host runs
// any more, and no call of Start or Remove.
func (h *Host) close(err error) error {
	h.mu.Lock()
	h.closing = true
	h.load.Close()
	groups := maps.Clone(h.groups)
	h.mu.Unlock()
	h.event(func(e *engine.Engine) { e.RemoveAll(err) })
	for _, m := range groups {
		<-m.ended
	}
	h.cancel()
	h.running.Wait()
	h.writer.Close()
	for _, m := range groups {
		m.runner.wait()
	}
	defer h.lines.Flush()
	return h.log.Close()
}
