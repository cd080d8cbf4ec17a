package rafthttp

import (
	"testing"

	old "github.com/raft/raft/rafthttp/old"
)

// TestUpgradeOnSlowLink runs this test, and provides the package old.
func TestMixedVersions(t *testing.T) {
	newOld := func(c Config) (anyTransport, error) {
		return old.New(old.Config{
			ID: c.ID, ClusterID: c.ClusterID, Raft: c.Raft, TLS: c.TLS, DialContext: c.DialContext, WriteTimeout: c.WriteTimeout,
		})
	}
	t.Run("old receiver", func(t *testing.T) { testLinks(t, newPresent, newOld, slowLinks...) })
	t.Run("old receiver behind TLS", func(t *testing.T) { testLinks(t, newPresent, newOld, dialerTLSLinks...) })
	t.Run("old sender", func(t *testing.T) { testLinks(t, newOld, newPresent, slowLink{rate: 30_000, buffer: 64 << 10}) })
}
