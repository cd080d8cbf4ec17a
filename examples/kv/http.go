package main

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"maps"
	"net/http"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/raft/raft/rafthttp"
)

func (n *node) routes() http.Handler {
	mux := http.NewServeMux()
	mux.Handle(rafthttp.Path, n.transport.Handler())
	mux.Handle("GET /keys/{key...}", handler(n.getKey))
	mux.Handle("PUT /keys/{key...}", handler(n.changeKey))
	mux.Handle("DELETE /keys/{key...}", handler(n.changeKey))
	mux.Handle("PUT /members/{id}", handler(n.changeMember))
	mux.Handle("DELETE /members/{id}", handler(n.changeMember))
	mux.HandleFunc("GET /status", func(w http.ResponseWriter, _ *http.Request) { _ = json.NewEncoder(w).Encode(n.raft.Status()) })
	return mux
}

// handler gets a request with a deadline. The status counts only with an error.
type handler func(w http.ResponseWriter, r *http.Request, body []byte) (status int, _ error)

func (h handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, 1<<20))
	if err != nil {
		http.Error(w, "send a whole body of at most 1 MiB: "+err.Error(), http.StatusBadRequest)
		return
	}
	ctx, cancel := context.WithTimeout(r.Context(), 5*time.Second)
	defer cancel()
	if status, err := h(w, r.WithContext(ctx), body); err != nil {
		http.Error(w, err.Error(), status)
	}
}

func (n *node) changeKey(_ http.ResponseWriter, r *http.Request, body []byte) (int, error) {
	key := r.PathValue("key")
	if key == "" || len(key) > 1024 || !utf8.ValidString(key) {
		return http.StatusBadRequest, errors.New("a key must be 1 to 1024 bytes of UTF-8, as in /keys/greeting")
	}
	err := n.write(r.Context(), command{Key: key, Value: body, Delete: r.Method == http.MethodDelete})
	switch err {
	case errFull:
		return http.StatusInsufficientStorage, err
	case errUnknown:
		return http.StatusGatewayTimeout, err
	}
	return http.StatusServiceUnavailable, err
}

func (n *node) getKey(w http.ResponseWriter, r *http.Request, _ []byte) (int, error) {
	var value []byte
	var found bool
	if err := n.read(r.Context(), func(s *state) { value, found = s.Values[r.PathValue("key")] }); err != nil {
		return http.StatusServiceUnavailable, err
	} else if !found {
		return http.StatusNotFound, errors.New("no such key")
	}
	w.Header().Set("Content-Type", "application/octet-stream")
	_, _ = w.Write(value) // the client may have left
	return 0, nil
}

func (n *node) changeMember(_ http.ResponseWriter, r *http.Request, body []byte) (int, error) {
	id, err := strconv.ParseUint(r.PathValue("id"), 10, 64)
	address, adds := strings.TrimSpace(string(body)), r.Method == http.MethodPut
	if err != nil || id == 0 || adds && !isAddress(address) {
		return http.StatusBadRequest, errors.New("name an id above 0, and PUT an address such as 127.0.0.1:7204")
	}
	var known map[uint64]string
	if err := n.read(r.Context(), func(s *state) { known = maps.Clone(s.Addresses) }); err != nil {
		return http.StatusServiceUnavailable, err
	}
	switch s := n.raft.Status(); {
	case adds && known[id] != "" && (known[id] != address || !isMember(s.Config, id)):
		return http.StatusConflict, errors.New("that id has been used: give each new member a new one")
	case !adds && known[id] == "":
		return http.StatusNotFound, errors.New("no such member")
	case !adds && id == n.id:
		return http.StatusConflict, errors.New("a member cannot remove itself: ask another voter")
	}
	// Only a leader knows how far the others are, and when a change has settled.
	if err := n.raft.TransferLeadership(r.Context(), n.id); err != nil {
		return http.StatusServiceUnavailable, err
	}
	if adds {
		return http.StatusServiceUnavailable, n.add(r.Context(), id, address)
	}
	return http.StatusServiceUnavailable, n.remove(r.Context(), id)
}
