package replica

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"net"
	"slices"
	"time"
	"unicode/utf8"

	"github.com/raft/raft/internal/replica/disk"
)

// Config configures a member. ID, Dir and Members are required.
type Config struct {
	// ID is the id of this member. It must not be 0. A member that has lost its directory needs a
	// new id.
	ID uint64

	// Dir is the directory for everything that this member stores. Open creates it if
	// necessary. No other process may use it.
	Dir string

	// Members are the addresses (host:port) of the founders of the cluster, by id. All founders
	// need the same Members, and the cluster begins when all of them run. As soon as Dir holds a log,
	// the members come from the log, and Members only says where to listen.
	Members map[uint64]string

	// Join makes sure that this member never founds a cluster. With an empty Dir, it waits until a
	// cluster adds it, or until founders name it in their Members. Its own Members must name only
	// itself, or itself and members of that cluster. Set Join on each member that is added later, and
	// on the founders once the members have changed: docs/membership.md.
	Join bool

	// Listen is the address to listen on. Default: the address of this member in Members.
	Listen string

	// Listener, if set, accepts the connections of the other members, in place of Listen. Use it to
	// share a port, or on a network that package net does not know. The member closes it when it ends,
	// or when Open fails. If it is closed before that, the member ends.
	Listener net.Listener

	// Dial, if set, connects to another member, until ctx ends. An address is then any string.
	//
	// The connections of Listener and Dial must support deadlines. TLS is added to them. With either
	// field, set TLS, or Plaintext if the connections are secure already.
	Dial func(ctx context.Context, address string) (net.Conn, error)

	// TLS secures the connections between members, in both directions. It needs Certificates,
	// RootCAs, ClientCAs, and ClientAuth set to tls.RequireAndVerifyClientCert. To verify certificates
	// yourself, as SPIFFE does, set tls.RequireAnyClientCert and VerifyPeerCertificate or
	// VerifyConnection. The same rules hold for the results of GetConfigForClient. Without TLS, only
	// loopback addresses are allowed, unless Plaintext is set.
	TLS *tls.Config

	// VerifyMember ties certificates to members. It is called for each connection, in both directions,
	// with the certificate that TLS has accepted and the id of the member at the other end. An error
	// refuses the connection. If it is nil, the holder of any accepted certificate may claim any id.
	VerifyMember func(id uint64, certificate *x509.Certificate) error

	// Plaintext allows connections without TLS on all addresses. Anyone who can reach these
	// addresses can then read and change everything.
	Plaintext bool

	// Tick is the time between two heartbeats of a leader. Members that hear no leader for 10 to 20
	// ticks elect another one. Tick must be the same on each member. Default 50 ms.
	Tick time.Duration

	// Priority says which members are preferred as leaders. A leader hands over to a member
	// with a higher priority as soon as that member has caught up.
	Priority int

	// Quiesce lets a group rest while it has nothing to do: it sends no heartbeats until there is
	// work. So thousands of idle groups cost next to nothing. But some things take longer. If a
	// host fails, its groups get new leaders after 15 to 45 ticks instead of 10 to 20. The last
	// commands before a rest may reach the followers' state machines up to 15 ticks after the
	// leader's. Quiesce must be the same on each host.
	Quiesce bool

	// SnapshotBytes is the number of bytes of commands after which a snapshot is taken. If the last
	// snapshot is larger than SnapshotBytes, its size is used instead. A member stores two snapshots,
	// and the log since the older one. A Host with many groups takes snapshots earlier, so that its
	// log stays small. Default 8 MiB.
	SnapshotBytes int64

	// SnapshotRate limits how many bytes per second are written to snapshots, and how many are sent
	// to other members. It must be at least 1 MiB, or 0 for no limit.
	SnapshotRate int64

	// Logger receives all log lines. Changes of leaders and members have level Info. Default:
	// slog.Default().
	Logger *slog.Logger
}

// minSnapshotRate is high enough that a receiver can tell a slow sender from a dead one.
const minSnapshotRate = 1 << 20

// withDefaults returns a copy with defaults for unset fields, or an error that matches ErrConfig.
func (c Config) withDefaults() (Config, error) {
	if c.Listener == nil {
		c.Listen = cmp.Or(c.Listen, c.Members[c.ID])
	}
	c.Tick = cmp.Or(c.Tick, 50*time.Millisecond)
	c.SnapshotBytes = cmp.Or(c.SnapshotBytes, 8<<20)
	c.Logger = cmp.Or(c.Logger, slog.Default())
	problem := ""
	switch {
	case c.ID == 0:
		problem = "ID: 0 is the id of no member"
	case c.Dir == "":
		problem = "Dir: it is not set"
	case c.Tick < time.Millisecond:
		problem = fmt.Sprintf("Tick: %v is less than a millisecond", c.Tick)
	case c.SnapshotBytes < 0:
		problem = fmt.Sprintf("SnapshotBytes: %d is negative", c.SnapshotBytes)
	case c.SnapshotRate != 0 && c.SnapshotRate < minSnapshotRate:
		problem = fmt.Sprintf("SnapshotRate: %d is less than %d", c.SnapshotRate, minSnapshotRate)
	case c.TLS != nil && checkTLS(c.TLS) != "":
		problem = "TLS: " + checkTLS(c.TLS)
	case c.TLS == nil && c.VerifyMember != nil:
		problem = "VerifyMember: it needs TLS"
	case c.Listener != nil && c.Listen != "":
		problem = "Listen: Listener is set, too: leave one of them out"
	case (c.Listener != nil || c.Dial != nil) && c.TLS == nil && !c.Plaintext:
		problem = "with Listener or Dial, set TLS, or Plaintext if only members can use these connections"
	default:
		problem = c.checkMembers(c.Members)
		if _, err := disk.ReadFile(disk.Of(c.Dir), identityPath(c.Dir)); problem == "" && errors.Is(err, fs.ErrNotExist) {
			problem = c.checkFounders(c.Members, c.Join)
		}
		if problem == "" && c.Listener == nil {
			if listen := c.checkPort(c.Listen); listen != "" {
				problem = "Listen: " + listen
			}
		}
	}
	if problem != "" {
		return c, fmt.Errorf("%w: %s", ErrConfig, problem)
	}
	return c, nil
}

// checkMembers returns what is wrong with the members of a group, or "".
func (c *Config) checkMembers(members map[uint64]string) string {
	if members[c.ID] == "" {
		return fmt.Sprintf("Members: member %d, which is this one, has no address", c.ID)
	}
	for id, address := range members {
		if id == 0 {
			return "Members: 0 is the id of no member"
		}
		if problem := c.checkAddress(address); problem != "" {
			return fmt.Sprintf("Members: member %d: %s", id, problem)
		}
	}
	return ""
}

// checkFounders returns why no group can begin with these members, or "". Only a member without a
// log needs this check. A member with a log reads the members from there, so an outdated Config
// does no harm.
func (c *Config) checkFounders(members map[uint64]string, join bool) string {
	owner := map[string]uint64{}
	for _, id := range slices.Sorted(maps.Keys(members)) {
		address := members[id]
		if other := owner[address]; other != 0 {
			return fmt.Sprintf("Members: members %d and %d have the same address, %s. If one replaces the other, name only the new one", other, id, address)
		}
		owner[address] = id
		if (len(members) > 1 || join) && c.hasNoPort(address) {
			return fmt.Sprintf("Members: member %d: the others cannot reach it at %s: choose a port", id, address)
		}
	}
	return ""
}

// hasNoPort reports whether others cannot connect to an address, because its port is missing,
// unknown, or 0. For port 0, the system chooses another port.
func (c *Config) hasNoPort(address string) bool {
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

// isDialable reports whether an address names a host and a port, and not only where to listen.
func (c *Config) isDialable(address string) bool {
	if c.Dial != nil {
		return address != ""
	}
	host, port, err := net.SplitHostPort(address)
	return err == nil && host != "" && !net.ParseIP(host).IsUnspecified() && port != "0" && port != ""
}

// checkAddress returns what is wrong with the address of a member, or "".
func (c *Config) checkAddress(address string) string {
	switch {
	case c.Dial == nil:
		return c.checkPort(address)
	case address == "":
		return "the address is empty"
	case !utf8.ValidString(address):
		return fmt.Sprintf("the address %q is not valid UTF-8", address) // it would change in the log
	}
	return ""
}

// checkPort returns what is wrong with a TCP address, or "".
func (c *Config) checkPort(address string) string {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return err.Error()
	}
	if _, err := net.LookupPort("tcp", port); err != nil {
		return err.Error()
	}
	if c.TLS != nil || c.Plaintext || host == "localhost" || net.ParseIP(host).IsLoopback() {
		return ""
	}
	return fmt.Sprintf("%s is no loopback address: set TLS, or Plaintext if only trusted machines can reach it", address)
}

// closeListener is called if no host takes the listener over.
func (c *Config) closeListener() {
	if c.Listener != nil {
		_ = c.Listener.Close() // the caller has a better error to return
	}
}
