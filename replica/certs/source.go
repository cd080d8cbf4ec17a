package certs

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/raft/raft/internal/sys/certchain"
	"github.com/raft/raft/internal/sys/logqueue"
)

// Files holds the paths of the PEM files for a TLS configuration.
type Files struct {
	// Cert and Key are the paths of the local certificate and its private key.
	Cert, Key string
	// CA is the path of the CA certificates that are used to verify peers.
	CA string
}

// contents has the text of each of the Files, or "" if the file is not named.
type contents struct{ cert, key, ca string }

func (f Files) read() (c contents, err error) {
	read := func(path string) (text string) {
		if path != "" && err == nil {
			text, err = readPEM(path)
		}
		return text
	}
	c = contents{cert: read(f.Cert), key: read(f.Key), ca: read(f.CA)}
	return c, err
}

// credentials holds the parsed contents of Files. pool is nil if no CA is named.
type credentials struct {
	cert  *tls.Certificate
	chain []*x509.Certificate // the parsed form of cert
	pool  *x509.CertPool
	// The certificate can be used between these two times.
	begins, ends time.Time
}

func (p *credentials) valid(now time.Time) bool { return !now.Before(p.begins) && !now.After(p.ends) }

func (f Files) parse(c contents) (*credentials, error) {
	cert, err := f.pair(c)
	if err != nil {
		return nil, err
	}
	p := &credentials{cert: &cert, chain: []*x509.Certificate{cert.Leaf}, begins: cert.Leaf.NotBefore, ends: cert.Leaf.NotAfter}
	for _, der := range cert.Certificate[1:] {
		between, err := x509.ParseCertificate(der)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", f.Cert, err)
		}
		p.chain = append(p.chain, between)
		p.ends = earlier(p.ends, between.NotAfter)
	}
	if f.CA == "" {
		return p, nil
	}
	known, err := authorities(f.CA, c.ca)
	if err != nil {
		return nil, err
	}
	p.pool = poolOf(known)
	// While certificates are being replaced, the CA file may list both the old and the new authority.
	// It does no harm if the old one expires, unless it has signed this certificate.
	last := slices.MaxFunc(known, func(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) })
	p.ends = earlier(p.ends, last.NotAfter)
	p.ends = earlier(p.ends, certchain.Chain(p.chain).Complete(p.pool).FirstToEnd().NotAfter)
	return p, nil
}

func earlier(a, b time.Time) time.Time {
	if a.Before(b) {
		return a
	}
	return b
}

// Source loads TLS certificates from files, and reloads them for new connections when the files change. If the files
// are invalid, perhaps because they are being replaced, the last valid ones stay in use.
type Source struct {
	files Files
	log   *slog.Logger
	// check returns an error if this process must not use the certificate.
	check func(*credentials) error

	mu      sync.Mutex
	seen    contents // the last contents read, valid or not
	problem string   // the last logged reason why the files cannot be used
	good    *credentials
	pending *credentials // parsed from changed files, but expired or not valid yet
}

// Open returns a [Source] that loads TLS certificates from the given files, which must include a certificate and a
// key. Open refuses corrupt files, but accepts a certificate that has expired. The Source never uses a certificate
// for which check returns an error, even if the files change. check may be nil.
func Open(files Files, log *slog.Logger, check func(*x509.Certificate) error) (*Source, error) {
	return open(files, log, func(p *credentials) error {
		if check == nil {
			return nil
		}
		return check(p.cert.Leaf)
	})
}

func open(files Files, log *slog.Logger, check func(*credentials) error) (*Source, error) {
	if files.Cert == "" || files.Key == "" {
		return nil, errors.New("TLS needs a certificate and its key")
	}
	lines := logqueue.New(cmp.Or(log, slog.Default()), 2*time.Second) // handshakes log, and have 5 seconds
	s := &Source{files: files, log: lines.Logger(), check: check}
	var err error
	if s.seen, err = files.read(); err != nil {
		return nil, err
	}
	s.good, err = s.judge(s.seen)
	return s, err
}

// judge parses the contents, or returns an error if they must not be used. It does not check
// whether the certificates have expired; Source.current does that.
func (s *Source) judge(c contents) (*credentials, error) {
	p, err := s.files.parse(c)
	if err != nil {
		return nil, err
	}
	if err := s.check(p); err != nil {
		return nil, err
	}
	return p, nil
}

// current returns the certificates to use now. It reads the files at every handshake, so it never
// misses a change and needs no goroutine to watch them. Reading is cheap, because the files are small.
func (s *Source) current() *credentials {
	s.mu.Lock()
	defer s.mu.Unlock()
	err := s.reload()
	now := time.Now()
	switch {
	case err != nil:
		s.logOnce(err, "this member would fail to restart with the new certificate files")
	case s.pending == nil:
	case s.good.valid(now) && !s.pending.valid(now):
		invalid := fmt.Errorf("%s %s", s.files.Cert, whyInvalid(s.pending, now))
		s.logOnce(invalid, "after a restart, this member would use the new certificates even if they are not valid")
	default:
		s.good = s.pending
		s.pending = nil
		s.problem = ""
		s.log.Info("reloaded the TLS certificates", "cert", s.files.Cert, "good until", s.good.ends)
	}
	return s.good
}

// reload sets s.pending if the files have changed.
func (s *Source) reload() error {
	contents, err := s.files.read()
	if err != nil || contents == s.seen {
		return err
	}
	s.seen = contents
	s.pending, err = s.judge(contents)
	return err
}

// logOnce says why the new certificates are not used, and what a restart would do.
func (s *Source) logOnce(err error, onRestart string) {
	if text := err.Error(); text != s.problem {
		s.problem = text
		s.log.Error("new certificates cannot be used, so the last valid ones stay in use: "+onRestart, "err", err)
	}
}

// whyInvalid returns the reason why p is not valid at this time.
func whyInvalid(p *credentials, now time.Time) string {
	if now.Before(p.begins) {
		return "is not valid before " + p.begins.Format(time.RFC3339) + ": check the system clock"
	}
	return "has expired, or its CA has: it was valid until " + p.ends.Format(time.RFC3339)
}

// Leaf returns the current certificate.
func (s *Source) Leaf() *x509.Certificate { return s.current().cert.Leaf }

// Ends returns when the current certificate stops being usable. That is when it expires, when its CA expires, or
// when all trusted CAs have expired, whichever comes first.
func (s *Source) Ends() time.Time { return s.current().ends }

const (
	// Warnings begin when a certificate has less than 14 days left, and also less than a third of its
	// lifetime. Without the second condition, a short-lived certificate would always cause warnings.
	expiryNotice = 14 * 24 * time.Hour
	noticeOfLife = 3
)

// WarnOfExpiry reloads the certificate files, and logs a message if the current certificate is not valid or expires
// soon.
func (s *Source) WarnOfExpiry() {
	p, now := s.current(), time.Now()
	left := p.ends.Sub(now)
	switch {
	case !p.valid(now):
		s.log.Error("a certificate is not valid, so peers will reject it: replace the file (no restart is needed)",
			"cert", s.files.Cert, "why", whyInvalid(p, now))
	case left < min(expiryNotice, p.ends.Sub(p.begins)/noticeOfLife):
		s.log.Warn("a certificate expires soon: replace the file (no restart is needed)",
			"cert", s.files.Cert, "expires", p.ends, "days", int(left.Hours()/24))
	}
}
