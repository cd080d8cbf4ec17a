package host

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
	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/internal/replica/snapshot"
	"github.com/raft/raft/internal/replica/transport"
)

// Config has the fields of replica.Config, which describes them.
type Config struct {
	ID            uint64
	Dir           string
	Members       map[uint64]string
	Join          bool
	Listen        string
	Listener      net.Listener
	Dial          func(ctx context.Context, address string) (net.Conn, error)
	TLS           *tls.Config
	VerifyMember  func(id uint64, certificate *x509.Certificate) error
	Plaintext     bool
	Tick          time.Duration
	Priority      int
	Quiesce       bool
	SnapshotBytes int64
	SnapshotRate  int64
	Logger        *slog.Logger
}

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
	case c.SnapshotRate != 0 && c.SnapshotRate < snapshot.MinRate:
		problem = fmt.Sprintf("SnapshotRate: %d is less than %d", c.SnapshotRate, snapshot.MinRate)
	case c.TLS != nil && transport.CheckTLS(c.TLS) != "":
		problem = "TLS: " + transport.CheckTLS(c.TLS)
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
		return c, fmt.Errorf("%w: %s", engine.ErrConfig, problem)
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

// CloseListener is called if no host takes the listener over.
func (c *Config) CloseListener() {
	if c.Listener != nil {
		_ = c.Listener.Close() // the caller has a better error to return
	}
}
