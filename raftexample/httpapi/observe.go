package httpapi

import (
	"cmp"
	"net/http"
	"net/http/pprof"
	"slices"
	"strconv"
	"time"
)

// statusRecorder is a ResponseWriter that records the status. If the handler sets none, it stays 0.
type statusRecorder struct {
	http.ResponseWriter
	status int
}

// WriteHeader implements http.ResponseWriter.
func (a *statusRecorder) WriteHeader(status int) {
	a.status = cmp.Or(a.status, status)
	a.ResponseWriter.WriteHeader(status)
}

// Unwrap is called by http.ResponseController.
func (a *statusRecorder) Unwrap() http.ResponseWriter { return a.ResponseWriter }

// observed calls Options.Served after every answer.
func (h *Handler) observed(next http.Handler) http.Handler {
	if h.opts.Served == nil {
		return next
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		start, a := time.Now(), &statusRecorder{ResponseWriter: w}
		next.ServeHTTP(a, r)
		h.opts.Served(routeOf(r), methodOf(r), cmp.Or(a.status, http.StatusOK), time.Since(start))
	})
}

// routeOf returns the route of a request for the metrics. There are only a few routes: all keys,
// for example, have the route /kv/.
func routeOf(r *http.Request) string {
	switch {
	case isKeyPath(r):
		return kvPrefix
	case r.Pattern == "" || r.Pattern == "/":
		return "other"
	}
	return r.Pattern
}

func methodOf(r *http.Request) string {
	known := []string{http.MethodGet, http.MethodHead, http.MethodPut, http.MethodPost, http.MethodDelete}
	if slices.Contains(known, r.Method) {
		return r.Method
	}
	return "other"
}

// inspection adds the routes for metrics and profiles.
func (h *Handler) inspection() {
	if h.opts.Metrics != nil {
		h.mux.Handle("/metrics", h.serve(methods{http.MethodGet: handled(h.opts.Metrics)}))
	}
	if !h.opts.Profiling {
		return
	}
	h.mux.Handle("/debug/pprof/", h.limitProfile(pprof.Index))
	h.mux.HandleFunc("/debug/pprof/cmdline", pprof.Cmdline)
	h.mux.Handle("/debug/pprof/profile", h.limitProfile(pprof.Profile))
	h.mux.HandleFunc("/debug/pprof/symbol", pprof.Symbol)
	h.mux.Handle("/debug/pprof/trace", h.limitProfile(pprof.Trace))
}

// maxProfile limits the duration of a profile, because profiling slows the member down.
const maxProfile = 2 * time.Minute

// limitProfile refuses requests for profiles longer than maxProfile. It accepts a duration that is
// not a number, because pprof then uses its default.
func (h *Handler) limitProfile(serve http.HandlerFunc) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if seconds, err := strconv.ParseFloat(r.FormValue("seconds"), 64); err == nil && seconds > maxProfile.Seconds() {
			h.fail(w, r, errorf(http.StatusBadRequest, "a profile of %v seconds is too long: at most %v", seconds, maxProfile))
			return
		}
		serve(w, r)
	})
}
