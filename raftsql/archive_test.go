package raftsql_test

import (
	"io"
	"io/fs"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/raftsql/archive"
	"github.com/raft/raft/raftsql/internal/engine"
	"github.com/raft/raft/replica"
)

func withArchive(t *testing.T, o archive.Options, test func(*testing.T, *archived)) {
	synctest.Test(t, func(t *testing.T) { test(t, newArchived(t, o)) })
}

// requireAdvice checks that a moment fails, and that the times in the error lead to the wanted states.
func (a *archived) requireAdvice(at time.Time, want ...moment) {
	a.t.Helper()
	_, err := extract(a.t, a.store, at)
	require.Error(a.t, err)
	named := regexp.MustCompile(`\d{4}-\d\d-\d\dT\S+[Z\d]`).FindAllString(err.Error(), -1)
	require.Len(a.t, named, len(want), err.Error())
	for i, text := range named {
		good, err := time.Parse(time.RFC3339, text)
		require.NoError(a.t, err)
		a.requireBack(moment{at: good, state: want[i].state})
	}
}

// Users of Litestream have met a piece out of sequence (its issue 136), and a missing first one (805).
func TestArchiveNamesTheMomentBeforeAFlaw(t *testing.T) {
	withArchive(t, archive.Options{}, func(t *testing.T, a *archived) {
		a.remember(1)
		a.writeSlowly(3, 100)
		a.onAll(a.stopArchive)
		pieces := a.store.names(".piece")
		require.Len(t, pieces, 3)
		for i, name := range pieces[:2] {
			right := a.store.objects[name]
			for _, wrong := range [][]byte{nil, {}, right[:len(right)-1], flipBit(right), a.store.objects[pieces[2]]} {
				a.store.spoil(name, func([]byte) []byte { return wrong })
				a.requireAdvice(a.moments[i+1].at, a.moments[i])
				a.requireAdvice(time.Time{}, a.moments[i])
			}
			a.store.objects[name] = right
		}
		a.requireBack(a.moments...)
	})
}

// As in Litestream's issue 224, objects expire during an extraction.
func TestArchiveExpiresDuringExtraction(t *testing.T) {
	withArchive(t, archive.Options{}, func(t *testing.T, a *archived) {
		a.writeSlowly(3, 100)
		a.onAll(a.stopArchive)
		a.store.onGet = sync.OnceFunc(func() { a.store.spoil(a.store.names(".piece")[1], lose) })
		_, err := extract(t, a.store, time.Time{})
		require.ErrorIs(t, err, raft.ErrDataLoss)
		require.ErrorContains(t, err, "is missing")
	})
}

// As in Litestream's issue 251, a store fails for longer than objects are kept.
func TestArchiveIsLoudWhileItsStoreFails(t *testing.T) {
	tier.LongWithRace(t)
	for fault, trouble := range map[storeFault]string{fails: errStore.Error(), hangs: "no progress"} {
		withArchive(t, archive.Options{Keep: 30 * time.Second}, func(t *testing.T, a *archived) {
			a.store.set(fault)
			began := time.Now()
			a.writeSlowly(3, 100)
			require.Less(t, time.Since(began), 7*time.Second)
			time.Sleep(time.Minute)
			a.onAll(func(id uint64) {
				require.Regexp(t, `is 1m\ds behind.*`+trouble, a.notice(id))
				var metrics strings.Builder
				require.NoError(t, a.db(id).WritePrometheus(&metrics))
				require.Regexp(t, `raftsql_archive_age_seconds\S* 6\d`, metrics.String())
				require.Empty(t, a.db(id).Member().Status().Unready)
				require.Empty(t, a.db(id).Member().Status().Warnings)
			})
			a.store.set(works)
			time.Sleep(time.Minute)
			a.requireBack(a.newest())
		})
	}
}

// A rule of the bucket may delete objects, also of an idle database.
func TestArchiveReplacesWhatTheStoreHasLost(t *testing.T) {
	tier.LongWithRace(t)
	for i, kind := range []string{".base", ".base", ".piece", ".piece", ""} {
		withArchive(t, archive.Options{Keep: time.Minute}, func(t *testing.T, a *archived) {
			a.writeSlowly(2, 100)
			for _, name := range a.store.names(kind) {
				a.store.spoil(name, []func([]byte) []byte{lose, flipBit}[i%2])
			}
			time.Sleep(25 * time.Second)
			a.requireBack(a.newest())
			a.requireBack(a.writeSlowly(1, 100))
		})
	}
}

// A directory that loses its mount looks empty.
func TestArchiveNoticesAnEmptyStoreAtOnce(t *testing.T) {
	withArchive(t, archive.Options{}, func(t *testing.T, a *archived) {
		a.writeSlowly(1, 100)
		for _, name := range a.store.names("") {
			a.store.spoil(name, lose)
		}
		a.requireBack(a.writeSlowly(1, 100))
	})
}

func TestArchiveRecordsAHole(t *testing.T) {
	tier.LongWithRace(t)
	withArchive(t, archive.Options{}, func(t *testing.T, a *archived) {
		before := a.writeSlowly(1, 100)
		a.onAll(a.stopArchive)
		require.Contains(t, a.notice(1), "has ended")
		inside := a.writeSlowly(1, 100)
		after := a.writeSlowly(10, 300<<10)
		a.onAll(a.archive)
		time.Sleep(3 * time.Second)
		a.requireAdvice(inside.at, before, after)
		a.requireBack(before, after, a.writeSlowly(1, 100))
	})
}

func TestArchiveGoesOnWithoutItsUploader(t *testing.T) {
	withArchive(t, archive.Options{}, func(t *testing.T, a *archived) {
		a.onAll(func(id uint64) {
			a.Crash(id)
			a.write(id%3+1, 100)
			time.Sleep(6 * time.Second)
			a.requireBack(a.newest())
			a.start(id)
			a.archive(id)
		})
		require.Len(t, a.store.names(".base"), 1)
		require.Len(t, a.store.names(".piece"), 3)
	})
}

func TestArchiveExpiresOnlyWhatNoKeptMomentNeeds(t *testing.T) {
	tier.LongWithRace(t)
	withArchive(t, archive.Options{Keep: 20 * time.Second}, func(t *testing.T, a *archived) {
		engine.ForArchive(a.db(2)).SetSkew(1000 * time.Hour)
		for i := range 25 {
			a.writeSlowly(1, 100)
			a.requireBack(a.moments[max(0, i-8)])
		}
		_, err := extract(t, a.store, a.moments[0].at)
		require.ErrorContains(t, err, "does not reach back")

		puts := a.store.puts.Load()
		a.onAll(a.Crash)
		a.onAll(a.start)
		a.onAll(a.archive)
		time.Sleep(time.Minute)
		require.Equal(t, puts, a.store.puts.Load(), "an idle database uploads nothing")
		require.Len(t, a.store.names(".base"), 1)
		a.requireBack(a.newest(), a.remember(1))
	})
}

func TestArchiveKeepsWhatADamagedBaseWouldReplace(t *testing.T) {
	withArchive(t, archive.Options{Keep: 20 * time.Second}, func(t *testing.T, a *archived) {
		a.writeSlowly(7, 100)
		a.store.spoil(a.store.names(".base")[1], flipBit)
		a.store.set(isFull)
		time.Sleep(40 * time.Second)
		a.requireBack(a.newest())
		require.Contains(t, a.notice(1), "reports this error")
	})
}

func TestArchiveExpiresAgainAfterAnUnreadableBase(t *testing.T) {
	const keep = 20 * time.Second
	withArchive(t, archive.Options{Keep: keep}, func(t *testing.T, a *archived) {
		a.writeSlowly(7, 100)
		base := a.store.names(".base")[1]
		a.store.unreadable.Store(base, true)
		isBlocked := func() bool { return strings.Contains(a.notice(1), "cannot delete expired") }
		require.Eventually(t, isBlocked, 2*keep, 100*time.Millisecond)
		time.Sleep(keep)
		require.Equal(t, upToDate, a.notice(1))
		require.NotContains(t, a.store.names(".base"), base)
		a.requireBack(a.newest())
	})
}

func TestArchiveOutlastsAnEmptyCluster(t *testing.T) {
	withArchive(t, archive.Options{Keep: 10 * time.Second}, func(t *testing.T, a *archived) {
		lost := a.writeSlowly(1, 200<<10)
		a.onAll(a.Crash)
		a.found(t)
		time.Sleep(30 * time.Second)
		a.requireBack(a.newest(), moment{at: time.Now(), state: lost.state})
		require.Contains(t, a.notice(1), "another cluster")

		mistake := a.writeSlowly(15, 100)
		a.requireAdvice(time.Time{}, lost, mistake)
		require.NoError(t, a.restore(lost.at))
		time.Sleep(2 * time.Second)
		a.requireBack(lost, mistake, a.newest())
		_, err := extract(t, a.store, a.moments[1].at)
		require.Error(t, err, "it has expired")
		a.store.spoil(a.store.names(".start")[1], lose)
		_, err = extract(t, a.store, a.moments[1].at)
		require.Error(t, err, "the former cluster does not stand in")
	})
}

func TestArchiveTakesNoMigrationForData(t *testing.T) {
	tier.LongWithRace(t)
	for _, value := range []string{"1", "random()", "CURRENT_TIMESTAMP"} {
		withArchive(t, archive.Options{}, func(t *testing.T, a *archived) {
			a.writeSlowly(1, 100)
			a.onAll(a.Crash)
			a.seed = "; INSERT INTO diary VALUES (0, " + value + ")"
			a.found(t)
			run(t, a.db(1).SQL(), "CREATE TABLE schema_migrations AS SELECT 1")
			time.Sleep(5 * time.Second)
			a.requireBack(a.newest())
			run(t, a.db(1).SQL(), "UPDATE diary SET v = 'used'")
			time.Sleep(3 * time.Second)
			a.requireAdvice(time.Now(), a.moments[0], a.remember(1))
		})
	}
}

func TestArchiveBeginsWhileItsStoreFails(t *testing.T) {
	for _, outage := range []time.Duration{time.Second, time.Minute} {
		withArchive(t, archive.Options{}, func(t *testing.T, a *archived) {
			former := a.writeSlowly(1, 100)
			a.onAll(a.Crash)
			a.store.set(fails)
			a.found(t)
			first, second := a.write(1, 100), a.write(1, 100)
			time.Sleep(outage)
			a.store.set(works)
			time.Sleep(5 * time.Second)
			require.NoError(t, a.restore(former.at))
			time.Sleep(3 * time.Second)
			a.requireBack(former, second)
			if outage < time.Minute {
				a.requireBack(first)
			} else {
				a.requireAdvice(first.at, former, second)
			}
		})
	}
}

func TestArchiveOfARecoveredClusterKeepsTheLostMoments(t *testing.T) {
	withArchive(t, archive.Options{}, func(t *testing.T, a *archived) {
		a.writeSlowly(1, 100)
		a.Crash(1)
		a.write(2, 100)
		a.write(2, 100)
		time.Sleep(5 * time.Second)
		a.Crash(2)
		a.Crash(3)
		a.onAll(a.stopArchive)
		_, err := replica.Recover(a.Dir(1))
		require.NoError(t, err)
		a.start(1)
		a.archive(1)
		time.Sleep(3 * time.Second)
		a.remember(1)
		a.writeSlowly(2, 100)
		a.requireBack(append(a.moments, a.newest())...)
	})
}

func TestArchiveAsksAfterAWrongClock(t *testing.T) {
	withArchive(t, archive.Options{}, func(t *testing.T, a *archived) {
		before := a.writeSlowly(1, 100)
		engine.ForArchive(a.db(1)).SetSkew(time.Hour)
		a.writeSlowly(6, 100)
		engine.ForArchive(a.db(1)).SetSkew(0)
		after := a.writeSlowly(1, 100)
		a.requireAdvice(time.Now(), after, before)
		a.requireAdvice(before.at.Add(5*time.Second), after, before)
		a.requireBack(a.newest())
	})
}

func TestArchiveAsksBeforeItGivesABackdatedState(t *testing.T) {
	tier.LongWithRace(t)
	began := time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC) // in synctest
	withArchive(t, archive.Options{}, func(t *testing.T, a *archived) {
		engine.ForArchive(a.db(1)).SetSkew(-1000 * time.Hour)
		backdated := a.writeSlowly(6, 100)
		engine.ForArchive(a.db(1)).SetSkew(0)
		a.writeSlowly(1, 100)
		a.requireAdvice(began.Add(-time.Hour), backdated)
	})
}

func TestArchiveDirectory(t *testing.T) {
	path := filepath.Join(t.TempDir(), "new", "archive")
	s, ctx, names := archive.Dir(path), t.Context(), []string{"1/1/a", "1/1/b", "1/2/a", "2/1/a"}
	list := func(after string) []string {
		all := []string{}
		for name, err := range s.List(ctx, after) {
			require.NoError(t, err)
			all = append(all, name)
		}
		return all
	}
	require.NoError(t, archive.Init(path))
	require.Empty(t, list(""))
	require.ErrorIs(t, s.Put(ctx, "3/1/a", io.MultiReader(strings.NewReader("half"), iotest.ErrReader(errStore))), errStore)
	for _, name := range slices.Backward(names) {
		require.NoError(t, s.Put(ctx, name, strings.NewReader(name)))
	}
	for i, name := range names {
		require.Equal(t, names[i:], list(""))
		require.Equal(t, names[i+1:], list(name))
		require.NoError(t, s.Delete(ctx, name))
		require.NoError(t, s.Delete(ctx, name))
		_, err := s.Get(ctx, name)
		require.ErrorIs(t, err, fs.ErrNotExist)
	}
	require.NoDirExists(t, filepath.Join(path, "1"))
}
