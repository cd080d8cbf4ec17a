package httpapi

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"sync"
	"unicode"

	"github.com/raft/raft/internal/sys/access"
	"github.com/raft/raft/internal/sys/textfile"
	"github.com/raft/raft/raftexample/api"
)

const minTokenBytes = 16

// maxTokens is the largest number of tokens that are valid at the same time: an old and a new one.
const maxTokens = 2

// Token is the secret that clients must send. It is read from a file. A change of the file takes
// effect with the next request. If the file becomes invalid, the last valid tokens stay in use. To
// replace a token, put the old and the new one into the file for a while.
type Token struct {
	path string
	log  *slog.Logger

	mu   sync.Mutex
	last string                // the last contents of the file, or the last error
	sums [maxTokens]access.Sum // the checksums of the tokens; a single token fills both elements
}

// OpenToken reads a token file. The file contains one or two tokens of at least 16 bytes, one per
// line. White space around them is ignored.
func OpenToken(path string, log *slog.Logger) (*Token, error) {
	t := &Token{path: path, log: log}
	tokens, err := t.read()
	if err != nil {
		return nil, err
	}
	t.accept(tokens)
	return t, nil
}

// ReadTokens returns the tokens in the file. It does not check the length of a token. A client
// should send the first token.
func ReadTokens(path string) ([]string, error) {
	text, err := textfile.Read(path, textfile.Small)
	if err != nil {
		return nil, err
	}
	text = textfile.UnifyLineEnds(text)
	var tokens []string
	several := strings.Contains(strings.TrimSpace(text), "\n")
	for i, line := range strings.Split(text, "\n") {
		token := strings.TrimSpace(line)
		switch {
		case token == "":
			continue
		case strings.ContainsFunc(token, func(r rune) bool { return !unicode.IsPrint(r) }):
			return nil, fmt.Errorf("%s: line %d contains a non-printable character: remove it", path, i+1)
		case several && strings.ContainsAny(token, " #"):
			// The file has no syntax for comments. Refuse a line that looks like a comment, so that
			// it does not become a token.
			return nil, fmt.Errorf("%s: line %d contains a space or #: a token file with several lines must have one token per line, "+
				"and no comments", path, i+1)
		}
		tokens = append(tokens, token)
	}
	switch {
	case len(tokens) == 0:
		return nil, fmt.Errorf("%s holds no token", path)
	case len(tokens) > maxTokens:
		return nil, fmt.Errorf("%s holds %d tokens, but a token file may hold at most %d", path, len(tokens), maxTokens)
	}
	return tokens, nil
}

func (t *Token) read() ([]string, error) {
	tokens, err := ReadTokens(t.path)
	for _, token := range tokens {
		if len(token) < minTokenBytes {
			return nil, fmt.Errorf("%s holds a token of %d bytes, at least %d are needed", t.path, len(token), minTokenBytes)
		}
	}
	return tokens, err
}

// accept sets the valid tokens. The caller holds mu, except in OpenToken, where t is not shared yet.
func (t *Token) accept(tokens []string) {
	t.last = strings.Join(tokens, "\n")
	for _, token := range tokens {
		if strings.ContainsAny(token, "\"'#") {
			t.log.Warn("a token contains a quotation mark or #, which clients must send as part of the token: "+
				"remove any quotes or comments from the token file", "file", t.path)
		}
	}
	for i := range t.sums {
		t.sums[i] = access.SumOf(tokens[min(i, len(tokens)-1)])
	}
}

// current returns the checksums of the valid tokens.
func (t *Token) current() [maxTokens]access.Sum {
	t.mu.Lock()
	defer t.mu.Unlock()
	tokens, err := t.read()
	switch {
	case err != nil && err.Error() != t.last:
		t.last = err.Error()
		t.log.Error("cannot reload the token file, so the last valid token stays in use", "err", err)
	case err == nil && strings.Join(tokens, "\n") != t.last:
		t.accept(tokens)
		t.log.Info("reloaded the token file", "file", t.path, "valid", len(tokens))
	}
	return t.sums
}

// allows reports whether the request has a valid token. The token may be a bearer token or, for
// browsers, the password of basic authentication with any user name.
func (t *Token) allows(r *http.Request) bool {
	got, sent := access.Bearer(r)
	if _, password, ok := r.BasicAuth(); ok {
		got, sent = password, true
	}
	if !sent {
		return false
	}
	valid := t.current()
	return access.Matches(got, valid[:]...)
}

// openPath needs no token, because health checks send none.
const openPath = "/healthz"

// guard refuses requests with an unknown host name, without the token, or from a foreign web page.
// It passes all others on to next.
func (h *Handler) guard(next http.Handler) http.Handler {
	sameOrigin, strangers := http.NewCrossOriginProtection(), &refusals{log: h.log}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if err := h.checkHost(r); err != nil {
			h.fail(w, r, err)
			return
		}
		if token := h.opts.Token; token != nil && r.URL.Path != openPath && !token.allows(r) {
			strangers.warn("a request without the token was refused", "from", r.RemoteAddr)
			w.Header().Add("WWW-Authenticate", `Bearer realm="raftexample"`)
			w.Header().Add("WWW-Authenticate", `Basic realm="raftexample", charset="UTF-8"`)
			w.Header().Set("Connection", "close") // so the server does not wait for a body
			reason := "the request needs the token of this cluster"
			if r.Header.Get("Authorization") != "" {
				reason = "the token does not match this cluster's token"
			}
			h.fail(w, r, errorf(http.StatusUnauthorized, "%s", reason))
			return
		}
		if err := sameOrigin.Check(r); err != nil {
			h.fail(w, r, errorf(http.StatusForbidden, "%v", err))
			return
		}
		next.ServeHTTP(w, r)
	})
}

// checkHost refuses requests with an unknown host name, to prevent DNS rebinding.
func (h *Handler) checkHost(r *http.Request) error {
	if h.opts.Hosts == nil || r.URL.Path == openPath {
		return nil
	}
	host, known := access.KnownHost(r, h.opts.Hosts)
	if known {
		return nil
	}
	return errorf(http.StatusMisdirectedRequest,
		"host name %q is not allowed: connect by IP address, or start the member with that name in --client-hosts, "+
			"or with a token or TLS for clients", host)
}

// Forbid answers with status 403 and err as the reason.
func Forbid(w http.ResponseWriter, err error) {
	body, _ := json.Marshal(api.ErrorBody{Error: err.Error(), Code: api.CodeForbidden}) // strings can always be encoded
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(http.StatusForbidden)
	_, _ = w.Write(append(body, '\n')) // an error does not matter
}
