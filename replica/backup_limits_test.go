//go:build slow

package replica_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
)

func stateOfSize(visits, mib int) []byte {
	return fmt.Appendf(nil, `{"visits": %d, %q: 1}`, visits, strings.Repeat("k", mib<<20))
}

// pacedConn writes perMiB for each MiB.
type pacedConn struct {
	net.Conn
	perMiB time.Duration
}

func (c pacedConn) Write(b []byte) (written int, err error) {
	for part := range slices.Chunk(b, 64<<10) {
		time.Sleep(c.perMiB * time.Duration(len(part)) >> 20)
		n, err := c.Conn.Write(part)
		if written += n; err != nil {
			return written, err
		}
	}
	return written, nil
}

func paced(perMiB time.Duration) func(*replica.Config) {
	return wrapsDialed(func(conn net.Conn) net.Conn { return pacedConn{conn, perMiB} })
}

// Member.Restore promises that commands resume about 2 seconds after the caller's member has crashed.
func TestCommandsGoOnAfterTheCallerOfRestoreIsRestarted(t *testing.T) {
	tier.LongWithRace(t)
	t.Parallel()
	for name, restart := range map[string]bool{"it stays down": false, "it is restarted": true} {
		runInBubble(t, name, func(t *testing.T) {
			c := newCluster(t, 3, paced(5*time.Millisecond))
			require.NoError(t, c.Member(1).Lead(t.Context(), 1))
			result := make(chan error, 1)
			go func(m *counterMember) { result <- m.RestoreRaw(t.Context(), bytes.NewReader(bareState(9)), Counters{}) }(c.Member(2))
			for c.Member(1).Status().Restoring == 0 {
				time.Sleep(100 * time.Microsecond)
			}
			c.Kill(2)
			delete(c.running, 2)
			began := time.Now()
			require.ErrorIs(t, <-result, replica.ErrNoEffect)
			if restart {
				c.Start(2)
			}
			c.add(1, 1)
			assert.LessOrEqual(t, int(time.Since(began)/tick), 40, "ticks")
		})
	}
}

// The errors of Restore are like those of Do, so ErrFull says that a disk is full.
func TestRestoreOnAFullDiskMatchesErrFull(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _ := clusterOnFullDisk(t, 64, 2)
		err := c.Member(2).RestoreRaw(within(t, time.Minute), bytes.NewReader(bareState(9)), Counters{})
		require.ErrorIs(t, err, replica.ErrNoEffect)
		assert.ErrorIs(t, err, replica.ErrFull)
	})
}

// The disks fill up while the pieces pass through the log. A restore that fails must leave a cluster that works.
func TestRestoreThatDoesNotFit(t *testing.T) {
	tier.Long(t)
	for _, tt := range []struct {
		name  string
		small []uint64
		mib   int
	}{
		{"followers, log", []uint64{2, 3}, 70},
	} {
		runInBubble(t, tt.name, func(t *testing.T) {
			c := planCluster(t, 3)
			for _, id := range tt.small {
				c.Disk(id).Capacity = 64 << 20
			}
			for id := range uint64(3) {
				c.Start(id + 1)
			}
			require.NoError(t, c.Member(1).Lead(t.Context(), 1))
			c.add(1, 1)
			err := c.Member(1).RestoreRaw(within(t, 20*time.Second), bytes.NewReader(stateOfSize(9, tt.mib)), Counters{})
			if errors.Is(err, replica.ErrNoEffect) {
				assert.ErrorIs(t, err, replica.ErrFull)
			}
			time.Sleep(10 * time.Second)
			for id := range uint64(3) {
				_, err = c.Member(id+1).Do(within(t, 5*time.Second), Add{"visits", 1})
				if errors.Is(err, replica.ErrFull) { // a disk that was almost full fills up only now, and is freed then
					time.Sleep(3 * time.Second)
					_, err = c.Member(id+1).Do(within(t, 5*time.Second), Add{"visits", 1})
				}
				assert.NoError(t, err, "member %d", id+1)
			}
		})
	}
}

// Commands of 256 KiB keep a link of 20 MiB/s busy.
func TestRestoreGetsItsTurnUnderLoad(t *testing.T) {
	tier.Long(t)
	for _, on := range []uint64{1, 2} {
		runInBubble(t, fmt.Sprint("on member ", on), func(t *testing.T) {
			c := newCluster(t, 3, paced(50*time.Millisecond), func(cfg *replica.Config) { cfg.SnapshotBytes = 16 << 20 })
			require.NoError(t, c.Member(1).Lead(t.Context(), 1))
			ctx, stop := context.WithCancel(t.Context())
			var load sync.WaitGroup
			key := strings.Repeat("k", 256<<10)
			for range 32 {
				load.Go(func() {
					for ctx.Err() == nil {
						_, _ = c.Member(1).Do(ctx, Add{key, 1})
					}
				})
			}
			time.Sleep(50 * tick)
			assert.NoError(t, c.Member(on).RestoreRaw(within(t, 600*tick), strings.NewReader(`{"visits": 7}`), Counters{}))
			stop()
			load.Wait()
		})
	}
}

// A Restore that waits for its reader must leave no file open in Dir after Close.
func TestCloseEndsTheUseOfDirByRestore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := planCluster(t, 1)
		c.Disk(1).Windows = true
		m := c.Start(1)
		c.add(1, 1)
		r, w := io.Pipe()
		defer w.Close()
		go func() { _ = m.RestoreRaw(t.Context(), r, Counters{}) }()
		synctest.Wait()
		require.NoError(t, m.Close())
		left, _ := c.Disk(1).List(filepath.Join(c.Dir(1), "snapshots", "0"))
		assert.Empty(t, left)
	})
}

type panickingWriter struct{}

func (panickingWriter) Write([]byte) (int, error) { panic("aborted") }

// An HTTP server recovers from a panic of a handler.
func TestBackupEndsItsTransactionAfterAPanicOfTheWriter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := &transactions{Counters: Counters{}}
		c := rafttest.NewCluster(t, 1, func(string) *transactions { return x })
		func() {
			defer func() { _ = recover() }()
			_ = c.Member(1).Backup(context.Background(), panickingWriter{})
		}()
		time.Sleep(time.Minute)
		assert.Zero(t, x.open.Load())
	})
}

// A copy of a struct that holds a map is still the member's own machine.
func TestOwnMachineAsScratchInAStruct(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		own := hashed{Counters{}}
		m := rafttest.NewCluster(t, 1, func(string) hashed { return own }).Member(1)
		_, err := m.Do(t.Context(), Add{"visits", 1})
		require.NoError(t, err)
		require.ErrorIs(t, m.RestoreRaw(t.Context(), strings.NewReader("garbage"), own), replica.ErrNoEffect)
		require.NoError(t, m.Read(t.Context(), func(h hashed) { assert.Equal(t, 1, h.Counters["visits"]) }))
	})
}

// titled begins its snapshots with a title.
type titled struct{ Counters }

func (s titled) Restore(r io.Reader) error {
	if _, err := io.ReadFull(r, make([]byte, len("#backup\n"))); err != nil {
		return err
	}
	return s.Counters.Restore(r)
}

func TestBareStateThatResemblesABackup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := rafttest.NewCluster(t, 1, func(string) titled { return titled{Counters{}} }).Member(1)
		assert.NoError(t, m.RestoreRaw(t.Context(), strings.NewReader("#backup\n{}"), titled{Counters{}}))
	})
}

// A non-voter "takes all calls", and "may be far away".
func TestCallsOnADistantNonVoter(t *testing.T) {
	for _, delay := range []time.Duration{8, 12} {
		runInBubble(t, fmt.Sprint(int(delay), " ticks each way"), func(t *testing.T) {
			var far atomic.Bool
			c := planCluster(t, 1, wrapsDialed(func(conn net.Conn) net.Conn { return newDistantConn(conn, &far, delay*tick) }))
			c.Start(1)
			require.NoError(t, c.Member(1).Add(t.Context(), 2, c.join(2, joins), replica.NonVoter))
			far.Store(true)
			m := c.Member(2)
			_, err := m.Do(within(t, 10*time.Second), Add{"visits", 1})
			require.NoError(t, err)
			require.NoError(t, m.Read(within(t, 10*time.Second), func(Counters) {}))
			assert.NoError(t, m.Verify(within(t, 10*time.Second)))
			assert.NoError(t, m.RestoreRaw(within(t, 10*time.Second), strings.NewReader("{}"), Counters{}))
			far.Store(false)
			time.Sleep(time.Second)
		})
	}
}

// distantConn delays what is written, without limiting the rate.
type distantConn struct {
	net.Conn
	far   *atomic.Bool
	delay time.Duration
	last  chan struct{}
}

func newDistantConn(c net.Conn, far *atomic.Bool, delay time.Duration) net.Conn {
	last := make(chan struct{})
	close(last)
	return &distantConn{c, far, delay, last}
}

func (c *distantConn) Write(b []byte) (int, error) {
	data, before, done := bytes.Clone(b), c.last, make(chan struct{})
	c.last = done
	go func() {
		defer close(done)
		if c.far.Load() {
			time.Sleep(c.delay)
		}
		<-before
		_, _ = c.Conn.Write(data)
	}()
	return len(b), nil
}

// unhurried needs a millisecond for each command.
type unhurried struct{ Counters }

func (u unhurried) Apply(a Add) int { time.Sleep(time.Millisecond); return u.Counters.Apply(a) }

// One goroutine submits as fast as it may. The network and the disks take no time, and Tick is the default.
func TestRestoreGetsItsTurnBesideSubmit(t *testing.T) {
	tier.LongWithRace(t)
	t.Parallel()
	for _, onHost := range []bool{false, true} {
		runInBubble(t, fmt.Sprint("on a Host: ", onHost), func(t *testing.T) {
			var m *replica.Member[unhurried, Add, int]
			if onHost {
				var err error
				m, err = replica.Start(t.Context(), rafttest.NewNetwork(t, 1).StartHost(1), replica.Group{ID: 1}, unhurried{Counters{}})
				require.NoError(t, err)
			} else {
				m = rafttest.NewCluster(t, 1, func(string) unhurried { return unhurried{Counters{}} }).Member(1)
			}
			ctx, stop := context.WithCancel(t.Context())
			var load sync.WaitGroup
			load.Go(func() {
				for key := strings.Repeat("k", 1000); ctx.Err() == nil; {
					m.Submit(ctx, Add{key, 1})
				}
			})
			time.Sleep(time.Second)
			assert.NoError(t, m.RestoreRaw(within(t, 2*time.Minute), strings.NewReader(`{"visits": 7}`), unhurried{Counters{}}))
			stop()
			load.Wait()
		})
	}
}

func TestGroupStartsAgainBesideABlockedRestore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := rafttest.NewNetwork(t, 1)
		n.Disk(1).Windows = true
		h := n.StartHost(1)
		m, err := replica.Start(t.Context(), h, replica.Group{ID: 1}, Counters{})
		require.NoError(t, err)
		add(t, m, 1)
		r, w := io.Pipe()
		defer w.Close()
		go func() { _ = m.RestoreRaw(t.Context(), r, Counters{}) }()
		synctest.Wait()
		require.NoError(t, m.Close())
		_, err = replica.Start(t.Context(), h, replica.Group{ID: 1}, Counters{})
		assert.NoError(t, err)
	})
}

// slowRestore takes a while for Restore.
type slowRestore struct {
	Counters
	takes time.Duration
}

func (s slowRestore) Restore(r io.Reader) error { time.Sleep(s.takes); return s.Counters.Restore(r) }

// While the state machine is slow, a call still returns when its deadline passes.
func TestRestoreKeepsItsDeadlineUnderLeading(t *testing.T) {
	for _, leading := range []bool{false, true} {
		runInBubble(t, fmt.Sprint("with Leading: ", leading), func(t *testing.T) {
			m := rafttest.NewCluster(t, 1, func(string) slowRestore { return slowRestore{Counters{}, time.Minute} }).Member(1)
			ctx, began := within(t, time.Second), time.Now()
			if leading {
				var err error
				ctx, err = m.Leading(ctx)
				require.NoError(t, err)
			}
			_ = m.RestoreRaw(ctx, strings.NewReader("{}"), slowRestore{Counters: Counters{}})
			assert.Less(t, time.Since(began), 2*time.Second)
			time.Sleep(time.Minute)
		})
	}
}

// The second restore waits for the first one. No leader changes.
func TestSecondRestoreSaysWhatItWaitsFor(t *testing.T) {
	tier.LongWithRace(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var log logText
		c := newCluster(t, 3, paced(50*time.Millisecond), log.collects)
		require.NoError(t, c.Member(1).Lead(t.Context(), 1))
		var both sync.WaitGroup
		for _, id := range []uint64{2, 3} {
			both.Go(func() {
				assert.NoError(t, c.Member(id).RestoreRaw(within(t, time.Minute), bytes.NewReader(bareState(int(id))), Counters{}))
			})
		}
		both.Wait()
		assert.NoError(t, c.Member(1).Verify(t.Context()))
		assert.Zero(t, log.count("a restore was interrupted"))
	})
}
