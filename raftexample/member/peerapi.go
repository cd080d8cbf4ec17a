package member

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/sys/access"
	"github.com/raft/raft/raftexample/api"
	"github.com/raft/raft/raftexample/httpapi"
	"github.com/raft/raft/raftexample/raftnode"
)

// Besides the messages of the transport, a member answers other requests of its peers at the same
// address. For example, a peer may ask for the list of members, or forward a change of the
// membership, which only the leader can make.
const (
	peerPrefix     = "/raftexample/v1"
	membershipPath = peerPrefix + "/membership"
	clusterHeader  = "Raft-Cluster-Id"
	maxAnswerBytes = 1 << 20
	membershipWait = 2 * time.Second
)

func (m *Member) peerHandler() http.Handler {
	local := httpapi.New(m.node, httpapi.Options{Timeout: m.cfg.RequestTimeout, Logger: m.log})
	mux := http.NewServeMux()
	mux.HandleFunc("GET "+membershipPath, m.serveMembership)
	mux.HandleFunc("GET "+roomPath, func(w http.ResponseWriter, r *http.Request) {
		m.answer(w, r, roomAnswer{Full: m.room.isLow()})
	})
	mux.HandleFunc("GET "+reportPath, func(w http.ResponseWriter, r *http.Request) { m.answer(w, r, m.report()) })
	mux.HandleFunc("POST "+livesPath, m.serveLives)
	mux.Handle(peerPrefix+"/members/", http.StripPrefix(peerPrefix, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if err := m.security.mayChange(r, m.node.Members()); err != nil {
			httpapi.Forbid(w, err)
			return
		}
		local.ServeHTTP(w, r)
	})))
	return m.checkHost(m.fromCluster(withSums(mux)))
}

// checkHost prevents DNS rebinding. Over plain HTTP, nothing else marks a browser's GET or HEAD to its page's own
// host name. Its other requests have the header Origin, which fromCluster refuses.
func (m *Member) checkHost(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.TLS == nil && (r.Method == http.MethodGet || r.Method == http.MethodHead) {
			stored := find(m.node.Members(), m.cfg.ID)
			names := append([]string{hostOf(m.cfg.self()), hostOf(stored), m.cfg.PeerAddr}, m.cfg.ClientHosts...)
			if host, known := access.KnownHost(r, names); !known {
				http.Error(w, fmt.Sprintf("host name %q is not allowed: use the member's own URL, "+
					"or start the member with that name in --client-hosts", host), http.StatusMisdirectedRequest)
				return
			}
		}
		next.ServeHTTP(w, r)
	})
}

// fromCluster refuses requests that come from a browser or from a member of another cluster.
func (m *Member) fromCluster(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Origin") != "" || r.Header.Get("Sec-Fetch-Site") != "" {
			httpapi.Forbid(w, errors.New("the peer API does not accept requests from browsers"))
			return
		}
		if r.Header.Get(clusterHeader) != strconv.FormatUint(m.clusterID, 16) {
			http.Error(w, fmt.Sprintf("this member belongs to cluster %q", m.cfg.ClusterName), http.StatusPreconditionFailed)
			return
		}
		next.ServeHTTP(w, r)
	})
}

// serveMembership answers with the current list of members. The read is linearizable, because the
// asking member uses the answer to find out whether it was removed. If the request has the id of a
// removed member, the answer is status 410.
func (m *Member) serveMembership(w http.ResponseWriter, r *http.Request) {
	id, err := strconv.ParseUint(r.URL.Query().Get("member"), 10, 64)
	if err != nil {
		http.Error(w, "the query needs the parameter member (a member id)", http.StatusBadRequest)
		return
	}
	ctx, cancel := context.WithTimeout(r.Context(), membershipWait)
	defer cancel()
	err = m.node.Health()
	if err == nil {
		err = m.node.Barrier(ctx)
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	if m.node.WasRemoved(id) {
		http.Error(w, fmt.Sprintf("member %d was removed", id), http.StatusGone)
		return
	}
	m.answer(w, r, m.node.Members())
}

func (m *Member) answer(w http.ResponseWriter, r *http.Request, body any) {
	w.Header().Set("Content-Type", "application/json")
	if err := json.NewEncoder(w).Encode(body); err != nil {
		m.log.Debug("failed to send a response to a peer", "path", r.URL.Path, "err", err)
	}
}

// peerClient sends requests to other members.
type peerClient struct {
	client    *http.Client
	clusterID uint64
}

func newPeerClient(
	tlsConfig *tls.Config, dial func(context.Context, string, string) (net.Conn, error), clusterID uint64,
) *peerClient {
	return &peerClient{
		clusterID: clusterID,
		client: &http.Client{
			Transport: &http.Transport{
				TLSClientConfig:     tlsConfig,
				DialContext:         dial,
				TLSHandshakeTimeout: 5 * time.Second,
				MaxIdleConns:        16,
				IdleConnTimeout:     30 * time.Second,
			},
			// Do not follow redirects: members never send them, and a redirect could turn a POST
			// into a GET.
			CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		},
	}
}

// do sends a request to the peer, and returns the status and body of its answer.
func (c *peerClient) do(ctx context.Context, method, target, body string) (int, []byte, error) {
	r, err := http.NewRequestWithContext(ctx, method, target, strings.NewReader(body))
	if err != nil {
		return 0, nil, err
	}
	r.Header.Set(clusterHeader, strconv.FormatUint(c.clusterID, 16))
	r.Header.Set(sumHeader, requestSum(r, []byte(body)))
	resp, err := c.client.Do(r)
	if err != nil {
		return 0, nil, err
	}
	defer resp.Body.Close() //nolint:errcheck // the body was only read
	data, err := io.ReadAll(io.LimitReader(resp.Body, maxAnswerBytes))
	if wrong := checkAnswer(resp, data); wrong != nil {
		return 0, nil, cmp.Or(err, wrong)
	}
	return resp.StatusCode, data, err
}

// askJSON sends a request to a peer, and decodes its answer. The status is 0 if there is no answer.
func (c *peerClient) askJSON(ctx context.Context, method, target string, into any) (status int, err error) {
	ctx, cancel := context.WithTimeout(ctx, membershipWait)
	defer cancel()
	status, data, err := c.do(ctx, method, target, "")
	if err == nil && status != http.StatusOK {
		err = fmt.Errorf("%s responded with status %d: %s", target, status, bytes.TrimSpace(data))
	}
	if err != nil {
		return status, err
	}
	if err := json.Unmarshal(data, into); err != nil {
		return status, fmt.Errorf("%s: %w", target, err)
	}
	return status, nil
}

// askAll calls ask for all members in parallel. The answers are in the order of the members.
func askAll[T any](members []api.Member, ask func(api.Member) T) []T {
	answers := make([]T, len(members))
	var all sync.WaitGroup
	for i, m := range members {
		all.Go(func() { answers[i] = ask(m) })
	}
	all.Wait()
	return answers
}

// membership requests the current list of members from a peer. If the member with this id was
// removed, the error is raftnode.ErrRemoved.
func (c *peerClient) membership(ctx context.Context, peerURL string, id uint64) (members []api.Member, err error) {
	status, err := c.askJSON(ctx, http.MethodGet, fmt.Sprintf("%s%s?member=%d", peerURL, membershipPath, id), &members)
	if status == http.StatusGone {
		return nil, raftnode.ErrRemoved
	}
	if err != nil {
		return nil, err
	}
	if len(members) == 0 {
		return nil, fmt.Errorf("peer %s returned an empty member list", peerURL)
	}
	return members, nil
}

// anyMembership calls membership for several peers in parallel, and returns the first answer.
func (c *peerClient) anyMembership(ctx context.Context, peers []api.Member, id uint64) ([]api.Member, error) {
	type answer struct {
		members []api.Member
		err     error
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	answers := make(chan answer, len(peers))
	for _, p := range peers {
		go func() {
			members, err := c.membership(ctx, p.URL, id)
			answers <- answer{members, err}
		}()
	}
	err := errors.New("cannot fetch the member list: no peer is known")
	for range peers {
		a := <-answers
		if a.err == nil || errors.Is(a.err, raftnode.ErrRemoved) {
			return a.members, a.err
		}
		err = a.err
	}
	return nil, err
}

// remoteError is the leader's refusal of a forwarded request. It wraps the same error as a local
// refusal, so errors.Is works for both.
type remoteError struct {
	msg  string
	kind error
}

func (e *remoteError) Error() string { return e.msg }
func (e *remoteError) Unwrap() error { return e.kind }

// forward sends a request about the membership to the leader.
func (c *peerClient) forward(ctx context.Context, leaderURL, method, path, body string) error {
	status, data, err := c.do(ctx, method, leaderURL+peerPrefix+path, body)
	if err != nil {
		return forwardError(err)
	}
	if status == http.StatusNoContent {
		return nil
	}
	var refusal api.ErrorBody
	if err := json.Unmarshal(data, &refusal); err != nil {
		return fmt.Errorf("%w: the leader responded with status %d: %s", raftnode.ErrUnknownOutcome, status, bytes.TrimSpace(data))
	}
	return &remoteError{msg: refusal.Error, kind: kindOf(refusal.Code)}
}

// forwardError returns raft.ErrNotLeader if the request was not sent. If the request was sent but
// not answered, it may have taken effect, so the error is raftnode.ErrUnknownOutcome.
func forwardError(err error) error {
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "dial" {
		return fmt.Errorf("%w: the leader cannot be reached: %w", raft.ErrNotLeader, err)
	}
	return fmt.Errorf("%w: %w", raftnode.ErrUnknownOutcome, err)
}

func kindOf(code string) error {
	switch code {
	case api.CodeNotLeader:
		return raft.ErrNotLeader
	case api.CodeConflict:
		return raftnode.ErrConflict
	case api.CodeInvalid:
		return raftnode.ErrInvalid
	case api.CodeUnavailable, api.CodeForbidden:
		return raftnode.ErrNotServed
	}
	return raftnode.ErrUnknownOutcome
}

func memberPath(id uint64, suffix string, query url.Values) string {
	path := "/members/" + strconv.FormatUint(id, 10) + suffix
	if len(query) > 0 {
		path += "?" + query.Encode()
	}
	return path
}
