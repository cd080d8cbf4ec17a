package replica_test

import (
	"bytes"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/replica/disk"
	"github.com/raft/raft/replica"
)

// damage flips a bit in a host's log, in the first place that holds this text.
func (h *hosts) damage(host uint64, text string) {
	files, dir := h.Disk(host), filepath.Join(h.Dir(host), "log")
	names, err := files.List(dir)
	require.NoError(h.t, err)
	for _, name := range names {
		if filepath.Ext(name) != ".log" {
			continue
		}
		content, err := disk.ReadFile(files, filepath.Join(dir, name))
		require.NoError(h.t, err)
		if offset := bytes.Index(content, []byte(text)); offset >= 0 {
			files.Flip(filepath.Join(dir, name), int64(offset), 1)
			return
		}
	}
	h.t.Fatalf("%s does not hold %s", dir, text)
}

// If a host finds damage in its log when it starts, only the groups that have lost data fail to
// start. Here these are group 7, and the groups that had records in the same write.
func TestDamagedGroupDoesNotStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHosts(t, 3)
		const groups = 20
		h.startEach(groups, 1, 2, 3)
		h.addEach(groups, 1, 1)
		time.Sleep(time.Second) // otherwise the delayed writes of other groups may join that of group 7
		_, err := h.members[3][7].Do(within(t, 20*time.Second), Add{"only in group 7", 1})
		require.NoError(t, err)
		time.Sleep(time.Second)
		h.addEach(groups, 3, 2) // so that host 3 has the whole log
		h.close(3)
		h.damage(3, "only in group 7")
		h.open(3)
		var lost []uint64
		for group := uint64(1); group <= groups; group++ {
			m, err := replica.Start(t.Context(), h.hosts[3], replica.Group{ID: group}, Counters{})
			if err == nil {
				h.members[3][group] = m
				h.add(3, group, 3)
				continue
			}
			require.ErrorIs(t, err, raft.ErrDataLoss)
			lost = append(lost, group)
			h.add(1, group, 3)
		}
		require.Contains(t, lost, uint64(7))
		require.Less(t, len(lost), groups/2)
		status := h.hosts[3].Status()
		for _, group := range lost {
			require.Contains(t, status[group-1].Stopped, "must be replaced")
			require.NoError(t, h.hosts[3].Remove(group, replica.Force))
		}
		require.Len(t, h.hosts[3].Groups(), groups-len(lost))
	})
}

// If a running host finds damage in the entries of one group, only that group ends. Here the host
// finds the damage when its log moves the old entries of an idle group.
func TestDamagedGroupEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHosts(t, 1, func(cfg *replica.Config) { cfg.SnapshotBytes = 1 << 20 })
		h.startEach(2, 1)
		idle := h.members[1][2]
		_, err := idle.Do(within(t, 20*time.Second), Add{"only in group 2", 1})
		require.NoError(t, err)
		h.damage(1, "only in group 2")
		busy, err := replica.Start(t.Context(), h.hosts[1], replica.Group{ID: 3}, &last{})
		require.NoError(t, err)
		for i := 0; i < 1000 && idle.Err() == nil; i++ {
			_, err := busy.Do(within(t, 20*time.Second), make([]byte, 100<<10))
			require.NoError(t, err)
		}
		require.ErrorIs(t, ended(t, idle), raft.ErrDataLoss)
		h.add(1, 1, 1)
	})
}
