package raftsql_test

import (
	"io"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftlog/memfs"
	"github.com/raft/raft/raftsql/archive"
	"github.com/raft/raft/raftsql/internal/engine"
	"github.com/raft/raft/rafttest"
)

const upToDate = "The archive is up to date"

// Within noticeTime, an idle cluster notices another one.
const noticeTime = 80 * time.Second

// second founds another cluster with the same store.
func (a *archived) second() *archived {
	b := &archived{store: a.store, options: a.options, moments: slices.Clone(a.moments)}
	b.found(a.t)
	return b
}

// clone starts copies of all servers. It does not run their archive.
func (a *archived) clone() *archived {
	c := &faultyCluster{Network: rafttest.NewNetwork(a.t, 3, quiet), t: a.t, app: a.app}
	a.onAll(func(id uint64) {
		c.disks[id].FS = memfs.New()
		copyTree(a.t, a.disks[id].Clone(), c.disks[id].FS, a.Dir(id), c.Dir(id))
		copyTree(a.t, a.Disk(id).Clone(), c.Disk(id), a.Dir(id), c.Dir(id))
	})
	a.onAll(c.start)
	return &archived{faultyCluster: c, store: a.store, options: a.options, moments: slices.Clone(a.moments)}
}

func copyTree(t *testing.T, from, to raftlog.FS, source, target string) {
	in, err := from.Open(source, false)
	if err != nil {
		names, err := from.List(source)
		require.NoError(t, err)
		for _, name := range names {
			copyTree(t, from, to, filepath.Join(source, name), filepath.Join(target, name))
		}
		return
	}
	size, err := in.Size()
	require.NoError(t, err)
	out, err := to.Open(target, true)
	require.NoError(t, err)
	defer out.Close()
	_, err = io.Copy(io.NewOffsetWriter(out, 0), io.NewSectionReader(in, 0, size))
	require.NoError(t, err)
}

func (a *archived) shutDown() {
	a.onAll(a.stopArchive)
	a.onAll(a.Crash)
}

var chainName = regexp.MustCompile(`\d{6}-[0-9a-f]+(@[0-9a-f]+)?`)

// offered returns the states to which the names in the errors lead.
func (a *archived) offered(name string, at time.Time) (states []string) {
	file := filepath.Join(a.t.TempDir(), "moment.db")
	_, err := archive.ExtractChain(a.t.Context(), a.store, name, at, file)
	if err == nil {
		return []string{queryExport(a.t, file, describeDiary)}
	}
	require.ErrorContains(a.t, err, "Name one")
	for _, name := range chainName.FindAllString(err.Error(), -1) {
		states = append(states, a.offered(name, at)...)
	}
	return states
}

// removeRivals follows the advice of the status, which all members must give.
func (a *archived) removeRivals() {
	a.onAll(func(id uint64) {
		require.Regexp(a.t, "contains all changes, but another cluster or a clone", a.notice(id))
	})
	names := chainName.FindAllString(a.notice(1), -1)
	for _, name := range a.store.names("") {
		chain, _, _ := strings.Cut(name, "/")
		if slices.Contains(names[:len(names)-1], chain) {
			a.store.spoil(name, lose)
		}
	}
}

func (a *archived) requireUpToDate() {
	a.t.Helper()
	a.onAll(func(id uint64) { require.Equal(a.t, upToDate, a.notice(id)) })
	a.requireBack(a.newest())
}

func TestArchiveOffersAllClustersThatFit(t *testing.T) {
	tier.LongWithRace(t)
	t.Parallel()
	rehearse := func(skew time.Duration) func(*archived) *archived {
		return func(a *archived) *archived {
			b := a.second()
			b.onAll(func(id uint64) { engine.ForArchive(b.db(id)).SetSkew(skew) })
			require.NoError(a.t, b.restore(time.Time{}))
			return b
		}
	}
	clone := func(a *archived) *archived {
		b := a.clone()
		b.onAll(b.archive)
		return b
	}
	for name, tt := range map[string]struct {
		begin func(*archived) *archived
		idle  bool
	}{
		"stranger":                 {begin: (*archived).second},
		"rehearsal":                {begin: rehearse(0)},
		"rehearsal, clock ahead":   {begin: rehearse(time.Hour)},
		"rehearsal, idle original": {begin: rehearse(0), idle: true},
		"clone":                    {begin: clone},
		"clone, idle original":     {begin: clone, idle: true},
	} {
		t.Run(name, func(t *testing.T) {
			withArchive(t, archive.Options{}, func(t *testing.T, a *archived) {
				before := a.writeSlowly(1, 100)
				b := tt.begin(a)
				other := b.writeSlowly(3, 100)
				b.shutDown()
				if tt.idle {
					time.Sleep(noticeTime)
				} else {
					a.writeSlowly(2, 100)
				}
				require.ElementsMatch(t, []string{a.newest().state, other.state}, a.offered("", time.Time{}))
				if got, err := extract(t, a.store, other.at); err == nil {
					require.Equal(t, before.state, got.state)
				}
				a.requireBack(before)
				a.removeRivals()
				time.Sleep(noticeTime)
				a.requireUpToDate()
			})
		})
	}
}

func TestArchiveOffersTheBranchesOfAChain(t *testing.T) {
	withArchive(t, archive.Options{}, func(t *testing.T, a *archived) {
		before := a.writeSlowly(1, 100)
		time.Sleep(10 * time.Second)
		b := a.clone()
		b.onAll(b.archive)
		time.Sleep(3 * time.Second)
		a.store.set(listsLate) // so neither notices the other
		own, other := a.write(1, 100), b.write(1, 100)
		a.shutDown()
		b.shutDown()
		a.store.set(works)
		require.Len(t, a.store.names(".start"), 1)
		require.ElementsMatch(t, []string{own.state, other.state}, a.offered("", time.Time{}))
		a.requireBack(before)
	})
}

func TestArchiveNeedsNoChoiceAfterARebuild(t *testing.T) {
	for _, skew := range []time.Duration{0, time.Hour} {
		withArchive(t, archive.Options{}, func(t *testing.T, a *archived) {
			engine.ForArchive(a.db(1)).SetSkew(skew)
			a.writeSlowly(1, 100)
			a.shutDown()
			a.found(t)
			a.onAll(a.stopArchive)
			require.NoError(t, a.restore(time.Time{}))
			a.write(1, 100)
			a.onAll(func(id uint64) { require.NoError(t, a.Stop(id)) })
			a.onAll(a.start)
			a.onAll(a.archive)
			time.Sleep(5 * time.Second)
			a.requireUpToDate()
		})
	}
}

// The start after a hole must not pass for the beginning of its chain.
func TestArchiveGivesNoEarlierChainForAnExpiredMoment(t *testing.T) {
	tier.LongWithRace(t)
	withArchive(t, archive.Options{Keep: 20 * time.Second}, func(t *testing.T, a *archived) {
		before := a.writeSlowly(1, 100)
		a.shutDown()
		a.found(t)
		require.NoError(t, a.restore(time.Time{}))
		expired := a.writeSlowly(2, 100)
		opening := a.store.names(".start")[1]
		a.onAll(a.stopArchive)
		a.writeSlowly(10, 300<<10)
		a.onAll(a.archive)
		time.Sleep(3 * time.Second)
		a.store.spoil(opening, lose)
		time.Sleep(time.Minute)
		require.Len(t, a.store.names(".start"), 2)
		_, err := extract(t, a.store, expired.at)
		require.ErrorContains(t, err, "does not reach back")
		a.requireBack(before, a.newest())
	})
}

// The schema changes before the new chain begins, so only the recorded recovery links the chains.
func TestArchiveNeedsNoChoiceAfterARecovery(t *testing.T) {
	for name, cold := range map[string]bool{"all can be read": false, "the former chain is in cold storage": true} {
		t.Run(name, func(t *testing.T) {
			withArchive(t, archive.Options{}, func(t *testing.T, a *archived) {
				a.writeSlowly(1, 100)
				a.shutDown()
				for _, name := range a.store.names("") {
					if cold {
						a.store.unreadable.Store(name, nil)
					}
				}
				a.recoverFirst()
				run(t, a.db(1).SQL(), "CREATE TABLE later (v)")
				a.archive(1)
				a.writeSlowly(2, 100)
				require.Equal(t, upToDate, a.notice(1))
				a.requireBack(a.newest())
			})
		})
	}
}
