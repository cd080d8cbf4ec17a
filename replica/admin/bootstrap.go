package admin

import (
	"context"
	"errors"
	"net/http"
	"slices"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/replica"
)

// isEmpty reports whether a running member has never belonged to a cluster.
func isEmpty(s replica.Status) bool {
	return s.Cluster == "" && s.LastIndex == 0 && len(s.Members) == 0
}

// areEmpty is like isEmpty, for the groups of a host. A group that is listed as stopped has data.
func areEmpty(groups []replica.GroupStatus) bool {
	return !slices.ContainsFunc(groups, func(g replica.GroupStatus) bool { return g.Stopped != "" || !isEmpty(g.Status) })
}

func (h *handler) postBootstrap(w http.ResponseWriter, r *http.Request) error {
	var bootstrap func(context.Context) error
	var empty bool
	if h.wholeHost(r) {
		bootstrap, empty = h.host.Bootstrap, areEmpty(h.host.Status())
	} else if m, _, err := h.memberOf(r); err == nil {
		bootstrap, empty = m.Bootstrap, isEmpty(m.Status())
	} else {
		return err
	}
	return h.call(w, r, nil, shortCall, func(ctx context.Context) (string, error) {
		switch err := bootstrap(ctx); {
		case errors.Is(err, base.ErrJoins):
			return "", &Error{Message: err.Error(), Code: CodeRefused, Joins: true}
		case err != nil:
			return "", err
		case !empty:
			return "This member already belongs to a cluster.", nil
		}
		return "The new cluster begins once all its initial members are running, unless one of them has data.", nil
	})
}
