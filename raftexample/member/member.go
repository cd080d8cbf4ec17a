package member

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raft/raft/internal/sys/notify"
	"github.com/raft/raft/raftexample/api"
	"github.com/raft/raft/raftexample/httpapi"
	"github.com/raft/raft/raftexample/internal/metrics"
	"github.com/raft/raft/raftexample/kvstore"
	"github.com/raft/raft/raftexample/raftnode"
	"github.com/raft/raft/raftexample/storage"
	"github.com/raft/raft/rafthttp"
)

// Member is one running member. Its methods may be called from any goroutine.
type Member struct {
	cfg       Config
	log       *slog.Logger
	clusterID uint64
	record    *record
	security  *security
	monitor   *monitor
	activity  activity
	room      *room
	shortage  shortage
	peerConns int // the limit for peers' connections: see maxPeerConns

	storage   *storage.Store
	node      *raftnode.Node
	transport *rafthttp.Transport
	peers     *peerClient

	clientListener, peerListener net.Listener
	clientServer, peerServer     *http.Server
	// serving is the context of all requests. It ends when unfinished requests must be aborted.
	serving   context.Context
	cutShort  context.CancelCauseFunc
	servers   sync.WaitGroup
	forPeers  atomic.Pointer[http.ServeMux] // serves peers; nil until the member has started
	starting  atomic.Pointer[string]        // why clients are not served yet; nil once they are
	requested atomic.Bool                   // whether this process was asked to bootstrap a cluster
	store     *store                        // store.Node is set after the member has started
	failed    chan error                    // receives the error of an HTTP server that has failed

	stopWatchers context.CancelFunc
	watchers     sync.WaitGroup // background goroutines that run until the member stops

	stopOnce      sync.Once
	stopRequested chan struct{}
	handover      bool // whether to transfer leadership first; set before stopRequested is closed
	done          chan struct{}
	err           error
}

// Start starts a member with its data directory. The member is part of a new cluster, joins an
// existing one, or restarts from its data. Start waits until the member can listen at its address.
// With a new data directory, it also waits until a majority of the others knows the member. A new
// cluster with a peer URL beyond loopback also waits until one member gets POST /bootstrap. ctx
// limits only these waits. After an error, nothing is left running. The error matches ErrUsage if
// the configuration must be changed, raftnode.ErrRemoved if the member was removed, and
// storage.ErrCorrupt if its data are damaged.
func Start(ctx context.Context, cfg Config) (_ *Member, err error) {
	m := &Member{
		activity:      activity{now: time.Now},
		failed:        make(chan error, 2),
		stopRequested: make(chan struct{}),
		done:          make(chan struct{}),
	}
	m.clientListener, m.peerListener = cfg.ClientListener, cfg.PeerListener
	m.serving, m.cutShort = context.WithCancelCause(context.Background())
	defer func() {
		if err != nil {
			err = errors.Join(err, m.release())
		}
	}()
	if m.cfg, err = cfg.withDefaults(); err != nil {
		return nil, err
	}
	m.log = m.cfg.Logger.With("member", m.cfg.ID)
	m.clusterID = ClusterID(m.cfg.ClusterName)
	if m.security, err = openSecurity(&m.cfg); err != nil {
		return nil, err
	}
	if m.monitor, err = newMonitor(metrics.Surroundings{Expiry: m.security.expiry, LogDropped: m.cfg.LogDropped}); err != nil {
		return nil, err
	}
	m.security.warnOfExpiry()
	m.limitFiles(filesAllowed())
	m.peers = newPeerClient(m.security.toPeers(), m.cfg.DialContext, m.clusterID)
	if err := m.listen(ctx); err != nil {
		return nil, err
	}
	me, err := claim(m.cfg.Dir, m.cfg.ID, m.cfg.ClusterName, m.cfg.Join)
	if err != nil {
		return nil, err
	}
	m.record = &record{dir: m.cfg.Dir, me: me}
	m.room = &room{reserve: m.cfg.DiskReserve, left: func() (uint64, error) { return m.storage.Room() }, log: m.log}
	// Start the servers before calling m.open, which may wait for other members. Meanwhile, clients
	// get status 503, and other new members can introduce themselves.
	m.servePeers()
	m.serveClients()
	if err := m.open(ctx); err != nil {
		return nil, err
	}
	m.room.measure()
	m.serve()
	watching, cancel := context.WithCancel(context.Background())
	m.stopWatchers = cancel
	m.watchers.Go(func() { m.watchForRemoval(watching) })
	m.watchers.Go(func() { m.watchElections(watching) })
	m.watchers.Go(func() { m.greetOthers(watching) })
	m.watchers.Go(func() { m.checkURL(watching) })
	m.watchers.Go(func() { notify.Every(watching.Done(), movedTicks*m.cfg.TickInterval, m.lookElsewhere) })
	m.watchers.Go(func() { notify.Every(watching.Done(), roomPause, m.room.measure) })
	m.watchers.Go(func() { notify.Every(watching.Done(), roomPause, m.storage.CheckFiles) })
	m.watchers.Go(func() { notify.Every(watching.Done(), roomPause, func() { m.askForRoom(watching) }) })
	m.watchers.Go(func() { notify.Every(watching.Done(), expiryPause, m.security.warnOfExpiry) })
	m.watchers.Go(func() { notify.Every(watching.Done(), strangerPause, m.forgetStrangers) })
	go m.supervise()
	return m, nil
}

// expiryPause is the time between checks of the certificates' expiry.
const expiryPause = 12 * time.Hour

// open opens the data and starts the raft node.
func (m *Member) open(ctx context.Context) (err error) {
	dir := filepath.Join(m.cfg.Dir, databaseDir)
	// Create the database only after the other members have admitted this one, which shows that the
	// cluster name is right. The database stores that name, so the operator cannot correct a wrong
	// name once the database exists.
	stored, err := hasEntries(dir)
	if err == nil && !stored {
		err = m.awaitAdmission(ctx)
	}
	if err != nil {
		return err
	}
	m.storage, err = storage.Open(storage.Options{
		Dir:           dir,
		ClusterID:     m.clusterID,
		MemberID:      m.cfg.ID,
		FS:            m.cfg.FS,
		MemTableBytes: m.cfg.MemTableBytes,
		Logger:        m.cfg.Logger,
	})
	if err != nil {
		return err
	}
	if !m.record.get().Stored {
		if err := m.record.update(func(me *identity) { me.Stored = true }); err != nil {
			return err
		}
	}
	raftCfg := raftnode.Config{
		ID:              m.cfg.ID,
		Log:             m.storage,
		Machine:         kvstore.New(m.storage),
		TickInterval:    m.cfg.TickInterval,
		SnapshotEntries: m.cfg.SnapshotEntries,
		SnapshotBytes:   m.cfg.SnapshotBytes,
		RemovalGrace:    m.cfg.RemovalGrace,
		Observer:        observer{m.monitor.timings, &m.activity},
		Logger:          m.cfg.Logger,
		Watch:           m.cfg.Watch,
	}
	if err := m.begin(ctx, &raftCfg); err != nil {
		return err
	}
	if m.node, err = raftnode.New(raftCfg); err != nil {
		return err
	}
	admitted := admission{Node: m.node, room: m.room}
	m.transport, err = rafthttp.New(rafthttp.Config{
		ID:        m.cfg.ID,
		ClusterID: m.clusterID,
		Raft:      admitted,
		Snapshots: admitted,
		// Allow almost no snapshot data in a message: members send snapshots as streams.
		MaxSnapshotData: 1,
		AdvertiseURL:    m.cfg.self().URL,
		AdmitPeer:       func(id uint64, _ string) bool { return m.security.strangers.admit(id, m.node.Members()) },
		TLS:             m.security.toPeers(),
		VerifyPeer:      m.security.verifyPeer(),
		Plaintext:       m.cfg.Insecure,
		DialContext:     m.cfg.DialContext,
		Logger:          slog.New(routine{m.log.Handler()}),
	})
	if err != nil {
		return err
	}
	if err := m.node.Start(m.transport); err != nil {
		return err
	}
	return m.monitor.watch(m)
}

// maxPeerConns limits the connections to the server for peers. The streams that the transport has
// hijacked from this server do not count.
const maxPeerConns = 256

// servePeers starts the server for peers. Until serve is called, this server only answers members
// that introduce themselves: see awaitAdmission. All other requests get status 503.
func (m *Member) servePeers() {
	starting := http.NewServeMux()
	starting.Handle("POST "+livesPath, m.fromCluster(withSums(http.HandlerFunc(m.serveLives))))
	starting.HandleFunc("/", func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, "this member is starting", http.StatusServiceUnavailable)
	})
	m.peerServer = &http.Server{
		Handler: httpapi.LimitBodies(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			cmp.Or(m.forPeers.Load(), starting).ServeHTTP(w, r)
		})),
		BaseContext:       func(net.Listener) context.Context { return m.serving },
		ReadHeaderTimeout: 5 * time.Second,
		// This limit does not apply to the streams that the transport has hijacked.
		WriteTimeout:   m.cfg.RequestTimeout + 30*time.Second,
		IdleTimeout:    time.Minute,
		MaxHeaderBytes: 16 << 10,
		ErrorLog:       httpapi.ServerLog(m.log),
	}
	httpapi.LimitConns(m.peerServer, m.peerConns, nil)
	m.serveOn(m.peerServer, m.peerListener)
}

// serve makes the servers, which are already running, begin to accept all requests.
func (m *Member) serve() {
	mux := http.NewServeMux()
	mux.Handle("/", m.transport.Handler())
	mux.Handle(peerPrefix+"/", m.peerHandler())
	m.forPeers.Store(mux)

	m.store.Node, m.store.membersAsReached = m.node, m.membersAsReached
	m.store.filesAreMissing = m.storage.FilesAreMissing
	m.starting.Store(nil)
}

func (m *Member) serveOn(server *http.Server, listener net.Listener) {
	m.servers.Go(func() {
		if err := server.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
			m.failed <- fmt.Errorf("server at %s: %w", listener.Addr(), err)
		}
	})
}

// ClientAddr returns the address for clients.
func (m *Member) ClientAddr() string { return m.clientListener.Addr().String() }

// ID returns the member's id.
func (m *Member) ID() uint64 { return m.cfg.ID }

// WaitLeader waits until this member knows a leader, and returns the leader's id.
func (m *Member) WaitLeader(ctx context.Context) (uint64, error) { return m.node.WaitLeader(ctx) }

// Status returns this member's own state.
func (m *Member) Status() api.Status { return m.node.Status() }

// Reload reads the certificates again, and logs if they have changed, are not valid or expire soon.
// Reload exists only for these log lines: new certificates and tokens take effect without it.
func (m *Member) Reload() { m.security.warnOfExpiry() }

// Done returns a channel that is closed when the member has stopped, for any reason.
func (m *Member) Done() <-chan struct{} { return m.done }

// Err returns the reason why the member has stopped: raftnode.ErrRemoved or a failure. It returns
// nil after a request to stop. Call it after Done is closed.
func (m *Member) Err() error { return m.err }
