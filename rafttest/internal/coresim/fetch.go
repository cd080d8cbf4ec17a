package coresim

import (
	"errors"
	"slices"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/testing/simrule"
	"github.com/raft/raft/rafttest/internal/marks"
)

var errReadFailed = errors.New("rafttest: simulated read error")

// OpenFetch is a Fetch whose result the member has not received yet.
type OpenFetch struct {
	raft.Fetch
	// Number counts the member's fetches since its first start.
	Number uint64
	// result is nil until the disk was read.
	result *raft.FetchResult
}

// WasRead reports whether the disk was read already, so that only the delivery remains.
func (f *OpenFetch) WasRead() bool { return f.result != nil }

// FetchAction returns an action of the given kind for m.Fetches[i].
func (m *Member) FetchAction(kind ActionKind, i int) Action {
	a := Action{Kind: kind, Member: m.ID, Target: m.Fetches[i].For}
	for _, older := range m.Fetches[:i] {
		if older.For == a.Target {
			a.N++
		}
	}
	return a
}

// fetchOf returns the position in m.Fetches of the Fetch that an action selects, or -1.
func (m *Member) fetchOf(a *Action) int {
	var older uint64
	for i := range m.Fetches {
		if m.Fetches[i].For != a.Target {
			continue
		}
		if older == a.N {
			return i
		}
		older++
	}
	return -1
}

// takeFetches takes the new fetches of a member. They wait for ActFetched or ActFetchFailed.
func (c *Cluster) takeFetches(m *Member) {
	for _, f := range m.Node.TakeFetches() {
		c.checkFetch(m, f)
		m.fetchCount++
		m.Fetches = append(m.Fetches, OpenFetch{Fetch: f, Number: m.fetchCount})
	}
}

// actOnFetch performs ActFetch, ActFetched or ActFetchFailed. It reports whether the action was possible.
func (c *Cluster) actOnFetch(m *Member, a *Action) bool {
	i := m.fetchOf(a)
	if i < 0 {
		return false
	}
	f := m.Fetches[i]
	switch {
	case a.Kind == ActFetch && f.WasRead():
		return false
	case a.Kind == ActFetch:
		m.Fetches[i].result = new(m.Disk.fetch(f.Fetch))
	case a.Kind == ActFetchFailed:
		c.deliverFetch(m, i, raft.FetchResult{Fetch: f.Fetch, Err: errReadFailed})
	case f.WasRead():
		c.deliverFetch(m, i, *f.result)
	default:
		c.deliverFetch(m, i, m.Disk.fetch(f.Fetch))
	}
	return true
}

// deliverFetch gives a member the result of m.Fetches[i].
func (c *Cluster) deliverFetch(m *Member, i int, res raft.FetchResult) {
	m.Fetches = slices.Delete(m.Fetches, i, i+1)
	needed := m.needs(res.Fetch)
	c.markFetch(res, needed)
	fatal := needed && errors.Is(res.Err, errReadFailed)
	switch err := m.Node.Fetched(res); {
	case fatal && errors.Is(err, errReadFailed):
		c.Mark(marks.FetchFailed)
		c.stop(m, 0)
	case fatal:
		c.broken(simrule.BackgroundFetches, m, "keeps running after its Fetch of %s has failed; it must stop with that error", describeFetch(res.Fetch))
	case err != nil && !needed:
		c.broken(simrule.BackgroundFetches, m, "stops because of a Fetch of %s, whose result it no longer needs and must ignore: %v",
			describeFetch(res.Fetch), err)
	case err != nil:
		c.stopOnError(m, err)
	}
}

func (c *Cluster) markFetch(res raft.FetchResult, needed bool) {
	switch {
	case !needed:
		c.Mark(marks.FetchOutdated)
	case errors.Is(res.Err, raft.ErrCompacted):
		c.Mark(marks.FetchCompacted)
	case res.Snapshot != nil:
		c.Mark(marks.SnapshotFetched)
	case res.Err == nil && res.Fetch.For == raft.None:
		c.Mark(marks.EntriesFetchedToApply)
	case res.Err == nil:
		c.Mark(marks.EntriesFetchedToSend)
	}
}

func describeFetch(f raft.Fetch) string {
	switch {
	case f.Hi == 0:
		return "the snapshot for member " + decimal(f.For)
	case f.For == raft.None:
		return "entries from index " + decimal(f.Lo) + " on, to apply"
	default:
		return "entries from index " + decimal(f.Lo) + " on, for member " + decimal(f.For)
	}
}
