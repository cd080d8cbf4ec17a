package certs_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/saved"
	"github.com/raft/raft/replica"
	"github.com/raft/raft/replica/certs"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func authorityIn(dir string) (*certs.Authority, error) {
	return certs.OpenAuthority(filepath.Join(dir, "ca.crt"), filepath.Join(dir, "ca.key"), "test")
}

// issue writes all three files to dir, for a.example.
func issue(t testing.TB, a *certs.Authority, dir string, life time.Duration) string {
	files := certs.In(dir)
	require.NoError(t, a.WriteTrusted(files.CA))
	require.NoError(t, a.Issue(files.Cert, files.Key, certs.ForHosts("members", []string{"a.example"}), life))
	return dir
}

// shake returns the errors of both ends of a handshake with a server of this name.
func shake(t *testing.T, client, server *tls.Config, name string) (atClient, atServer error) {
	l := must(net.Listen("tcp", "127.0.0.1:0"))
	defer l.Close()
	dialed, accepted := must(net.Dial("tcp", l.Addr().String())), must(l.Accept())
	defer dialed.Close()
	defer accepted.Close()
	served := make(chan error)
	go func() { served <- tls.Server(accepted, server).HandshakeContext(t.Context()) }()
	client = client.Clone()
	client.ServerName = name
	return tls.Client(dialed, client).HandshakeContext(t.Context()), <-served
}

func TestLoadChecksTheOtherEnd(t *testing.T) {
	ours, theirs := must(authorityIn(t.TempDir())), must(authorityIn(t.TempDir()))
	own := must(certs.Load(issue(t, ours, t.TempDir(), time.Hour)))
	// credulous accepts everybody, so that each error comes from own.
	credulous := func(by *certs.Authority, life time.Duration) *tls.Config {
		files := certs.In(issue(t, by, t.TempDir(), life))
		return &tls.Config{Certificates: []tls.Certificate{must(certs.LoadPair(files.Cert, files.Key))}, InsecureSkipVerify: true}
	}
	for _, tt := range []struct {
		name           string
		other          *tls.Config
		host           string
		dials, accepts string
	}{
		{"the same files", own, "a.example", "", ""},
		{"an IP address", credulous(ours, time.Hour), "192.0.2.1", "", ""},
		{"another name", credulous(ours, time.Hour), "b.example", "not b.example", ""},
		{"another authority", credulous(theirs, time.Hour), "192.0.2.1", "unknown authority", "unknown authority"},
		{"an expired certificate", credulous(ours, -time.Minute), "a.example", "expired", "expired"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			dials, _ := shake(t, own, tt.other, tt.host)
			_, accepts := shake(t, tt.other, own, "a.example")
			expect(t, dials, tt.dials)
			expect(t, accepts, tt.accepts)
		})
	}
	_, err := shake(t, &tls.Config{InsecureSkipVerify: true}, own, "a.example")
	require.ErrorContains(t, err, "didn't provide a certificate")
}

func expect(t *testing.T, err error, says string) {
	t.Helper()
	if says == "" {
		require.NoError(t, err)
	} else {
		require.ErrorContains(t, err, says)
	}
}

// Two members get new files one after the other. They can connect after each step.
func TestAuthorityIsReplacedWithoutRestart(t *testing.T) {
	home := t.TempDir()
	a := must(authorityIn(home))
	dirs := []string{issue(t, a, t.TempDir(), time.Hour), issue(t, a, t.TempDir(), time.Hour)}
	one, two := must(certs.Load(dirs[0])), must(certs.Load(dirs[1]))
	former := must(certs.Load(issue(t, a, t.TempDir(), time.Hour))) // gets no new files
	former.VerifyConnection = nil
	onEach := func(step func(dir string)) {
		for _, dir := range dirs {
			step(dir)
			for _, ends := range [][2]*tls.Config{{one, two}, {two, one}} {
				atClient, atServer := shake(t, ends[0], ends[1], "a.example")
				require.NoError(t, atClient)
				require.NoError(t, atServer)
			}
		}
	}
	trust := func(dir string) { require.NoError(t, a.WriteTrusted(certs.In(dir).CA)) }
	require.NoError(t, a.Rotate("second"))
	onEach(trust)
	a = must(authorityIn(home))
	onEach(func(dir string) { issue(t, a, dir, time.Hour) })
	require.Equal(t, "second", must(one.GetCertificate(nil)).Leaf.Issuer.CommonName)
	_, err := shake(t, former, two, "a.example")
	require.NoError(t, err)
	require.NoError(t, a.DropFormer())
	onEach(trust)
	_, err = shake(t, former, two, "a.example")
	require.ErrorContains(t, err, "unknown authority")
}

func TestAuthoritySurvivesCrashInRotation(t *testing.T) {
	home := t.TempDir()
	a, key := must(authorityIn(home)), filepath.Join(home, "ca.key")
	before := must(os.ReadFile(key))
	require.NoError(t, a.Rotate("second"))
	require.NoError(t, os.WriteFile(key, before, 0o600))
	a = must(authorityIn(home))
	leaf := must(must(certs.Load(issue(t, a, t.TempDir(), 100*365*24*time.Hour))).GetCertificate(nil)).Leaf
	require.Equal(t, "test", leaf.Issuer.CommonName)
	require.Equal(t, a.Trusted()[0].NotAfter, leaf.NotAfter, "a certificate does not outlast its authority")
}

func TestLoadReadsFilesAsSaved(t *testing.T) {
	a := must(authorityIn(t.TempDir()))
	stranger := certs.In(issue(t, must(authorityIn(t.TempDir())), t.TempDir(), time.Hour))
	all := []string{"tls.crt", "tls.key", "ca.crt"}
	from := func(path string) func(string) string {
		return func(string) string { return string(must(os.ReadFile(path))) }
	}
	for _, tt := range []struct {
		name  string
		files []string
		edit  func(string) string
		says  string
	}{
		{"a remark in Latin-1", all[2:], func(s string) string { return s + "caf\xe9\n" }, "the input is not valid UTF-8"},
		{"a large bundle", all[2:], func(s string) string { return strings.Repeat(s, 2000) }, ""},
		{"too large", all[1:2], func(s string) string { return s + strings.Repeat("\n", 16<<20) }, "tls.key: the input is larger than the limit of 16 MiB"},
		{"indented, below a remark", all, func(s string) string { return "renewed in May\n  " + strings.ReplaceAll(s, "\n", "\n  ") }, ""},
		{"no last line end", all, strings.TrimSpace, ""},
		{"cut short", all[:1], func(s string) string { return s[:len(s)/2] }, "tls.crt: the file is corrupt"},
		{"on one line", all[2:], func(s string) string { return strings.ReplaceAll(s, "\n", " ") }, "ca.crt: the file is corrupt"},
		{"DER", all[:1], func(s string) string { b, _ := pem.Decode([]byte(s)); return string(b.Bytes) }, "binary form"},
		{"another key", all[1:2], from(stranger.Key), "private key does not match"},
		{"another authority", all[2:], from(stranger.CA), "has signed"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			dir, log := issue(t, a, t.TempDir(), time.Hour), &strings.Builder{}
			running := must(certs.In(dir).Load(slog.New(slog.NewTextHandler(log, nil))))
			for _, name := range tt.files {
				path := filepath.Join(dir, name)
				require.NoError(t, os.WriteFile(path, []byte(tt.edit(string(must(os.ReadFile(path))))), 0o600))
			}
			_, err := certs.Load(dir)
			expect(t, err, tt.says)
			atClient, atServer := shake(t, running, running, "a.example")
			require.NoError(t, atClient, "a member that runs keeps the last good files")
			require.NoError(t, atServer)
			require.Equal(t, tt.says != "", strings.Contains(log.String(), "level=ERROR"), log)
		})
	}
}

func TestLoadReadsEachSavedForm(t *testing.T) {
	original := issue(t, must(authorityIn(t.TempDir())), t.TempDir(), time.Hour)
	want := must(certs.In(original).ClientConfig())
	for form := range saved.Forms("") {
		dir := t.TempDir()
		for _, name := range []string{"tls.crt", "tls.key", "ca.crt"} {
			text := string(must(os.ReadFile(filepath.Join(original, name))))
			require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(saved.Forms(text)[form]), 0o600))
		}
		_, err := certs.Load(dir)
		require.NoError(t, err, form)
		got := must(certs.In(dir).ClientConfig())
		require.Equal(t, want.Certificates[0].Certificate, got.Certificates[0].Certificate, form)
		require.True(t, want.RootCAs.Equal(got.RootCAs), form)
	}
}

func TestRenewalWorksWhileTheLoggerBlocks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		unread, log := io.Pipe()
		defer unread.Close()
		a := must(authorityIn(t.TempDir()))
		dir := issue(t, a, t.TempDir(), time.Hour)
		source := must(certs.Open(certs.In(dir), slog.New(slog.NewTextHandler(log, nil)), nil))
		before := source.Ends()
		issue(t, a, dir, 2*time.Hour)
		require.Equal(t, before.Add(time.Hour), source.Ends())
	})
}

func TestLoadRefusesWrongFiles(t *testing.T) {
	home := t.TempDir()
	a := must(authorityIn(home))
	_, err := certs.Load(home)
	require.ErrorContains(t, err, "writes to certs/members")

	dir := issue(t, a, t.TempDir(), -time.Minute)
	must(certs.Load(dir)) // an expired certificate can be renewed while the member runs
	template := certs.ForHosts("server", nil)
	template.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}
	require.NoError(t, a.Issue(certs.In(dir).Cert, certs.In(dir).Key, template, time.Hour))
	_, err = certs.Load(dir)
	require.ErrorContains(t, err, "both server and client authentication")
}

type sum struct{ n int }

func (s *sum) Apply(n int) int                          { s.n += n; return s.n }
func (s *sum) Snapshot() (func(io.Writer) error, error) { return nil, io.ErrUnexpectedEOF }
func (s *sum) Restore(io.Reader) error                  { return io.ErrUnexpectedEOF }

func TestMembersShareOneDirectory(t *testing.T) {
	dir := issue(t, must(authorityIn(t.TempDir())), t.TempDir(), time.Hour)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	listeners := []net.Listener{must(net.Listen("tcp", "127.0.0.1:0")), must(net.Listen("tcp", "127.0.0.1:0"))}
	peers := []string{listeners[0].Addr().String(), strings.Replace(listeners[1].Addr().String(), "127.0.0.1", "localhost", 1)}
	var member *replica.Member[*sum, int, int]
	for i, l := range listeners {
		member = must(replica.Open(ctx, replica.Config{
			Dir: t.TempDir(), Address: peers[i], Peers: peers, Listener: l, TLS: must(certs.Load(dir)), Logger: slog.New(slog.DiscardHandler),
		}, &sum{}))
		defer member.Close()
	}
	require.Equal(t, 7, must(member.Do(ctx, 7)))
}

func FuzzLoadAuthorities(f *testing.F) {
	dir := issue(f, must(authorityIn(f.TempDir())), f.TempDir(), time.Hour)
	path := certs.In(dir).CA
	f.Add(must(os.ReadFile(path)))
	f.Add([]byte("\xff\xfe-\x00"))
	f.Fuzz(func(t *testing.T, data []byte) {
		require.NoError(t, os.WriteFile(path, data, 0o600))
		if pool, err := certs.LoadAuthorities(path); err != nil {
			require.ErrorContains(t, err, path)
		} else {
			require.False(t, pool.Equal(x509.NewCertPool()))
		}
	})
}

func TestRenewalWithoutLogger(t *testing.T) {
	a := must(authorityIn(t.TempDir()))
	dir := issue(t, a, t.TempDir(), time.Hour)
	config := must(certs.In(dir).Load(nil))
	former := must(config.GetCertificate(nil)).Leaf
	issue(t, a, dir, 2*time.Hour)
	require.True(t, must(config.GetCertificate(nil)).Leaf.NotAfter.After(former.NotAfter))
}

func TestForHostsNamesAnAddressWithoutItsZone(t *testing.T) {
	template := certs.ForHosts("member", []string{"fe80::7%eth0", "a.example", "192.0.2.1"})
	require.Equal(t, []string{"localhost", "a.example"}, template.DNSNames)
	require.Equal(t, "[127.0.0.1 ::1 fe80::7 192.0.2.1]", fmt.Sprint(template.IPAddresses))
}
