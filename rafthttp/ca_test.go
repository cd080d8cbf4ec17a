package rafthttp

import (
	"crypto/tls"
	"crypto/x509"
	"testing"
)

// TestCA gives the tests of package rafthttp_test access to a pki.
type TestCA struct {
	Cert    *x509.Certificate
	Pool    *x509.CertPool
	Issue   func(id uint64) tls.Certificate
	IssueTo func(commonName string, names ...string) tls.Certificate
}

func NewTestCA(t testing.TB) TestCA {
	p := newPKI(t)
	return TestCA{Cert: p.cert, Pool: p.pool, Issue: p.issue, IssueTo: p.issueTo}
}
