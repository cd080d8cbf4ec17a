package replica_test

import (
	"archive/zip"
	"context"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/replica"
)

// The files of these tests are named after the released commit that wrote them. Never regenerate them.

// unpackReleased returns a directory with a copy of the files that a commit wrote.
func unpackReleased(t *testing.T, commit string) (dir string) {
	archive, err := zip.OpenReader(filepath.Join("testdata", commit+".zip"))
	require.NoError(t, err)
	defer archive.Close()
	dir = t.TempDir()
	require.NoError(t, os.CopyFS(dir, archive))
	return dir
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
	for name, tt := range map[string]struct {
		cluster string
		ids     []uint64
	}{
		"127d18f5/members": {"035403d45bcd713a", []uint64{1, 2, 3}},
		"127d18f5/peers":   {"5d71e8f527b24a3d", []uint64{7617177609506924, 7163367920792334, 5568587955205290}},
		"f059914a/members": {"ff08ab74274be391", []uint64{1, 2, 3}},
		"f059914a/peers":   {"a5f5116b457a0569", []uint64{6274583533909811, 1943716729110474, 5634267294708135}},
		"e2318acb/members": {"259fa6321c607beb", []uint64{1, 2, 3}},
		"e2318acb/peers":   {"39ecb441c0f3e41d", []uint64{5814343644707517, 3593218059390255, 1279765189344237}},
	} {
		t.Run(name, func(t *testing.T) {
			commit, kind, _ := strings.Cut(name, "/")
			dir, ctx := unpackReleased(t, commit), within(t, time.Minute)
			for restarts := range 2 {
				members := openStored(t, filepath.Join(dir, kind), kind == "peers")
				for i, m := range members {
					require.NoError(t, m.Read(ctx, func(c Counters) {
						require.Equal(t, Counters{"restored": 7, "visits": 1005 + restarts}, c)
					}))
					status := m.Status()
					require.Equal(t, tt.cluster, status.Cluster)
					require.Equal(t, tt.ids[i], status.ID)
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
	const threeVisitsAgo, latest = "JZ-mMhxge-sAAAAAAAAAMbCSkpk", "JZ-mMhxge-sAAAAAAAAANMD4ZhY"
	ctx := within(t, time.Minute)
	m := openStored(t, filepath.Join(unpackReleased(t, commitWithTokens), "members"), false)[0]

	var token replica.Token
	require.NoError(t, token.UnmarshalText([]byte(latest)))
	require.NoError(t, m.ReadAfter(ctx, token, func(c Counters) { require.Equal(t, 1005, c["visits"]) }))

	require.NoError(t, token.UnmarshalText([]byte(threeVisitsAgo)))
	followed := Counters{}
	for c, err := range m.Commands(ctx, token) {
		require.NoError(t, err)
		followed.Apply(c.Command)
		if c.Token.String() == latest {
			break
		}
	}
	require.Equal(t, Counters{"visits": 3}, followed)
}

// Groups 1 and 2 have 10 visits each. Both have left host c after the fifth, and group 1 has returned.
func TestFormatOfReleasedHostsLetsGroupsReturn(t *testing.T) {
	tier.LongWithRace(t)
	t.Parallel()
	ctx, groups := within(t, time.Minute), map[uint64][]*counterMember{}
	for _, cfg := range storedConfigs(t, filepath.Join(unpackReleased(t, commitWithTokens), "hosts"), false) {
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
	for _, commit := range []string{commitWithPeers, commitWithHealth, commitWithTokens} {
		runInBubble(t, commit, func(t *testing.T) {
			backup, err := os.Open(filepath.Join("testdata", "backup-"+commit))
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
