package certs_test

import (
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
	"github.com/raft/raft/replica/certs"
)

const day = 24 * time.Hour

type stateless struct{}

func (*stateless) Apply(n int) int         { return n }
func (*stateless) Restore(io.Reader) error { return nil }
func (*stateless) Snapshot() (func(io.Writer) error, error) {
	return func(io.Writer) error { return nil }, nil
}

// signedBy returns a certificate of 90 days. The CA file has its authority once for each of the ends, and another
// authority that lasts for years.
func signedBy(t *testing.T, ends []time.Duration) certs.Files {
	home := t.TempDir()
	files := certs.In(issue(t, must(authorityIn(home)), t.TempDir(), 90*day))
	signer := must(certs.LoadPair(filepath.Join(home, "ca.crt"), filepath.Join(home, "ca.key")))
	require.NoError(t, must(authorityIn(t.TempDir())).WriteTrusted(files.CA))
	text, ca := must(os.ReadFile(files.CA)), signer.Leaf
	for _, end := range ends {
		ca.NotBefore, ca.NotAfter = time.Now().Add(-365*day), time.Now().Add(end)
		der := must(x509.CreateCertificate(rand.Reader, ca, ca, ca.PublicKey, signer.PrivateKey))
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})...)
	}
	require.NoError(t, os.WriteFile(files.CA, text, 0o600))
	return files
}

func TestMemberReportsTheEndOfItsAuthority(t *testing.T) {
	for _, tt := range []struct {
		authority []time.Duration
		end       time.Duration
		warnings  string
	}{
		{[]time.Duration{365 * day}, 90 * day, `^\[\]$`},
		{[]time.Duration{3 * day}, 3 * day, "its CA certificate expires .* rotate"},
		{[]time.Duration{-day}, -day, "its CA certificate has expired"},
		{[]time.Duration{-day, 3 * day, 60 * day}, 60 * day, `^\[\]$`},
	} {
		synctest.Test(t, func(t *testing.T) {
			files, end := signedBy(t, tt.authority), time.Now().Add(tt.end)
			assert.WithinDuration(t, end, must(certs.Open(files, nil, nil)).Ends(), 0)
			fixed := must(files.ClientConfig())
			fixed.ClientAuth, fixed.ClientCAs = tls.RequireAndVerifyClientCert, fixed.RootCAs
			for _, config := range []*tls.Config{fixed, must(files.Load(nil))} {
				c := rafttest.NewCluster(t, 1, func(string) *stateless { return &stateless{} }, func(cfg *replica.Config) { cfg.TLS = config })
				m := c.Member(1).Metrics()
				assert.WithinDuration(t, end, m.CertificateEnd, 0)
				assert.Regexp(t, tt.warnings, fmt.Sprint(m.Status.Warnings))
			}
		})
	}
}
