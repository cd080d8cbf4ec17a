package watch

import (
	"fmt"
	"maps"
	"slices"

	"github.com/raft/raft"
	"github.com/raft/raft/rafttest/internal/rule"
)

// fetches tracks the results that a member waits for. A dropped Fetch looks like a slow one, so it is only a suspect.
// The core says which results it needs, so a caller that drops only needless ones is none.
type fetches struct {
	// awaited has the tick at which each wait was first seen, by Fetch.For.
	awaited map[uint64]int
	// takenAt is the tick of the last call of TakeFetches.
	takenAt int
	// abandoned describes the last long wait that has ended without a result, at the tick abandonedAt.
	// A leader gives up its leadership after such a wait. abandonedFor is its Fetch.For.
	abandoned    []rule.Finding
	abandonedAt  int
	abandonedFor uint64
}

func (m *member) HoldsFetches() bool { return m.server.HoldsFetches() }

func (m *member) DelayFetched(stop <-chan struct{}) { m.server.DelayFetched(stop) }

func (m *member) FetchesAwaited(members []uint64) {
	m.lock()
	defer m.unlock()
	before := m.fetches.awaited
	for id, since := range before {
		if m.signs.ticks-since > longWait*m.start.electionTick && !slices.Contains(members, id) {
			m.fetches.abandoned = m.describeWait(id, since)
			m.fetches.abandonedAt = m.signs.ticks
			m.fetches.abandonedFor = id
		}
	}
	m.fetches.awaited = map[uint64]int{}
	for _, id := range members {
		since, waited := before[id]
		if !waited {
			since = m.signs.ticks
		}
		m.fetches.awaited[id] = since
	}
}

func (m *member) FetchesTaken() {
	m.lock()
	defer m.unlock()
	m.fetches.takenAt = m.signs.ticks
}

func (m *member) Fetched(id uint64) {
	m.lock()
	defer m.unlock()
	if _, isAwaited := m.fetches.awaited[id]; !isAwaited && id == m.fetches.abandonedFor {
		m.fetches.abandoned = nil // the read was only slow
	}
	delete(m.fetches.awaited, id)
}

// suspectFetch looks for a result that the member has needed since before a tick, or has given up on after it.
func (m *member) suspectFetch(tick int) []rule.Finding {
	for _, id := range slices.Sorted(maps.Keys(m.fetches.awaited)) {
		if since := m.fetches.awaited[id]; since < tick {
			return m.describeWait(id, since)
		}
	}
	if m.fetches.abandonedAt > tick {
		return m.fetches.abandoned
	}
	return nil
}

func (m *member) describeWait(id uint64, since int) []rule.Finding {
	purpose, missing := fmt.Sprint("for member ", id), "the result was never passed to Fetched"
	if id == raft.None {
		purpose = "of entries to apply"
	}
	if m.fetches.takenAt <= since {
		missing = "TakeFetches was not called"
	}
	return []rule.Finding{m.finding(rule.FinishFetches, "has waited %d ticks for a Fetch %s, but %s", m.signs.ticks-since, purpose, missing)}
}
