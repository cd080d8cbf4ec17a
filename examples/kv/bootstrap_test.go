package main

import (
	"context"
	"encoding/json"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftlog/memfs"
	"github.com/raft/raft/raftpb"
)

func TestWipedMemberStaysOut(t *testing.T) {
	for _, join := range []bool{false, true} {
		inBubble(t, func(t *testing.T, b *bubble) {
			b.startAll()
			b.stop(3)
			b.put(1, "paid")
			b.stop(1)
			b.wipe(2)
			b.launch(2, join, 1, 2, 3)
			require.ErrorIs(t, b.startError(2), errStillWaits)
			b.start(3) // it lags, and has restarted
			require.ErrorIs(t, b.startError(2), raft.ErrDataLoss)

			b.stop(3)
			b.start(2)
			require.ErrorContains(t, b.startError(2), "cannot start again")
			b.start(1, 3)
			assert.True(t, b.has(3, "paid"))
		})
	}
}

func TestDataLossThatTheCoreFindsIsRemembered(t *testing.T) {
	inBubble(t, func(t *testing.T, b *bubble) {
		b.startAll()
		backup := b.disks[2].Clone()
		b.put(2, "paid")
		time.Sleep(2 * tick)
		b.stop(2)
		b.disks[2] = backup
		b.start(2)
		require.ErrorIs(t, b.node(2).Close(), raft.ErrDataLoss)
		b.start(2)
		require.ErrorContains(t, b.startError(2), "cannot start again")
	})
}

func TestNewClusterWaitsForAllMembers(t *testing.T) {
	inBubble(t, func(t *testing.T, b *bubble) {
		b.start(1)
		b.start(2)
		require.ErrorIs(t, b.startError(1), errStillWaits)
		b.start(3)
		b.put(3, "late")
	})
}

// startWithoutThird starts a new cluster. Member 3 stops after the others have heard from it, and before it has heard from them.
func (b *bubble) startWithoutThird() {
	b.adjust = func(cfg *config) {
		if cfg.id == 3 {
			cfg.dial = func(context.Context, string) (net.Conn, error) { return nil, net.ErrClosed }
		}
	}
	b.start(1, 2, 3)
	b.stop(3)
	b.adjust = nil
}

func TestLateInitialMemberGetsTheLog(t *testing.T) {
	for _, down := range [][]uint64{nil, {1}, {2}} {
		inBubble(t, func(t *testing.T, b *bubble) {
			b.startWithoutThird()
			b.put(1, "early")
			b.stop(down...) // then the late member must vote before it has a log
			b.start(3)
			assert.True(t, b.has(3, "early"))
			b.put(3, "late")
		})
	}
}

func TestWipedMajorityStartsNoSecondCluster(t *testing.T) {
	inBubble(t, func(t *testing.T, b *bubble) {
		b.startAll()
		b.stop(3)
		b.wipe(1, 2)
		b.start(1, 2)
		require.ErrorIs(t, b.startError(1), errStillWaits)
		b.start(3)
		require.ErrorIs(t, b.startError(1), raft.ErrDataLoss)
	})
}

func TestEmptyServersWaitForARequest(t *testing.T) {
	require.True(t, isLocal(map[uint64]string{1: "127.0.0.1:1", 2: "localhost:2", 3: "[::1]:3"}))
	require.False(t, isLocal(map[uint64]string{1: "127.0.0.1:1", 2: "server-2:2"}))
	inBubble(t, func(t *testing.T, b *bubble) {
		b.adjust = func(cfg *config) { cfg.needsRequest = true }
		dial := func(ctx context.Context, _, address string) (net.Conn, error) { return b.dial(ctx, address) }
		client := http.Client{Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true}}
		for range 2 {
			b.start(1, 2, 3)
			require.ErrorIs(t, b.startError(1), errStillWaits)
			response, err := client.Post("http://"+b.address(2)+"/bootstrap", "", nil)
			require.NoError(t, err)
			require.NoError(t, response.Body.Close())
			require.Equal(t, http.StatusOK, response.StatusCode)
			time.Sleep(4 * time.Second)
			b.put(1, "key")
			b.stop(1, 2, 3)
			b.start(1, 2, 3)
			assert.True(t, b.has(3, "key"), "a restart needs no request")
			b.wipe(1, 2, 3)
		}
	})
}

func TestNewMemberLearnsTheTrueMembers(t *testing.T) {
	for _, withFlag := range []bool{false, true} {
		inBubble(t, func(t *testing.T, b *bubble) {
			b.launch(4, withFlag, 1, 2, 4) // even before the cluster exists
			b.startAll()
			require.Zero(t, b.node(4).raft.Status().LastIndex)
			b.wipe(4) // it is no member yet, so it loses nothing
			b.join(withFlag)
			assert.Equal(t, []uint64{1, 2, 3, 4}, b.node(4).raft.Status().Config.Voters)
		})
	}
}

func TestMistakenJoinDoesNotStick(t *testing.T) {
	for _, note := range []string{"", `{"Directories":{"1":"named by 0.9"},"Bootstrap":false}`} {
		inBubble(t, func(t *testing.T, b *bubble) {
			if note != "" {
				b.disks[1] = memfs.New()
				b.setIdentity(1, note)
			}
			for id := range uint64(3) {
				b.launch(id+1, true, 1, 2, 3)
			}
			assert.True(t, b.isCutOff(1), "-join never bootstraps")
			b.stop(1)
			b.start(1)
			b.put(1, "key")
			assert.True(t, b.has(3, "key"))
		})
	}
}

func TestDroppedJoinFoundsNoSecondCluster(t *testing.T) {
	inBubble(t, func(t *testing.T, b *bubble) {
		b.startAll()
		b.launch(4, true, 1, 2, 4)
		time.Sleep(time.Second)
		b.stop(4)
		b.launch(4, false, 1, 2, 4)
		require.Zero(t, b.node(4).raft.Status().LastIndex)
		require.NoError(t, b.node(1).addMember(b.request(), 4, b.address(4)))
		assert.True(t, b.has(4, "first"))
	})
}

func TestInitialMembersWriteTheSameEntries(t *testing.T) {
	for name, respells := range map[string][]uint64{"one differs": {1}, "all differ": {1, 2, 3}} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, b *bubble) {
				b.adjust = func(cfg *config) {
					if slices.Contains(respells, cfg.id) {
						cfg.members[cfg.id] = strings.ToUpper(cfg.members[cfg.id])
					}
				}
				b.startAll()
				firstEntries := func(id uint64) (data []string) {
					entries, err := b.node(id).disk.Group(raftGroup).Entries(1, 4, maxBody)
					require.NoError(t, err)
					for _, e := range entries {
						data = append(data, string(e.Data))
					}
					return data
				}
				assert.Equal(t, firstEntries(1), firstEntries(2))
				assert.Equal(t, firstEntries(1), firstEntries(3))
			})
		})
	}
}

func TestDiscoveryUnderstandsVersion08(t *testing.T) {
	for _, tt := range []struct {
		name        string
		term, match uint64
		voters      []uint64
		bootstrap   bool
		err         error
	}{
		{name: "new cluster", term: 1, voters: []uint64{1, 2, 3}, bootstrap: true},
		{name: "other initial members", term: 1, voters: []uint64{1, 2, 4}, err: errMissing},
		{name: "late member", term: 2, voters: []uint64{1, 2, 3}},
		{name: "wiped member", term: 2, match: 4, voters: []uint64{1, 2, 3}, err: raft.ErrDataLoss},
	} {
		t.Run(tt.name, func(t *testing.T) {
			members := map[uint64]string{1: "", 2: "", 3: ""}
			answer, err := json.Marshal(status{Listed: tt.voters, Addresses: members, Status: raft.Status{
				BasicStatus: raft.BasicStatus{ID: 1, Term: tt.term},
				Config:      &raftpb.ConfState{Voters: tt.voters},
				Progress:    []raft.PeerStatus{{ID: 3, Match: tt.match}},
			}})
			require.NoError(t, err)
			var peer peerStatus
			require.NoError(t, json.Unmarshal(answer, &peer))
			n := &node{config: config{id: 3, members: members, logger: slog.New(slog.DiscardHandler)}}
			n.identity.Store(&identity{})
			initial, err := n.decide([]peerStatus{peer, {ID: 2, Listed: n.listed(), Addresses: members}, {ID: 3, Listed: n.listed(), Addresses: members}})
			assert.ErrorIs(t, err, tt.err)
			assert.Equal(t, tt.bootstrap, initial != nil)
		})
	}
}

func TestStartRefusesLogCompactedBeyondSnapshot(t *testing.T) {
	inBubble(t, func(t *testing.T, b *bubble) {
		b.startAll()
		b.stop(1, 2)
		disk, err := openDisk(config{id: 2, logOptions: raftlog.Options{FS: b.disks[2]}})
		require.NoError(t, err)
		var batch raftlog.Batch
		require.NoError(t, batch.Compact(disk.Group(raftGroup), 1))
		require.NoError(t, disk.Write(&batch))
		require.NoError(t, disk.Close())
		b.start(1, 2)
		assert.ErrorContains(t, b.startError(2), "no snapshot covers")
		assert.True(t, b.has(1, "first"), "member 1 has no snapshot either")
	})
}
