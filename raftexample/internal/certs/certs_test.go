package certs_test

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"log/slog"
	"math"
	"net"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftexample/internal/certs"
	"github.com/raft/raft/raftexample/internal/must"
)

func authority(t *testing.T) *certs.Authority {
	return must.Do(certs.OpenAuthority(t.TempDir()))
}

func issue(by *certs.Authority, cluster string, id uint64, life time.Duration) certs.Files {
	return must.Do(by.Member(cluster, id, []string{"two.example", "192.0.2.2"}, life))
}

func open(files certs.Files) *certs.Source {
	return must.Do(certs.Open(files, slog.New(slog.DiscardHandler)))
}

// shake performs a TLS handshake, and returns the errors of both sides.
func shake(t *testing.T, server, client *tls.Config) (atClient, atServer error) {
	t.Helper()
	listener := must.Do(tls.Listen("tcp", "127.0.0.1:0", server))
	defer listener.Close() //nolint:errcheck // an error does not matter
	served := make(chan error, 1)
	go func() {
		conn, err := listener.Accept()
		if err == nil {
			err = conn.(*tls.Conn).Handshake()
			_ = conn.Close()
		}
		served <- err
	}()
	raw := must.Do(net.Dial("tcp", listener.Addr().String()))
	defer raw.Close() //nolint:errcheck // an error does not matter
	require.NoError(t, raw.SetDeadline(time.Now().Add(time.Minute)))
	atClient = tls.Client(raw, client).Handshake()
	_ = raw.(*net.TCPConn).CloseWrite() // otherwise the server would wait for a client that has given up
	return atClient, <-served
}

func TestMemberCertificates(t *testing.T) {
	a, other := authority(t), authority(t)
	one := issue(a, "blue", 1, time.Hour)
	for _, tt := range []struct {
		name string
		by   *certs.Authority
		of   string
		life time.Duration
		says string
	}{
		{"a member of the cluster", a, "blue", time.Hour, ""},
		{"a member of another cluster", a, "red", time.Hour, "no member of cluster"},
		{"another authority's member", other, "blue", time.Hour, "unknown authority"},
		{"an expired certificate", a, "blue", -time.Minute, "expired"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			two := issue(tt.by, tt.of, 2, tt.life)
			two.CA = one.CA
			here, there := open(one), open(two)
			_, atServer := shake(t, here.ForPeers("blue"), there.ToPeers("blue"))
			atClient, _ := shake(t, there.ForPeers("blue"), here.ToPeers("blue"))
			if tt.says == "" {
				require.NoError(t, atClient)
				require.NoError(t, atServer)
				return
			}
			require.ErrorContains(t, atServer, tt.says)
			require.ErrorContains(t, atClient, tt.says)
		})
	}
}

func TestCertificateNamesMember(t *testing.T) {
	a := authority(t)
	for _, cluster := range []string{"raftexample", "a b/c:member:7", "ü"} {
		leaf := open(issue(a, cluster, math.MaxUint64, time.Hour)).Leaf()
		id := must.Do(certs.MemberOf(leaf, cluster))
		require.EqualValues(t, uint64(math.MaxUint64), id)
		require.ErrorContains(t, must.Fail(certs.MemberOf(leaf, cluster+"x")), "names no member")
		cs := tls.ConnectionState{PeerCertificates: []*x509.Certificate{leaf}}
		require.NoError(t, certs.VerifyMember(cs, cluster, id))
		require.ErrorContains(t, certs.VerifyMember(cs, cluster, 1), "is that of member")
	}
	require.Error(t, certs.VerifyMember(tls.ConnectionState{}, "c", 1))
	_, err := certs.MemberOf(open(must.Do(a.Client("alice", time.Hour))).Leaf(), "raftexample")
	require.ErrorContains(t, err, "alice")
}

func TestAuthorityIsCreatedOnce(t *testing.T) {
	dir := t.TempDir()
	a := must.Do(certs.OpenAuthority(dir))
	one := issue(a, "blue", 1, time.Hour)
	a = must.Do(certs.OpenAuthority(dir))
	two := issue(a, "blue", 2, time.Hour)
	atClient, atServer := shake(t, open(one).ForPeers("blue"), open(two).ToPeers("blue"))
	require.NoError(t, atClient)
	require.NoError(t, atServer)

	require.Equal(t, os.FileMode(0o600), must.Do(os.Stat(one.Key)).Mode().Perm())
	for _, name := range []string{"", "..", "a/b"} {
		require.Error(t, must.Fail(a.Client(name, time.Hour)), name)
	}
	require.NoError(t, os.Remove(one.CA))
	require.ErrorContains(t, must.Fail(certs.OpenAuthority(dir)), "needs a certificate and a key, but only")
}

func content(path string) string {
	return string(must.Do(os.ReadFile(path)))
}

func TestNewCertificateIsChecked(t *testing.T) {
	good, fresh := issue(authority(t), "blue", 1, time.Hour), issue(authority(t), "blue", 1, time.Hour)
	cert, key, ca := content(good.Cert), content(good.Key), content(good.CA)
	otherCluster := issue(authority(t), "red", 1, time.Hour)
	otherMember := issue(authority(t), "blue", 2, time.Hour)
	expired := issue(authority(t), "blue", 1, -time.Minute)
	for _, tt := range []struct {
		name, cert, key, ca, says string
		atStart                   bool // if true, a member also refuses to start with these files
	}{
		{"another cluster's", content(otherCluster.Cert), content(otherCluster.Key), ca, `names no member of cluster`, true},
		{"another member's", content(otherMember.Cert), content(otherMember.Key), ca, "that of member 2, not of 1", true},
		{"an expired certificate", content(expired.Cert), content(expired.Key), ca, "has expired", false},
		{"half a certificate", cert[:len(cert)/2], key, ca, "corrupt", true},
		{"an authority, and half of another", cert, key, ca + ca[:len(ca)/2], "2 PEM blocks, but only 1 are complete", true},
		{"no authority", cert, key, key, "no certificate", true},
		{"an empty file", cert, key, " ", "no certificate", true},
		{"no file", "", key, ca, "no such file", true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var log strings.Builder
			logger := slog.New(slog.NewTextHandler(&log, nil))
			replace := func(cert, key, ca string) {
				for path, text := range map[string]string{good.Cert: cert, good.Key: key, good.CA: ca} {
					require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
				}
				if cert == "" {
					require.NoError(t, os.Remove(good.Cert))
				}
			}
			replace(cert, key, ca)
			s := must.Do(certs.OpenMember(good, "blue", 1, logger))
			leaf, ends := s.Leaf(), s.Ends()
			replace(tt.cert, tt.key, tt.ca)
			for range 2 {
				require.Equal(t, leaf, s.Leaf(), "the last valid certificate stays in use")
			}
			require.Equal(t, ends, s.Ends())
			require.Contains(t, log.String(), "level=ERROR")
			require.Contains(t, log.String(), tt.says)
			_, err := certs.OpenMember(good, "blue", 1, logger)
			if tt.atStart {
				require.ErrorContains(t, err, tt.says)
				require.Contains(t, log.String(), "would fail to restart with the new certificate files")
			} else {
				require.NoError(t, err, "the member starts, and uses a valid certificate as soon as there is one")
				require.Contains(t, log.String(), "would use the new certificates")
			}
			replace(content(fresh.Cert), content(fresh.Key), content(fresh.CA))
			require.NotEqual(t, leaf.SerialNumber, s.Leaf().SerialNumber, "the new valid certificate is used")
		})
	}
}

// If a new certificate in the files is not valid yet, the old certificate stays in use until the
// new one becomes valid.
func TestCertificateThatIsNotValidYet(t *testing.T) {
	next := issue(authority(t), "blue", 1, time.Hour)
	synctest.Test(t, func(t *testing.T) { // the clock of synctest begins in the year 2000
		files := issue(authority(t), "blue", 1, time.Hour)
		s := open(files)
		old := s.Leaf()
		for from, to := range map[string]string{next.Cert: files.Cert, next.Key: files.Key, next.CA: files.CA} {
			require.NoError(t, os.WriteFile(to, []byte(content(from)), 0o600))
		}
		begins := open(files).Leaf().NotBefore
		require.Equal(t, old, s.Leaf())
		time.Sleep(time.Until(begins))
		require.Equal(t, begins, s.Leaf().NotBefore)
	})
}

func TestExpiryWarning(t *testing.T) {
	const day = 24 * time.Hour
	for _, tt := range []struct {
		left time.Duration
		says string
	}{
		{90 * day, ""}, {13 * day, ""}, {-time.Minute, "level=ERROR"},
	} {
		files := issue(authority(t), "blue", 1, tt.left)
		var log strings.Builder
		s := must.Do(certs.OpenMember(files, "blue", 1, slog.New(slog.NewTextHandler(&log, nil))))
		require.WithinDuration(t, time.Now().Add(tt.left), s.Ends(), time.Minute)
		s.WarnOfExpiry()
		if tt.says == "" {
			require.Empty(t, log.String(), "no warning with %v left", tt.left)
			continue
		}
		require.Contains(t, log.String(), tt.says)
		require.Contains(t, log.String(), "has expired")
	}
}

func TestCertificateFileEncodings(t *testing.T) {
	files := issue(authority(t), "blue", 1, time.Hour)
	cert, ca := content(files.Cert), content(files.CA)
	block, _ := pem.Decode([]byte(cert))
	logger := slog.New(slog.DiscardHandler)
	utf16 := "\xff\xfe"
	for i := range len(cert) {
		utf16 += cert[i:i+1] + "\x00"
	}
	for _, tt := range []struct{ name, cert, ca, says string }{
		{"unchanged", cert, ca, ""},
		{"a byte-order mark, line ends of Windows", "\ufeff" + strings.ReplaceAll(cert, "\n", "\r\n"), "\ufeff" + ca, ""},
		{"UTF-16", utf16, ca, ""},
		{"indented, as from a YAML file", "  " + strings.ReplaceAll(cert, "\n", "\n  "), ca, ""},
		{"DER", string(block.Bytes), ca, "binary form"},
	} {
		require.NoError(t, os.WriteFile(files.Cert, []byte(tt.cert), 0o600))
		require.NoError(t, os.WriteFile(files.CA, []byte(tt.ca), 0o600))
		_, err := certs.OpenMember(files, "blue", 1, logger)
		if tt.says == "" {
			require.NoError(t, err, tt.name)
			continue
		}
		require.ErrorContains(t, err, tt.says, tt.name)
	}
	require.NoError(t, os.WriteFile(files.Cert, []byte(cert), 0o600))
	require.NoError(t, os.WriteFile(files.Key, pem.EncodeToMemory(&pem.Block{Type: "ENCRYPTED PRIVATE KEY", Bytes: []byte{1}}), 0o600))
	require.ErrorContains(t, must.Fail(certs.OpenMember(files, "blue", 1, logger)), "is encrypted")
}
