package certname

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"net"
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

// described returns the certificate for a text such as "cn=members key=1 a.example 10.0.0.1", or nil for "".
func described(text string) *x509.Certificate {
	if text == "" {
		return nil
	}
	cert := &x509.Certificate{}
	for _, word := range strings.Fields(text) {
		switch kind, value, _ := strings.Cut(word, "="); {
		case kind == "cn":
			cert.Subject = pkix.Name{CommonName: value}
		case kind == "o":
			cert.Subject = pkix.Name{Organization: []string{value}}
		case kind == "key":
			cert.RawSubjectPublicKeyInfo = []byte(value)
		case kind == "spiffe":
			cert.URIs = append(cert.URIs, &url.URL{Scheme: kind, Host: "example", Path: value})
		case net.ParseIP(word) != nil:
			cert.IPAddresses = append(cert.IPAddresses, net.ParseIP(word))
		default:
			cert.DNSNames = append(cert.DNSNames, word)
		}
	}
	return cert
}

func TestIsMember(t *testing.T) {
	for name, tt := range map[string]struct {
		cert, own, hosts string
		want             bool
	}{
		"a host name":                      {"B.example", "a.example", "a.example b.example.", true},
		"an IP address":                    {"10.0.0.2", "10.0.0.1", "10.0.0.1 10.0.0.2", true},
		"an IP address with a zone":        {"fe80::2", "", "fe80::2%eth0", true},
		"another service":                  {"web.example 10.0.0.9", "a.example", "a.example 10.0.0.2", false},
		"a host in the common name":        {"cn=b.example", "a.example", "b.example", false},
		"the wildcard of another service":  {"*.example.com", "a.example.com", "b.example.com", false},
		"a wildcard as a host":             {"cn=a *.example.com", "cn=b *.example.com", "*.example.com", false},
		"the members' wildcard":            {"cn=b *.locks", "cn=a *.locks", "b.locks", true},
		"localhost on loopback":            {"cn=b localhost", "cn=a localhost", "localhost 127.0.0.2 0.0.0.0", true},
		"localhost beyond loopback":        {"cn=b localhost 127.0.0.1 ::1", "cn=a localhost", "LOCALHOST. 127.0.0.1 ::1 a.example", false},
		"the same key":                     {"key=1", "key=1", "", true},
		"another key, and no names":        {"key=2", "key=1", "", false},
		"a renewal":                        {"key=2 b a", "key=1 a b", "", true},
		"a renewal with only a subject":    {"key=2 cn=members", "key=1 cn=members", "", true},
		"a renewal of a SPIFFE ID":         {"spiffe=/db", "spiffe=/db", "", true},
		"another SPIFFE ID":                {"spiffe=/web", "spiffe=/db", "", false},
		"only the same organization":       {"o=company localhost", "o=company localhost", "a.example", false},
		"both are only localhost":          {"cn=localhost localhost", "cn=localhost localhost", "a.example", false},
		"a renewal with a further name":    {"cn=members a b c", "cn=members a b", "", true},
		"before that renewal":              {"cn=members a b", "cn=members a b c", "", true},
		"a shared name, and no subject":    {"balancer", "a balancer", "a", false},
		"the same subject, and no name":    {"cn=members localhost", "cn=members a localhost", "a", false},
		"the same subject, and other name": {"cn=company web shared", "cn=company a shared", "a", false},
		"the same names, another subject":  {"cn=web shared", "cn=members shared", "a", false},
	} {
		assert.Equal(t, tt.want, IsMember(described(tt.cert), described(tt.own), strings.Fields(tt.hosts)...), name)
	}
}
