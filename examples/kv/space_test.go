package main

import (
	"net/http"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftlog/memfs"
)

const smallFile = 64 << 10

// limitDisks gives members small log files, and disks that hold eight of them.
func (b *bubble) limitDisks(ids ...uint64) {
	b.adjust = func(cfg *config) { cfg.logOptions.FileSize = smallFile }
	for _, id := range ids {
		b.disks[id] = memfs.New()
		b.disks[id].Capacity = 8 * smallFile
	}
}

func sizable(key string) command { return command{Key: key, Value: make([]byte, smallFile/16)} }

func TestFullDiskCausesEarlySnapshot(t *testing.T) {
	for name, small := range map[string][]uint64{"none": nil, "leader": {1}, "follower": {2}, "all": {1, 2, 3}} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, b *bubble) {
				b.limitDisks(small...)
				leader := b.startAll()
				for i := range 300 { // three times the disk
					require.NoError(t, leader.write(b.request(), sizable("key")), "write %d", i)
					time.Sleep(time.Millisecond)
				}
				for id := uint64(1); id <= 3; id++ {
					assert.True(t, b.has(id, "key"))
					first, err := b.node(id).disk.Group(raftGroup).FirstIndex()
					require.NoError(t, err)
					assert.Equal(t, b.disks[id].Capacity > 0, first > 1, "member %d has compacted", id)
				}
			})
		})
	}
}

// fill writes new keys until a write is refused.
func (b *bubble) fill(id uint64) (keys []string) {
	for len(keys) < 1000 {
		key := string(rune('a' + len(keys)))
		if err := b.node(id).write(b.request(), sizable(key)); err != nil {
			require.ErrorIs(b.t, err, raftlog.ErrFull)
			require.Equal(b.t, http.StatusServiceUnavailable, statusCode(err))
			require.False(b.t, b.has(id, key))
			return keys
		}
		keys = append(keys, key)
		time.Sleep(time.Millisecond)
	}
	require.Fail(b.t, "no write was refused")
	return nil
}

func TestDeletionsFreeADiskThatIsTooSmall(t *testing.T) {
	inBubble(t, func(t *testing.T, b *bubble) {
		b.limitDisks(1, 2, 3)
		b.startAll()
		keys := b.fill(1)
		b.stop(1, 2, 3)
		b.start(1, 2, 3)
		assert.True(t, b.has(2, keys[0]))
		for _, key := range keys {
			require.NoError(t, b.node(1).write(b.request(), command{Key: key, Delete: true}))
		}
		for range 100 {
			require.NoError(t, b.node(1).write(b.request(), sizable("key")))
			time.Sleep(time.Millisecond)
		}
	})
}

func TestShortageRefusesWritesUntilItPasses(t *testing.T) {
	for _, cause := range []error{syscall.EMFILE, syscall.ENOSPC} {
		inBubble(t, func(t *testing.T, b *bubble) {
			var short atomic.Bool
			b.limitDisks()
			for id := range uint64(3) {
				b.disks[id+1] = memfs.New()
				b.disks[id+1].OpenFault = func(string) error {
					if short.Load() {
						return cause
					}
					return nil
				}
			}
			b.startAll()
			short.Store(true)
			for b.node(1).write(b.request(), sizable("key")) == nil {
				time.Sleep(time.Millisecond)
			}
			require.ErrorIs(t, b.node(1).write(b.request(), sizable("refused")), cause)
			short.Store(false)
			time.Sleep(time.Second)
			for id := range uint64(3) {
				b.put(id+1, "later")
				assert.False(t, b.has(id+1, "refused"))
			}
		})
	}
}

func TestFailedSyncStopsTheMember(t *testing.T) {
	inBubble(t, func(t *testing.T, b *bubble) {
		var broken atomic.Bool
		b.disks[2] = memfs.New()
		b.disks[2].Fault = func(op memfs.Op) error {
			if broken.Load() && op.Kind == memfs.Sync {
				return syscall.ENOSPC // the system may have dropped the data, so this does not pass
			}
			return nil
		}
		b.startAll()
		broken.Store(true)
		b.put(1, "key")
		time.Sleep(time.Second)
		assert.ErrorIs(t, b.node(2).Close(), syscall.ENOSPC)
	})
}
