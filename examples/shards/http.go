package main

import (
	"context"
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"html/template"
	"net/http"
	"strconv"
	"time"

	"github.com/raft/raft/replica"
)

func handler(s *shards, address func(host uint64) string) http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("POST /counters/{key}", func(w http.ResponseWriter, r *http.Request) {
		by, err := strconv.Atoi(r.FormValue("by"))
		if err != nil {
			http.Error(w, "by: "+err.Error(), http.StatusBadRequest)
			return
		}
		key := r.PathValue("key")
		value, err := s.add(r.Context(), Add{Key: key, By: by})
		answer(w, value, err)
	})
	mux.HandleFunc("GET /counters/{key}", func(w http.ResponseWriter, r *http.Request) {
		key, value := r.PathValue("key"), 0
		err := s.read(r.Context(), groupOf(key, len(s.members)), func(c Counters) { value = c[key] })
		answer(w, value, err)
	})
	mux.HandleFunc("GET /counters", func(w http.ResponseWriter, r *http.Request) {
		all, err := s.all(r.Context())
		data, encodeErr := json.MarshalIndent(all, "", "\t")
		answer(w, string(data), errors.Join(err, encodeErr))
	})
	mux.HandleFunc("PUT /hosts/{id}", func(w http.ResponseWriter, r *http.Request) {
		id, err := strconv.ParseUint(r.PathValue("id"), 10, 16)
		former, formerErr := strconv.ParseUint(r.FormValue("replaces"), 10, 16)
		if err := errors.Join(err, formerErr); err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		answer(w, "done", s.host.Replace(r.Context(), former, id, address(id)))
	})
	mux.HandleFunc("GET /metrics", func(w http.ResponseWriter, _ *http.Request) {
		_ = s.host.Metrics().WritePrometheus(w) // a write fails only if the client has gone
	})
	mux.HandleFunc("GET /{$}", func(w http.ResponseWriter, _ *http.Request) {
		_ = page.Execute(w, overview(s.host)) // a write fails only if the client has gone
	})
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		ctx, cancel := context.WithTimeout(r.Context(), requestTimeout)
		defer cancel()
		mux.ServeHTTP(w, r.WithContext(ctx))
	})
}

// requestTimeout limits the time for a request. If a group has no majority during that time, the answer
// names the missing hosts.
const requestTimeout = 30 * time.Second

func answer(w http.ResponseWriter, value any, err error) {
	switch {
	case errors.Is(err, replica.ErrUnknownOutcome):
		http.Error(w, err.Error(), http.StatusGatewayTimeout)
	case err != nil:
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
	default:
		fmt.Fprintln(w, value)
	}
}

//go:embed page.html
var pageText string

var page = template.Must(template.New("page").Parse(pageText))

// view is what the page shows.
type view struct {
	Metrics replica.HostMetrics
	Groups  []replica.GroupStatus
	// Leading counts the groups that each host leads, by the id of the host. Groups without a leader
	// are counted under id 0.
	Leading map[uint64]int
}

func overview(host *replica.Host) view {
	v := view{Metrics: host.Metrics(), Groups: host.Status(), Leading: map[uint64]int{}}
	for _, g := range v.Groups {
		for _, m := range g.Members {
			v.Leading[m.ID] += 0 // include hosts that lead no group
		}
		if g.Stopped == "" {
			v.Leading[g.Leader]++
		}
	}
	return v
}
