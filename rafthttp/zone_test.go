package rafthttp

import (
	"crypto/tls"
	"net"
	"net/url"
	"testing"

	"github.com/stretchr/testify/require"
)

// The certificates of these tests have the address 127.0.0.1, and the name fe80::7%eth0.
func TestTLSIgnoresTheZoneOfAnAddress(t *testing.T) {
	ca := newPKI(t)
	l, err := tls.Listen("tcp", "127.0.0.1:0", ca.server(2))
	require.NoError(t, err)
	defer l.Close()
	transport := &Transport{cfg: Config{TLS: ca.client(1)}}
	connects := func(host string) bool {
		go func() {
			if c, err := l.Accept(); err == nil {
				_ = c.(*tls.Conn).Handshake() // the client has the verdict
				_ = c.Close()
			}
		}()
		raw, err := net.Dial("tcp", l.Addr().String())
		require.NoError(t, err)
		defer raw.Close()
		_, err = transport.secure(t.Context(), raw, &peer{id: 2, url: &url.URL{Host: "[" + host + "]"}}, host)
		return err == nil
	}
	require.True(t, connects("::ffff:127.0.0.1%eth0"))
	for _, host := range []string{"fe80::7%eth0", "fe80::7%eth1", "fe80::8%eth0"} { // a DNS name is no address
		require.False(t, connects(host), host)
	}
}
