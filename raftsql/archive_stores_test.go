package raftsql_test

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"iter"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/raftsql/archive"
	objects "github.com/raft/raft/raftsql/internal/history"
)

// meteredStore counts requests as S3 does.
type meteredStore struct {
	*faultyStore
	lists, gets, bytes atomic.Int64
	// others counts the files that follow the archive.
	others int
	// delay returns the time for a Put after its last byte. It may be nil.
	delay func(name string, size int) time.Duration
}

func (s *meteredStore) Put(ctx context.Context, name string, content io.Reader) error {
	data, err := io.ReadAll(content)
	if err != nil {
		return err
	}
	s.bytes.Add(int64(len(data)))
	if s.delay != nil {
		select {
		case <-time.After(s.delay(name, len(data))):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return s.faultyStore.Put(ctx, name, bytes.NewReader(data))
}

func (s *meteredStore) Get(ctx context.Context, name string) (io.ReadCloser, error) {
	s.gets.Add(1)
	return s.faultyStore.Get(ctx, name)
}

func (s *meteredStore) List(ctx context.Context, after string) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		var names int64
		defer func() { s.lists.Add(1 + names/1000) }()
		for name, err := range s.faultyStore.List(ctx, after) {
			names++
			if !yield(name, err) || err != nil {
				return
			}
		}
		for i := 0; i < s.others && yield(fmt.Sprintf("uploads/%06d.jpg", i), nil); i++ {
			names++
		}
	}
}

// dollars uses the prices of S3 Standard: $5 for a million PUT or LIST, and $0.40 for a million GET.
func (s *meteredStore) dollars() float64 {
	return 5e-6*float64(int64(s.puts.Load())+s.lists.Load()) + 0.4e-6*float64(s.gets.Load())
}

func newMetered(t *testing.T, s *meteredStore, o archive.Options) *archived {
	s.faultyStore = newFaultyStore()
	a := &archived{store: s.faultyStore, front: s, options: o}
	a.found(t)
	return a
}

// The manual states these prices.
func TestArchiveCost(t *testing.T) {
	tier.LongWithRace(t)
	t.Parallel()
	for name, tt := range map[string]struct {
		every, pause time.Duration
		rebuilt      bool
		dollars      float64
	}{
		"default":     {pause: 520 * time.Millisecond, dollars: 16},
		"rebuilt":     {pause: 520 * time.Millisecond, rebuilt: true, dollars: 18},
		"ten seconds": {every: 10 * time.Second, pause: 2100 * time.Millisecond, dollars: 3},
		"a minute":    {every: time.Minute, pause: 2100 * time.Millisecond, dollars: 1},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := &meteredStore{others: 50_000}
				a := newMetered(t, s, archive.Options{Every: tt.every})
				if tt.rebuilt {
					a.shutDown()
					a.found(t)
					require.NoError(t, a.restore(time.Time{}))
				}
				time.Sleep(5 * time.Second)
				before, began := s.dollars(), time.Now()
				for time.Since(began) < time.Duration(tier.Size(1, 12))*time.Minute+tt.every {
					a.write(1, 100)
					time.Sleep(tt.pause)
				}
				monthly := (s.dollars() - before) * 30 * 24 / time.Since(began).Hours()
				t.Logf("$%.2f a month", monthly)
				require.Less(t, monthly, tt.dollars)
				time.Sleep(tt.every + 2*time.Second)
				a.requireUpToDate()
			})
		})
	}
}

// All links are so slow that each member takes over.
func TestArchiveUploadsALargeChangeOnceOnEachMember(t *testing.T) {
	tier.Long(t)
	synctest.Test(t, func(t *testing.T) {
		s := &meteredStore{delay: func(_ string, size int) time.Duration { return time.Second + time.Duration(size)*2*time.Microsecond }}
		a := newMetered(t, s, archive.Options{})
		time.Sleep(5 * time.Second)
		const size = 42 << 20
		a.write(1, size)
		time.Sleep(4 * time.Minute)
		a.requireUpToDate()
		require.LessOrEqual(t, len(s.names(".base")), 2)
		require.Less(t, float64(s.bytes.Load())/size, 3.5, "in the pieces of several members, and once in a base")
	})
}

func TestArchiveWaitsForASlowBase(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var bases atomic.Int32
		a := newMetered(t, &meteredStore{delay: func(name string, _ int) time.Duration {
			if !strings.HasSuffix(name, ".base") {
				return time.Second
			}
			bases.Add(1)
			return 70 * time.Second
		}}, archive.Options{})
		a.write(1, 100)
		time.Sleep(75 * time.Second)
		a.requireUpToDate()
		require.EqualValues(t, 1, bases.Load())
	})
}

// The store is so slow that the other members take over.
func TestArchiveTakesOverlapsForOneHistory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newMetered(t, &meteredStore{delay: func(string, int) time.Duration { return 5 * time.Second }}, archive.Options{})
		time.Sleep(15 * time.Second)
		for range 15 {
			a.write(1, 100)
			time.Sleep(700 * time.Millisecond)
		}
		time.Sleep(20 * time.Second)
		a.requireUpToDate()
		a.requireBack(a.moments...)

		listed, err := objects.Open(t.Context(), a.store)
		require.NoError(t, err)
		_, err = listed.Extract(t.Context(), time.Time{}, filepath.Join(t.TempDir(), "newest.db"))
		require.NoError(t, err)
		require.Empty(t, listed.Bad, "an overlap is no flaw")
	})
}

// All this happens within the pause between two readings of the log.
func TestArchiveReadsTheLogBeforeItIsCut(t *testing.T) {
	withArchive(t, archive.Options{}, func(t *testing.T, a *archived) {
		require.NoError(t, a.db(1).Member().Lead(soon(t), 1))
		a.stopArchive(2)
		a.stopArchive(3)
		a.SlowDisk(1, 100*time.Microsecond) // virtual time passes only when the reader waits
		a.writeSlowly(3, 100)
		for range 6 {
			a.write(1, 100)
			require.NoError(t, a.db(1).Member().Snapshot(soon(t)))
		}
		time.Sleep(10 * time.Second)
		a.requireBack(a.moments...)
		require.Len(t, a.store.names(".start"), 1)
	})
}

func TestArchiveTakesNoNotesOfAnotherStore(t *testing.T) {
	withArchive(t, archive.Options{}, func(t *testing.T, a *archived) {
		b := &archived{faultyCluster: a.faultyCluster, store: newFaultyStore()}
		b.onAll(b.archive)
		a.writeSlowly(2, 100)
		b.store.set(isFull)
		a.writeSlowly(3, 100)
		b.store.set(works)
		time.Sleep(5 * time.Second)
		b.requireBack(a.moments...)
	})
}

func TestArchiveReportsAFailedLastUpload(t *testing.T) {
	for fault, want := range map[storeFault]string{works: "^context canceled$", fails: "missing.*out of order", hangs: "missing.*more than 2s"} {
		withArchive(t, archive.Options{}, func(t *testing.T, a *archived) {
			a.onAll(a.stopArchive)
			ctx, cancel := context.WithCancel(t.Context())
			var running sync.WaitGroup
			var err error
			running.Go(func() { err = archive.Run(ctx, a.db(1), a.store, archive.Options{Every: time.Minute}) })
			a.writeSlowly(2, 100)
			a.store.set(fault)
			cancel()
			running.Wait()
			require.Regexp(t, want, err.Error())
			if fault == works {
				a.requireBack(a.newest())
			} else {
				require.NotErrorIs(t, err, context.Canceled)
			}
		})
	}
}

// A short program ends before Run has found the end of the archive.
func TestArchiveEndsWhileItBegins(t *testing.T) {
	for name, tt := range map[string]struct {
		fault   storeFault
		rebuilt bool
		want    string
	}{
		"first run":       {want: "^context canceled$"},
		"after a restore": {rebuilt: true, want: "^context canceled$"},
		"hanging store":   {fault: hangs, want: "missing.*more than 2s"},
	} {
		t.Run(name, func(t *testing.T) {
			withArchive(t, archive.Options{}, func(t *testing.T, a *archived) {
				if tt.rebuilt {
					a.shutDown()
					a.found(t)
				}
				a.onAll(a.stopArchive)
				if !tt.rebuilt {
					a.store = newFaultyStore()
				}
				a.store.set(tt.fault)
				slow := &meteredStore{faultyStore: a.store, delay: func(string, int) time.Duration { return 200 * time.Millisecond }}
				ctx, cancel := context.WithCancel(t.Context())
				ended := make(chan error, 1)
				go func() { ended <- archive.Run(ctx, a.db(1), slow, archive.Options{}) }()
				if tt.rebuilt {
					time.Sleep(time.Second)
					require.NoError(t, a.restore(time.Time{}))
				}
				a.write(1, 100)
				cancel()
				began := time.Now()
				err := <-ended
				require.LessOrEqual(t, time.Since(began), 2*time.Second)
				require.Regexp(t, tt.want, err.Error())
				if tt.fault == works {
					a.requireBack(a.newest())
				} else {
					require.NotErrorIs(t, err, context.Canceled)
				}
			})
		})
	}
}

func TestArchiveReplacesAnUnreadableObjectWhileIdle(t *testing.T) {
	tier.LongWithRace(t)
	for _, kind := range []string{".base", ".piece"} {
		withArchive(t, archive.Options{Keep: time.Minute}, func(t *testing.T, a *archived) {
			a.writeSlowly(2, 100)
			a.onAll(func(id uint64) { // each starts as a follower
				a.Crash(id)
				time.Sleep(2 * time.Second)
				a.start(id)
				a.archive(id)
				time.Sleep(2 * time.Second)
			})
			a.store.set(isFull)
			a.store.unreadable.Store(a.store.names(kind)[0], true)
			time.Sleep(25 * time.Second)
			a.onAll(func(id uint64) { require.Regexp(t, "behind.*out of order", a.notice(id)) })
			a.store.set(works)
			time.Sleep(10 * time.Second)
			a.requireUpToDate()
		})
	}
}

func TestArchiveIsExtractedAroundUnreadableBases(t *testing.T) {
	withArchive(t, archive.Options{Keep: 20 * time.Second}, func(t *testing.T, a *archived) {
		a.writeSlowly(7, 100)
		a.shutDown()
		bases := a.store.names(".base")
		require.Len(t, bases, 2)
		for _, name := range slices.Backward(bases) {
			a.requireBack(a.newest())
			a.store.unreadable.Store(name, true)
		}
		_, err := extract(t, a.store, time.Time{})
		require.ErrorIs(t, err, errStore)
	})
}
