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

	"github.com/raft/raft/replica/certs"
)

// "raftctl certs issue a.example" of these commits wrote the files. Never regenerate them.
func TestReleasedCertificatesWork(t *testing.T) {
	for _, commit := range []string{"127d18f5", "f059914a", "e2318acb"} {
		t.Run(commit, func(t *testing.T) { testCertificatesOf(t, commit) })
	}
}

func testCertificatesOf(t *testing.T, commit string) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		require.NoError(t, os.CopyFS(dir, os.DirFS(filepath.Join("testdata", commit))))
		time.Sleep(time.Until(time.Date(2027, time.February, 1, 0, 0, 0, 0, time.UTC))) // they are valid then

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
