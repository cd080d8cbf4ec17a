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
	{raftnode.ErrInvalid, http.StatusBadRequest, CodeInvalid},
	{raftnode.ErrConflict, http.StatusConflict, CodeConflict},
	{raft.ErrConfChangeRefused, http.StatusConflict, CodeConflict},
	{kvstore.ErrCondition, http.StatusPreconditionFailed, CodeCondition},
	{kvstore.ErrIdempotencyReuse, http.StatusUnprocessableEntity, CodeReused},
	{ErrNoSpace, http.StatusInsufficientStorage, CodeNoSpace},
	// After these errors, the same request may succeed later, or on another member.
	{raft.ErrNotLeader, http.StatusServiceUnavailable, CodeNotLeader},
	{raftnode.ErrUnknownOutcome, http.StatusServiceUnavailable, CodeUnknownOutcome},
	{raftnode.ErrNotServed, http.StatusServiceUnavailable, CodeUnavailable},
	{context.DeadlineExceeded, http.StatusServiceUnavailable, CodeUnknownOutcome},
	{context.Canceled, http.StatusServiceUnavailable, CodeUnknownOutcome},
	{raftnode.ErrShuttingDown, http.StatusServiceUnavailable, CodeUnavailable},
	{raftnode.ErrRemoved, http.StatusServiceUnavailable, CodeUnavailable},
	{raft.ErrProposalDropped, http.StatusServiceUnavailable, CodeUnavailable},
	{raft.ErrReadDropped, http.StatusServiceUnavailable, CodeUnavailable},
	{raft.ErrTransferFailed, http.StatusServiceUnavailable, CodeUnavailable},
	{raft.ErrStopped, http.StatusServiceUnavailable, CodeUnavailable},
}

// codes has the error code for each HTTP status that errorf is called with.
var codes = map[int]string{
	http.StatusBadRequest:            CodeInvalid,
	http.StatusUnauthorized:          CodeUnauthorized,
	http.StatusForbidden:             CodeForbidden,
	http.StatusNotFound:              CodeNotFound,
	http.StatusMethodNotAllowed:      CodeMethod,
	http.StatusRequestTimeout:        CodeSlowBody,
	http.StatusRequestEntityTooLarge: CodeTooLarge,
	http.StatusUnsupportedMediaType:  CodeInvalid,
	http.StatusMisdirectedRequest:    CodeMisdirected,
	http.StatusServiceUnavailable:    CodeUnavailable,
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
	return http.StatusInternalServerError, CodeInternal
}

// Codes tell programs why a request failed: see package api.
const (
	CodeInvalid        = api.CodeInvalid
	CodeUnauthorized   = api.CodeUnauthorized
	CodeForbidden      = api.CodeForbidden
	CodeNotFound       = api.CodeNotFound
	CodeMethod         = api.CodeMethod
	CodeSlowBody       = api.CodeSlowBody
	CodeConflict       = api.CodeConflict
	CodeCondition      = api.CodeCondition
	CodeTooLarge       = api.CodeTooLarge
	CodeMisdirected    = api.CodeMisdirected
	CodeReused         = api.CodeReused
	CodeInternal       = api.CodeInternal
	CodeUnavailable    = api.CodeUnavailable
	CodeUnknownOutcome = api.CodeUnknownOutcome
	CodeNotLeader      = api.CodeNotLeader
	CodeNoSpace        = api.CodeNoSpace
)

// ErrorBody is the body of every error answer.
type ErrorBody = api.ErrorBody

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

// refusal returns the HTTP status and body for err. If the status is 500, it also logs err.
func (h *Handler) refusal(r *http.Request, err error) (int, ErrorBody) {
	status, code := statusOf(err)
	switch status {
	case http.StatusServiceUnavailable:
		if errors.Is(context.Cause(r.Context()), raftnode.ErrShuttingDown) && !errors.Is(err, raftnode.ErrShuttingDown) {
			err = fmt.Errorf("%w: %w", raftnode.ErrShuttingDown, err)
		}
	case http.StatusInternalServerError:
		h.log.Error("request failed", "method", r.Method, "path", r.URL.Path, "err", err)
	}
	return status, ErrorBody{Error: err.Error(), Code: code}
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
