package host

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"slices"
	"time"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/transport"
	"github.com/raft/raft/internal/sys/certchain"
	"github.com/raft/raft/internal/sys/notify"
)

const (
	// A host warns expiryNotice before its certificate expires, or in the last tenth of a shorter life.
	expiryNotice = 14 * 24 * time.Hour
	// It checks its certificate every certificatePause, and logs the same warning once in expiryLogPause.
	certificatePause = time.Minute
	expiryLogPause   = 6 * time.Hour
)

// validity holds the certificates that must be valid for a new connection.
type validity struct{ chain certchain.Chain }

// warning names the certificate that expires first, of those that expire soon. If an authority ends at the same
// time, it names that, because a renewal would not help.
func (v *validity) warning() string {
	if v == nil {
		return ""
	}
	var due certchain.Chain
	for _, cert := range slices.Backward(v.chain) {
		if time.Until(cert.NotAfter) < min(expiryNotice, cert.NotAfter.Sub(cert.NotBefore)/10) {
			due = append(due, cert)
		}
	}
	if len(due) == 0 {
		return ""
	}
	first := due.FirstToEnd()
	subject := "its certificate"
	verb := "expires"
	remedy := "renew it"
	if first != v.chain[0] {
		subject = "its CA certificate"
		remedy = `replace the CA, for example with "raftctl certs rotate"`
	}
	if time.Until(first.NotAfter) < 0 {
		verb = "has expired"
	}
	return fmt.Sprintf("%s %s on %s: %s, because new TLS connections fail once the "+
		"certificate has expired", subject, verb, first.NotAfter.UTC().Format(time.RFC3339), remedy)
}

// CertificateEnd returns when the certificate of this host or its authority expires, or the zero time if that is not known.
func (h *Host) CertificateEnd() time.Time {
	v := ownCertificate(h.cfg.TLS)
	h.certificate.Store(v)
	if v == nil {
		return time.Time{}
	}
	return v.chain.FirstToEnd().NotAfter
}

// LastCertificateEnd is like CertificateEnd, but returns the result of the last check, which is at most certificatePause old.
func (h *Host) LastCertificateEnd() time.Time {
	if v := h.certificate.Load(); v != nil {
		return v.chain.FirstToEnd().NotAfter
	}
	return h.CertificateEnd()
}

// ownCertificate returns the host's certificate with its authorities, or nil.
func ownCertificate(c *tls.Config) *validity {
	own := transport.OwnCertificate(c)
	if own == nil {
		return nil
	}
	var chain certchain.Chain
	for _, der := range own.Certificate {
		if cert, err := x509.ParseCertificate(der); err == nil {
			chain = append(chain, cert)
		}
	}
	if len(chain) == 0 {
		return nil
	}
	return &validity{chain.Complete(authorities(c))}
}

// authorities returns the authorities that the host trusts, or nil. The other hosts are taken to trust the same.
func authorities(c *tls.Config) *x509.CertPool {
	if pool := cmp.Or(c.ClientCAs, c.RootCAs); pool != nil || c.GetConfigForClient == nil {
		return pool
	}
	defer func() { _ = recover() }() // the callback may need a real handshake
	if current, _ := c.GetConfigForClient(&tls.ClientHelloInfo{}); current != nil {
		return current.ClientCAs
	}
	return nil
}

// watchCertificate logs if the certificate expires soon, until the host ends.
func (h *Host) watchCertificate() {
	h.warnOfCertificateName()
	var logged string
	var loggedAt time.Time
	for {
		h.CertificateEnd()
		if why := h.certificate.Load().warning(); why != "" && (why != logged || time.Since(loggedAt) >= expiryLogPause) {
			logged, loggedAt = why, time.Now()
			h.logger.Warn("this member needs a new certificate", "why", why)
		}
		if notify.Sleep(h.ctx, certificatePause) != nil {
			return
		}
	}
}

// warnings implements engine.Config.Warnings.
func (h *Host) warnings() []base.Reason {
	if why := h.certificate.Load().warning(); why != "" {
		return []base.Reason{base.Because(base.CauseCertificateEnds, why)}
	}
	return nil
}
