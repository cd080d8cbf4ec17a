// Package certname chooses the name that a peer's certificate must have, and tells whether it is that of a member.
//
// A certificate can name an IPv6 address with a zone in two ways: as an IP address, which has no zone, or as a DNS
// name with the zone. A handshake of crypto/tls checks only one name.
package certname

import (
	"crypto/x509"
	"errors"
	"net/netip"
	"sync"
)

// Chooser asks for an address without its zone, unless the host's last refused certificate had it with the zone.
// The zero value is ready for concurrent use.
type Chooser struct{ withZone sync.Map }

// For returns the tls.Config.ServerName for a host.
func (c *Chooser) For(host string) string {
	if _, found := c.withZone.Load(host); found {
		return host
	}
	return WithoutZone(host)
}

// Failed takes the error of a handshake with a host, and prepares the next attempt.
func (c *Chooser) Failed(host string, err error) {
	wrong, isWrongName := errors.AsType[x509.HostnameError](err)
	switch {
	case !isWrongName || host == WithoutZone(host):
	case wrong.Certificate.VerifyHostname(host) == nil:
		c.withZone.Store(host, nil)
	default:
		c.withZone.Delete(host)
	}
}

// Matches reports whether a certificate names a host in either way.
func Matches(cert *x509.Certificate, host string) bool {
	return cert.VerifyHostname(host) == nil || cert.VerifyHostname(WithoutZone(host)) == nil
}

// WithoutZone removes the zone of an IPv6 address. It returns any other host unchanged.
func WithoutZone(host string) string {
	if address, err := netip.ParseAddr(host); err == nil && address.Zone() != "" {
		return address.WithZone("").String()
	}
	return host
}
