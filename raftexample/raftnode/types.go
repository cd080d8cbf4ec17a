package raftnode

import (
	"fmt"
	"net/netip"
	"net/url"
	"strconv"
	"strings"
)

// CheckPeerURL checks that raw is a valid URL for peers: http or https, a host, a port, and
// nothing else. An error matches ErrInvalid.
func CheckPeerURL(raw string) error {
	if !strings.HasPrefix(raw, "http://") && !strings.HasPrefix(raw, "https://") {
		return fmt.Errorf("%w: peer URL %q: it must begin with http:// or https://", ErrInvalid, raw)
	}
	u, err := url.Parse(raw)
	switch {
	case err != nil:
		return fmt.Errorf("%w: peer URL: %v", ErrInvalid, err)
	case u.Hostname() == "" || u.Port() == "":
		return fmt.Errorf("%w: peer URL %q: it must name host and port, as in http://10.0.0.1:12379", ErrInvalid, raw)
	case u.Path != "" || u.RawQuery != "" || u.Fragment != "" || u.User != nil:
		return fmt.Errorf("%w: peer URL %q: only scheme, host and port may be given", ErrInvalid, raw)
	}
	if port, err := strconv.ParseUint(u.Port(), 10, 16); err != nil || port == 0 {
		return fmt.Errorf("%w: peer URL %q: the port must be a number from 1 to 65535", ErrInvalid, raw)
	}
	if unspecified(u.Hostname()) {
		return fmt.Errorf("%w: peer URL %q: %w: give the name or address at which the others reach this member", ErrInvalid, raw, ErrUnspecified)
	}
	return nil
}

// unspecified reports whether host is a wildcard for all addresses of a machine. The wildcards are
// "0.0.0.0" (also written "0" or "0x0"), "::", and "*", which some servers use.
func unspecified(host string) bool {
	addr, err := netip.ParseAddr(host)
	return err == nil && addr.WithZone("").Unmap().IsUnspecified() || host == "*" ||
		host[0] == '0' && strings.Trim(strings.ToLower(host), "0x.") == ""
}
