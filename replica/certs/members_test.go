package certs_test

import (
	"crypto/x509"
	"errors"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/raft/raft/replica"
	"github.com/raft/raft/replica/certs"
)

// docs/operate/network.md shows this function.
func TestVerifyMemberAcceptsOnlyTheNameOfMembers(t *testing.T) {
	var cfg replica.Config
	cfg.VerifyMember = func(id uint64, certificate *x509.Certificate) error {
		if !slices.Contains(certificate.DNSNames, "counters.example.com") { // a name that only members have
			return errors.New("the certificate is not that of a member")
		}
		return nil
	}
	for name, accepted := range map[string]bool{
		"counters.example.com": true,
		"*.example.com":        false,
		"shop.example.com":     false,
	} {
		err := cfg.VerifyMember(1, &x509.Certificate{DNSNames: []string{"host.example.com", name}})
		assert.Equal(t, accepted, err == nil, name)
	}
}

func TestIsMemberTakesAddressesWithAndWithoutPorts(t *testing.T) {
	own := certs.ForHosts("a", []string{"a.example"})
	for host, want := range map[string]bool{"b.example": true, "fd00::3": true, "d.example": true, "web.example": false} {
		got := certs.IsMember(certs.ForHosts("other", []string{host}), own, "localhost:7000", "b.example:7000", "[fd00::3]:7000", "d.example")
		assert.Equal(t, want, got, host)
	}
}
