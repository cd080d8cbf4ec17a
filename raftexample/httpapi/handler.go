package httpapi

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/raft/raft/raftexample/api"
	"github.com/raft/raft/raftexample/kvstore"
)

// Limits of requests.
const (
	// MaxKeyBytes is the largest length of a key, percent-decoded.
	MaxKeyBytes = kvstore.MaxKeySize
	// MaxValueBytes is the largest length of a value.
	MaxValueBytes = kvstore.MaxValueSize
	// maxURLBytes is the largest length of a peer URL.
	maxURLBytes = 2048
)

// Options configures a Handler. The zero value of every field is safe.
type Options struct {
	// Timeout limits how long a request waits for the store. Default 5 s.
	Timeout time.Duration
	// BodyTimeout limits the time for receiving a body. Default 10 s.
	BodyTimeout time.Duration
	// MaxBodyBytes limits the memory for the bodies of all requests together. A separate limit of
	// the same size applies to the bodies of all answers. The first 16 KiB of each body are exempt.
	// A request that would exceed either limit gets status 503. The minimum is MaxValueBytes.
	// Default 32 MiB.
	MaxBodyBytes int64
	// MaxConns limits the connections of NewServer. If a new connection exceeds the limit, the
	// server closes the connection that has waited longest for its client. Requests to the store
	// may use at most three quarters of the connections. Further requests to the store get status
	// 503. Default 1024.
	MaxConns int
	// Token is the token that clients must send. Default: none.
	Token *Token
	// Hosts are the host names that requests may use for this member, in addition to localhost
	// and IP addresses. Other names are refused, because they may come from a page that attacks
	// this member through a browser (DNS rebinding). Default: all names are allowed.
	Hosts []string
	// Ready returns nil if requests can be served, otherwise the reason why not. Until Ready
	// returns nil, the Store is not called. Default: requests are always served.
	Ready func() error
	// Bootstrap serves POST /bootstrap, even while Ready returns an error. With check, it must change
	// nothing. Default: there is no such route.
	Bootstrap func(check bool) error
	// Metrics serves /metrics. Default: there is no such route.
	Metrics http.Handler
	// Cluster returns the state of all members. The routes "/" and "/cluster" exist only if it is
	// set.
	Cluster func(ctx context.Context) Cluster
	// Profiling enables /debug/pprof/.
	Profiling bool
	// Served is called for every answer, with the route, the method, the status and the duration.
	// The route is one of a few fixed names, for example /kv/ for all keys. Default: none.
	Served func(route, method string, status int, took time.Duration)
	// Closed is called for each connection that is closed because of MaxConns. Default: none.
	Closed func()
	// Batched is called for every operation of a batch, with its name, status and duration. The
	// callback Served is called only once for the whole batch. Default: none.
	Batched func(op string, status int, took time.Duration)
	// Logger gets failures of this member at level Error, refused clients at Warn, and details at
	// Debug. Default: none.
	Logger *slog.Logger
}

// Handler serves the requests that the package documentation lists.
type Handler struct {
	store   Store
	opts    Options
	log     *slog.Logger
	bodies  *semaphore.Weighted
	answers *semaphore.Weighted
	reads   *semaphore.Weighted
	lists   *semaphore.Weighted
	// Two semaphores limit list requests. waitingLists limits all that are in progress, waiting or
	// reading. Handler.lists limits those that read at the same time.
	waitingLists *semaphore.Weighted
	backups      *semaphore.Weighted
	batched      *semaphore.Weighted
	mux          *http.ServeMux
	keys         http.Handler // serves /kv and all paths below it
	// The outermost handler: it checks each request with Handler.guard, and then serves it.
	guarded http.Handler
}

// New returns a handler that serves store.
func New(store Store, opts Options) *Handler {
	// Zero and negative values select the default.
	opts.Timeout = cmp.Or(max(opts.Timeout, 0), 5*time.Second)
	opts.BodyTimeout = cmp.Or(max(opts.BodyTimeout, 0), 10*time.Second)
	opts.MaxBodyBytes = max(cmp.Or(max(opts.MaxBodyBytes, 0), 32<<20), MaxValueBytes)
	opts.MaxConns = cmp.Or(max(opts.MaxConns, 0), 1024)
	if opts.Ready == nil {
		opts.Ready = func() error { return nil }
	}
	opts.Logger = cmp.Or(opts.Logger, slog.New(slog.DiscardHandler))
	h := &Handler{
		store:        store,
		opts:         opts,
		log:          opts.Logger,
		bodies:       semaphore.NewWeighted(opts.MaxBodyBytes),
		answers:      semaphore.NewWeighted(opts.MaxBodyBytes),
		reads:        semaphore.NewWeighted(maxReads),
		lists:        semaphore.NewWeighted(maxLists),
		waitingLists: semaphore.NewWeighted(maxWaitingLists),
		backups:      semaphore.NewWeighted(maxBackups),
		batched:      semaphore.NewWeighted(maxBatched),
	}
	h.routes()
	h.inspection()
	h.pages()
	h.guarded = LimitBodies(h.observed(h.guard(http.HandlerFunc(h.route))))
	return h
}

func (h *Handler) routes() {
	h.keys = h.serve(methods{
		http.MethodGet: bodiless(h.getKey), http.MethodPut: h.putKey, http.MethodDelete: bodiless(h.deleteKey),
	})
	h.mux = http.NewServeMux()
	h.mux.Handle("/batch", h.serve(methods{http.MethodPost: h.postBatch}))
	h.mux.Handle("/members", h.serve(methods{http.MethodGet: simple(h.getMembers)}))
	h.mux.Handle("/members/{id}", h.serve(methods{
		http.MethodPost: h.postMember, http.MethodDelete: bodiless(h.deleteMember),
	}))
	h.mux.Handle("/members/{id}/leader", h.serve(methods{http.MethodPost: simple(h.postLeader)}))
	h.mux.Handle("/backup", h.serve(methods{http.MethodGet: simple(h.getBackup)}))
	h.mux.Handle("/status", h.serve(methods{http.MethodGet: simple(h.getStatus)}))
	h.mux.Handle("/healthz", h.serve(methods{http.MethodGet: simple(h.getHealth)}))
	if h.opts.Bootstrap != nil {
		h.mux.Handle(bootstrapPath, h.serve(methods{http.MethodPost: bodiless(h.postBootstrap)}))
	}
	h.mux.Handle("/", h.serve(nil))
}

// ServeHTTP implements http.Handler.
func (h *Handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	// Forbid HTTP caches, because they could return outdated values.
	w.Header().Set("Cache-Control", "no-store")
	h.guarded.ServeHTTP(w, r)
}

func (h *Handler) route(w http.ResponseWriter, r *http.Request) {
	if err := h.opts.Ready(); err != nil && r.URL.Path != bootstrapPath {
		h.fail(w, r, errorf(http.StatusServiceUnavailable, "%v", err))
		return
	}
	if r.URL.Path == "*" {
		h.fail(w, r, errorf(http.StatusBadRequest, "the request names no path"))
		return
	}
	// Bypass http.ServeMux: for keys such as "a//b" and "..", it would redirect to a cleaned path.
	if isKeyPath(r) {
		h.keys.ServeHTTP(w, r)
		return
	}
	h.mux.ServeHTTP(w, r)
}

// begin returns a context with the time limit for a call of the store. Until end is called, the
// server does not close this connection to make room for others.
func (h *Handler) begin(ctx context.Context) (_ context.Context, end func(), _ error) {
	done, ok := protectConn(ctx)
	if !ok {
		return nil, nil, errorf(http.StatusServiceUnavailable, "too many requests are waiting for the key-value store: try again later")
	}
	ctx, cancel := context.WithTimeout(ctx, h.opts.Timeout)
	return ctx, func() {
		cancel()
		done()
	}, nil
}

func isKeyPath(r *http.Request) bool {
	path := r.URL.EscapedPath()
	return path == "/kv" || strings.HasPrefix(path, kvPrefix)
}

// handled turns a handler that reads no body into an endpoint.
func handled(h http.Handler) endpoint {
	return bodiless(func(_ context.Context, w http.ResponseWriter, r *http.Request) error {
		h.ServeHTTP(w, r)
		return nil
	})
}

// endpoint answers a request, or returns an error.
type endpoint func(ctx context.Context, w http.ResponseWriter, r *http.Request) error

// methods maps the HTTP methods of one path to endpoints.
type methods map[string]endpoint

func (h *Handler) serve(m methods) http.Handler {
	allowed := strings.Join(slices.Sorted(maps.Keys(m)), ", ")
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		method := r.Method
		if method == http.MethodHead {
			method = http.MethodGet // net/http omits the body of the answer
		}
		serve, ok := m[method]
		switch {
		case len(m) == 0:
			h.fail(w, r, errorf(http.StatusNotFound, "no such path: %s", r.URL.Path))
			return
		case !ok:
			w.Header().Set("Allow", allowed)
			h.fail(w, r, errorf(http.StatusMethodNotAllowed, "method %s is not allowed for this path; allowed methods: %s", r.Method, allowed))
			return
		}
		if err := serve(r.Context(), w, r); err != nil {
			h.fail(w, r, err)
		}
	})
}

// parameters are the query parameters of a request. err is the first error found in them.
type parameters struct {
	url.Values
	err error
}

// query returns the parameters of r. It refuses unknown and duplicate parameters, so that a
// misspelt one causes an error.
func query(r *http.Request, allowed ...string) *parameters {
	values, err := url.ParseQuery(r.URL.RawQuery)
	q := &parameters{Values: values}
	if err != nil {
		q.refuse("malformed query: %v", err)
	}
	for name, values := range q.Values {
		if !slices.Contains(allowed, name) {
			q.refuse("unknown parameter in query %q", r.URL.RawQuery)
		}
		if len(values) > 1 {
			q.refuse("parameter %s is given %d times", name, len(values))
		}
	}
	return q
}

func (q *parameters) refuse(format string, args ...any) {
	if q.err == nil {
		q.err = errorf(http.StatusBadRequest, format, args...)
	}
}

func (q *parameters) boolean(name string) bool {
	v := q.Get(name)
	if q.Has(name) && v != "true" && v != "false" {
		q.refuse("invalid parameter %s %q: it must be true or false", name, v)
	}
	return v == "true"
}

func (q *parameters) safety() api.Safety {
	if q.boolean("force") {
		return api.Forced
	}
	return api.Checked
}

// stale reports whether the client accepts a stale read, from this member's own state.
func (q *parameters) stale() bool {
	if !q.Has("consistency") {
		return false
	}
	stale, err := isStale(q.Get("consistency"))
	q.err = cmp.Or(q.err, err)
	return stale
}
