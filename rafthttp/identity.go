package rafthttp

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"net/http"
	"net/url"
	"slices"

	"github.com/raft/raft/internal/sys/certname"
)

// A CA may sign the certificates of many services, so its signature alone makes no member. The URL that a sender
// advertises proves nothing either: a web server has a certificate for its own host, too.

// checkTLS refuses a request without the TLS or the verified certificate that the Config demands.
func (t *Transport) checkTLS(r *http.Request) error {
	switch {
	case t.cfg.TLS == nil:
		return nil
	case r.TLS == nil:
		return refusal(ReasonUnverified, "connections without TLS are not accepted")
	case t.cfg.requireClientCert() && len(r.TLS.VerifiedChains) == 0 && !t.isAcceptedSVID(*r.TLS, ""):
		return refusalWithAdvice(ReasonUnverified, "no client certificate was verified; the sender must present one, "+
			"and the receiver's http.Server must use tls.RequireAndVerifyClientCert")
	}
	return nil
}

// callVerifyPeer lets the program check the other end of a connection.
func (t *Transport) callVerifyPeer(id uint64, cs *tls.ConnectionState) error {
	if t.cfg.VerifyPeer == nil {
		return nil
	}
	if err := t.cfg.VerifyPeer(id, *cs); err != nil {
		return refusal(ReasonUnverified, "the certificate is not that of member %d: %v", id, err)
	}
	return nil
}

func (c *Config) checksNames() bool { return c.VerifyPeer == nil && c.requireClientCert() }

// checkName refuses a certificate that is not that of p. It is the same for both ends of a connection, at any URL.
func (t *Transport) checkName(p *peer, cs *tls.ConnectionState, remote string) error {
	if !t.cfg.checksNames() {
		return nil
	}
	// A member that replays the log meets former URLs of its leader, and must not lose the connection through them.
	hosts := []string{p.base().Hostname()}
	if last := p.provenAt.Load(); last != nil {
		hosts = append(hosts, last.Hostname())
	}
	if t.isCertificateFor(*cs, remote, hosts) {
		return nil
	}
	return refusalWithAdvice(ReasonUnverified, "the certificate does not name %q, the host of member %d; "+
		"if it is that member's, add the name to it, or set Config.VerifyPeer on member %d",
		cmp.Or(t.cfg.TLS.ServerName, hosts[0]), p.id, t.cfg.ID)
}

// checkNewcomer refuses an unknown sender, unless its certificate is a member's, and also covers the URL that it advertises.
func (t *Transport) checkNewcomer(h hello, cs *tls.ConnectionState, remote string) error {
	if !t.cfg.checksNames() {
		return nil
	}
	advertised, err := parseURL(h.url, true)
	coversURL := err != nil || t.isCertificateFor(*cs, remote, []string{advertised.Hostname()}) // AddPeer reports an invalid URL
	if coversURL && t.isCertificateFor(*cs, remote, t.memberHosts()) {
		return nil
	}
	return refusalWithAdvice(ReasonUnverified, "member %d is not a peer of the receiver, and its certificate may be that of "+
		"another service; if it is a member, call AddPeer or set Config.VerifyPeer on member %d", h.from, t.cfg.ID)
}

// isCertificateFor reports whether a verified certificate belongs to a member on one of the hosts. remote is the
// address of its connection.
func (t *Transport) isCertificateFor(cs tls.ConnectionState, remote string, hosts []string) bool {
	if len(cs.PeerCertificates) == 0 {
		return false
	}
	cert, own := cs.PeerCertificates[0], t.ownCertificate()
	if name := t.cfg.TLS.ServerName; name != "" {
		hosts = []string{name}
	}
	if isRemoteIP(remote) || !certname.OnLoopback(t.memberHosts()...) { // then localhost proves nothing
		hosts = slices.DeleteFunc(slices.Clone(hosts), certname.IsCommon)
	}
	// A callback that checks only the CA and the host name, like that of replica/certs, refuses the name below.
	return certname.IsMember(cert, own, hosts...) || t.isAcceptedSVID(cs, "member.invalid")
}

// isAcceptedSVID reports whether this member uses SPIFFE, and the callbacks of Config.TLS accept a certificate. They
// take the place of all other checks for a server, so they serve for a client, too.
func (t *Transport) isAcceptedSVID(cs tls.ConnectionState, serverName string) bool {
	cfg := t.cfg.TLS
	hasCallback := cfg.VerifyPeerCertificate != nil || cfg.VerifyConnection != nil
	if !cfg.InsecureSkipVerify || !hasCallback || len(cs.PeerCertificates) == 0 || !isSVID(cs.PeerCertificates[0]) || !isSVID(t.ownCertificate()) {
		return false
	}
	var raw [][]byte
	for _, cert := range cs.PeerCertificates {
		raw = append(raw, cert.Raw)
	}
	cs.ServerName = serverName
	return (cfg.VerifyPeerCertificate == nil || cfg.VerifyPeerCertificate(raw, nil) == nil) &&
		(cfg.VerifyConnection == nil || cfg.VerifyConnection(cs) == nil)
}

func isSVID(cert *x509.Certificate) bool {
	return cert != nil && slices.ContainsFunc(cert.URIs, func(u *url.URL) bool { return u.Scheme == "spiffe" })
}

// ownCertificate returns the present client certificate, or nil.
func (t *Transport) ownCertificate() *x509.Certificate {
	var own *tls.Certificate
	if get := t.cfg.TLS.GetClientCertificate; get != nil {
		defer func() { _ = recover() }() // the callback may need a request from a real handshake
		own, _ = get(&tls.CertificateRequestInfo{Version: tls.VersionTLS13, SignatureSchemes: []tls.SignatureScheme{
			tls.ECDSAWithP256AndSHA256, tls.ECDSAWithP384AndSHA384, tls.ECDSAWithP521AndSHA512, tls.Ed25519, tls.PSSWithSHA256,
		}}) // the next handshake reports an error
	} else if len(t.cfg.TLS.Certificates) > 0 {
		own = &t.cfg.TLS.Certificates[0]
	}
	if own == nil || len(own.Certificate) == 0 {
		return nil
	}
	leaf, _ := x509.ParseCertificate(own.Certificate[0]) // likewise
	return leaf
}

// memberHosts returns the hosts of the peers, and that of Config.AdvertiseURL.
func (t *Transport) memberHosts() (hosts []string) {
	if own, err := parseURL(t.cfg.AdvertiseURL, true); err == nil {
		hosts = append(hosts, own.Hostname())
	}
	t.mu.RLock()
	defer t.mu.RUnlock()
	for _, p := range t.peers {
		hosts = append(hosts, p.base().Hostname())
	}
	return hosts
}
