package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"github.com/raft/raft/examples/clientport"
	"github.com/raft/raft/replica/admin"
)

func handler(s *shards, port *clientport.Port) http.Handler {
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
	mux.Handle("/{$}", http.RedirectHandler("/raft/", http.StatusFound))
	own := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		ctx, cancel := context.WithTimeout(r.Context(), requestTimeout)
		defer cancel()
		mux.ServeHTTP(w, r.WithContext(ctx))
	})
	operators := admin.Handler(s.host, admin.Options{Token: port.AdminToken})
	routes := port.Routes(own, operators)
	routes.Handle("/metrics", operators)
	return routes
}

// requestTimeout limits the time for a request. If a group has no majority during that time, the log
// names the missing hosts.
const requestTimeout = 30 * time.Second

func answer(w http.ResponseWriter, value any, err error) {
	if err != nil {
		clientport.Fail(w, err)
		return
	}
	fmt.Fprintln(w, value)
}
