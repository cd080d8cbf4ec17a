// Package certchain finds the certificates that another one depends on, and which of them expires first.
package certchain

import (
	"crypto/x509"
	"errors"
	"slices"
)

// Chain is a certificate, followed by its authorities. It is never empty.
type Chain []*x509.Certificate

// FirstToEnd returns the certificate that expires first.
func (c Chain) FirstToEnd() *x509.Certificate {
	return slices.MinFunc(c, func(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) })
}

// Complete returns the chain up to its authority in roots, even if that has expired. Of several such chains, it
// chooses the one that lasts longest. If it finds none, or roots is nil, it returns c.
func (c Chain) Complete(roots *x509.CertPool) Chain {
	if roots == nil {
		return c
	}
	o := x509.VerifyOptions{Roots: roots, Intermediates: x509.NewCertPool(), KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageAny}}
	for _, cert := range c[1:] {
		o.Intermediates.AddCert(cert)
	}
	chains, err := c[0].Verify(o)
	if invalid, is := errors.AsType[x509.CertificateInvalidError](err); is && invalid.Reason == x509.Expired && !slices.Contains(c, invalid.Cert) {
		return append(slices.Clip(c), invalid.Cert)
	}
	if err != nil {
		return c
	}
	return slices.MaxFunc(chains, func(a, b []*x509.Certificate) int {
		return Chain(a).FirstToEnd().NotAfter.Compare(Chain(b).FirstToEnd().NotAfter)
	})
}
