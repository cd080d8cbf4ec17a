package rafthttp

import (
	"crypto/tls"
	"net"
	"testing"

	"github.com/stretchr/testify/require"
)

// The certificates of these tests have the address 127.0.0.1. No certificate can have a zone.
func TestTLSIgnoresZoneOfAddress(t *testing.T) {
	ca := newPKI(t)
	for host, valid := range map[string]bool{"::ffff:127.0.0.1%eth0": true, "fe80::8%eth0": false} {
		l, err := tls.Listen("tcp", "127.0.0.1:0", ca.server(2))
		require.NoError(t, err)
		defer l.Close()
		go func() {
			if c, err := l.Accept(); err == nil {
				_ = c.(*tls.Conn).Handshake() // the client has the verdict
				_ = c.Close()
			}
		}()
		raw, err := net.Dial("tcp", l.Addr().String())
		require.NoError(t, err)
		defer raw.Close()
		_, err = (&Transport{cfg: Config{TLS: ca.client(1)}}).secure(t.Context(), raw, 2, host)
		require.Equal(t, valid, err == nil, "%s: %v", host, err)
	}
}
