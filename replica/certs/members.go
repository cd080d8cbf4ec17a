package certs

import (
	"crypto/x509"
	"net"

	"github.com/raft/raft/internal/sys/certname"
)

// IsMember reports whether a certificate that TLS has verified belongs to a member, and not to another service of the
// same CA. Use it if your program ends the members' TLS connections itself. own is this member's certificate, and
// addresses are those of all members, as host:port or host.
//
// The certificate must be own, or a renewal of it, or name the host of an address. A wildcard counts only if own has it
// too. localhost, 127.0.0.1 and ::1 count only if all addresses are on loopback.
func IsMember(certificate, own *x509.Certificate, addresses ...string) bool {
	hosts := make([]string, len(addresses))
	for i, address := range addresses {
		hosts[i] = address
		if host, _, err := net.SplitHostPort(address); err == nil {
			hosts[i] = host
		}
	}
	return certname.IsMember(certificate, own, hosts...)
}
