package certs_test

import (
	"crypto/tls"
	"net"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/released"
	"github.com/raft/raft/replica/certs"
)

// "raftctl certs issue a.example" of each release wrote the files. Never regenerate them.
func TestReleasedCertificatesWork(t *testing.T) { released.Each(t, "0.3", testCertificatesOf) }

func testCertificatesOf(t *testing.T, r released.Release) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		require.NoError(t, os.CopyFS(dir, os.DirFS(released.Sample(t, r.Commit))))
		leaf := must(certs.LoadCertificates(filepath.Join(dir, "members", "tls.crt")))[0]
		time.Sleep(time.Until(leaf.NotBefore.AddDate(0, 1, 0))) // they are valid then

		stored := must(certs.Load(filepath.Join(dir, "members")))
		issuedNow := must(certs.Load(issue(t, must(authorityIn(dir)), t.TempDir(), time.Hour)))
		for _, ends := range [][2]*tls.Config{{stored, stored}, {stored, issuedNow}, {issuedNow, stored}} {
			dialed, accepted := net.Pipe()
			served := make(chan error)
			go func() { served <- tls.Server(accepted, ends[1]).Handshake() }()
			client := ends[0].Clone()
			client.ServerName = "a.example"
			require.NoError(t, tls.Client(dialed, client).Handshake())
			require.NoError(t, <-served)
		}
	})
}
