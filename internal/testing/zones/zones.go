// Package zones tells tests how this version of Go treats the zone of an IPv6 address.
package zones

import "crypto/x509"

// InDNSNames reports whether a certificate can name an address with its zone, as a DNS name. Go 1.26 accepts that.
// Go 1.27 looks only among the IP addresses.
func InDNSNames() bool {
	const host = "fe80::1%eth0"
	cert := x509.Certificate{DNSNames: []string{host}}
	return cert.VerifyHostname(host) == nil
}
