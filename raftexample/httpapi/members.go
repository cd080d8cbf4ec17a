package httpapi

import (
	"context"
	"net/http"
	"strconv"
	"strings"

	"github.com/raft/raft/raftexample/api"
	"github.com/raft/raft/raftexample/internal/version"
	"github.com/raft/raft/raftexample/raftnode"
)

func (h *Handler) getMembers(_ context.Context, w http.ResponseWriter, _ *http.Request) error {
	h.writeJSON(w, http.StatusOK, map[string][]api.Member{"members": h.store.Members()})
	return nil
}

func memberID(r *http.Request) (uint64, error) {
	id, err := strconv.ParseUint(r.PathValue("id"), 10, 64)
	if err != nil || id == 0 {
		return 0, errorf(http.StatusBadRequest, "member id %q: it must be a positive number", r.PathValue("id"))
	}
	return id, nil
}

func (h *Handler) postMember(ctx context.Context, w http.ResponseWriter, r *http.Request) error {
	id, err := memberID(r)
	if err != nil {
		return err
	}
	q := query(r, "learner", "force")
	learner, safety := q.boolean("learner"), q.safety()
	if q.err != nil {
		return q.err
	}
	body, release, err := h.readBody(w, r, maxURLBytes)
	if err != nil {
		return err
	}
	defer release()
	peerURL := strings.TrimSpace(string(body))
	if peerURL != "" {
		if err := raftnode.CheckPeerURL(peerURL); err != nil {
			return err
		}
	}
	return h.change(ctx, w, func(ctx context.Context) error {
		return h.store.SetMember(ctx, id, peerURL, learner, safety)
	})
}

func (h *Handler) deleteMember(ctx context.Context, w http.ResponseWriter, r *http.Request) error {
	id, err := memberID(r)
	if err != nil {
		return err
	}
	q := query(r, "force")
	safety := q.safety()
	if q.err != nil {
		return q.err
	}
	return h.change(ctx, w, func(ctx context.Context) error { return h.store.RemoveMember(ctx, id, safety) })
}

func (h *Handler) postLeader(ctx context.Context, w http.ResponseWriter, r *http.Request) error {
	id, err := memberID(r)
	if err != nil {
		return err
	}
	return h.change(ctx, w, func(ctx context.Context) error { return h.store.TransferLeader(ctx, id) })
}

const bootstrapPath = "/bootstrap"

func (h *Handler) postBootstrap(ctx context.Context, w http.ResponseWriter, r *http.Request) error {
	q := query(r, "check")
	check := q.boolean("check")
	if q.err != nil {
		return q.err
	}
	return h.change(ctx, w, func(context.Context) error { return h.opts.Bootstrap(check) })
}

// change sets a time limit, and calls the given function, which changes the members or the leader.
// If the function succeeds, change answers with status 204.
func (h *Handler) change(ctx context.Context, w http.ResponseWriter, make func(context.Context) error) error {
	ctx, end, err := h.begin(ctx)
	if err != nil {
		return err
	}
	defer end()
	if err := make(ctx); err != nil {
		return err
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}

func (h *Handler) getStatus(_ context.Context, w http.ResponseWriter, _ *http.Request) error {
	h.writeJSON(w, http.StatusOK, struct {
		api.Status
		Version string `json:"version"`
	}{h.store.Status(), version.Read().Version})
	return nil
}

func (h *Handler) getHealth(_ context.Context, w http.ResponseWriter, _ *http.Request) error {
	if err := h.store.Health(); err != nil {
		return errorf(http.StatusServiceUnavailable, "%v", err)
	}
	h.writeJSON(w, http.StatusOK, map[string]string{"status": "ok"})
	return nil
}
