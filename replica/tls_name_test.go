//go:build slow

package replica_test

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/ports"
	"github.com/raft/raft/replica"
	"github.com/raft/raft/replica/certs"
)

func TestMemberLogsThatItsCertificateLacksItsName(t *testing.T) {
	root := t.TempDir()
	ca, err := certs.OpenAuthority(filepath.Join(root, "ca.crt"), filepath.Join(root, "ca.key"), "test")
	require.NoError(t, err)
	load := func(template *x509.Certificate) *tls.Config {
		dir, err := os.MkdirTemp(root, "")
		require.NoError(t, err)
		files := certs.In(dir)
		require.NoError(t, errors.Join(ca.Issue(files.Cert, files.Key, template, time.Hour), ca.WriteTrusted(files.CA)))
		c, err := certs.Load(dir)
		require.NoError(t, err)
		return c
	}
	loaded := func(name string) *tls.Config { return load(certs.ForHosts("test", []string{name})) }
	fixed := func(from *tls.Config) *tls.Config {
		own, err := from.GetCertificate(nil)
		require.NoError(t, err)
		pool := x509.NewCertPool()
		pool.AddCert(ca.Trusted()[0])
		return &tls.Config{Certificates: []tls.Certificate{*own}, RootCAs: pool, ClientCAs: pool, ClientAuth: tls.RequireAndVerifyClientCert}
	}
	right, wrong := loaded("a.test"), loaded("b.test")
	wrongWith := func(change func(*tls.Config)) *tls.Config { c := fixed(wrong); change(c); return c }
	// A callback may rely on the values of a real handshake, take a lock, or order a certificate.
	called := func() error { t.Error("a callback was called without a handshake"); return errors.New("no handshake") }
	zoned := certs.ForHosts("test", nil)
	zoned.DNSNames = []string{"fe80::7%eth0"}
	for name, tt := range map[string]struct {
		tls                   *tls.Config
		address               string
		proxied, peers, warns bool
	}{
		"certs.Load":                     {tls: right},
		"certs.Load, another name":       {tls: wrong, warns: true},
		"certs.Load, with Peers":         {tls: wrong, peers: true, warns: true},
		"certs.Load checks no IP":        {tls: wrong, address: "192.0.2.1:7000"},
		"fixed":                          {tls: fixed(right)},
		"fixed, another name":            {tls: fixed(wrong), warns: true},
		"fixed, another IP":              {tls: fixed(loaded("192.0.2.2")), address: "192.0.2.1:7000", warns: true},
		"without the zone":               {tls: fixed(loaded("fe80::7")), address: "[fe80::7%eth0]:7000"},
		"with the zone":                  {tls: fixed(load(zoned)), address: "[fe80::7%eth0]:7000", warns: true},
		"an address that only Dial uses": {tls: fixed(wrong), address: "mesh://b.test"},
		"a proxy":                        {tls: wrong, proxied: true},
		"a proxy, and no TLS":            {proxied: true},
		"ServerName":                     {tls: wrongWith(func(c *tls.Config) { c.ServerName = "b.test" })},
		"no check of names":              {tls: wrongWith(func(c *tls.Config) { c.InsecureSkipVerify = true })},
		"a check of its own": {tls: wrongWith(func(c *tls.Config) {
			c.InsecureSkipVerify, c.VerifyConnection = true, func(tls.ConnectionState) error { return called() }
		})},
		"a second certificate": {tls: wrongWith(func(c *tls.Config) { c.Certificates = append(c.Certificates, fixed(right).Certificates...) })},
		"GetCertificate":       {tls: wrongWith(func(c *tls.Config) { c.GetCertificate = right.GetCertificate })},
		"GetConfigForClient":   {tls: wrongWith(func(c *tls.Config) { c.GetConfigForClient = right.GetConfigForClient })},
		"a GetCertificate that needs a handshake": {tls: wrongWith(func(c *tls.Config) {
			c.GetCertificate = func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return nil, called() }
		})},
		"a GetConfigForClient that needs a handshake": {tls: wrongWith(func(c *tls.Config) {
			c.GetConfigForClient = func(*tls.ClientHelloInfo) (*tls.Config, error) { return nil, called() }
		})},
		"a callback that needs a connection": {tls: wrongWith(func(c *tls.Config) {
			c.RootCAs, c.ClientCAs = nil, nil
			c.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) { return nil, hello.Conn.Close() }
		})},
	} {
		t.Run(name, func(t *testing.T) {
			var log logText
			cfg := replica.Config{
				ID: 1, Dir: t.TempDir(), Members: map[uint64]string{1: cmp.Or(tt.address, "a.test:7000")},
				TLS: tt.tls, Plaintext: tt.tls == nil, Logger: slog.New(slog.NewTextHandler(&log, nil)),
				Dial: func(context.Context, string) (net.Conn, error) {
					return nil, errors.New("a single member dials no other")
				},
			}
			if tt.peers {
				cfg.ID, cfg.Members, cfg.Address, cfg.Peers = 0, nil, "a.test:7000", []string{"a.test:7000"}
			}
			if tt.proxied {
				cfg.Listen = ports.Reserve(t)
			} else {
				cfg.Listener, err = net.Listen("tcp", "127.0.0.1:0")
				require.NoError(t, err)
			}
			m, err := replica.Open(t.Context(), cfg, Counters{})
			require.NoError(t, err)
			require.NoError(t, m.Close())
			assert.Equal(t, tt.warns, log.has(`level=WARN msg="this member's certificate does not name its address`))
			assert.Equal(t, tt.proxied && tt.tls != nil, log.has(`level=INFO msg="the other members can reach this member only through a proxy`))
		})
	}
}
