package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/raft/raft/raftexample/api"
)

// Put sets the value of a key if the condition is true. It returns the new revision.
func (c *Client) Put(ctx context.Context, key string, value []byte, condition api.Condition) (uint64, error) {
	if value == nil {
		value = []byte{} // a put needs a value, which may be empty
	}
	a, err := c.write(ctx, api.BatchOp{Op: api.BatchPut, Key: key, Value: value}, condition)
	if err != nil {
		return 0, err
	}
	return revisionOf(a.etag)
}

// Delete removes a key if the condition is true. The key need not exist.
func (c *Client) Delete(ctx context.Context, key string, condition api.Condition) error {
	_, err := c.write(ctx, api.BatchOp{Op: api.BatchDelete, Key: key}, condition)
	return err
}

func (c *Client) write(ctx context.Context, op api.BatchOp, condition api.Condition) (answer, error) {
	again := withoutEffect
	if !c.cfg.AtMostOnce {
		// The idempotency keys of one client share a prefix, so that they are adjacent in the
		// members' databases.
		op.IdempotencyKey, again = new(fmt.Sprintf("%s-%08x", c.name, c.writes.Add(1))), mayRepeatIdempotent
	}
	switch condition.Kind {
	case api.IfAny:
	case api.IfAbsent:
		op.IfNoneMatch = new("*")
	case api.IfPresent:
		op.IfMatch = new("*")
	case api.IfRevision:
		op.IfMatch = new(strconv.FormatUint(condition.Revision, 10))
	default:
		return answer{}, fmt.Errorf("unknown condition %d", condition.Kind)
	}
	return c.operate(ctx, op, again)
}

// operate sends op to the cluster, with its key percent-encoded. After an error, it repeats op if
// again(err) is true.
func (c *Client) operate(ctx context.Context, op api.BatchOp, again func(error) bool) (answer, error) {
	if op.Key == "" {
		// Do not send an empty key: a member would treat a read of it as a request for a list.
		return answer{}, &Error{Status: http.StatusBadRequest, Code: api.CodeInvalid, Message: "the key is empty"}
	}
	op.Key = url.PathEscape(op.Key)
	return c.do(ctx, request{op: &op, again: again})
}

var methods = map[string]string{
	api.BatchPut: http.MethodPut, api.BatchGet: http.MethodGet, api.BatchDelete: http.MethodDelete,
}

// single returns the operation as a separate request.
func single(op *api.BatchOp) request {
	rq := request{method: methods[op.Op], path: "/kv/" + op.Key, body: op.Value, header: http.Header{}}
	if op.Consistency != nil {
		rq.path += "?consistency=" + *op.Consistency
	}
	if op.IdempotencyKey != nil {
		rq.header.Set("Idempotency-Key", *op.IdempotencyKey)
	}
	if op.IfNoneMatch != nil {
		rq.header.Set("If-None-Match", *op.IfNoneMatch)
	}
	switch {
	case op.IfMatch == nil:
	case *op.IfMatch == "*":
		rq.header.Set("If-Match", "*")
	default:
		rq.header.Set("If-Match", strconv.Quote(*op.IfMatch))
	}
	return rq
}

func revisionOf(etag string) (uint64, error) {
	revision, err := strconv.ParseUint(strings.Trim(etag, `"`), 10, 64)
	if err != nil {
		return 0, fmt.Errorf("the response has no revision: invalid ETag %q", etag)
	}
	return revision, nil
}

// Get returns the value of a key, or ErrNotFound. If stale is true, it reads the state of the
// member that answers, which may be old. If stale is false, the read is linearizable.
func (c *Client) Get(ctx context.Context, key string, stale bool) (api.Value, error) {
	op := api.BatchOp{Op: api.BatchGet, Key: key}
	if stale {
		op.Consistency = new("stale")
	}
	a, err := c.operate(ctx, op, mayRepeatIdempotent)
	if codeOf(err) == api.CodeNotFound {
		return api.Value{}, ErrNotFound
	}
	if err != nil {
		return api.Value{}, err
	}
	revision, err := revisionOf(a.etag)
	return api.Value{Data: a.body, Revision: revision}, err
}

// List calls the given function for every key with this prefix, in order. The items have values
// only if values is true. A long list takes several requests, and the store may change between
// them.
func (c *Client) List(ctx context.Context, prefix string, values bool, each func(api.Item) error) error {
	query := url.Values{"prefix": {prefix}, "limit": {strconv.Itoa(api.MaxListKeys)}}
	if values {
		query.Set("values", "true")
	}
	for {
		var body api.ListBody
		if err := c.getJSON(ctx, "/kv/?"+query.Encode(), &body); err != nil {
			return err
		}
		for _, item := range body.Keys {
			key, err := url.PathUnescape(item.Key)
			if err != nil {
				return fmt.Errorf("the response has an invalid key: %w", err)
			}
			err = each(api.Item{Key: []byte(key), Value: api.Value{Data: item.Value, Revision: item.Revision}})
			if err != nil {
				return err
			}
		}
		if body.Next == "" {
			return nil
		}
		query.Set("continue", body.Next)
	}
}

func (c *Client) getJSON(ctx context.Context, path string, into any) error {
	a, err := c.do(ctx, request{method: http.MethodGet, path: path, again: mayRepeatIdempotent})
	if err != nil {
		return err
	}
	return json.Unmarshal(a.body, into)
}

// Members returns the members of the cluster, as the member that answers knows them.
func (c *Client) Members(ctx context.Context) ([]api.Member, error) {
	var body struct {
		Members []api.Member `json:"members"`
	}
	err := c.getJSON(ctx, "/members", &body)
	return body.Members, err
}

func memberPath(id uint64) string { return "/members/" + strconv.FormatUint(id, 10) }

// SetMember adds, promotes or demotes a member, or changes its URL: see httpapi.Store.
func (c *Client) SetMember(ctx context.Context, id uint64, peerURL string, learner bool, safety api.Safety) error {
	query := api.SafetyQuery(safety)
	query.Set("learner", strconv.FormatBool(learner))
	return c.change(ctx, http.MethodPost, memberPath(id)+"?"+query.Encode(), peerURL)
}

// RemoveMember removes a member.
func (c *Client) RemoveMember(ctx context.Context, id uint64, safety api.Safety) error {
	path := memberPath(id)
	if query := api.SafetyQuery(safety); len(query) > 0 {
		path += "?" + query.Encode()
	}
	return c.change(ctx, http.MethodDelete, path, "")
}

// TransferLeader makes the member the leader.
func (c *Client) TransferLeader(ctx context.Context, id uint64) error {
	return c.change(ctx, http.MethodPost, memberPath(id)+"/leader", "")
}

func (c *Client) change(ctx context.Context, method, path, body string) error {
	_, err := c.do(ctx, request{method: method, path: path, body: []byte(body), again: withoutEffect})
	return err
}

// MemberStatus is the state of a member, with the version of its program.
type MemberStatus struct {
	api.Status
	Version string `json:"version"`
}

// Status returns the state of the member at the endpoint. It sends the request only once.
func (c *Client) Status(ctx context.Context, endpoint string) (api.Status, error) {
	status, err := c.MemberStatus(ctx, endpoint)
	return status.Status, err
}

// MemberStatus returns the state of the member at the endpoint, and the version of its program. It
// sends the request only once.
func (c *Client) MemberStatus(ctx context.Context, endpoint string) (status MemberStatus, err error) {
	a, err := c.once(ctx, endpoint, http.MethodGet, "/status")
	if err == nil {
		err = json.Unmarshal(a.body, &status)
	}
	return status, err
}

// Health returns nil if the member at the endpoint belongs to the cluster and knows a leader.
// Otherwise it returns the reason. It sends the request only once.
func (c *Client) Health(ctx context.Context, endpoint string) error {
	a, err := c.once(ctx, endpoint, http.MethodGet, "/healthz")
	if err == nil && !json.Valid(a.body) {
		err = fmt.Errorf("%s: %w", endpoint, notAMember("200 OK", a.body))
	}
	return err
}

// Bootstrap lets a new cluster begin, and does not wait for that. It fails without effect unless every
// endpoint responds, and is an initial member with an empty directory.
func (c *Client) Bootstrap(ctx context.Context) error {
	for _, endpoint := range c.cfg.Endpoints {
		if _, err := c.once(ctx, endpoint, http.MethodPost, "/bootstrap?check=true"); err != nil {
			return err
		}
	}
	_, err := c.once(ctx, c.cfg.Endpoints[0], http.MethodPost, "/bootstrap")
	return err
}

// once sends a request to one endpoint, without retries. Errors include the endpoint.
func (c *Client) once(ctx context.Context, endpoint, method, path string) (answer, error) {
	a, err := c.alone(ctx, endpoint, request{method: method, path: path})
	if err != nil {
		err = attemptsError{endpoints: []string{endpoint}, last: []error{err}}
	}
	return a, err
}

// Backup writes the state of the cluster to w. This state contains all writes that were
// acknowledged before the call. If a member refuses, Backup tries the next one. If a member fails
// in the middle of the backup, Backup returns the error, and w has only a part.
func (c *Client) Backup(ctx context.Context, w io.Writer) error {
	tried := attemptsError{endpoints: c.cfg.Endpoints, last: make([]error, len(c.cfg.Endpoints))}
	for i, endpoint := range c.cfg.Endpoints {
		resp, err := c.send(ctx, endpoint, request{method: http.MethodGet, path: "/backup"})
		if err != nil {
			tried.last[i] = err
			continue
		}
		_, err = io.Copy(w, resp.Body)
		return errors.Join(err, resp.Body.Close())
	}
	return tried
}
