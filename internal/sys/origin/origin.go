// Package origin tells whether a connection stays on this server.
package origin

import (
	"cmp"
	"net"
	"net/http"
	"net/netip"
	"strings"

	"github.com/raft/raft/internal/sys/certname"
)

// IsForwarded reports whether a proxy says that the request comes from another server.
func IsForwarded(header http.Header) bool {
	for _, name := range []string{"X-Forwarded-For", "X-Real-Ip", "Forwarded"} {
		for field := range strings.FieldsFuncSeq(strings.Join(header.Values(name), ","), func(r rune) bool { return r == ',' || r == ';' }) {
			if IsRemoteIP(strings.Trim(strings.TrimPrefix(strings.ToLower(strings.TrimSpace(field)), "for="), `"`)) {
				return true
			}
		}
	}
	return false
}

// IsLoopback reports whether a host name or an IP address stands for this server.
func IsLoopback(host string) bool {
	return certname.IsCommon(host) || net.ParseIP(host).IsLoopback()
}

// IsRemoteIP takes an address with or without a port. It is false for that of a Unix socket, or of a network in memory.
func IsRemoteIP(address string) bool {
	host, _, _ := net.SplitHostPort(address)
	ip, err := netip.ParseAddr(cmp.Or(host, strings.Trim(address, "[]")))
	return err == nil && !ip.IsLoopback()
}
