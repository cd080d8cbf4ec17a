package transport

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strconv"

	"github.com/raft/raft/internal/replica/base"
)

// CheckTLS returns why connections with this configuration would let strangers in, or "".
func CheckTLS(c *tls.Config) string {
	if c.GetConfigForClient == nil {
		if problem := checkClientAuth(c); problem != "" {
			return problem
		}
	}
	if c.InsecureSkipVerify && !verifiesByCallback(c) && c.RootCAs == nil && c.ClientCAs == nil {
		return "with InsecureSkipVerify, anybody could pose as a member: set RootCAs, or VerifyPeerCertificate"
	}
	return ""
}

func verifiesByCallback(c *tls.Config) bool {
	return c.VerifyPeerCertificate != nil || c.VerifyConnection != nil
}

// checksIdentities reports whether a server with this configuration leaves the clients' certificates to the program,
// as with SPIFFE. Another callback may check only for revocation, or be that of package certs.
func checksIdentities(c *tls.Config) bool {
	return c.ClientAuth == tls.RequireAnyClientCert && verifiesByCallback(c)
}

// clientChecksIdentities is like checksIdentities, for the servers' certificates. A client has no ClientAuth, so the
// configuration that a client would get decides. If GetConfigForClient needs a real handshake, the outer one does.
func clientChecksIdentities(c *tls.Config) (checks bool) {
	checks = checksIdentities(c)
	if c.GetConfigForClient == nil || !verifiesByCallback(c) {
		return checks
	}
	defer func() { _ = recover() }()
	if chosen, err := c.GetConfigForClient(&tls.ClientHelloInfo{}); err == nil && chosen != nil {
		return checksIdentities(chosen)
	}
	return checks
}

// OwnCertificate returns the certificate that a client with this configuration presents, or nil if that is not known.
func OwnCertificate(c *tls.Config) (own *tls.Certificate) {
	switch {
	case c == nil:
	case c.GetClientCertificate != nil:
		defer func() { _ = recover() }() // the callback may need a request from a real handshake
		own, _ = c.GetClientCertificate(&tls.CertificateRequestInfo{})
	case len(c.Certificates) > 0:
		own = &c.Certificates[0]
	}
	if own == nil || len(own.Certificate) == 0 {
		return nil
	}
	return own
}

// leafOf returns the first certificate of a chain, or nil.
func leafOf(chain *tls.Certificate) *x509.Certificate {
	if chain == nil || len(chain.Certificate) == 0 {
		return nil
	}
	leaf, _ := x509.ParseCertificate(chain.Certificate[0])
	return leaf
}

// peerCertificate returns the certificate of the other end. It is nil only without TLS: see checkClientAuth.
func peerCertificate(conn net.Conn) *x509.Certificate {
	if secured, ok := conn.(*tls.Conn); ok {
		if certificates := secured.ConnectionState().PeerCertificates; len(certificates) > 0 {
			return certificates[0]
		}
	}
	return nil
}

// checkClientAuth returns why a server with this configuration would accept strangers, or "".
func checkClientAuth(c *tls.Config) string {
	switch {
	case checksIdentities(c):
	case c.ClientAuth != tls.RequireAndVerifyClientCert:
		return "anybody could connect as a member: set ClientAuth to tls.RequireAndVerifyClientCert, " +
			"or to tls.RequireAnyClientCert with VerifyPeerCertificate"
	case c.ClientCAs == nil && !verifiesByCallback(c):
		return "without ClientCAs, anybody with a certificate from a public CA could connect: " +
			"set ClientCAs to the CA that signs the members' certificates"
	}
	return ""
}

// serverTLS returns the configuration for an incoming connection. It checks the configuration that the connection
// really gets, and sets byProgram to checksIdentities for that.
func (t *Transport) serverTLS(byProgram *bool) *tls.Config {
	own, ownAddress := t.cfg.TLS, t.cfg.Greeter.Self.Address
	return &tls.Config{GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		c := own
		if own.GetConfigForClient != nil {
			chosen, err := own.GetConfigForClient(hello)
			if err != nil {
				return nil, err
			}
			c = cmp.Or(chosen, own)
		}
		if problem := checkClientAuth(c); problem != "" {
			t.Warn("refusing a connection, because the TLS config returned by GetConfigForClient is not safe: "+
				"it would accept non-members", "why", problem)
			return nil, fmt.Errorf("%w: TLS: %s", base.ErrConfig, problem)
		}
		*byProgram = checksIdentities(c)
		c = c.Clone()
		c.SessionTicketsDisabled = true // a resumed session skips VerifyPeerCertificate
		if renewed := renewedCertificate(c, hello, hostOf(ownAddress)); renewed != nil {
			c.Certificates = []tls.Certificate{*renewed}
		}
		return c, nil
	}}
}

// renewedCertificate returns the result of GetCertificate if crypto/tls would skip that callback, and
// otherwise nil. It skips it if Certificates is set and the client names no server, as with an IP address.
//
// The callback may be meant for other clients of the program. So Certificates still counts if the
// callback fails, or if only Certificates names this host.
func renewedCertificate(c *tls.Config, hello *tls.ClientHelloInfo, host string) *tls.Certificate {
	if c.GetCertificate == nil || len(c.Certificates) == 0 || hello.ServerName != "" {
		return nil
	}
	namesHost := func(chain tls.Certificate) bool {
		leaf := leafOf(&chain)
		return leaf != nil && leaf.VerifyHostname(host) == nil
	}
	renewed, err := c.GetCertificate(hello)
	if err != nil || renewed == nil {
		return nil
	}
	if !namesHost(*renewed) && slices.ContainsFunc(c.Certificates, namesHost) {
		return nil
	}
	return renewed
}

// hostOf returns the host in an address. With Config.Dial, an address may have no port.
func hostOf(address string) string {
	host, _, _ := net.SplitHostPort(address)
	return cmp.Or(host, address)
}

// nameOf returns the name that a certificate must have for an address of Config.Dial. What stands before
// a colon may be the same for all members, as in a URL, and must not count as their name.
func nameOf(address string) string {
	if u, err := url.Parse(address); err == nil && u.Hostname() != "" {
		return u.Hostname()
	}
	_, port, _ := net.SplitHostPort(address)
	if _, err := strconv.ParseUint(port, 10, 16); err != nil {
		return address
	}
	return hostOf(address)
}

// clientTLS returns the configuration for a connection to the host with this name. With InsecureSkipVerify and no
// callback, only the name is left to Transport.judge: the certificate must still come from the members' authority.
func (d *dialer) clientTLS(name string) *tls.Config {
	c := d.tls.Clone()
	if get := c.GetClientCertificate; get != nil {
		c.GetClientCertificate = func(request *tls.CertificateRequestInfo) (*tls.Certificate, error) {
			own, err := get(request)
			if err == nil {
				d.presented.Store(own)
			}
			return own, err
		}
	}
	c.ClientSessionCache = nil
	c.ServerName = cmp.Or(c.ServerName, name)
	if c.InsecureSkipVerify && !verifiesByCallback(c) {
		c.VerifyConnection = func(s tls.ConnectionState) error {
			o := x509.VerifyOptions{
				Roots:         cmp.Or(c.RootCAs, c.ClientCAs),
				Intermediates: x509.NewCertPool(),
				KeyUsages:     []x509.ExtKeyUsage{x509.ExtKeyUsageAny},
			}
			for _, cert := range s.PeerCertificates[1:] {
				o.Intermediates.AddCert(cert)
			}
			_, err := s.PeerCertificates[0].Verify(o)
			return err
		}
	}
	return c
}

// verifyMember is the type of Config.VerifyMember.
type verifyMember func(id uint64, certificate *x509.Certificate) error

// check returns an error unless the other end of a connection may act as this member.
func (v verifyMember) check(conn net.Conn, id uint64) (err error) {
	if v == nil {
		return nil
	}
	err = errors.New("the peer presented no certificate")
	if cert := peerCertificate(conn); cert != nil {
		err = v(id, cert)
	}
	if err != nil {
		return fmt.Errorf("the certificate is not that of member %d: %w", id, err)
	}
	return nil
}
