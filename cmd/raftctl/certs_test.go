package main

import (
	"crypto/x509"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/cli"
	"github.com/raft/raft/replica/certs"
)

func TestCertificates(t *testing.T) {
	t.Chdir(t.TempDir())
	synctest.Test(t, func(t *testing.T) {
		const day = 24 * time.Hour
		u := user{t: t}
		leaf := func() *x509.Certificate {
			return must(must(certs.Load("certs/members")).GetCertificate(nil)).Leaf
		}
		u.expect(cli.ExitFailed, "certs renew", "certs issue")
		u.expect(cli.ExitUsage, "certs issue \ufeffa.example", `ufeffa.example" is not a host name`)
		u.expect(0, "certs issue A.example:7000,b.example.;10.0.0.3:7000 [fd00::1]:7000")
		u.expect(0, "certs issue *.pods a.example")
		u.expect(0, "certs issue d.example --name d")
		require.NoFileExists(t, "certs/members/ca.key")

		time.Sleep(300 * day)
		u.expect(cli.ExitWarning, "certs", "members .* expires soon")
		time.Sleep(100 * day)
		u.expect(cli.ExitCritical, "certs", "members .* expired")
		u.expect(0, "certs renew --days 30", "certs.d: ")
		u.expect(0, "certs")
		require.WithinDuration(t, time.Now().Add(30*day), leaf().NotAfter, time.Second)
		require.Equal(t, []string{"localhost", "a.example", "b.example", "*.pods"}, leaf().DNSNames)
		require.NoError(t, leaf().VerifyHostname("10.0.0.3"))
		require.NoError(t, leaf().VerifyHostname("fd00::1"))

		former := leaf()
		u.expect(0, "certs rotate")
		require.Len(t, must(certs.LoadCertificates("certs/d/ca.crt")), 2)
		require.Equal(t, former, leaf())
		u.expect(cli.ExitFailed, "certs drop-former", "certs renew")
		u.expect(0, "certs renew")
		u.expect(0, "certs drop-former")
		trusted := must(certs.LoadCertificates("certs/members/ca.crt"))
		require.Len(t, trusted, 1)
		require.NoError(t, leaf().CheckSignatureFrom(trusted[0]))
		require.Error(t, former.CheckSignatureFrom(trusted[0]))

		// On a machine, which lacks the authority, no command makes a second one.
		require.NoError(t, os.Remove("certs/ca.key"))
		require.NoError(t, os.Remove("certs/ca.crt"))
		u.expect(cli.ExitFailed, "certs issue e.example", "ca.key")
		require.NoFileExists(t, "certs/ca.crt")
	})
}

func TestIssueAnnouncesANewAuthority(t *testing.T) {
	t.Chdir(t.TempDir())
	u := user{t: t}
	u.expect(0, "certs issue a.example", "NEW certificate authority .CA. in .+certs", "--dir")
	status, _, notes := u.run("certs issue b.example")
	require.Zero(t, status)
	require.Empty(t, notes)
}
