package kernel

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
	"strings"
	"time"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/datadir"
	"github.com/raft/raft/internal/replica/disk"
	"github.com/raft/raft/internal/replica/snapshot"
	"github.com/raft/raft/internal/replica/transport"
)

// Config has the fields of replica.Config, which describes them.
type Config struct {
	ID            uint64
	Dir           string
	Members       map[uint64]string
	Address       string
	Peers         []string
	Join          bool
	NonVoter      bool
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
	VerifyEvery   time.Duration
	Logger        *slog.Logger
	Version       uint64
}

// defaultVerifyEvery holds only for a replica.Digester, so withDefaults leaves the field unset.
const defaultVerifyEvery = 24 * time.Hour

// WithDefaults returns a copy with defaults for unset fields, or an error that matches ErrConfig.
func (c Config) WithDefaults() (Config, error) {
	c.Members = c.trimmedAll(c.Members)
	drawsID := c.DrawsID()
	c.Address = strings.TrimSpace(c.Address)
	c.Peers = tidyPeers(c.Peers)
	if c.Listener == nil {
		c.Listen = strings.TrimSpace(cmp.Or(c.Listen, c.Address, c.Members[c.ID]))
	}
	c.Tick = cmp.Or(c.Tick, 50*time.Millisecond)
	c.SnapshotBytes = cmp.Or(c.SnapshotBytes, 8<<20)
	c.Logger = cmp.Or(c.Logger, slog.Default())
	if problem := c.firstProblem(drawsID); problem != "" {
		return c, fmt.Errorf("%w: %s", base.ErrConfig, problem)
	}
	return c, nil
}

// firstProblem describes a mistake in a Config that has its defaults, or returns "".
// drawsID is the result of Config.drawsID from before the addresses were tidied.
func (c *Config) firstProblem(drawsID bool) (problem string) {
	switch {
	case c.ID == 0 && !drawsID && len(c.Members) == 0:
		problem = "ID: 0 is not a valid member id: set either Address and Peers, or ID and Members"
	case c.ID == 0 && !drawsID:
		problem = "ID: 0 is not a valid member id: ids start at 1"
	case c.NonVoter && len(c.Peers) == 0:
		problem = NonVoterAdvice
	case c.Dir == "":
		problem = "Dir: not set: specify a data directory that only this member uses"
	case c.Tick < time.Millisecond:
		problem = fmt.Sprintf("Tick: %v is less than a millisecond: give it a unit, as in 100 * time.Millisecond", c.Tick)
	case c.VerifyEvery > 0 && c.VerifyEvery < c.Tick:
		problem = fmt.Sprintf("VerifyEvery: %v is less than a tick: give it a unit, as in time.Hour", c.VerifyEvery)
	case c.SnapshotBytes < 0:
		problem = fmt.Sprintf("SnapshotBytes: %d is negative", c.SnapshotBytes)
	case c.SnapshotRate != 0 && c.SnapshotRate < snapshot.MinRate:
		problem = fmt.Sprintf("SnapshotRate: %d is less than %d bytes per second, "+
			"which is the minimum", c.SnapshotRate, snapshot.MinRate)
	case c.TLS != nil && transport.CheckTLS(c.TLS) != "":
		problem = "TLS: " + transport.CheckTLS(c.TLS)
	case c.TLS == nil && c.VerifyMember != nil:
		problem = "VerifyMember: requires TLS to be set"
	case c.Listener != nil && c.Listen != "":
		problem = "Listen: Listener is also set: set only one of the two"
	case (c.Listener != nil || c.Dial != nil) && c.TLS == nil && !c.Plaintext:
		problem = "a custom Listener or Dial requires TLS or Plaintext: set TLS, " +
			"or Plaintext if only members can use these connections"
	default:
		if drawsID {
			problem = c.checkPeers()
		} else {
			problem = c.checkMembers(c.Members)
		}
		if _, err := disk.ReadFile(disk.Of(c.Dir), datadir.IdentityPath(c.Dir)); problem == "" && errors.Is(err, fs.ErrNotExist) {
			problem = c.checkInitialMembers(c.Members, c.Join)
		}
		if problem == "" && c.Listener == nil {
			if listen := c.checkPort(c.Listen); listen != "" {
				problem = "Listen: " + listen
			}
		}
	}
	return problem
}

// checkMembers returns what is wrong with the members of a group, or "".
func (c *Config) checkMembers(members map[uint64]string) string {
	if members[c.ID] == "" {
		return fmt.Sprintf("Members: member %d (this member) has no address: add it, or correct ID", c.ID)
	}
	for _, id := range slices.Sorted(maps.Keys(members)) {
		if id == 0 {
			return "Members: 0 is not a valid member id: ids start at 1"
		}
		if problem := c.CheckAddress(members[id]); problem != "" {
			return fmt.Sprintf("Members: member %d: %s", id, problem)
		}
	}
	return ""
}

// checkInitialMembers returns why no group can begin with these members, or "". Only a member without a
// log needs this check. A member with a log reads the members from there, so an outdated Config
// does no harm.
func (c *Config) checkInitialMembers(members map[uint64]string, join bool) string {
	if problem := c.checkLengths(members); problem != "" {
		return problem
	}
	owner := map[string]uint64{}
	for _, id := range slices.Sorted(maps.Keys(members)) {
		address := members[id]
		if other := owner[address]; other != 0 {
			namesNoHost := !c.IsDialable(address) && !c.HasNoPort(address)
			if namesNoHost {
				return fmt.Sprintf("Members: members %d and %d have the same address, %s, "+
					"which does not specify a host: %s", other, id, address, nameHostAdvice)
			}
			return fmt.Sprintf("Members: members %d and %d have the same address, %s. Give each its own address. "+
				"If one replaces the other, list only the new one", other, id, address)
		}
		owner[address] = id
		hasOthers := len(members) > 1 || join
		if hasOthers && c.HasNoPort(address) {
			return fmt.Sprintf("Members: member %d: other members cannot reach it at %s: choose a port other than 0", id, address)
		}
	}
	return ""
}

// CloseListener is called if no host takes the listener over.
func (c *Config) CloseListener() {
	if c.Listener != nil {
		_ = c.Listener.Close() // the caller has a better error to return
	}
}
