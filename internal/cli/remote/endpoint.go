package remote

import (
	"bytes"
	"context"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"path"
	"strings"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/oldtext"
	"github.com/raft/raft/internal/sys/access"
	"github.com/raft/raft/replica/admin"
)

// Endpoint is the handler of one member or host.
type Endpoint struct {
	URL     *url.URL
	Client  *http.Client
	token   string
	program string
	watch   *watch // only in the result of Flags.Watch
	// If the URL is guessed, the token is withheld until a response names this cluster.
	expected string
}

// Send returns the body of a successful answer. With a body, the request is a POST.
func (e *Endpoint) Send(ctx context.Context, route string, parameters url.Values, body io.Reader) (io.ReadCloser, error) {
	u := e.URL.JoinPath(route)
	query := e.URL.Query()
	method := http.MethodGet
	maps.Copy(query, parameters)
	u.RawQuery = query.Encode()
	if body != nil {
		method = http.MethodPost
	}
	request, err := http.NewRequestWithContext(ctx, method, u.String(), body)
	if err != nil {
		return nil, err
	}
	if e.token != "" && e.expected == "" {
		request.Header.Set("Authorization", "Bearer "+e.token)
	}
	if e.watch != nil && body != nil && request.Body != http.NoBody {
		request.Body = watchedBody{ReadCloser: request.Body, watch: e.watch}
	}
	response, err := e.Client.Do(request)
	if err != nil && method == http.MethodGet && e.wentToRaftPort(request, err) { // a POST goes only to a URL that has given a status
		return nil, errRaftPort
	}
	if err != nil {
		return nil, fmt.Errorf("%w%s", errors.Unwrap(err), remedy(err)) // without the URL, which callers add
	}
	if e.watch != nil {
		response.Body = watchedBody{ReadCloser: response.Body, watch: e.watch, isResponse: true}
	}
	if response.StatusCode == http.StatusOK {
		return e.bodyOf(ctx, response), nil
	}
	defer response.Body.Close()
	if e.expected != "" && response.Header.Get(access.ClusterHeader) == access.ClusterMark(e.expected) {
		e.expected = ""
		return e.Send(ctx, route, parameters, body) // only the status is requested from a guessed URL, so there is no body
	}
	text, _ := io.ReadAll(io.LimitReader(response.Body, 1<<20)) // the status is the error
	if refusal := refusalIn(text); refusal != nil {
		return nil, e.explain(refusal)
	}
	if strings.Contains(string(text), "HTTP request to an HTTPS server") {
		return nil, errors.New("the server uses TLS: use https://, and pass its CA certificate with --ca")
	}
	if reason := strings.TrimSpace(string(text)); response.StatusCode == http.StatusServiceUnavailable && reason != "" &&
		strings.HasPrefix(response.Header.Get("Content-Type"), "text/plain") {
		return nil, &Unavailable{Reason: reason, Cause: base.Cause(response.Header.Get(access.CauseHeader))}
	}
	return nil, fmt.Errorf("unexpected HTTP status %q: %w", response.Status, e.causeOf(response))
}

// refusalIn returns the error of admin.Handler that a body holds, or nil.
func refusalIn(body []byte) *admin.Error {
	if refusal := new(admin.Error); json.Unmarshal(body, refusal) == nil && refusal.Code != "" && refusal.Message != "" {
		return refusal
	}
	return nil
}

var errTooLarge = errors.New("a proxy limits the size of requests: raise the limit (nginx: client_max_body_size), " +
	"or connect directly to a member")

// causeOf explains a failure that does not come from admin.Handler.
func (e *Endpoint) causeOf(response *http.Response) error {
	switch code := response.StatusCode; {
	case code == http.StatusRequestEntityTooLarge:
		return errTooLarge
	case code == http.StatusBadGateway || code == http.StatusServiceUnavailable:
		return errors.New("a proxy cannot reach the member, or has lost its connection: check that the member runs and is ready")
	case code == http.StatusGatewayTimeout || code == http.StatusRequestTimeout:
		return errors.New("a proxy timed out: raise its timeout (nginx: proxy_read_timeout, HAProxy: timeout server), " +
			"or connect directly to a member")
	case code/100 == 3:
		return fmt.Errorf("%s does not follow redirects (this one points to %q): %w", e.program, response.Header.Get("Location"), ErrNoHandler)
	case response.Request.Method == http.MethodGet && (code < 300 || code == http.StatusBadRequest || code == http.StatusNotFound || code == http.StatusMethodNotAllowed):
		return ErrNoHandler // a POST goes only to a URL that has given a status
	}
	return errors.New("the response came from a proxy or from the application, not from admin.Handler: see their logs")
}

// Unavailable is the status 503 with a text, as a probe gives it.
type Unavailable struct {
	Reason string
	Cause  base.Cause // empty for release 0.14, and for a proxy
}

func (u *Unavailable) Error() string { return `the response is "503 Service Unavailable": ` + u.Reason }

// ErrNoHandler says that something else than admin.Handler has answered.
var ErrNoHandler = errors.New("the URL must end with the path of admin.Handler, such as /raft/")

// remedy returns what to add to the error of a connection.
func remedy(err error) string {
	_, unknown := errors.AsType[x509.UnknownAuthorityError](err)
	_, wrongName := errors.AsType[x509.HostnameError](err)
	switch text := err.Error(); {
	case errors.Is(err, http.ErrSchemeMismatch):
		return ": the server does not use TLS, so use http://"
	case unknown:
		return ": pass the server's CA certificate with --ca"
	case wrongName:
		return ": use a host name that the certificate lists, or add this name with \"raftctl certs issue\""
	case strings.Contains(text, "remote error: tls: ") && strings.Contains(text, "certificate"):
		return ": use --cert and --key to pass a client certificate from a CA that the server trusts"
	}
	return ""
}

// explain adds the flag that would help to a refusal.
func (e *Endpoint) explain(refusal *admin.Error) *admin.Error {
	switch {
	case refusal.Code == admin.CodeToken && e.token == "":
		refusal.Message = "this request requires the admin token: use --token-file, or set RAFTCTL_TOKEN"
	case refusal.Code == admin.CodeInvalid:
		refusal.Message = strings.Replace(refusal.Message, "the parameter group=N", "--group N", 1)
	}
	return refusal
}

// largestResponse leaves room for the results of a SQL script, in which each byte may need an escape of six.
const largestResponse = 128 << 20

// Call sends a request, and decodes its answer.
func (e *Endpoint) Call(ctx context.Context, route string, parameters url.Values, body io.Reader, result any) error {
	answer, err := e.Send(ctx, route, parameters, body)
	if err != nil {
		return err
	}
	defer answer.Close()
	text, err := io.ReadAll(io.LimitReader(answer, largestResponse+1))
	if len(text) > largestResponse {
		return fmt.Errorf("the response has more than %d MiB: %w", largestResponse>>20, ErrNoHandler)
	}
	if refusal := refusalIn(text); refusal != nil { // after a keep-alive, a failure has the status 200, too
		return e.explain(refusal)
	}
	if err == nil && body != nil && len(bytes.TrimSpace(text)) == 0 || errors.Is(err, io.ErrUnexpectedEOF) {
		return errors.New("the member or a proxy has closed the connection before the end of the response")
	}
	if err == nil && json.Unmarshal(text, result) != nil {
		err = fmt.Errorf("the response is not the expected JSON: %w", ErrNoHandler)
	}
	fillCauses(result)
	return err
}

// fillCauses translates the texts in a response that a handler of 0.14 sends without a cause.
func fillCauses(response any) {
	switch r := response.(type) {
	case *admin.Groups:
		fillCauses(&r.Status)
		for i, g := range r.Groups {
			r.Groups[i].Cause = oldtext.Status(g.Problem, g.Cause)
		}
	case *admin.Status:
		for i, m := range r.Members {
			translate := oldtext.Status
			if m.State == admin.StateSilent {
				translate = oldtext.Connection
			}
			r.Members[i].Cause = translate(m.Problem, m.Cause)
			if len(m.WarningCauses) == 0 {
				r.Members[i].WarningCauses = oldtext.Warnings(m.Warnings, nil)
			}
		}
	}
}

func (e *Endpoint) status(ctx context.Context) (status admin.Status, err error) {
	if err = e.Call(ctx, "status", nil, nil, &status); err == nil && status.Level == "" {
		err = fmt.Errorf("the response is not a cluster status: %w", ErrNoHandler)
	}
	return status, err
}

// HasUsualPath reports whether the URL ends with raft.
func (e *Endpoint) HasUsualPath() bool { return path.Base(e.URL.Path) == "raft" }

// Locate returns the status. If the handler is not at the URL but at raft/ below it, locate corrects the URL.
// After any other failure it does not look further: raft/ might belong to another cluster.
func (e *Endpoint) Locate(ctx context.Context) (admin.Status, error) {
	status, err := e.status(ctx)
	if !errors.Is(err, ErrNoHandler) || e.HasUsualPath() {
		return status, err
	}
	below := *e
	below.URL = e.URL.JoinPath("raft/")
	status, errBelow := below.status(ctx)
	if _, refused := errors.AsType[*admin.Error](errBelow); errBelow == nil || refused {
		e.URL = below.URL
	}
	return status, errBelow
}
