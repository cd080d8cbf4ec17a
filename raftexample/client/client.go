package client

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"time"
	"unicode"

	"github.com/raft/raft/raftexample/api"
)

// Config configures a Client.
type Config struct {
	// Endpoints are the URLs at which members serve clients, for example
	// http://127.0.0.1:12380. At least one is required.
	Endpoints []string
	// HTTP sends the requests. Default: http.DefaultClient. A redirect is followed only if the
	// request stays the same: a write never becomes a read, and no other origin gets the token.
	HTTP *http.Client
	// Token is the bearer token, or empty. With a token, each endpoint must use TLS or be on this
	// machine, unless InsecureToken is set.
	Token string
	// InsecureToken allows sending the token to other machines without TLS. Anyone on the network
	// path can then read it.
	InsecureToken bool
	// AttemptTimeout is how long the client waits for one member before it tries the next. Default
	// 6 s. Keep it above 5 s, because a member gives up after 5 s and answers with the reason.
	AttemptTimeout time.Duration
	// Gather is the largest number of waiting reads or writes that are sent as one request, at most
	// api.MaxBatchOps. Default 128. If Gather is 1, every read or write is a separate request.
	Gather int
	// AtMostOnce sends writes without an idempotency key, so the cluster need not remember one. The
	// client repeats a write only if it certainly had no effect. If the effect is unknown, the write
	// fails. Default: every write takes effect once, even if sent several times.
	AtMostOnce bool
}

// defaultGather is large enough that the HTTP overhead per operation hardly matters.
const defaultGather = 128

// Client sends requests to the members of one cluster. It may be used from several goroutines.
type Client struct {
	cfg Config
	// endpointCursor only grows. Modulo len(cfg.Endpoints), it is the endpoint to try first.
	endpointCursor atomic.Uint64
	name           string        // random; the prefix of this client's idempotency keys
	writes         atomic.Uint64 // the number of idempotency keys made so far
	// lanes combine operations into batches, separately for each endpoint. The slice is nil if
	// Gather is 1.
	lanes []*lanes
}

// ErrInsecureToken: the token would be sent to another machine without TLS.
var ErrInsecureToken = errors.New("refusing to send the token to a remote server without TLS")

func isLoopback(host string) bool {
	addr, err := netip.ParseAddr(host)
	return host == "localhost" || err == nil && addr.Unmap().IsLoopback()
}

// New returns a client, or an error about cfg, such as ErrInsecureToken.
func New(cfg Config) (*Client, error) {
	if len(cfg.Endpoints) == 0 {
		return nil, errors.New("no endpoint is given")
	}
	cfg.Endpoints = slices.Clone(cfg.Endpoints)
	for i, endpoint := range cfg.Endpoints {
		endpoint = strings.TrimSuffix(endpoint, "/")
		cfg.Endpoints[i] = endpoint
		u, err := url.Parse(endpoint)
		if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || u.Path != "" || u.RawQuery != "" {
			return nil, fmt.Errorf("endpoint %q is not of the form http://host:port", endpoint)
		}
		if u.Scheme == "https" && u.Hostname() == "" {
			return nil, fmt.Errorf("endpoint %q names no host", endpoint)
		}
		if cfg.Token != "" && !cfg.InsecureToken && u.Scheme == "http" && !isLoopback(u.Hostname()) {
			return nil, fmt.Errorf("%w: %s", ErrInsecureToken, endpoint)
		}
	}
	cfg.HTTP = withSafeRedirects(cmp.Or(cfg.HTTP, http.DefaultClient), cfg.Token != "")
	if cfg.AttemptTimeout <= 0 {
		cfg.AttemptTimeout = 6 * time.Second
	}
	if cfg.Gather < 0 || cfg.Gather > api.MaxBatchOps {
		return nil, fmt.Errorf("invalid Config.Gather %d: the number of operations per batch must be 1 to %d", cfg.Gather, api.MaxBatchOps)
	}
	cfg.Gather = cmp.Or(cfg.Gather, defaultGather)
	c := &Client{cfg: cfg, name: strings.ToLower(rand.Text())}
	if cfg.Gather > 1 {
		for _, endpoint := range cfg.Endpoints {
			c.lanes = append(c.lanes, newLanes(c, endpoint))
		}
	}
	return c, nil
}

// Endpoints returns the endpoints, in the order in which they were given.
func (c *Client) Endpoints() []string { return c.cfg.Endpoints }

// Error is an answer with an error status.
type Error struct {
	// Status is the HTTP status.
	Status int
	// Code is one of the constants api.Code…, or empty if the answer did not come from a member.
	Code string
	// Message is a sentence that describes the error.
	Message string
	// ETag is the ETag of the key if a condition was false, otherwise empty.
	ETag string
}

func (e *Error) Error() string { return e.Message }

func codeOf(err error) string {
	if answer, ok := errors.AsType[*Error](err); ok {
		return answer.Code
	}
	return ""
}

// ErrNotFound: the key does not exist.
var ErrNotFound = errors.New("no such key")

// request is an HTTP request, or an operation that may be part of a batch. Every attempt sends the
// same request.
type request struct {
	method, path string
	body         []byte
	header       http.Header
	// op is set if the request may be part of a batch. method, path, body and header are then
	// empty.
	op *api.BatchOp
	// again reports whether the request may be repeated after err.
	again func(err error) bool
}

// answer is a successful answer with its whole body.
type answer struct {
	etag string
	body []byte
}

// When all endpoints have failed, the client pauses before it tries them again. The pause begins at
// firstPause, and doubles each time up to maxPause.
const (
	firstPause = 20 * time.Millisecond
	maxPause   = time.Second
)

// do sends a request to one endpoint after the other, until a member answers with success or with a
// final refusal. do returns such a refusal as the error. It gives up with an attemptsError if ctx
// ends, if the request must not be repeated, or if no endpoint can ever answer.
func (c *Client) do(ctx context.Context, rq request) (answer, error) {
	pause := firstPause
	tried := attemptsError{endpoints: c.cfg.Endpoints, last: make([]error, len(c.cfg.Endpoints))}
	for attempt := 1; ; attempt++ {
		at := c.endpointCursor.Load()
		asked := at % uint64(len(c.cfg.Endpoints))
		a, err := c.attempt(ctx, asked, rq)
		if err == nil {
			return a, nil
		}
		again := rq.again(err)
		if codeOf(err) != "" && !again {
			return answer{}, err
		}
		tried.add(asked, err, ctx.Err() != nil)
		if !again || tried.inVain() {
			return answer{}, tried
		}
		// Go on to the next endpoint, unless another request has done so already.
		c.endpointCursor.CompareAndSwap(at, at+1)
		if ctx.Err() != nil {
			return answer{}, tried
		}
		if attempt%len(c.cfg.Endpoints) != 0 {
			continue
		}
		select {
		case <-time.After(pause):
			pause = min(2*pause, maxPause)
		case <-ctx.Done():
			return answer{}, tried
		}
	}
}

// attempt sends a request to an endpoint, alone or in a batch.
func (c *Client) attempt(ctx context.Context, at uint64, rq request) (answer, error) {
	if rq.op == nil {
		return c.alone(ctx, c.cfg.Endpoints[at], rq)
	}
	if c.lanes != nil {
		if l := c.lanes[at].of(rq.op); l != nil {
			return l.attempt(ctx, rq.op)
		}
	}
	return c.alone(ctx, c.cfg.Endpoints[at], single(rq.op))
}

// alone sends a single HTTP request, and reads the whole answer. It gives up after AttemptTimeout.
func (c *Client) alone(ctx context.Context, endpoint string, rq request) (answer, error) {
	ctx, cancel := context.WithTimeout(ctx, c.cfg.AttemptTimeout)
	defer cancel()
	resp, err := c.send(ctx, endpoint, rq)
	if err != nil {
		return answer{}, err
	}
	body, err := io.ReadAll(resp.Body)
	if err := errors.Join(err, resp.Body.Close()); err != nil {
		return answer{}, err
	}
	// A member answers a DELETE, or a POST other than a batch, without a body. If such an answer has
	// a body, the server is not a member. For other requests, the caller checks the body.
	bodiless := rq.method == http.MethodDelete || rq.method == http.MethodPost && rq.path != batchPath
	if bodiless && len(body) > 0 {
		return answer{}, notAMember(resp.Status, body)
	}
	return answer{etag: resp.Header.Get("ETag"), body: body}, nil
}

// send sends a request once. It turns an error status into an *Error.
func (c *Client) send(ctx context.Context, endpoint string, rq request) (*http.Response, error) {
	r, err := http.NewRequestWithContext(ctx, rq.method, endpoint+rq.path, bytes.NewReader(rq.body))
	if err != nil {
		return nil, err
	}
	maps.Copy(r.Header, rq.header)
	if c.cfg.Token != "" {
		r.Header.Set("Authorization", "Bearer "+c.cfg.Token)
	}
	resp, err := c.cfg.HTTP.Do(r)
	if err != nil {
		return nil, err
	}
	if resp.StatusCode < http.StatusMultipleChoices {
		return resp, nil
	}
	refusal := &Error{Status: resp.StatusCode, ETag: resp.Header.Get("ETag")}
	data, err := io.ReadAll(io.LimitReader(resp.Body, 64<<10))
	if err := errors.Join(err, resp.Body.Close()); err != nil {
		return nil, err
	}
	var body api.ErrorBody
	if json.Unmarshal(data, &body) == nil && body.Code != "" {
		refusal.Code, refusal.Message = body.Code, body.Error
	} else if resp.StatusCode < http.StatusBadRequest {
		refusal.Message = redirectMessage(resp)
	} else {
		refusal.Message = resp.Status + excerpt(data)
	}
	return nil, refusal
}

// notAMember returns the error for an answer from another kind of server, such as the login page of
// a network.
func notAMember(status string, body []byte) error {
	return fmt.Errorf("%w: it responded with %s%s", errNotAMember, status, excerpt(body))
}

var errNotAMember = errors.New("the endpoint is not a raftexample member")

// attemptsError is the error of a request that no member has served. It has the last error of each
// endpoint. In the text, endpoints with the same error share a line.
type attemptsError struct {
	endpoints []string
	last      []error
}

// add records err as the last error of an endpoint. over means that the caller's context has ended.
// In that case, err says nothing about the endpoint, so add keeps an earlier error if there is one.
func (a attemptsError) add(endpoint uint64, err error, over bool) {
	if a.last[endpoint] == nil || !over {
		a.last[endpoint] = err
	}
}

// inVain reports whether every endpoint would fail again in the same way.
func (a attemptsError) inVain() bool {
	return !slices.ContainsFunc(a.last, func(err error) bool { return !lasting(err) })
}

// lasting reports whether a later attempt would fail in the same way: only one side uses TLS, one
// side refuses the certificate of the other, or the other side is no member.
func lasting(err error) bool {
	_, unverified := errors.AsType[*tls.CertificateVerificationError](err)
	_, refused := alertIn(err)
	return unverified || refused || errors.Is(err, http.ErrSchemeMismatch) || errors.Is(err, errNotAMember)
}

// alertIn returns the TLS alert that the other side has sent.
func alertIn(err error) (alert *net.OpError, ok bool) {
	alert, ok = errors.AsType[*net.OpError](err)
	return alert, ok && alert.Op == "remote error"
}

func (a attemptsError) Error() string {
	var reasons, lines []string
	said := map[string][]string{} // the endpoints, by error
	for i, err := range a.last {
		if err == nil {
			continue
		}
		why := reason(err)
		if said[why] == nil {
			reasons = append(reasons, why)
		}
		said[why] = append(said[why], a.endpoints[i])
	}
	for _, why := range reasons {
		lines = append(lines, strings.Join(said[why], ", ")+": "+why)
	}
	if len(lines) > 1 {
		lines = append([]string{"the request failed on all endpoints tried:"}, lines...)
	}
	return strings.Join(lines, "\n  ")
}

// Unwrap returns the errors of all endpoints.
func (a attemptsError) Unwrap() []error {
	return slices.DeleteFunc(slices.Clone(a.last), func(err error) bool { return err == nil })
}

// reason returns the text of err without the method and URL that net/http adds. For a TLS alert, it
// also omits the step at which net/http noticed the alert: that step varies between attempts.
func reason(err error) string {
	if alert, ok := alertIn(err); ok {
		return alert.Error()
	}
	sent, ok := errors.AsType[*url.Error](err)
	if ok {
		err = sent.Err
	}
	if errors.Is(err, context.DeadlineExceeded) {
		return "timed out waiting for a response"
	}
	return err.Error()
}

// excerpt returns the beginning of an answer that did not come from a member.
func excerpt(data []byte) string {
	const most = 200
	text := strings.Join(strings.FieldsFunc(strings.ToValidUTF8(string(data[:min(len(data), most)]), ""), func(r rune) bool {
		return unicode.IsSpace(r) || !unicode.IsPrint(r)
	}), " ")
	if text == "" {
		return ""
	}
	return ": " + text
}

// mayRepeatIdempotent reports whether to repeat a read, or a write with an idempotency key, after
// err. It returns false only after a final refusal.
func mayRepeatIdempotent(err error) bool {
	refusal, ok := errors.AsType[*Error](err)
	if !ok {
		return true
	}
	switch refusal.Status {
	case http.StatusInsufficientStorage:
		return false // every member stores the data, so asking another one is unlikely to help
	case http.StatusRequestTimeout:
		return true
	}
	return refusal.Status >= http.StatusInternalServerError
}

// withoutEffect reports whether to repeat a request that must not take effect twice. It returns
// true only if err shows that the request had no effect.
func withoutEffect(err error) bool {
	if _, ok := errors.AsType[*unsentError](err); ok {
		return true
	}
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "dial" {
		return true
	}
	code := codeOf(err)
	return code == api.CodeUnavailable || code == api.CodeNotLeader
}

// unsentError marks the error of an operation that failed while it waited to be sent.
type unsentError struct{ error }

func (e *unsentError) Unwrap() error { return e.error }
