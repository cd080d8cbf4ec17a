//go:build slow

package replica_test

import (
	"cmp"
	"context"
	"encoding/binary"
	"io"
	"net"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/race"
	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
)

const kib, mib = 1 << 10, 1 << 20

// padded counts its commands. Its snapshots are padded with zeros.
type padded struct {
	n       uint64
	padding int
	apply   func() // called for each command, if it is set
	// snapshots, if it is set, counts the calls of Snapshot.
	snapshots *atomic.Int32
}

func (p *padded) Apply([]byte) uint64 {
	if p.apply != nil {
		p.apply()
	}
	p.n++
	return p.n
}

func (p *padded) Snapshot() (func(io.Writer) error, error) {
	if p.snapshots != nil {
		p.snapshots.Add(1)
	}
	state := binary.BigEndian.AppendUint64(make([]byte, 0, 8+p.padding), p.n)
	return func(w io.Writer) error {
		_, err := w.Write(state[:cap(state)])
		return err
	}, nil
}

func (p *padded) Restore(r io.Reader) error { return binary.Read(r, binary.BigEndian, &p.n) }

// paddedOnDisk is a padded whose state outlives its member, like a database.
type paddedOnDisk struct {
	padded
	index uint64
}

func (p *paddedOnDisk) Applied() (uint64, error)  { return p.index, nil }
func (p *paddedOnDisk) Commit(index uint64) error { p.index = index; return nil }
func (p *paddedOnDisk) Sync() error               { return nil }

// narrowLink limits and counts the bytes of all connections of one member.
type narrowLink struct {
	rate atomic.Int64 // received bytes per second, or 0 for no limit
	sent atomic.Int64
	mu   sync.Mutex
	free time.Time
}

// of returns a function that puts the link in front of a member.
func (l *narrowLink) of(id uint64) func(*replica.Config) {
	return func(cfg *replica.Config) {
		if cfg.ID != id {
			return
		}
		dial := cfg.Dial
		cfg.Listener = narrowListener{cfg.Listener, l}
		cfg.Dial = func(ctx context.Context, address string) (net.Conn, error) {
			conn, err := dial(ctx, address)
			return narrowConn{conn, l}, err
		}
	}
}

type narrowListener struct {
	net.Listener
	link *narrowLink
}

func (l narrowListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	return narrowConn{conn, l.link}, err
}

type narrowConn struct {
	net.Conn
	link *narrowLink
}

func (c narrowConn) Write(b []byte) (int, error) {
	c.link.sent.Add(int64(len(b)))
	return c.Conn.Write(b)
}

func (c narrowConn) Read(b []byte) (int, error) {
	l, rate := c.link, c.link.rate.Load()
	if rate == 0 {
		return c.Conn.Read(b)
	}
	n, err := c.Conn.Read(b[:min(len(b), int(rate/16))])
	if n > kib/2 { // small packets do not queue behind large ones
		l.mu.Lock()
		l.free = time.Now().Add(max(0, time.Until(l.free)) + time.Duration(int64(n)*int64(time.Second)/rate))
		wait := time.Until(l.free)
		l.mu.Unlock()
		time.Sleep(wait)
	}
	return n, err
}

// writeEvery sends n commands of a size, one at each interval, and calls check after each of them.
func writeEvery[M replica.Machine[[]byte, uint64]](t *testing.T, m *replica.Member[M, []byte, uint64], interval time.Duration, n, size int, check func()) {
	t.Helper()
	command := make([]byte, size)
	for range n {
		next := time.Now().Add(interval)
		_, err := m.Do(t.Context(), command)
		require.NoError(t, err)
		time.Sleep(time.Until(next))
		if check != nil {
			check()
		}
	}
}

// After a crash, the state on disk is ahead of the stored commit index. The only other member can acknowledge nothing
// until it has that state.
func TestRestartedLeaderSendsItsStateWithoutANewCommit(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		stored := map[string]*paddedOnDisk{}
		c := rafttest.NewCluster(t, 3, func(dir string) *paddedOnDisk {
			stored[dir] = cmp.Or(stored[dir], &paddedOnDisk{})
			return stored[dir]
		}, func(cfg *replica.Config) { cfg.SnapshotBytes = 4 * kib })
		require.NoError(t, c.Member(1).Lead(t.Context(), 1))
		require.NoError(t, c.Stop(2))
		time.Sleep(time.Minute) // the leader keeps no more log for it
		writeEvery(t, c.Member(1), time.Second/16, 30, kib, nil)
		writeEvery(t, c.Member(1), time.Second/16, 1, 1, nil)
		c.Crash(1)
		c.Crash(3)
		c.Start(1)
		late := c.Start(2)
		count, err := late.Do(within(t, 10*time.Second), nil)
		require.NoError(t, err)
		assert.EqualValues(t, 32, count)
		assert.EqualValues(t, 1, late.Metrics().SnapshotsReceived)
	})
}

// The writes take three quarters of the member's link. So one snapshot and the log after it are enough.
func TestLaggingMemberNeedsOneSnapshot(t *testing.T) {
	tier.LongWithRace(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const size, interval = 48 * kib, time.Second / 16
		var link narrowLink
		stored, wholeSnapshots := map[string]*paddedOnDisk{}, new(atomic.Int32)
		c := rafttest.NewCluster(t, 3, func(dir string) *paddedOnDisk {
			if stored[dir] == nil {
				stored[dir] = &paddedOnDisk{padded: padded{padding: 4 * mib, snapshots: wholeSnapshots}}
			}
			return stored[dir]
		}, link.of(3), func(cfg *replica.Config) { cfg.SnapshotBytes = 256 * kib })
		leader := c.Member(1)
		require.NoError(t, leader.Lead(t.Context(), 1))
		require.NoError(t, c.Stop(3))
		writeEvery(t, leader, interval, 30, size, nil)
		link.rate.Store(mib)
		late := c.Start(3)
		writeEvery(t, leader, interval, 3*16, size, nil)
		c.CutOff(3) // in the middle of the transfer, and for so long that the leader gives it up
		writeEvery(t, leader, interval, 3*16, size, nil)
		c.Heal()
		writeEvery(t, leader, interval, 35*16, size, nil)
		assert.EqualValues(t, 1, late.Metrics().SnapshotsReceived)
		assert.EqualValues(t, 1, wholeSnapshots.Load(), "the transfer goes on with the same file")
		assert.Less(t, leader.Status().Committed-late.Status().Applied, uint64(3))
		writeEvery(t, leader, interval, 16, size, nil)
		assert.Less(t, leader.Status().LastIndex-leader.Status().FirstIndex, uint64(3*256*kib/size), "the leader holds no more log")
	})
}

func TestLogOfLeaderIsBounded(t *testing.T) {
	tier.Long(t)
	race.Skip(t) // it copies gigabytes
	const state, own, retained = 2, 2*8 + 2, 64 + 4*2
	for _, tt := range []struct {
		name     string
		missed   int   // the MiB that member 3 has missed
		rate     int64 // of its link; 0 if it stays down
		most     uint64
		warnings bool
	}{
		{name: "stopped", most: own},
		{name: "crawling through a snapshot", missed: 30, rate: 16 * kib, most: retained + 2, warnings: true},
		{name: "crawling through the log", rate: 256 * kib, most: retained + 2, warnings: true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var link narrowLink
				var log logText
				c := rafttest.NewCluster(t, 3, func(string) *padded { return &padded{padding: state * mib} }, link.of(3), log.collectsWarnings)
				leader := c.Member(1)
				require.NoError(t, leader.Lead(t.Context(), 1))
				require.NoError(t, c.Stop(3))
				writeEvery(t, leader, time.Second/2, tt.missed, mib, nil)
				if link.rate.Store(tt.rate); tt.rate > 0 {
					c.Start(3)
				}
				writeEvery(t, leader, time.Second/2, 170, mib, func() {
					s := leader.Status()
					require.LessOrEqual(t, s.LastIndex-s.FirstIndex, tt.most+5)
				})
				assert.Equal(t, tt.warnings, log.count("falls too far behind") > 0)
				assert.Less(t, log.count("falls too far behind"), 4)
				parts, err := c.Disk(3).List(filepath.Join(c.Dir(3), "snapshots", "0"))
				require.NoError(t, err)
				assert.LessOrEqual(t, strings.Count(strings.Join(parts, " "), ".part"), 1)

				if link.rate.Store(0); tt.rate == 0 {
					c.Start(3)
				}
				require.NoError(t, c.Member(3).Read(t.Context(), func(p *padded) { assert.EqualValues(t, tt.missed+170, p.n) }))
			})
		})
	}
}

func TestBurstOnSlowFollowerIsSentOnce(t *testing.T) {
	tier.Long(t)
	race.Skip(t)
	synctest.Test(t, func(t *testing.T) {
		const each, size = 40, 2 * mib
		var link narrowLink
		c := rafttest.NewCluster(t, 3, func(string) *padded { return &padded{} }, link.of(3))
		require.NoError(t, c.Member(1).Lead(t.Context(), 1))
		link.rate.Store(20 * mib)
		var clients sync.WaitGroup
		command := make([]byte, size)
		for i := range 3 * each {
			clients.Go(func() {
				_, err := c.Member([]uint64{3, 3, 3, 3, 3, 1}[i%6]).Do(t.Context(), command)
				assert.NoError(t, err)
			})
		}
		clients.Wait()
		assert.Zero(t, c.Member(3).Metrics().SnapshotsReceived)
		assert.Less(t, link.sent.Load(), int64(3*each*5/6*size+mib))
	})
}

// A snapshot that does not fit must not keep the disk full for the other groups of the host.
func TestSnapshotThatDoesNotFitIsGivenUp(t *testing.T) {
	tier.LongWithRace(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var log logText
		var link narrowLink
		n := rafttest.NewNetwork(t, 2, link.of(2), log.collectsWarnings, func(cfg *replica.Config) { cfg.SnapshotBytes = 256 * kib })
		n.Disk(2).Capacity = 20 * mib
		hosts := map[uint64]*replica.Host{1: n.StartHost(1), 2: n.StartHost(2)}
		start := func(host uint64, group replica.Group, padding int) *replica.Member[*padded, []byte, uint64] {
			group.Members = map[uint64]string{host: n.Address(host)}
			m, err := replica.Start(t.Context(), hosts[host], group, &padded{padding: padding})
			require.NoError(t, err)
			return m
		}
		large, other := start(1, replica.Group{ID: 1}, 20*mib), start(2, replica.Group{ID: 2}, 0)
		for large.Status().FirstIndex <= 1 {
			writeEvery(t, large, time.Second, 1, 4*mib, nil)
		}
		moving := start(2, replica.Group{ID: 1, Join: true}, 0)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		require.ErrorIs(t, large.Add(ctx, 2, n.Address(2)), context.DeadlineExceeded)
		assert.Less(t, log.count("receiving a snapshot failed"), 8, "the attempts become rare")

		// The member is closed when a further attempt has almost filled the disk.
		link.rate.Store(mib)
		for free := int64(mib); free >= mib; time.Sleep(100 * time.Millisecond) {
			free = 20*mib - usedBytes(t, n.Disk(2), n.Dir(2))
		}
		require.NoError(t, moving.Close())
		for range 100 {
			require.Eventually(t, func() bool { _, err := other.Do(t.Context(), make([]byte, 64*kib)); return err == nil }, 5*time.Second, 100*time.Millisecond)
		}
	})
}

// usedBytes returns the size of all files below a directory.
func usedBytes(t *testing.T, disk raftlog.FS, path string) (size int64) {
	if f, err := disk.Open(path, false); err == nil {
		defer f.Close()
		size, err = f.Size()
		require.NoError(t, err)
		return size
	}
	names, _ := disk.List(path) // it may just have been deleted
	for _, name := range names {
		if name != "." {
			size += usedBytes(t, disk, filepath.Join(path, name))
		}
	}
	return size
}

// fragileConn breaks after a while, unless it carries commands.
type fragileConn struct {
	net.Conn
	breaks  *atomic.Int32
	dialed  time.Time
	carries atomic.Bool
}

func (c *fragileConn) Write(b []byte) (int, error) {
	if len(b) > 4*kib {
		c.carries.Store(true)
	} else if !c.carries.Load() && time.Since(c.dialed) > 400*time.Millisecond {
		c.breaks.Add(1)
		_ = c.Close()
	}
	return c.Conn.Write(b)
}

// The failure of any connection to a follower says that appends may be lost. Here they only wait on the other one.
func TestSlowFollowerGetsNoCommandTwice(t *testing.T) {
	tier.LongWithRace(t)
	synctest.Test(t, func(t *testing.T) {
		const commands = 24
		var leaders, followers narrowLink
		var breaks atomic.Int32
		c := rafttest.NewCluster(t, 3, func(string) *padded { return &padded{} }, leaders.of(1), followers.of(3),
			func(cfg *replica.Config) { cfg.SnapshotBytes = 4 * commands * mib },
			wrapsDialed(func(conn net.Conn) net.Conn { return &fragileConn{Conn: conn, breaks: &breaks, dialed: time.Now()} }))
		require.NoError(t, c.Member(1).Lead(t.Context(), 1))
		require.NoError(t, c.Stop(3))
		writeEvery(t, c.Member(1), 0, commands, mib, nil)
		followers.rate.Store(10 * mib)
		leaders.sent.Store(0)
		breaks.Store(0)
		require.NoError(t, c.Start(3).Read(within(t, time.Minute), func(p *padded) { assert.EqualValues(t, commands, p.n) }))
		require.NotZero(t, breaks.Load())
		require.EqualValues(t, commands, leaders.sent.Load()/mib)
	})
}
