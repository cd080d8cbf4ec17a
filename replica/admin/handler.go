package admin

import (
	"cmp"
	"context"
	"embed"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/raft/raft/internal/cli/webpage"
	"github.com/raft/raft/internal/sys/access"
	"github.com/raft/raft/internal/sys/logqueue"
	"github.com/raft/raft/replica"
)

// Options configure a handler. With the zero value, anyone may read, and no request may change anything.
type Options struct {
	// Token is the secret that guards all routes but the probes and the metrics. Clients send it in the header
	// "Authorization: Bearer TOKEN". It must have at least 16 characters, which should be random. White space, a
	// byte-order mark and quotation marks around it are ignored. A short or malformed token admits no request, and
	// still guards those routes: the cause is logged, and returned as their error.
	Token string

	// Authorize is the application's own authorization check, for example of a cookie or a client certificate. It
	// guards the same routes as Token, and is called for requests without that. If it returns nil, the request may
	// do everything. To allow less, decide by the last segment of the path, not by the method: a backup is a GET.
	// The text of an error is sent to the client.
	Authorize func(*http.Request) error

	// Hosts lists the host names allowed in a request's Host header, in addition to IP addresses and localhost.
	// This prevents DNS rebinding attacks. Without TLS or the Token, a request for any other name is rejected
	// before Authorize is called. If Hosts is set, the check also applies to read-only requests.
	Hosts []string

	// Private makes the metrics require the Token or approval by Authorize, too. If neither is set, the handler
	// serves only the probes.
	Private bool

	// Restore enables the "restore" route. The function must call replica.Member.Restore with ctx, r and a new state
	// machine. On a Host, it must use the member of the given group. If the request has the parameter bare=true, ctx
	// makes that call act like RestoreRaw.
	Restore func(ctx context.Context, group uint64, r io.Reader) error

	// Shell enables the "shell" route, which runs SQL scripts. Set it to the Shell method of a raftsql.DB. A
	// non-nil result is sent with HTTP status 200 even if the function also returns an error, so the result must
	// describe that error.
	Shell func(ctx context.Context, script string, write bool) (json.RawMessage, error)

	// Metrics, if set, appends the application's own metrics to the response of the "metrics" route. It must write
	// the Prometheus text format.
	Metrics func(io.Writer) error

	// Logger receives one line for each change to the cluster, backup and SQL script. Default: slog.Default().
	Logger *slog.Logger
}

// Target is the member or host that a [Handler] manages. It must be a *replica.Member, a replica.AnyMember, or a
// *replica.Host.
type Target interface {
	// Done returns a channel that is closed when the target has stopped.
	Done() <-chan struct{}
}

type handler struct {
	member  replica.AnyMember // nil for a Host
	host    *replica.Host
	restore func(context.Context, uint64, io.Reader) error
	shell   func(context.Context, string, bool) (json.RawMessage, error)
	scripts chan struct{} // holds a value for each that runs
	metrics func(io.Writer) error
	log     *slog.Logger
	guard   *guard
	tickets tickets
	// warm: all groups of the Host have caught up, and since then one has always been ready.
	warm atomic.Bool
	// surveying holds a value while all groups of the Host are being surveyed.
	surveying chan struct{}
	strangers *strangers
}

// logPatience is how long a call waits for a logger that blocks.
const logPatience = 2 * time.Second

// Handler returns an HTTP handler that serves the status page and the admin API for a member or a multi-group host.
// It panics if the target is neither.
func Handler(target Target, options Options) http.Handler {
	log := logqueue.New(cmp.Or(options.Logger, slog.Default()), logPatience).Logger()
	h := &handler{restore: options.Restore, metrics: options.Metrics, log: log, surveying: make(chan struct{}, 1)}
	h.shell = options.Shell
	h.strangers = newStrangers()
	h.scripts = make(chan struct{}, mostScripts)
	switch t := target.(type) {
	case replica.AnyMember:
		h.member = t
	case *replica.Host:
		h.host = t
	default:
		panic(fmt.Sprintf("admin: the target is a %T, and must be a *replica.Member or a *replica.Host", target))
	}
	h.guard = newGuard(options, h.log)
	return h
}

// route describes one last segment of a path.
type route struct {
	method string
	needs  right
	serve  func(*handler, http.ResponseWriter, *http.Request) error
}

var routes = map[string]route{
	"health":     {http.MethodGet, probing, asProbe((*handler).getHealth)},
	"ready":      {http.MethodGet, probing, asProbe((*handler).getReady)},
	"ok-to-stop": {http.MethodGet, probing, asProbe((*handler).getOKToStop)},
	"status":     {http.MethodGet, reading, (*handler).getStatus},
	"groups":     {http.MethodGet, reading, (*handler).getGroups},
	"metrics":    {http.MethodGet, measuring, (*handler).getMetrics},
	"bootstrap":  {http.MethodPost, managing, (*handler).postBootstrap},
	"add":        {http.MethodPost, managing, changing(add, 0)},
	"replace":    {http.MethodPost, managing, (*handler).postReplace},
	"remove":     {http.MethodPost, managing, changing(remove, shortCall)},
	"move":       {http.MethodPost, managing, changing(move, shortCall)},
	"lead":       {http.MethodPost, managing, changing(lead, shortCall)},
	"snapshot":   {http.MethodPost, managing, changing(snapshot, 0)},
	"verify":     {http.MethodPost, managing, changing(verify, 0)},
	"backup":     {http.MethodGet, managing, (*handler).getBackup},
	"restore":    {http.MethodPost, managing, (*handler).postRestore},
	"shell":      {http.MethodPost, managing, (*handler).postShell},
	// These are for the page and for raftctl only: see tickets. A ticket is its own permission.
	"ticket":   {http.MethodPost, managing, (*handler).postTicket},
	"download": {http.MethodGet, redeeming, (*handler).getDownload},
	"progress": {http.MethodGet, redeeming, (*handler).getProgress},
}

//go:embed page
var pageFiles embed.FS

func (h *handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	webpage.Protect(w)
	w.Header().Set("Cache-Control", "no-store")
	if err := h.serve(w, r); err != nil {
		e := errorOf(err)
		if e.Code == CodeToken {
			h.askForToken(w, r)
		}
		writeJSON(w, e.status(), e)
	}
}

func (h *handler) askForToken(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("WWW-Authenticate", `Bearer realm="replica"`)
	if m, _, err := h.memberOf(r); err == nil {
		w.Header().Set(access.ClusterHeader, access.ClusterMark(m.Status().Cluster))
	}
}

// routeOf returns the last segment of the path.
func routeOf(r *http.Request) string { return r.URL.Path[strings.LastIndex(r.URL.Path, "/")+1:] }

func (h *handler) serve(w http.ResponseWriter, r *http.Request) error {
	name := routeOf(r)
	route, known := routes[name]
	method := cmp.Or(route.method, http.MethodGet)
	takesHead := route.needs != managing && name != "download"
	allowed := r.Method == method || r.Method == http.MethodHead && takesHead
	switch {
	case !known && allowed && servePage(w, r, name):
		return nil
	case !known && name != "":
		return errorf(CodeNotFound, "there is no route %q: the status page is at a path that ends with /, "+
			"and the documentation of package replica/admin lists the routes", name)
	case !allowed:
		w.Header().Set("Allow", method)
		return errorf(CodeMethod, "this route needs the HTTP method %s", method)
	}
	err := h.serveRoute(w, r, route)
	if err != nil && (route.needs == probing || route.needs == measuring) {
		return withFixedText(err)
	}
	return err
}

func (h *handler) serveRoute(w http.ResponseWriter, r *http.Request, route route) error {
	if refusal := h.guard.check(r, route.needs); refusal != nil {
		return refusal
	}
	return route.serve(h, w, r)
}

func servePage(w http.ResponseWriter, r *http.Request, name string) (found bool) {
	// The page names its files relative to its own path, so that must end with a slash. StripPrefix may hide that it does not.
	whole, err := url.ParseRequestURI(r.RequestURI)
	lacksSlash := err == nil && whole.Path != "" && !strings.HasSuffix(whole.Path, "/")
	if r.URL.Path == "" && lacksSlash {
		path := whole.EscapedPath()
		lastSegment := path[strings.LastIndex(path, "/")+1:]
		w.Header().Set("Location", strings.TrimSuffix("./"+lastSegment+"/?"+whole.RawQuery, "?"))
		w.WriteHeader(http.StatusTemporaryRedirect)
		return true
	}
	return webpage.Serve(w, r, pageFiles, cmp.Or(name, "page.html"))
}

// number returns the value of a parameter, and whether the request has it.
func number(r *http.Request, name string) (n uint64, given bool, err error) {
	query, err := url.ParseQuery(r.URL.RawQuery)
	if err != nil {
		return 0, true, errorf(CodeInvalid, "the query parameters are malformed: %v", err)
	}
	if !query.Has(name) {
		return 0, false, nil
	}
	if n, err = strconv.ParseUint(strings.TrimSpace(query.Get(name)), 10, 64); err != nil {
		return 0, true, errorf(CodeInvalid, "%s=%q: the parameter must be a whole number from 0 to 2^64-1", name, query.Get(name))
	}
	return n, true, nil
}

// wholeHost reports whether a request applies to all groups of a Host.
func (h *handler) wholeHost(r *http.Request) bool {
	_, given, _ := number(r, "group") // memberOf reports the error
	return h.host != nil && !given
}

// memberOf returns the member that a request applies to.
func (h *handler) memberOf(r *http.Request) (m replica.AnyMember, group uint64, err error) {
	group, given, err := number(r, "group")
	switch {
	case err != nil:
		return nil, 0, err
	case h.host == nil && group != 0:
		return nil, 0, errorf(CodeNotFound, "there is no group %d: this is a single member, not a multi-group Host, so leave the group out", group)
	case h.host == nil:
		return h.member, 0, nil
	case !given:
		return nil, 0, errorf(CodeInvalid, "this is a Host with many groups: choose one, with the parameter group=N")
	}
	m = h.host.Member(group)
	if m != nil {
		return m, group, nil
	}
	for _, g := range h.host.Status() {
		if g.Group == group {
			return nil, 0, errorf(CodeUnavailable, "group %d does not run on this host: %s", group, cmp.Or(g.Stopped, "not started"))
		}
	}
	return nil, 0, errorf(CodeNotFound, "there is no group %d on this host", group)
}

func (h *handler) getMetrics(w http.ResponseWriter, r *http.Request) error {
	var metrics interface{ WritePrometheus(io.Writer) error }
	if h.wholeHost(r) {
		metrics = h.host.Metrics()
	} else if m, _, err := h.memberOf(r); err == nil {
		metrics = m.Metrics()
	} else {
		return err
	}
	w.Header().Set("Content-Type", "text/plain; version=0.0.4; charset=utf-8")
	_ = metrics.WritePrometheus(w) // a write fails only if the client has gone
	if h.metrics != nil {
		_ = h.metrics(w)
	}
	return nil
}

func writeJSON(w http.ResponseWriter, status int, value any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	out := json.NewEncoder(w)
	out.SetIndent("", "  ")
	_ = out.Encode(value) // a write fails only if the client has gone
}

func errorf(code Code, format string, args ...any) *Error {
	return &Error{Code: code, Message: fmt.Sprintf(format, args...)}
}

// errorOf classifies an error of package replica.
func errorOf(err error) *Error {
	if e, is := errors.AsType[*Error](err); is {
		return e
	}
	e := &Error{Message: err.Error(), Code: CodeRefused, UnknownOutcome: errors.Is(err, replica.ErrUnknownOutcome)}
	for _, cause := range []error{replica.ErrUnknownOutcome, context.DeadlineExceeded, context.Canceled, replica.ErrClosed, replica.ErrRemoved, replica.ErrFull} {
		if errors.Is(err, cause) {
			e.Code = CodeUnavailable
		}
	}
	if errors.Is(err, replica.ErrLastCopy) {
		e.Code = CodeLastCopy
	}
	if errors.Is(err, replica.ErrDiverged) {
		e.Code = CodeDiverged
	}
	return e
}

var statuses = map[Code]int{
	CodeInvalid:   http.StatusBadRequest,
	CodeToken:     http.StatusUnauthorized,
	CodeForbidden: http.StatusForbidden,
	CodeNotFound:  http.StatusNotFound,
	CodeMethod:    http.StatusMethodNotAllowed,
	CodeRefused:   http.StatusConflict,
	CodeLastCopy:  http.StatusConflict,
	CodeDiverged:  http.StatusConflict,
}

func (e *Error) status() int {
	if e.UnknownOutcome {
		return http.StatusGatewayTimeout
	}
	return cmp.Or(statuses[e.Code], http.StatusServiceUnavailable)
}
