package httpapi

import (
	"context"
	"encoding/base64"
	"net/http"
	"net/url"
	"strconv"

	"github.com/raft/raft/raftexample/api"
	"github.com/raft/raft/raftexample/kvstore"
)

// Limits of lists.
const (
	defaultListKeys = 100
	// maxListBytes limits an answer: no further key is added once the keys and values in the answer
	// total this many bytes.
	maxListBytes = 1 << 20
)

func (h *Handler) listKeys(ctx context.Context, w http.ResponseWriter, r *http.Request) error {
	q := query(r, "prefix", "limit", "continue", "values", "consistency")
	stale, rq := q.stale(), q.list()
	if q.err != nil {
		return q.err
	}
	held := reservation{h: h, w: w, of: h.answers}
	defer held.release()
	var list kvstore.List
	err := h.read(ctx, stale, func(ctx context.Context) (err error) {
		list, err = h.takeList(ctx, rq, &held)
		return err
	})
	if err != nil {
		return err
	}
	body := api.ListBody{Keys: []api.ListItem{}, Index: list.Applied}
	for _, item := range list.Items {
		body.Keys = append(body.Keys, api.ListItem{
			Key: url.PathEscape(string(item.Key)), Revision: item.Revision, Value: item.Data,
		})
	}
	if n := len(list.Items); list.More && n > 0 {
		body.Next = base64.RawURLEncoding.EncodeToString(list.Items[n-1].Key)
	}
	h.writeJSON(w, http.StatusOK, body)
	return nil
}

// takeList reads a list from the store, and reserves memory for the answer.
func (h *Handler) takeList(ctx context.Context, rq kvstore.ListRequest, held *reservation) (none kvstore.List, _ error) {
	if !h.waitingLists.TryAcquire(1) {
		return none, errTooManyReads
	}
	defer h.waitingLists.Release(1)
	if err := h.lists.Acquire(ctx, 1); err != nil {
		return none, errTooManyReads
	}
	defer h.lists.Release(1)
	list, err := h.store.ListStale(rq)
	if err != nil {
		return none, err
	}
	size := 0
	for _, item := range list.Items {
		size += len(item.Key) + 2*len(item.Data) // the data, and their base64 text in the answer
	}
	if err := held.grow(size); err != nil {
		return none, err
	}
	return list, nil
}

func (q *parameters) list() kvstore.ListRequest {
	rq := kvstore.ListRequest{
		Prefix: []byte(q.Get("prefix")), Limit: defaultListKeys, MaxBytes: maxListBytes, WithoutValues: !q.boolean("values"),
	}
	var err error
	if q.Has("limit") {
		if rq.Limit, err = strconv.Atoi(q.Get("limit")); err != nil || rq.Limit < 1 || rq.Limit > api.MaxListKeys {
			q.refuse("limit %q: it must be a number from 1 to %d", q.Get("limit"), api.MaxListKeys)
		}
	}
	rq.After, err = base64.RawURLEncoding.DecodeString(q.Get("continue"))
	if err != nil || len(rq.After) > MaxKeyBytes || len(rq.Prefix) > MaxKeyBytes {
		q.refuse("invalid continue or prefix parameter: keys are limited to %d bytes, "+
			"and continue must be the \"next\" value of the previous response", MaxKeyBytes)
	}
	return rq
}
