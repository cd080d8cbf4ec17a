package host

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"time"
)

const (
	// A host warns expiryNotice before its certificate expires, or in the last tenth of a shorter life.
	expiryNotice = 14 * 24 * time.Hour
	// It checks its certificate every certificatePause, and logs the same warning once in expiryLogPause.
	certificatePause = time.Minute
	expiryLogPause   = 6 * time.Hour
)

// validity is the period of a certificate.
type validity struct{ begins, ends time.Time }

func (v *validity) warning() string {
	if v == nil || time.Until(v.ends) >= min(expiryNotice, v.ends.Sub(v.begins)/10) {
		return ""
	}
	verb := "expires"
	if time.Until(v.ends) < 0 {
		verb = "has expired"
	}
	return fmt.Sprintf("its certificate %s on %s: renew it, because no new connection works after that", verb, v.ends.UTC().Format(time.RFC3339))
}

// CertificateEnd returns when the certificate of this host expires, or the zero time if that is not known.
func (h *Host) CertificateEnd() time.Time {
	v := ownCertificate(h.cfg.TLS)
	if h.certificate.Store(v); v == nil {
		return time.Time{}
	}
	return v.ends
}

// ownCertificate returns the period of the certificate in the host's chain that expires first, or nil.
func ownCertificate(c *tls.Config) (v *validity) {
	var chain *tls.Certificate
	switch {
	case c == nil:
	case c.GetClientCertificate != nil:
		defer func() { _ = recover() }() // the callback may need a request from a real handshake
		chain, _ = c.GetClientCertificate(&tls.CertificateRequestInfo{})
	case len(c.Certificates) > 0:
		chain = &c.Certificates[0]
	}
	if chain == nil {
		return nil
	}
	for _, der := range chain.Certificate {
		if cert, err := x509.ParseCertificate(der); err == nil && (v == nil || cert.NotAfter.Before(v.ends)) {
			v = &validity{begins: cert.NotBefore, ends: cert.NotAfter}
		}
	}
	return v
}

// watchCertificate logs if the certificate expires soon, until the host ends.
func (h *Host) watchCertificate() {
	var logged string
	var loggedAt time.Time
	for {
		h.CertificateEnd()
		if why := h.certificate.Load().warning(); why != "" && (why != logged || time.Since(loggedAt) >= expiryLogPause) {
			logged, loggedAt = why, time.Now()
			h.logger.Warn("this member needs a new certificate", "why", why)
		}
		select {
		case <-h.ctx.Done():
			return
		case <-time.After(certificatePause):
		}
	}
}

// warnings implements engine.Config.Warnings.
func (h *Host) warnings() []string {
	if why := h.certificate.Load().warning(); why != "" {
		return []string{why}
	}
	return nil
}
