package kernel

import (
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/raft/raft/internal/replica/membership"
)

// Founders compare their addresses letter for letter, also with those of earlier versions, and logs
// store them. So an address that can work is never rewritten.

// Trimmed removes the spaces around a TCP address, which are left over from splitting a list or reading a file.
func (c *Config) Trimmed(address string) string {
	if c.Dial != nil {
		return address
	}
	return strings.TrimSpace(address)
}

// trimmedAll trims each address. It copies the map only if one changes: many groups may share it.
func (c *Config) trimmedAll(members map[uint64]string) map[uint64]string {
	all := members
	for id, address := range members {
		if trimmed := c.Trimmed(address); trimmed != address {
			all = maps.Clone(all)
			all[id] = trimmed
		}
	}
	return all
}

// HasNoPort reports whether others cannot connect to an address, because its port is missing,
// unknown, or 0. For port 0, the system chooses another port.
func (c *Config) HasNoPort(address string) bool {
	if c.Dial != nil {
		return false
	}
	_, port, err := net.SplitHostPort(address)
	if err != nil {
		return true
	}
	number, err := net.LookupPort("tcp", port)
	return err != nil || number == 0
}

// IsDialable reports whether an address names a host and a port, and not only where to listen.
func (c *Config) IsDialable(address string) bool {
	if c.Dial != nil {
		return address != ""
	}
	host, port, err := net.SplitHostPort(address)
	return err == nil && !IsAnyHost(host) && port != "0" && port != ""
}

// IsAnyHost reports whether a listener with this host accepts connections on all interfaces.
func IsAnyHost(host string) bool { return host == "" || net.ParseIP(host).IsUnspecified() }

// IsLoopback reports whether a host name or an IP address stays on this server.
func IsLoopback(host string) bool {
	return strings.EqualFold(host, "localhost") || net.ParseIP(host).IsLoopback()
}

const nameHostAdvice = "use the host name or IP address at which other members reach the member, " +
	"or 127.0.0.1 if all members run on one server. To listen on all interfaces, set Listen"

// CheckAddress returns what is wrong with the address of a member, or "".
func (c *Config) CheckAddress(address string) string {
	switch {
	case c.Dial == nil:
		problem := c.checkPort(address)
		if host, _, _ := net.SplitHostPort(address); problem != "" && checkForm(address) == "" && IsAnyHost(host) {
			return fmt.Sprintf("%s does not specify a host, and is not a loopback address: %s", address, nameHostAdvice)
		}
		return problem
	case address == "":
		return "the address is empty"
	case !utf8.ValidString(address):
		return fmt.Sprintf("the address %q is not valid UTF-8", address) // it would change in the log
	}
	return ""
}

// CheckLength returns a problem if an address is too long to enter the log, or "".
func CheckLength(address string) string {
	if len(address) <= membership.MaxAddress {
		return ""
	}
	return fmt.Sprintf("the address that begins with %.40q has %d bytes, more than the limit of %d: use a shorter one, "+
		"which Config.Dial can look up", address, len(address), membership.MaxAddress)
}

// checkLengths is checkLength for the addresses with which a member without a log begins.
func (c *Config) checkLengths(members map[uint64]string) string {
	if problem := CheckLength(c.Address); problem != "" {
		return "Address: " + problem
	}
	for _, address := range c.Peers {
		if problem := CheckLength(address); problem != "" {
			return "Peers: " + problem
		}
	}
	for _, id := range slices.Sorted(maps.Keys(members)) {
		if problem := CheckLength(members[id]); problem != "" {
			return fmt.Sprintf("Members: member %d: %s", id, problem)
		}
	}
	return ""
}

// checkPort returns what is wrong with a TCP address, or "".
func (c *Config) checkPort(address string) string {
	if problem := checkForm(address); problem != "" {
		return problem
	}
	if host, _, _ := net.SplitHostPort(address); c.TLS != nil || c.Plaintext || IsLoopback(host) {
		return ""
	}
	return fmt.Sprintf("%s is not a loopback address: set TLS, or Plaintext if only trusted servers can reach it", address)
}

// checkForm returns why an address is not host:port, and how to write it; or "".
func checkForm(address string) string {
	if problem := CheckLength(address); problem != "" {
		return problem
	}
	_, port, err := net.SplitHostPort(address)
	if err == nil {
		if _, err := net.LookupPort("tcp", port); err == nil {
			return ""
		}
	}
	bare := address
	if _, rest, found := strings.Cut(address, "://"); found {
		bare = rest
	}
	bare, _, _ = strings.Cut(bare, "/")
	last := strings.LastIndex(address, ":")
	switch {
	case bare != address:
		return fmt.Sprintf("%q is a URL or has a path: write only host:port, as in %q", address, withPort(bare))
	case strings.Contains(address, ","):
		return fmt.Sprintf("%q is a list: give each member one host:port", address)
	case err == nil:
		return fmt.Sprintf("%q has an invalid port: choose a number from 1 to 65535", address)
	case strings.Count(address, ":") < 2 || strings.HasSuffix(address, "]"):
		return fmt.Sprintf("missing port in %q: write host:port, as in %q", address, withPort(address))
	case isIPv6(address[:last]):
		return fmt.Sprintf("%q is an IPv6 address without brackets: write [host]:port, as in %q", address, "["+address[:last]+"]"+address[last:])
	case isIPv6(address):
		return fmt.Sprintf("%q is an IPv6 address without brackets and port: write [host]:port, as in %q", address, net.JoinHostPort(address, examplePort))
	}
	return fmt.Sprintf("%v: write host:port", err)
}

const examplePort = "7000"

// withPort adds a port to an example if it has none.
func withPort(address string) string {
	if _, _, err := net.SplitHostPort(address); err == nil {
		return address
	}
	return address + ":" + examplePort
}

func isIPv6(host string) bool {
	host, _, _ = strings.Cut(host, "%") // the zone
	return strings.Contains(host, ":") && net.ParseIP(host) != nil
}
