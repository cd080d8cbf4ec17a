package httpapi

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/raft/raft"
	"github.com/raft/raft/raftexample/api"
	"github.com/raft/raft/raftexample/kvstore"
	"github.com/raft/raft/raftexample/raftnode"
)

type statusError struct {
	status int
	msg    string
}

func (e *statusError) Error() string { return e.msg }

// maxErrorBytes limits the length of an error message. A message may quote long input from the
// client, and it uses memory until the client has read the answer.
const maxErrorBytes = 512

func errorf(status int, format string, args ...any) error {
	msg := fmt.Sprintf(format, args...)
	if len(msg) > maxErrorBytes {
		msg = strings.ToValidUTF8(strings.Clone(msg[:maxErrorBytes]), "") + "..."
	}
	return &statusError{status: status, msg: msg}
}

// ErrNoSpace: the disk is nearly full. The write would add data, so it had no effect.
var ErrNoSpace = errors.New("no space left on disk for more data")

// storeErrors maps errors of the store to answers. The first matching row is used.
var storeErrors = []struct {
	err    error
	status int
	code   string
}{
	{raftnode.ErrInvalid, http.StatusBadRequest, api.CodeInvalid},
	{raftnode.ErrConflict, http.StatusConflict, api.CodeConflict},
	{raft.ErrConfChangeRefused, http.StatusConflict, api.CodeConflict},
	{kvstore.ErrCondition, http.StatusPreconditionFailed, api.CodeCondition},
	{kvstore.ErrIdempotencyReuse, http.StatusUnprocessableEntity, api.CodeReused},
	{ErrNoSpace, http.StatusInsufficientStorage, api.CodeNoSpace},
	// After these errors, the same request may succeed later, or on another member.
	{raft.ErrNotLeader, http.StatusServiceUnavailable, api.CodeNotLeader},
	{raftnode.ErrUnknownOutcome, http.StatusServiceUnavailable, api.CodeUnknownOutcome},
	{raftnode.ErrNotServed, http.StatusServiceUnavailable, api.CodeUnavailable},
	{context.DeadlineExceeded, http.StatusServiceUnavailable, api.CodeUnknownOutcome},
	{context.Canceled, http.StatusServiceUnavailable, api.CodeUnknownOutcome},
	{raftnode.ErrShuttingDown, http.StatusServiceUnavailable, api.CodeUnavailable},
	{raftnode.ErrRemoved, http.StatusServiceUnavailable, api.CodeUnavailable},
	{raft.ErrProposalDropped, http.StatusServiceUnavailable, api.CodeUnavailable},
	{raft.ErrReadDropped, http.StatusServiceUnavailable, api.CodeUnavailable},
	{raft.ErrTransferFailed, http.StatusServiceUnavailable, api.CodeUnavailable},
	{raft.ErrStopped, http.StatusServiceUnavailable, api.CodeUnavailable},
}

// codes has the error code for each HTTP status that errorf is called with.
var codes = map[int]string{
	http.StatusBadRequest:            api.CodeInvalid,
	http.StatusUnauthorized:          api.CodeUnauthorized,
	http.StatusForbidden:             api.CodeForbidden,
	http.StatusNotFound:              api.CodeNotFound,
	http.StatusMethodNotAllowed:      api.CodeMethod,
	http.StatusRequestTimeout:        api.CodeSlowBody,
	http.StatusRequestEntityTooLarge: api.CodeTooLarge,
	http.StatusUnsupportedMediaType:  api.CodeInvalid,
	http.StatusMisdirectedRequest:    api.CodeMisdirected,
	http.StatusServiceUnavailable:    api.CodeUnavailable,
}

func statusOf(err error) (status int, code string) {
	if se, ok := errors.AsType[*statusError](err); ok {
		return se.status, codes[se.status]
	}
	for _, known := range storeErrors {
		if errors.Is(err, known.err) {
			return known.status, known.code
		}
	}
	return http.StatusInternalServerError, api.CodeInternal
}

// fail answers with err, even if the client seems to be gone. Such a client may have closed only
// its sending side, and may still read the answer. If fail wrote nothing, net/http would send that
// client status 200.
func (h *Handler) fail(w http.ResponseWriter, r *http.Request, err error) {
	status, body := h.refusal(r, err)
	if status == http.StatusServiceUnavailable {
		w.Header().Set("Retry-After", "1")
	}
	h.writeJSON(w, status, body)
}

// refusal returns the HTTP status and body for err. If the status is 500, only the log gets the
// text of err, which may name files or quote data.
func (h *Handler) refusal(r *http.Request, err error) (int, api.ErrorBody) {
	status, code := statusOf(err)
	switch status {
	case http.StatusServiceUnavailable:
		if errors.Is(context.Cause(r.Context()), raftnode.ErrShuttingDown) && !errors.Is(err, raftnode.ErrShuttingDown) {
			err = fmt.Errorf("%w: %w", raftnode.ErrShuttingDown, err)
		}
	case http.StatusInternalServerError:
		h.log.Error("request failed", "method", r.Method, "route", routeOf(r), "err", err)
		err = errors.New("the request has failed, and this member's log says why")
	}
	return status, api.ErrorBody{Error: err.Error(), Code: code}
}

func (h *Handler) writeJSON(w http.ResponseWriter, status int, body any) {
	data, err := json.Marshal(body)
	if err != nil {
		h.log.Error("cannot encode the HTTP response", "err", err)
		w.WriteHeader(http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	h.write(w, append(data, '\n'))
}

// write sends body. If that fails, the client cannot be reached, so write only logs the error.
func (h *Handler) write(w http.ResponseWriter, body []byte) {
	if _, err := w.Write(body); err != nil {
		h.log.Debug("response not delivered", "err", err)
	}
}
