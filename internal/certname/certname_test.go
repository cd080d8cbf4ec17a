package certname

import (
	"crypto/x509"
	"io"
	"net"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/raft/raft/internal/testing/zones"
)

func TestChooserFollowsTheCertificate(t *testing.T) {
	const host = "fe80::7%eth0"
	renewed, again, back := 2, 1, 2
	if !zones.InDNSNames() {
		renewed, again, back = 0, 0, 1
	}
	var c Chooser
	for _, tt := range []struct { // one host shows these certificates, one after the other
		name     string
		cert     x509.Certificate
		attempts int // 0 if none succeeds
	}{
		{"the address", x509.Certificate{IPAddresses: []net.IP{net.ParseIP("fe80::7")}}, 1},
		{"renewed with the zone", x509.Certificate{DNSNames: []string{host}}, renewed},
		{"again with the zone", x509.Certificate{DNSNames: []string{host}}, again},
		{"renewed without it", x509.Certificate{IPAddresses: []net.IP{net.ParseIP("fe80::7")}}, back},
		{"another zone", x509.Certificate{DNSNames: []string{"fe80::7%eth1"}}, 0},
		{"another address with the zone", x509.Certificate{DNSNames: []string{"fe80::8%eth0"}}, 0},
		{"another address", x509.Certificate{IPAddresses: []net.IP{net.ParseIP("fe80::8")}}, 0},
	} {
		attempts := 0
		for n := 1; n <= 4 && attempts == 0; n++ {
			c.Failed(host, io.EOF) // says nothing about the name
			if err := tt.cert.VerifyHostname(c.For(host)); err != nil {
				c.Failed(host, err)
			} else {
				attempts = n
			}
		}
		assert.Equal(t, tt.attempts, attempts, tt.name)
		assert.Equal(t, tt.attempts > 0, Matches(&tt.cert, host), tt.name)
	}
}
