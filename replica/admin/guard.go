package admin

import (
	"fmt"
	"log/slog"
	"net/http"

	"github.com/raft/raft/internal/sys/access"
)

// right is what a route needs.
type right int

const (
	probing   right = iota // every request has it
	measuring              // guarded by Options.Private
	redeeming              // the route itself checks a ticket
	reading                // also guarded as soon as there is a token, or Options.Authorize
	managing               // always guarded
)

// minTokenBytes is the length from which a random token cannot be guessed.
const minTokenBytes = 16

// guard decides which requests are admitted.
type guard struct {
	tokens    []access.Sum // one, or none
	malformed error        // why Options.Token cannot be used
	authorize func(*http.Request) error
	hosts     []string
	private   bool
	origins   http.CrossOriginProtection
}

func newGuard(o Options, log *slog.Logger) *guard {
	g := &guard{authorize: o.Authorize, hosts: o.Hosts, private: o.Private}
	if o.Token == "" {
		return g
	}
	token, err := access.CleanToken(o.Token)
	if err == nil && len(token) < minTokenBytes {
		err = fmt.Errorf("the token is short enough to be guessed: use at least %d random characters", minTokenBytes)
	}
	if err != nil {
		g.malformed = err
		log.Error("admin: Options.Token cannot be used, so it admits no request", "err", err)
		return g
	}
	g.tokens = []access.Sum{access.SumOf(token)}
	return g
}

// hasLock reports whether the program has set a token, usable or not, or its own check.
func (g *guard) hasLock() bool { return len(g.tokens) > 0 || g.malformed != nil || g.authorize != nil }

// check returns why a request lacks a right, or nil.
func (g *guard) check(r *http.Request, needs right) *Error {
	switch {
	case needs == probing || needs == redeeming:
		return nil
	case needs == managing && g.isForeign(r):
		return errorf(CodeForbidden, "rejected a cross-origin request from another site. "+
			"If it came from the status page itself, configure your proxy to forward the Host header")
	case needs == managing || g.private || needs == reading && g.hasLock():
		return g.admit(r)
	case len(g.hosts) > 0 && !g.hasToken(r):
		return g.checkHost(r)
	}
	return nil
}

// checkReserving returns why a request may not reserve a stop, or nil.
func (g *guard) checkReserving(r *http.Request) *Error {
	if !g.hasLock() && !g.isForeign(r) {
		return nil
	}
	return g.check(r, managing)
}

// isForeign reports whether a browser has sent the request for another site. The browser adds its cookies and certificates even then.
func (g *guard) isForeign(r *http.Request) bool {
	post := *r
	post.Method = http.MethodPost // Check lets each GET pass, but a backup is one
	return g.origins.Check(&post) != nil
}

func (g *guard) hasToken(r *http.Request) bool {
	sent, isBearer := access.Bearer(r)
	token, err := access.CleanToken(sent)
	return isBearer && err == nil && access.Matches(token, g.tokens...)
}

// admit returns why neither the token nor the program's check admits a request, or nil.
func (g *guard) admit(r *http.Request) *Error {
	if g.hasToken(r) {
		return nil
	}
	var own *Error
	if g.authorize != nil {
		if own = g.askProgram(r); own == nil {
			return nil
		}
	}
	switch {
	case len(g.tokens) > 0 && own != nil:
		return errorf(CodeToken, "%s, and %s", whyNoToken(r), own.Message)
	case len(g.tokens) > 0:
		return errorf(CodeToken, "%s", whyNoToken(r))
	case g.malformed != nil:
		return errorf(CodeForbidden, "the admin API is locked, because the application's admin.Options.Token cannot be used: %v", g.malformed)
	case own != nil:
		return own
	case g.private:
		return errorf(CodeForbidden, "this handler serves only probes: it has admin.Options.Private, but neither Token nor Authorize")
	}
	return errorf(CodeForbidden, "the admin API is read-only: to allow changes and backups, "+
		"configure a token (admin.Options.Token) or an authorization callback (admin.Options.Authorize)")
}

// askProgram returns why the host name or Options.Authorize rules a request out, or nil.
func (g *guard) askProgram(r *http.Request) *Error {
	if refusal := g.checkHost(r); refusal != nil {
		return refusal
	}
	if err := g.authorize(r); err != nil {
		return errorf(CodeForbidden, "the application's authorization check rejected this request: %v", err)
	}
	return nil
}

func whyNoToken(r *http.Request) string {
	sent, isBearer := access.Bearer(r)
	if !isBearer {
		return `this request needs the admin token, in the header "Authorization: Bearer TOKEN"`
	}
	if _, err := access.CleanToken(sent); err != nil {
		return err.Error()
	}
	return "the admin token is not the one that this member was started with"
}

// checkHost prevents DNS rebinding. With TLS, the browser does that: the certificate lacks the foreign name.
func (g *guard) checkHost(r *http.Request) *Error {
	if host, known := access.KnownHost(r, g.hosts); !known && r.TLS == nil {
		return errorf(CodeForbidden, "the host name %q is not allowed: use the server's IP address, or add that name to admin.Options.Hosts", host)
	}
	return nil
}
