// Package clientport is the HTTP server of the examples, for their clients and operators. A copy of an example can
// import it.
//
// The environment has two secrets, of at least 16 bytes each:
//
//	RAFT_TOKEN         the admin token, which admits to everything
//	RAFT_CLIENT_TOKEN  admits only to the program's own routes; it needs RAFT_TOKEN
//
// Beyond loopback, a port needs TLS and RAFT_TOKEN, and its clients must send one of the tokens. On loopback, they
// must do so only if RAFT_CLIENT_TOKEN is set. Set it behind a reverse proxy, whose clients look like local ones.
package clientport

import (
	"crypto/tls"
	"errors"
	"fmt"
	"log"
	"net"
	"net/http"
	"os"
	"time"

	"github.com/raft/raft/internal/sys/access"
	"github.com/raft/raft/replica"
)

// InsecureUsage describes the flag -insecure.
const InsecureUsage = "allow addresses beyond loopback without TLS or tokens: anyone who reaches them can read and write. " +
	"The bootstrap of a new cluster still needs RAFT_TOKEN"

const minTokenBytes = 16

// Port is an open port. Close it.
type Port struct {
	// URL is the scheme and the address of the port.
	URL string
	// AdminToken is for admin.Options.Token. It may be empty.
	AdminToken string

	listener   net.Listener
	server     http.Server
	tokens     []access.Sum
	needsToken bool // also from a client on this server
	insecure   bool
}

// Open listens at an address, with the certificate of the member if that is not nil. Unless insecure is set, it
// refuses an address that other servers could reach without TLS or without a token.
func Open(address string, member *tls.Config, insecure bool) (*Port, error) {
	p := &Port{insecure: insecure, server: http.Server{ReadHeaderTimeout: 5 * time.Second, IdleTimeout: 2 * time.Minute}}
	adminToken, errAdmin := p.addToken("RAFT_TOKEN")
	clientToken, errClient := p.addToken("RAFT_CLIENT_TOKEN")
	local, errAddress := net.ResolveTCPAddr("tcp", address)
	if err := errors.Join(errAdmin, errClient, errAddress); err != nil {
		return nil, err
	}
	if clientToken != "" && adminToken == "" {
		return nil, errors.New("RAFT_CLIENT_TOKEN is set, but anyone could read the status: set RAFT_TOKEN too")
	}
	exposed := !local.IP.IsLoopback() && !insecure
	if exposed && (member == nil || adminToken == "") {
		return nil, fmt.Errorf("other servers can reach the HTTP address %q, so it needs TLS and a token: "+
			"pass -tls and set RAFT_TOKEN, or pass -insecure to let anyone read and write", address)
	}
	listener, err := net.ListenTCP("tcp", local)
	if err != nil {
		return nil, err
	}
	p.listener, p.URL = listener, "http://"+listener.Addr().String()
	p.AdminToken, p.needsToken = adminToken, exposed || clientToken != ""
	if member != nil {
		p.URL = "https://" + listener.Addr().String()
		p.server.TLSConfig = &tls.Config{GetCertificate: member.GetCertificate} // clients need no certificates
	}
	return p, nil
}

// addToken admits the token in an environment variable, and returns it. The variable may be empty.
func (p *Port) addToken(variable string) (string, error) {
	text := os.Getenv(variable)
	if text == "" {
		return "", nil
	}
	token, err := access.CleanToken(text)
	if err != nil {
		return "", fmt.Errorf("%s: %w", variable, err)
	}
	if len(token) < minTokenBytes {
		return "", fmt.Errorf("%s has %d bytes, and must have at least %d", variable, len(token), minTokenBytes)
	}
	p.tokens = append(p.tokens, access.SumOf(token))
	return token, nil
}

// Routes returns a mux with the program's own routes, and with the admin handler at /raft/. That handler must
// have p.AdminToken.
func (p *Port) Routes(own, admin http.Handler) *http.ServeMux {
	mux := http.NewServeMux()
	mux.Handle("/raft/", admin)
	mux.Handle("/", p.guard(own))
	return mux
}

// guard also refuses writes from other sites, because a browser adds its saved password to them.
func (p *Port) guard(next http.Handler) http.Handler {
	return http.NewCrossOriginProtection().Handler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if p.hasToken(r) || !p.needsToken && (p.insecure || isLocal(r)) {
			next.ServeHTTP(w, r)
			return
		}
		w.Header().Set("WWW-Authenticate", `Basic realm="clients"`) // a browser then asks for the token
		http.Error(w, `this request needs the token in RAFT_CLIENT_TOKEN: start the member with one, and `+
			`send "Authorization: Bearer TOKEN", or enter it as the password`, http.StatusUnauthorized)
	}))
}

func (p *Port) hasToken(r *http.Request) bool {
	sent, isBearer := access.Bearer(r)
	if !isBearer {
		_, sent, _ = r.BasicAuth()
	}
	token, err := access.CleanToken(sent)
	return err == nil && access.Matches(token, p.tokens...)
}

// isLocal reports whether a request on loopback shows no sign of a proxy, or of DNS rebinding.
func isLocal(r *http.Request) bool {
	for _, name := range []string{"Forwarded", "Via", "X-Forwarded-For", "X-Real-Ip"} {
		if r.Header.Get(name) != "" {
			return false
		}
	}
	_, known := access.KnownHost(r, nil)
	return known || r.Host == "" // a browser always names a host
}

// Serve answers requests until it fails. After Close, it returns http.ErrServerClosed.
func (p *Port) Serve(handler http.Handler) error {
	p.server.Handler = handler
	if p.server.TLSConfig != nil {
		return p.server.ServeTLS(p.listener, "", "")
	}
	return p.server.Serve(p.listener)
}

// Close closes the port and its connections.
func (p *Port) Close() {
	_ = p.server.Close()   // it fails only if the listener is closed already
	_ = p.listener.Close() // in case Serve was not called
}

// Fail answers a request that the member could not serve. Only the log gets the text of the error, which may name
// servers and files.
func Fail(w http.ResponseWriter, err error) {
	log.Printf("a request has failed: %q", err)
	if errors.Is(err, replica.ErrUnknownOutcome) {
		http.Error(w, "the outcome is unknown: the request may still take effect", http.StatusGatewayTimeout)
		return
	}
	http.Error(w, "this member cannot serve the request: its log says why", http.StatusServiceUnavailable)
}
