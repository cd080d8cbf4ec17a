//go:build slow

package replica_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/replica"
)

// hookedFS calls a hook, if one is set, with the bytes of each read. The hook may wait, change them, or fail.
type hookedFS struct {
	raftlog.FS
	hook atomic.Pointer[func(read []byte) error]
}

type hookedFile struct {
	raftlog.File
	fs *hookedFS
}

func (s *hookedFS) Open(name string, create bool) (raftlog.File, error) {
	f, err := s.FS.Open(name, create)
	if err != nil {
		return nil, err
	}
	return hookedFile{File: f, fs: s}, nil
}

func (f hookedFile) ReadAt(b []byte, offset int64) (int, error) {
	n, err := f.File.ReadAt(b, offset)
	if hook := f.fs.hook.Load(); hook != nil {
		if err := (*hook)(b[:n]); err != nil {
			return 0, err
		}
	}
	return n, err
}

func (s *hookedFS) onRead(hook func(read []byte) error) { s.hook.Store(&hook) }

// limitRate lets all reads share a disk that delivers so many bytes per second.
func (s *hookedFS) limitRate(rate int) (bytesRead *atomic.Int64) {
	var mu sync.Mutex
	var busyUntil time.Time
	bytesRead = new(atomic.Int64)
	s.onRead(func(read []byte) error {
		bytesRead.Add(int64(len(read)))
		mu.Lock()
		wait := max(0, time.Until(busyUntil)) + time.Duration(len(read))*time.Second/time.Duration(rate)
		busyUntil = time.Now().Add(wait)
		mu.Unlock()
		time.Sleep(wait)
		return nil
	})
	return bytesRead
}

// holdNextRead lets the next read hang until release is called, or the test ends.
func (s *hookedFS) holdNextRead(t *testing.T) (held *atomic.Bool, release func()) {
	released := make(chan struct{})
	held = new(atomic.Bool)
	s.onRead(func([]byte) error {
		if held.CompareAndSwap(false, true) {
			<-released
		}
		return nil
	})
	release = sync.OnceFunc(func() { close(released) })
	t.Cleanup(release)
	return held, release
}

// coldLog has groups on three hosts. Host 1 leads them all, and host 3 is down.
type coldLog struct {
	*hosts
	disk *hookedFS // of host 1
}

const coldCommand = 256 << 10

// newColdLog lets host 3 miss so many large commands of each group. They are not in the cache of host 1.
func newColdLog(t *testing.T, groups uint64, commands int, configure ...func(*replica.Config)) coldLog {
	c := coldLog{hosts: newHosts(t, 3, append(configure, prefersHost1)...)}
	c.disk = c.reopenHooked(1)
	c.startEach(groups, 1, 2, 3)
	c.addEach(groups, 3, 1)
	for group := uint64(1); group <= groups; group++ {
		require.NoError(t, c.members[1][group].Lead(within(t, time.Minute), 1))
	}
	c.addEach(groups, 3, 2)
	c.close(3)
	time.Sleep(2 * time.Second) // until the leaders have given up sending to it
	for group := uint64(1); group <= groups; group++ {
		c.writeLarge(group, commands)
	}
	const filler, cacheSize = 1000, 8 << 20
	c.start(filler, 1)
	c.writeLarge(filler, cacheSize/coldCommand-1)
	c.start(filler+1, 1) // a second group, so that neither takes a snapshot
	c.writeLarge(filler+1, 2)
	time.Sleep(2 * time.Second)
	return c
}

func (c coldLog) writeLarge(group uint64, commands int) {
	command := Add{Key: strings.Repeat("x", coldCommand), By: 1}
	for range commands {
		_, err := c.members[1][group].Do(within(c.t, time.Minute), command)
		require.NoError(c.t, err)
	}
}

// rejoin starts the member of a group on host 3.
func (c coldLog) rejoin(group uint64) {
	if !c.Running(3) {
		c.open(3)
	}
	c.startOn(3, replica.Group{ID: group})
}

func (c coldLog) requireCaughtUp(group uint64) {
	c.t.Helper()
	require.NoError(c.t, c.members[3][group].Read(within(c.t, time.Minute), func(Counters) {}))
}

// prefersHost1 keeps the balance from moving leaders.
func prefersHost1(cfg *replica.Config) {
	if cfg.ID == 1 {
		cfg.Priority = 1
	}
}

func TestFetchDelaysNoWrite(t *testing.T) {
	t.Parallel()
	const groups = 16
	commands := tier.Size(2, 28) // 8 or 112 MiB
	for _, rate := range []int{125e6, 25e6} {
		runInBubble(t, fmt.Sprint(rate/1e6, " MB per second"), func(t *testing.T) {
			c := newColdLog(t, groups, commands, func(cfg *replica.Config) { cfg.Tick = 0 })
			bytesRead := c.disk.limitRate(rate)
			var terms [groups + 1]uint64
			var longest [groups + 1]time.Duration
			var caughtUp atomic.Bool
			var writers sync.WaitGroup
			for group := uint64(1); group <= groups; group++ {
				m := c.members[1][group]
				terms[group] = m.Status().Term
				writers.Go(func() {
					time.Sleep(time.Duration(group) * time.Millisecond)
					for ; !caughtUp.Load(); time.Sleep(groups * time.Millisecond) {
						began := time.Now()
						_, err := m.Do(within(t, time.Minute), Add{"visits", 1})
						assert.NoError(t, err)
						longest[group] = max(longest[group], time.Since(began))
					}
				})
			}
			began := time.Now()
			for group := uint64(1); group <= groups; group++ {
				c.rejoin(group)
			}
			for group := uint64(1); group <= groups; group++ {
				assert.NoError(t, c.members[3][group].Read(within(t, time.Minute), func(Counters) {}))
			}
			caughtUp.Store(true)
			writers.Wait()
			elections := uint64(0)
			for group := uint64(1); group <= groups; group++ {
				elections += c.members[2][group].Status().Term - terms[group]
			}
			t.Logf("longest write %v, %d elections, %d MiB read in %v", slices.Max(longest[:]), elections, bytesRead.Load()>>20, time.Since(began))
			assert.GreaterOrEqual(t, bytesRead.Load(), int64(groups*commands*coldCommand), "the log was cold")
			assert.LessOrEqual(t, slices.Max(longest[:]), 10*time.Millisecond)
			assert.Zero(t, elections)
		})
	}
}

func TestFetchThatHangs(t *testing.T) {
	t.Parallel()
	for name, meanwhile := range map[string]func(c coldLog){
		"the group serves": func(c coldLog) { c.add(1, 1, 3) },
		"another group catches up": func(c coldLog) {
			c.rejoin(2)
			c.requireCaughtUp(2)
		},
		"the member restarts": func(c coldLog) {
			require.NoError(c.t, c.members[1][1].Close())
			c.startOn(1, replica.Group{ID: 1})
			c.requireCaughtUp(1)
		},
		"the member is removed": func(c coldLog) {
			require.NoError(c.t, c.members[1][1].Close())
			require.NoError(c.t, c.hosts.hosts[1].Remove(1))
		},
		"the log is compacted": func(c coldLog) {
			c.close(3)
			time.Sleep(300 * tick) // the leader keeps no log for a member that is down
			for visits := 3; visits <= 4; visits++ {
				c.add(1, 1, visits)
				require.NoError(c.t, c.members[1][1].Snapshot(c.t.Context()))
			}
			time.Sleep(20 * tick)
			require.Greater(c.t, statusOf(c.members[1][1]).FirstIndex, uint64(8))
			c.rejoin(1)
		},
	} {
		runInBubble(t, name, func(t *testing.T) {
			c := newColdLog(t, 2, 2)
			held, release := c.disk.holdNextRead(t)
			c.rejoin(1)
			require.Eventually(t, held.Load, time.Minute, tick)
			meanwhile(c)
			release()
			c.requireCaughtUp(1)
			c.add(1, 2, 3)
		})
	}
}

func TestFetchIsAwaitedByClose(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newColdLog(t, 1, 1)
		held, release := c.disk.holdNextRead(t)
		c.rejoin(1)
		require.Eventually(t, held.Load, time.Minute, tick)
		closed := make(chan error, 1)
		go func() { closed <- c.hosts.hosts[1].Close() }()
		time.Sleep(200 * tick)
		require.Empty(t, closed)
		c.add(3, 1, 3) // the others do not wait
		release()
		require.NoError(t, <-closed)
	})
}

func TestFetchThatFailsStopsOnlyItsMember(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		hook     func(read []byte) error
		dataLoss bool
	}{
		"an I/O error": {hook: func([]byte) error { return syscall.EIO }},
		"wrong bytes":  {hook: func(read []byte) error { clear(read); return nil }, dataLoss: true},
	} {
		runInBubble(t, name, func(t *testing.T) {
			c := newColdLog(t, 2, 1)
			c.disk.onRead(tt.hook)
			c.rejoin(1)
			err := ended(t, c.members[1][1])
			require.ErrorContains(t, err, "reading entries")
			require.Equal(t, tt.dataLoss, errors.Is(err, raft.ErrDataLoss), "%v", err)
			c.disk.hook.Store(nil)
			c.requireCaughtUp(1)
			c.add(1, 2, 3)
			_, err = replica.Start(t.Context(), c.hosts.hosts[1], replica.Group{ID: 1}, Counters{})
			require.Equal(t, tt.dataLoss, err != nil, "a restart: %v", err)
		})
	}
}

// The follower stores nothing for longer than one whose link drops large packets is tolerated.
func TestFetchThatIsSlowBlamesNoFollower(t *testing.T) {
	t.Parallel()
	for _, quiesce := range []bool{false, true} {
		for _, needed := range []bool{false, true} {
			runInBubble(t, fmt.Sprintf("Quiesce %t, needed for the majority %t", quiesce, needed), func(t *testing.T) {
				c := newColdLog(t, 1, 1, func(cfg *replica.Config) { cfg.Quiesce = quiesce })
				leader := c.members[1][1]
				term := statusOf(leader).Term
				held, release := c.disk.holdNextRead(t)
				c.rejoin(1)
				require.Eventually(t, held.Load, time.Minute, tick)
				if needed {
					c.close(2)
					go leader.Do(t.Context(), Add{"visits", 1})
				}
				time.Sleep(80 * tick)
				require.NotContains(t, statusOf(leader).Members[2].Trouble, "stores no entries")
				release()
				c.requireCaughtUp(1)
				require.Equal(t, term, statusOf(leader).Term)
			})
		}
	}
}

func TestFetchThatNeverEndsIsLeftToAnotherLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newColdLog(t, 1, 1)
		held, _ := c.disk.holdNextRead(t)
		c.rejoin(1)
		c.requireCaughtUp(1)
		require.True(t, held.Load())
	})
}
