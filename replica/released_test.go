//go:build slow

package replica_test

import (
	"archive/zip"
	"context"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/released"
	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/replica"
)

// The files of these tests are named after the released commit that wrote them. Never regenerate them.

// releasedClusters is what a release has noted of its clusters "members" and "peers".
type releasedClusters map[string]struct {
	Cluster string
	IDs     []uint64
	// These are tokens.
	ThreeVisitsAgo, Latest string
}

// unpackReleased returns a directory with a copy of the files that a commit wrote.
func unpackReleased(t *testing.T, commit string) (dir string) {
	archive, err := zip.OpenReader(released.Sample(t, commit+".zip"))
	require.NoError(t, err)
	defer archive.Close()
	dir = t.TempDir()
	require.NoError(t, os.CopyFS(dir, archive))
	return dir
}

// eachReleaseAtOnce is released.Each for tests that mostly wait for elections, in real time.
// t.Parallel would run only one for each processor.
func eachReleaseAtOnce(t *testing.T, since string, test func(*testing.T, released.Release)) {
	var running sync.WaitGroup
	for _, r := range released.Since(since) {
		running.Go(func() { t.Run(r.Version, func(t *testing.T) { test(t, r) }) })
	}
	running.Wait()
}

// storedConfigs configures the members a, b and c of a cluster in the directories of these names below dir.
func storedConfigs(t *testing.T, dir string, peers bool) (configs []replica.Config) {
	names, listeners := []string{"a", "b", "c"}, map[string]net.Listener{}
	for _, name := range names {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		require.NoError(t, err)
		listeners[name] = l
	}
	dial := func(ctx context.Context, name string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", listeners[name].Addr().String())
	}
	for i, name := range names {
		cfg := replica.Config{
			Dir: filepath.Join(dir, name), Listener: listeners[name], Dial: dial, Plaintext: true,
			Tick: 2 * tick, Logger: slog.New(slog.NewTextHandler(t.Output(), nil)),
		}
		if peers {
			cfg.Address, cfg.Peers = name, names
		} else {
			cfg.ID, cfg.Members = uint64(i+1), map[uint64]string{1: "a", 2: "b", 3: "c"}
		}
		configs = append(configs, cfg)
	}
	return configs
}

func openStored(t *testing.T, dir string, peers bool) (members []*counterMember) {
	for _, cfg := range storedConfigs(t, dir, peers) {
		m, err := replica.Open(t.Context(), cfg, Counters{})
		require.NoError(t, err)
		t.Cleanup(func() { _ = m.Close() })
		members = append(members, m)
	}
	return members
}

// All clusters have this history: 20 visits, a snapshot, 20 visits, a restore of {"restored": 7, "visits": 1000},
// and 5 visits. Member c stopped before the restore, so it gets the restore from the logs of the others.
func TestFormatOfReleasedClustersOpens(t *testing.T) {
	tier.LongWithRace(t)
	t.Parallel()
	eachReleaseAtOnce(t, "0.3", testReleasedClusters)
}

func testReleasedClusters(t *testing.T, r released.Release) {
	dir := unpackReleased(t, r.Commit)
	for _, kind := range []string{"members", "peers"} {
		t.Run(kind, func(t *testing.T) {
			want, ctx := released.Expected[releasedClusters](t, r)[kind], within(t, time.Minute)
			for restarts := range 2 {
				members := openStored(t, filepath.Join(dir, kind), kind == "peers")
				for i, m := range members {
					require.NoError(t, m.Read(ctx, func(c Counters) {
						require.Equal(t, Counters{"restored": 7, "visits": 1005 + restarts}, c)
					}))
					status := m.Status()
					require.Equal(t, want.Cluster, status.Cluster)
					require.Equal(t, want.IDs[i], status.ID)
					require.Len(t, status.Members, 3)
				}
				_, err := members[2].Do(ctx, Add{Key: "visits", By: 1})
				require.NoError(t, err)
				for _, m := range members {
					require.NoError(t, m.Close())
				}
			}
		})
	}
}

func TestFormatOfReleasedTokensStaysValid(t *testing.T) {
	tier.LongWithRace(t)
	t.Parallel()
	eachReleaseAtOnce(t, "0.5", testReleasedTokens)
}

func testReleasedTokens(t *testing.T, r released.Release) {
	want := released.Expected[releasedClusters](t, r)["members"]
	ctx := within(t, time.Minute)
	m := openStored(t, filepath.Join(unpackReleased(t, r.Commit), "members"), false)[0]

	var token replica.Token
	require.NoError(t, token.UnmarshalText([]byte(want.Latest)))
	require.NoError(t, m.ReadAfter(ctx, token, func(c Counters) { require.Equal(t, 1005, c["visits"]) }))

	require.NoError(t, token.UnmarshalText([]byte(want.ThreeVisitsAgo)))
	followed := Counters{}
	for c, err := range m.Commands(ctx, token) {
		require.NoError(t, err)
		followed.Apply(c.Command)
		if c.Token.String() == want.Latest {
			break
		}
	}
	require.Equal(t, Counters{"visits": 3}, followed)
}

// Groups 1 and 2 have 10 visits each. Both have left host c after the fifth, and group 1 has returned.
func TestFormatOfReleasedHostsLetsGroupsReturn(t *testing.T) {
	tier.LongWithRace(t)
	t.Parallel()
	eachReleaseAtOnce(t, "0.5", testReleasedHosts)
}

func testReleasedHosts(t *testing.T, r released.Release) {
	ctx, groups := within(t, time.Minute), map[uint64][]*counterMember{}
	for _, cfg := range storedConfigs(t, filepath.Join(unpackReleased(t, r.Commit), "hosts"), false) {
		host, err := replica.NewHost(cfg)
		require.NoError(t, err)
		defer host.Close()
		for _, id := range []uint64{1, 2} {
			m, err := replica.Start(ctx, host, replica.Group{ID: id}, Counters{})
			if cfg.ID == 3 && id == 2 {
				require.ErrorIs(t, err, replica.ErrRemoved)
				m, err = replica.Start(ctx, host, replica.Group{ID: id, Join: true}, Counters{})
			}
			require.NoError(t, err)
			groups[id] = append(groups[id], m)
		}
	}
	require.NoError(t, groups[2][0].Add(ctx, 3, "c"))
	for _, members := range groups {
		visits, err := members[2].Do(ctx, Add{Key: "visits", By: 1})
		require.NoError(t, err)
		require.Equal(t, 11, visits)
	}
}

func TestFormatOfReleasedBackupIsRestored(t *testing.T) {
	for _, r := range released.Since("0.3") {
		runInBubble(t, r.Version, func(t *testing.T) {
			backup, err := os.Open(released.Sample(t, "backup-"+r.Commit))
			require.NoError(t, err)
			defer backup.Close()
			m := newCluster(t, 1).Member(1)
			require.NoError(t, m.Restore(t.Context(), backup, Counters{}))
			require.NoError(t, m.Read(t.Context(), func(c Counters) {
				require.Equal(t, Counters{"restored": 7, "visits": 1005}, c)
			}))
		})
	}
}

// The cluster has 5 visits. The snapshot of member c has a wrong number with a right checksum, so only its mark shows the damage.
func TestFormatOfReleasedDamageIsMended(t *testing.T) {
	tier.LongWithRace(t)
	t.Parallel()
	eachReleaseAtOnce(t, "0.6", func(t *testing.T, r released.Release) {
		m := openStored(t, filepath.Join(unpackReleased(t, r.Commit), "damaged"), false)[2]
		var visits int
		require.NoError(t, m.Read(within(t, time.Minute), func(c Counters) { visits = c["visits"] }))
		require.Equal(t, 5, visits)
	})
}
