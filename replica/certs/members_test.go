package certs_test

import (
	"crypto/x509"
	"errors"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/raft/raft/replica"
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
