//go:build slow

package replica_test

import (
	"context"
	"io"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
)

// holdUp returns a function that blocks until `release` is called, or the test ends.
func holdUp(t *testing.T) (block, release func()) {
	ctx, release := context.WithCancel(t.Context())
	return func() { <-ctx.Done() }, release
}

// In virtual time, the other groups must not lose a single tick, however many groups hang at once.
func TestSlowMachinesDelayNoOtherGroup(t *testing.T) {
	for _, slow := range []string{"Apply", "Read"} {
		t.Run(slow, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				block, _ := holdUp(t)
				h := rafttest.NewNetwork(t, 1).StartHost(1)
				var members []*replica.Member[*padded, []byte, uint64]
				for id := range uint64(40) {
					machine := &padded{}
					if slow == "Apply" && id%4 != 3 {
						machine.apply = block
					}
					m, err := replica.Start(t.Context(), h, replica.Group{ID: id}, machine)
					require.NoError(t, err)
					require.NoError(t, m.Read(t.Context(), func(*padded) {}))
					if members = append(members, m); slow == "Read" && id%4 != 3 {
						go m.Read(t.Context(), func(*padded) { block() })
					}
				}
				synctest.Wait()
				var answered atomic.Int32
				for _, m := range members {
					go func() {
						if _, err := m.Do(t.Context(), nil); err == nil {
							answered.Add(1)
						}
					}()
				}
				synctest.Wait()
				assert.EqualValues(t, 10, answered.Load())
			})
		})
	}
}

func TestLeaderWithStalledMachineHandsOver(t *testing.T) {
	t.Parallel()
	for name, quiesce := range map[string]bool{"awake": false, "resting": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				block, release := holdUp(t)
				var log logText
				started := 0
				c := rafttest.NewCluster(t, 3, func(string) *padded {
					if started++; started == 1 {
						return &padded{apply: block}
					}
					return &padded{}
				}, log.collectsWarnings, func(cfg *replica.Config) {
					if cfg.Quiesce = quiesce; cfg.ID == 1 {
						cfg.Priority = 1
					}
				})
				require.NoError(t, c.Member(1).Lead(t.Context(), 1))
				writeEvery(t, c.Member(2), 5*time.Second, 1, 1, nil)
				after := statusOf(c.Member(2))
				assert.NotEqual(t, uint64(1), after.Leader)
				_, err := c.Member(1).Do(within(t, time.Second), nil)
				assert.ErrorContains(t, err, "the state machine of this member has not applied entry")
				assert.ErrorContains(t, err, "is in Apply")

				writeEvery(t, c.Member(2), 7*time.Second, 10, 1, nil)
				assert.Equal(t, after.Term, statusOf(c.Member(2)).Term, "despite its priority, it does not lead again")
				assert.Equal(t, 1, log.count("has stalled or is too slow"))
				c.Start(4)
				require.NoError(t, c.Member(2).Add(within(t, 5*time.Second), 4, c.Address(4)))

				release()
				writeEvery(t, c.Member(2), time.Second, 4, 1, nil)
				assert.EqualValues(t, 1, statusOf(c.Member(2)).Leader)
			})
		})
	}
}

func TestLeaderStaysIfAllMachinesAreSlow(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := rafttest.NewCluster(t, 3, func(string) *padded { return &padded{apply: func() { time.Sleep(8 * time.Second) }} })
		leader := c.Member(c.Leader())
		term := leader.Status().Term
		writeEvery(t, leader, 0, 10, 1, nil)
		assert.Equal(t, term, leader.Status().Term)
	})
}

// The commands behind the current one are in the log. A machine on disk must commit what it has applied.
func TestCloseWaitsForOneCommandOnly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const commands = 30 // more would wait before they are proposed
		machine := &paddedOnDisk{padded: padded{apply: func() { time.Sleep(time.Second) }}}
		c := rafttest.NewCluster(t, 1, func(string) *paddedOnDisk { return machine })
		var clients sync.WaitGroup
		var answered atomic.Uint64
		for range commands {
			clients.Go(func() {
				if _, err := c.Member(1).Do(t.Context(), nil); err == nil {
					answered.Add(1)
				} else {
					assert.ErrorIs(t, err, replica.ErrUnknownOutcome)
					assert.ErrorIs(t, err, replica.ErrClosed)
				}
			})
		}
		time.Sleep(5500 * time.Millisecond)
		began := time.Now()
		require.NoError(t, c.Stop(1))
		assert.LessOrEqual(t, time.Since(began), time.Second)
		clients.Wait()
		assert.Equal(t, machine.n, answered.Load())

		machine.apply = nil
		require.NoError(t, c.Start(1).Read(t.Context(), func(p *paddedOnDisk) { assert.EqualValues(t, commands, p.n) }))
	})
}

func TestCallsEndOnTimeBehindALongRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		block, release := holdUp(t)
		m := rafttest.NewCluster(t, 1, func(string) *padded { return &padded{} }).Member(1)
		writeEvery(t, m, time.Second, 1, 1, nil)
		go m.Read(t.Context(), func(*padded) { block() })
		synctest.Wait()
		for _, call := range []func(context.Context) error{
			func(ctx context.Context) error { _, err := m.Do(ctx, nil); return err },
			func(ctx context.Context) error { return m.Read(ctx, func(*padded) {}) },
			func(ctx context.Context) error { return m.ReadStale(ctx, time.Hour, func(*padded) {}) },
		} {
			began := time.Now()
			err := call(within(t, 10*time.Millisecond))
			assert.Equal(t, 10*time.Millisecond, time.Since(began))
			assert.ErrorIs(t, err, context.DeadlineExceeded)
			assert.ErrorContains(t, err, "is waiting for a callback passed to Read")
		}
		release()
		require.NoError(t, m.Read(t.Context(), func(p *padded) { assert.EqualValues(t, 2, p.n) }))
	})
}

// blockedWriter takes no bytes until `block` returns.
type blockedWriter struct {
	io.Writer
	block func()
}

func (w blockedWriter) Write(p []byte) (int, error) {
	w.block()
	return w.Writer.Write(p)
}

func TestBlockedLoggerDelaysNoCommand(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		block, release := holdUp(t)
		var log logText
		c := rafttest.NewCluster(t, 3, func(string) *padded { return &padded{} }, func(cfg *replica.Config) {
			cfg.Logger = slog.New(slog.NewTextHandler(blockedWriter{&log, block}, nil))
		})
		for id := range uint64(3) {
			require.NoError(t, c.Member(id+1).Lead(within(t, time.Second), id+1))
			writeEvery(t, c.Member(1), 0, 1, 1, nil)
		}
		release()
		require.NoError(t, c.Stop(3))
		assert.Positive(t, log.count(`"became leader" member=3`), "no line is lost")
	})
}

func TestCloseEndsWhileTheLoggerBlocks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		block, release := holdUp(t)
		c := rafttest.NewCluster(t, 1, func(string) *padded { return &padded{} }, func(cfg *replica.Config) {
			cfg.Logger = slog.New(slog.NewTextHandler(blockedWriter{io.Discard, block}, nil))
		})
		writeEvery(t, c.Member(1), 0, 1, 1, nil)
		late := time.AfterFunc(5*time.Second, release)
		require.NoError(t, c.Stop(1))
		assert.True(t, late.Stop(), "Close has waited for the logger")
	})
}
