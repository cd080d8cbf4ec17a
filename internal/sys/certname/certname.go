// Package certname tells the certificates of members from those of other services that the same CA has signed.
//
// Each function expects certificates that TLS has verified. `own` is the certificate of the member that asks, or nil if unknown.
package certname

import (
	"bytes"
	"crypto/x509"
	"net/netip"
	"slices"
	"strings"
)

// IsMember reports whether cert is that of a member, if the members run on these hosts. It must have the identity of
// own, or name one of the hosts. Names such as localhost count only if all hosts are on loopback.
func IsMember(cert, own *x509.Certificate, hosts ...string) bool {
	local := OnLoopback(hosts...)
	return Same(cert, own) || slices.ContainsFunc(hosts, func(host string) bool {
		return (local || !IsCommon(host)) && Names(cert, own, host)
	})
}

// Names reports whether cert names a host name or an IP address. A wildcard counts only if own has it too: *.example.com
// may belong to a web server, although it matches db1.example.com.
func Names(cert, own *x509.Certificate, host string) bool {
	exact := &x509.Certificate{IPAddresses: cert.IPAddresses}
	for _, name := range cert.DNSNames {
		isSame := func(other string) bool { return strings.EqualFold(name, other) }
		if !strings.Contains(name, "*") || own != nil && slices.ContainsFunc(own.DNSNames, isSame) {
			exact.DNSNames = append(exact.DNSNames, name)
		}
	}
	return !strings.Contains(host, "*") && exact.VerifyHostname(host) == nil
}

// Same reports whether two certificates were issued to the same holder: they have the same key, or one is a renewal of
// the other. A renewal keeps the subject and the names. If the subject has a common name, it may also add names, as
// "raftctl certs issue" does.
func Same(cert, own *x509.Certificate) bool {
	switch {
	case own == nil:
		return false
	case len(own.RawSubjectPublicKeyInfo) > 0 && bytes.Equal(cert.RawSubjectPublicKeyInfo, own.RawSubjectPublicKeyInfo):
		return true
	case cert.Subject.String() != own.Subject.String():
		return false
	}
	fewer, more := namesOf(cert), namesOf(own)
	if len(fewer) > len(more) {
		fewer, more = more, fewer
	}
	if slices.ContainsFunc(fewer, func(name string) bool { return !slices.Contains(more, name) }) {
		return false
	}
	hasSubject := own.Subject.CommonName != "" && !IsCommon(own.Subject.CommonName)
	hasName := slices.ContainsFunc(fewer, func(name string) bool { return !IsCommon(name) })
	if len(fewer) == len(more) {
		return hasSubject || hasName
	}
	return hasSubject && hasName
}

// namesOf returns each alternative name of a certificate once.
func namesOf(cert *x509.Certificate) []string {
	names := slices.Clone(cert.EmailAddresses)
	for _, name := range cert.DNSNames {
		names = append(names, strings.ToLower(name))
	}
	for _, ip := range cert.IPAddresses {
		names = append(names, ip.String())
	}
	for _, uri := range cert.URIs {
		names = append(names, uri.String())
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// IsCommon reports whether the certificates of many services name this host. "raftctl certs" adds these names to all.
func IsCommon(host string) bool {
	if ip, err := netip.ParseAddr(host); err == nil {
		ip = ip.Unmap().WithZone("")
		return ip == netip.AddrFrom4([4]byte{127, 0, 0, 1}) || ip == netip.IPv6Loopback()
	}
	return strings.EqualFold(strings.TrimSuffix(host, "."), "localhost")
}

// OnLoopback reports whether no host is another server. An empty or unspecified host is none.
func OnLoopback(hosts ...string) bool {
	return !slices.ContainsFunc(hosts, func(host string) bool {
		ip, _ := netip.ParseAddr(host) // the zero value is neither of the two
		return host != "" && !IsCommon(host) && !ip.IsLoopback() && !ip.IsUnspecified()
	})
}
