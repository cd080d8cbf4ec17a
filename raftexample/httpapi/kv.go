package httpapi

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/raft/raft/raftexample/api"
	"github.com/raft/raft/raftexample/kvstore"
)

const kvPrefix = "/kv/"

// encodedKey returns the key in the path, or "" if the request is for the list of keys.
func encodedKey(r *http.Request) string {
	_, key, _ := strings.Cut(r.URL.EscapedPath(), kvPrefix)
	return key
}

func decodeKey(encoded string) (string, error) {
	key, err := url.PathUnescape(encoded)
	switch {
	case err != nil:
		return "", errorf(http.StatusBadRequest, "malformed key: %v", err)
	case key == "":
		return "", errorf(http.StatusBadRequest, "the key is empty")
	case len(key) > MaxKeyBytes:
		return "", errorf(http.StatusBadRequest, "the key has %d bytes, more than %d", len(key), MaxKeyBytes)
	}
	return key, nil
}

func (h *Handler) getKey(ctx context.Context, w http.ResponseWriter, r *http.Request) error {
	if encodedKey(r) == "" {
		return h.listKeys(ctx, w, r)
	}
	key, err := decodeKey(encodedKey(r))
	if err != nil {
		return err
	}
	q := query(r, "consistency")
	stale := q.stale()
	if q.err != nil {
		return q.err
	}
	held := reservation{h: h, w: w, of: h.answers}
	defer held.release()
	var value api.Value
	err = h.read(ctx, stale, func(ctx context.Context) (err error) {
		value, err = h.lookUp(ctx, key, held.grow)
		return err
	})
	if err != nil {
		return err
	}
	tag := etag(value.Revision)
	w.Header().Set("ETag", tag)
	switch {
	case !matches(r.Header, tag):
		return &kvstore.ConditionError{Revision: value.Revision}
	case !noneMatches(r.Header, tag):
		w.WriteHeader(http.StatusNotModified)
		return nil
	}
	w.Header().Set("Content-Type", "application/octet-stream")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.Header().Set("Content-Length", strconv.Itoa(len(value.Data)))
	h.write(w, value.Data)
	return nil
}

var errNoSuchKey = errorf(http.StatusNotFound, "no such key")

// lookUp returns the value of the key in this member's own state. The store calls admit with the
// size of the value. If admit returns an error, lookUp returns this error and no value.
func (h *Handler) lookUp(ctx context.Context, key string, admit func(size int) error) (value api.Value, err error) {
	if err := h.reads.Acquire(ctx, 1); err != nil {
		return value, errTooManyReads
	}
	defer h.reads.Release(1)
	value, found, err := h.store.GetStale(key, admit)
	if err == nil && !found {
		err = errNoSuchKey
	}
	return value, err
}

func isStale(consistency string) (bool, error) {
	if consistency != "stale" {
		return false, errorf(http.StatusBadRequest,
			"invalid consistency %q: use stale, or omit it for a linearizable read", consistency)
	}
	return true, nil
}

func (h *Handler) putKey(ctx context.Context, w http.ResponseWriter, r *http.Request) error {
	q := query(r, "created")
	created := q.boolean("created")
	cmd, err := commandOf(r, kvstore.OpPut, q)
	if err != nil {
		return err
	}
	cmd.TellCreated = created
	value, release, err := h.readBody(w, r, MaxValueBytes)
	if err != nil {
		return err
	}
	defer release()
	cmd.Value = value
	return h.writeKey(ctx, w, cmd)
}

func (h *Handler) deleteKey(ctx context.Context, w http.ResponseWriter, r *http.Request) error {
	cmd, err := commandOf(r, kvstore.OpDelete, query(r))
	if err != nil {
		return err
	}
	return h.writeKey(ctx, w, cmd)
}

// commandOf returns the write that a request asks for, without the value. q has the query
// parameters.
func commandOf(r *http.Request, op kvstore.Op, q *parameters) (kvstore.Command, error) {
	key, keyErr := decodeKey(encodedKey(r))
	condition, conditionErr := headerCondition(r.Header)
	idempotency, idempotencyErr := singleHeader(r.Header, idempotencyHeader)
	if err := cmp.Or(keyErr, q.err, conditionErr, idempotencyErr); err != nil {
		return kvstore.Command{}, err
	}
	return newCommand(op, key, condition, idempotency)
}

// newCommand returns a command without a value.
func newCommand(op kvstore.Op, key string, condition api.Condition, idempotency string) (kvstore.Command, error) {
	if len(idempotency) > kvstore.MaxIdempotencyKeySize {
		return kvstore.Command{}, errorf(http.StatusBadRequest, "%s has %d bytes, more than %d",
			idempotencyHeader, len(idempotency), kvstore.MaxIdempotencyKeySize)
	}
	return kvstore.Command{Op: op, Key: []byte(key), If: condition, Idempotency: []byte(idempotency)}, nil
}

// apply executes a write. res.Repeated is valid even after an error. The returned revision is:
//   - after a successful put, the key's new revision;
//   - if the condition is false, the key's current revision;
//   - otherwise 0.
func (h *Handler) apply(ctx context.Context, cmd kvstore.Command) (res kvstore.Result, revision uint64, err error) {
	res, err = h.store.Write(ctx, cmd)
	if failed, ok := errors.AsType[*kvstore.ConditionError](err); ok {
		revision = failed.Revision
	} else if err == nil && cmd.Op == kvstore.OpPut {
		revision = res.Index
	}
	return res, revision, err
}

func (h *Handler) writeKey(ctx context.Context, w http.ResponseWriter, cmd kvstore.Command) error {
	ctx, end, err := h.begin(ctx)
	if err != nil {
		return err
	}
	defer end()
	res, revision, err := h.apply(ctx, cmd)
	if res.Repeated {
		w.Header().Set(replayedHeader, "true")
	}
	if revision != 0 {
		w.Header().Set("ETag", etag(revision))
	}
	if err != nil {
		return err
	}
	status := http.StatusNoContent
	if res.Created {
		status = http.StatusCreated
	}
	w.WriteHeader(status)
	return nil
}
