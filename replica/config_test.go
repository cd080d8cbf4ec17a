//go:build slow

package replica_test

import (
	"crypto/tls"
	"crypto/x509"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/ports"
	"github.com/raft/raft/replica"
)

func TestConfigIsValidated(t *testing.T) {
	for name, tt := range map[string]struct {
		change func(*replica.Config)
		want   string
	}{
		"no id":                     {func(c *replica.Config) { c.ID = 0 }, "ID: 0"},
		"no directory":              {func(c *replica.Config) { c.Dir = "" }, "Dir"},
		"not a member":              {func(c *replica.Config) { c.ID = 2 }, "member 2 (this member) has no address"},
		"no port":                   {func(c *replica.Config) { c.Members = map[uint64]string{1: "localhost"} }, "missing port"},
		"other hosts":               {func(c *replica.Config) { c.Members[2] = "192.0.2.1:7000" }, "not a loopback address"},
		"one address twice":         {func(c *replica.Config) { c.Members[1], c.Members[2] = "127.0.0.1:7", "127.0.0.1:7" }, "members 1 and 2 have the same address, 127.0.0.1:7"},
		"port 0 of several":         {func(c *replica.Config) { c.Members[2] = "127.0.0.1:8" }, "member 1: other members cannot reach it at 127.0.0.1:0: choose a port"},
		"all interfaces":            {func(c *replica.Config) { c.Listen = ":0" }, "not a loopback address"},
		"unverified clients":        {func(c *replica.Config) { c.TLS = &tls.Config{} }, "anybody could connect"},
		"authorities of the system": {func(c *replica.Config) { c.TLS = &tls.Config{ClientAuth: tls.RequireAndVerifyClientCert} }, "without ClientCAs"},
		"any certificate":           {func(c *replica.Config) { c.TLS = &tls.Config{ClientAuth: tls.RequireAnyClientCert} }, "anybody could connect"},
		"VerifyMember without TLS":  {func(c *replica.Config) { c.VerifyMember = func(uint64, *x509.Certificate) error { return nil } }, "requires TLS"},
		"port 0 with Join":          {func(c *replica.Config) { c.Join = true }, "choose a port"},
		"a negative interval":       {func(c *replica.Config) { c.SnapshotBytes = -1 }, "negative"},
		"a tiny tick":               {func(c *replica.Config) { c.Tick = 1 }, "less than a millisecond"},
	} {
		t.Run(name, func(t *testing.T) {
			cfg := replica.Config{ID: 1, Dir: t.TempDir(), Members: map[uint64]string{1: "127.0.0.1:0"}}
			tt.change(&cfg)
			_, err := replica.Open(t.Context(), cfg, Counters{})
			require.ErrorIs(t, err, replica.ErrConfig)
			assert.ErrorContains(t, err, tt.want)
		})
	}
}

// After a restart, a member must accept a Config.Members that would be invalid for a new cluster.
// Such a list does no harm, because the member reads the membership from its log.
func TestConfigMembersAreUncheckedAfterRestart(t *testing.T) {
	s := newRealServers(t, 1)
	m := s.start(1)
	add(t, m, 1)
	require.NoError(t, m.Close())
	m = s.start(1, func(cfg *replica.Config) { cfg.Members[2], cfg.Members[3] = cfg.Members[1], "127.0.0.1:0" })
	add(t, m, 2)
}

func TestMembershipNeedsUsableAddresses(t *testing.T) {
	t.Parallel()
	s := newRealServers(t, 1)
	m := s.start(1)
	ctx := within(t, 10*time.Second)
	for address, want := range map[string]string{"nonsense": "missing port", "": "missing port", "127.0.0.1": "missing port", "127.0.0.1:70000": "invalid port", "127.0.0.1:0": "choose a port"} {
		for name, err := range map[string]error{
			"Add": m.Add(ctx, 2, address), "Replace": m.Replace(ctx, 1, 2, address), "Move": m.Move(ctx, 1, address),
			"Add without an id": m.Add(ctx, 0, address), "Replace without an id": m.Replace(ctx, 1, 0, address),
		} {
			require.ErrorIs(t, err, replica.ErrNoEffect, name)
			require.ErrorContains(t, err, want, name)
		}
	}
	require.ErrorContains(t, m.Move(ctx, 0, s.address(1)), "0 is not a valid member id")
	require.ErrorContains(t, m.Replace(ctx, 1, 1, "127.0.0.1:1"), "cannot replace itself")
	require.ErrorContains(t, m.Add(ctx, 2, s.address(1)), "another member has this address; Replace puts the new member in its place")
	require.ErrorContains(t, m.Remove(ctx, 1), "this is the last voter of the cluster")
	unused := ports.Reserve(t)
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		assert.ErrorContains(c, m.Add(within(t, time.Second), 2, unused), "nothing answers at that address")
	}, time.Minute, tick)
}

// opensPort lets a member open the port at its address itself.
func opensPort(address string) func(*replica.Config) {
	return func(cfg *replica.Config) { cfg.Listener, cfg.Plaintext, cfg.Members[cfg.ID] = nil, false, address }
}

// A first program lets the system choose its port. To grow, it gets a fixed one.
func TestLoneMemberGetsItsFirstPort(t *testing.T) {
	s := newRealServers(t, 1)
	m := s.start(1, opensPort("127.0.0.1:0"))
	add(t, m, 1)
	require.NoError(t, m.Close())
	m, joiner := s.start(1), s.start(2, joins)
	require.NoError(t, m.Add(within(t, 30*time.Second), 2, s.address(2)))
	assert.Equal(t, s.address(1), joiner.Status().Members[0].Address)
}

// The greeting of member 1 names no address that works. The new member must get it from the log.
func TestMembershipAddIfMembersOnlySayWhereToListen(t *testing.T) {
	t.Parallel()
	s, address := newRealServers(t, 1), ports.Reserve(t)
	m := s.start(1, opensPort(address))
	add(t, m, 1)
	require.NoError(t, m.Close())
	m = s.start(1, opensPort("127.0.0.1:0"), func(cfg *replica.Config) { cfg.Listen = address })
	s.start(2, joins)
	require.NoError(t, m.Add(within(t, 30*time.Second), 2, s.address(2)))
}
