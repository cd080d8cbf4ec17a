package member

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/sys/notify"
)

func TestDiskFullIsNoticed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var free atomic.Int64 // the free bytes; negative if unknown
		r := room{reserve: 64, log: slog.New(slog.DiscardHandler), left: func() (uint64, error) {
			if n := free.Load(); n >= 0 {
				return uint64(n), nil
			}
			return 0, errors.New("unknown")
		}}
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		go notify.Every(ctx.Done(), roomPause, r.measure)
		for _, step := range []struct {
			free int64
			low  bool
		}{{64, false}, {63, true}, {0, true}, {64, true}, {80, false}, {1, true}, {-1, false}} {
			free.Store(step.free)
			time.Sleep(roomPause)
			synctest.Wait()
			require.Equal(t, step.low, r.low, step)
		}
	})
}

func TestDiskFullCountsRunningWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		free := uint64(100)
		r := room{reserve: 60, log: slog.New(slog.DiscardHandler), left: func() (uint64, error) { return free, nil }}
		take := func(size int) (done func()) {
			done, ok := r.take(size)
			require.True(t, ok)
			return done
		}
		first, second := take(5), take(5)
		time.Sleep(2 * roomAge) // force a new measurement; it must still include both unfinished writes
		_, ok := r.take(1)
		require.False(t, ok)

		first()
		second()
		r.measure()
		take(10)()
		free = 64
		_, ok = r.take(2)
		require.False(t, ok, "writes since the last check count, too")
		r.measure()
		_, ok = r.take(1)
		require.False(t, ok, "the disk is still nearly full")
	})
}

func TestDiskFullNeedsReserve(t *testing.T) {
	r := room{left: func() (uint64, error) { return 0, nil }}
	r.measure()
	_, ok := r.take(1 << 20)
	require.True(t, ok)
}

func TestDiskFullAcceptsNeededAppends(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const large = smallAppend + 1
		r := room{reserve: 1 << 30, log: slog.New(slog.DiscardHandler), left: func() (uint64, error) { return 1 << 28, nil }}
		require.True(t, r.admitAppend(7, 6, smallAppend))
		require.False(t, r.admitAppend(8, 7, large))
		require.False(t, r.admitAppend(9, 7, large))
		time.Sleep(refusedCommitWait)
		require.False(t, r.admitAppend(8, 8, large), "the other members have committed the entry, so this one can wait")

		require.False(t, r.admitAppend(9, 8, large))
		time.Sleep(refusedCommitWait)
		require.True(t, r.admitAppend(9, 8, large))
		require.False(t, r.admitAppend(10, 9, large), "each entry waits separately")
	})
}

func TestDiskFullMajority(t *testing.T) {
	for _, test := range []struct {
		name           string
		voters, silent int
		full           []uint64
		refused        bool
	}{
		{"no disk is full", 3, 1, nil, false},
		{"the members with room are a majority", 3, 0, []uint64{2}, false},
		{"the members with room are no majority", 3, 0, []uint64{2, 3}, true},
		{"one member with room is down", 3, 1, []uint64{2}, true},
		{"too few members answer, which is another error", 3, 2, []uint64{2}, false},
		{"two of four disks are full", 4, 0, []uint64{1, 2}, true},
	} {
		t.Run(test.name, func(t *testing.T) {
			var s shortage
			s.update(test.voters, test.full, test.silent)
			require.Equal(t, test.refused, s.err() != nil)
		})
	}
}
