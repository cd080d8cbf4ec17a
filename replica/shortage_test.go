//go:build slow

package replica_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"regexp"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftlog/memfs"
	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
)

// sink is a state machine without a state.
type sink struct{}

func (sink) Apply([]byte) bool       { return true }
func (sink) Restore(io.Reader) error { return nil }

func (sink) Snapshot() (func(io.Writer) error, error) {
	return func(io.Writer) error { return nil }, nil
}

// warningCounter counts the log lines that name a shortage.
type warningCounter struct{ atomic.Int64 }

func (w *warningCounter) Write(b []byte) (int, error) {
	if line := string(b); strings.Contains(line, syscall.EMFILE.Error()) || strings.Contains(line, syscall.ENOSPC.Error()) {
		w.Add(1)
	}
	return len(b), nil
}

func stoppedSink(t *testing.T) *rafttest.Cluster[sink, []byte, bool] {
	c := rafttest.NewCluster(t, 1, func(string) sink { return sink{} })
	require.NoError(t, c.Stop(1))
	return c
}

func feedSink(t *testing.T, m *replica.Member[sink, []byte, bool]) error {
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
	defer cancel()
	_, err := m.Do(ctx, make([]byte, 128<<10))
	return err
}

func TestDiskShortageRefusesCommandsForAWhile(t *testing.T) {
	for _, tt := range []struct {
		name, text string
		opens      string // opens of names with this suffix fail; without one, writes fail
	}{
		{"no descriptor for the directory", "no file descriptor is free", "log"},
		{"no descriptor for a new file", "no file descriptor is free", ".new"},
		{"no descriptor for a spare file", "no file descriptor is free", ".spare"},
		{"no room to overwrite", "the disk is full", ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, short, warnings := stoppedSink(t), &atomic.Bool{}, &warningCounter{}
				c.Disk(1).OpenFault = func(name string) error {
					if short.Load() && tt.opens != "" && strings.HasSuffix(name, tt.opens) {
						return syscall.EMFILE
					}
					return nil
				}
				c.Disk(1).Fault = func(op memfs.Op) error {
					if short.Load() && tt.opens == "" && op.Kind == memfs.Write {
						return syscall.ENOSPC
					}
					return nil
				}
				m := c.Start(1, func(cfg *replica.Config) {
					cfg.Logger = slog.New(slog.NewTextHandler(warnings, &slog.HandlerOptions{Level: slog.LevelWarn}))
				})
				err := feedSink(t, m)
				require.NoError(t, err)
				short.Store(true)
				for i := 0; i < 100 && !errors.Is(err, replica.ErrFull); i++ {
					err = feedSink(t, m)
				}
				time.Sleep(time.Minute)
				require.ErrorIs(t, feedSink(t, m), replica.ErrFull)
				require.ErrorContains(t, err, tt.text)
				require.LessOrEqual(t, warnings.Load(), int64(3))

				short.Store(false)
				time.Sleep(2 * time.Second)
				require.NoError(t, feedSink(t, m))
			})
		})
	}
}

// A start without descriptors must name that cause, and not report damage.
func TestDiskWithoutDescriptorsAtStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := stoppedSink(t)
		m := c.Start(1, func(cfg *replica.Config) { cfg.SnapshotBytes = 1 })
		for m.Metrics().SnapshotsSaved < 3 {
			require.NoError(t, feedSink(t, m))
		}
		require.NoError(t, c.Stop(1))
		var left atomic.Int64
		c.Disk(1).OpenFault = func(string) error {
			if left.Add(-1) == -1 {
				return syscall.EMFILE
			}
			return nil
		}
		for opens := int64(0); left.Load() <= 0; opens++ {
			left.Store(opens)
			m, err := c.Open(1, func(string) sink { return sink{} })
			if err != nil {
				require.ErrorIs(t, err, syscall.EMFILE, "after %d opens", opens)
				continue
			}
			require.NoError(t, m.Read(t.Context(), func(sink) {}))
			require.NoError(t, c.Stop(1))
		}
	})
}

// A process may be killed before the name of its identity file is durable. The next one must sync it.
func TestDiskKeepsIdentityAfterInterruptedFirstStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := stoppedSink(t)
		c.Wipe(1)
		renamed := false
		c.Disk(1).Fault = func(op memfs.Op) error {
			if renamed = renamed || op.Kind == memfs.Rename && strings.Contains(op.Name, "identity"); renamed && op.Name == c.Dir(1) {
				return syscall.EIO
			}
			return nil
		}
		_, err := c.Open(1, func(string) sink { return sink{} })
		require.ErrorIs(t, err, syscall.EIO)
		c.Disk(1).Fault = nil
		require.NoError(t, c.Start(1).Bootstrap(t.Context()))
		require.NoError(t, feedSink(t, c.Member(1)))
		c.Crash(1)
		require.NoError(t, feedSink(t, c.Start(1)))
	})
}

func TestStatusCallsOnlyAFullDiskFull(t *testing.T) {
	for _, tt := range []struct {
		cause                     error
		trouble, warning, refusal string
	}{
		{syscall.ENOSPC, "its disk is full", "make room", "the disk is full on members"},
		{syscall.ENOENT, "its log cannot grow", "check its directory", "cannot grow"},
		{syscall.EMFILE, "its log cannot grow", "raise the limit", "cannot grow"},
	} {
		runInBubble(t, tt.cause.Error(), func(t *testing.T) {
			var log logText
			var fails atomic.Bool
			c := rafttest.NewCluster(t, 0, func(string) sink { return sink{} }, log.collects, func(cfg *replica.Config) {
				cfg.Members, cfg.Join = map[uint64]string{1: "a:1", 2: "b:1"}, false
			})
			c.Disk(2).OpenFault = func(name string) error {
				if fails.Load() && strings.HasSuffix(name, ".new") {
					return tt.cause
				}
				return nil
			}
			leader, other := c.Start(1), c.Start(2)
			require.NoError(t, feedSink(t, leader))
			require.NoError(t, leader.Lead(t.Context(), 1))
			fails.Store(true)
			for i := 0; !other.Metrics().LogFull; i++ {
				require.Less(t, i, 1000)
				_ = feedSink(t, leader) // the last ones are refused
			}
			time.Sleep(time.Minute)
			err := feedSink(t, leader)
			require.ErrorIs(t, err, replica.ErrFull)
			require.ErrorContains(t, err, tt.refusal)
			own := statusOf(other)
			require.Equal(t, tt.trouble, statusOf(leader).Members[1].Trouble)
			require.Contains(t, strings.Join(own.Warnings, "; "), tt.warning)
			said := fmt.Sprint(err, own.Unready, own.Warnings, log.String())
			require.Equal(t, tt.cause == syscall.ENOSPC, regexp.MustCompile("disk is full|make room|disk space").MatchString(said), said)

			fails.Store(false)
			time.Sleep(time.Minute)
			require.NoError(t, feedSink(t, leader))
		})
	}
}

func TestFailingSnapshotsAreLoggedEverMoreRarely(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log logText
		var fails atomic.Bool
		c := planCluster(t, 1, log.collects)
		c.Disk(1).OpenFault = func(name string) error {
			if fails.Load() && strings.Contains(name, "snapshots") {
				return syscall.EIO
			}
			return nil
		}
		m := c.Start(1)
		c.add(1, 1)
		fails.Store(true)
		require.Error(t, m.Snapshot(t.Context()))
		time.Sleep(30_000 * tick)
		require.Equal(t, 6, log.count("saving a snapshot failed"), "of about 50 attempts")
		fails.Store(false)
		time.Sleep(1000 * tick)
		require.Equal(t, 1, log.count("saving snapshots works again"))
	})
}
