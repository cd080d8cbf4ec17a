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
}

func (m *member) HoldsFetches() bool { return m.server.HoldsFetches() }

func (m *member) DelayFetched(stop <-chan struct{}) { m.server.DelayFetched(stop) }

func (m *member) FetchesAwaited(members []uint64) {
	m.lock()
	defer m.unlock()
	before := m.fetches.awaited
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
	delete(m.fetches.awaited, id)
}

// suspectFetch looks for a result that the member has needed since before a tick.
func (m *member) suspectFetch(tick int) []rule.Finding {
	for _, id := range slices.Sorted(maps.Keys(m.fetches.awaited)) {
		since := m.fetches.awaited[id]
		if since >= tick {
			continue
		}
		purpose, missing := fmt.Sprint("for member ", id), "Fetched has not got its result"
		if id == raft.None {
			purpose = "of entries to apply"
		}
		if m.fetches.takenAt <= since {
			missing = "TakeFetches was not called"
		}
		return []rule.Finding{m.finding(rule.FinishFetches, "has waited %d ticks for a Fetch %s, but %s", m.signs.ticks-since, purpose, missing)}
	}
	return nil
}
