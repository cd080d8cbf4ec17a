package engine

import "slices"

// heard holds the tick of the last message from each other member.
type heard struct {
	ticks  []heardAt  // a slice, because a map of a few hosts takes more memory
	inline [2]heardAt // the first elements of ticks, to save an allocation
}

type heardAt struct{ host, tick uint64 }

func (h *heard) get(host uint64) (tick uint64, known bool) {
	for i := range h.ticks {
		if h.ticks[i].host == host {
			return h.ticks[i].tick, true
		}
	}
	return 0, false
}

func (h *heard) set(host, tick uint64) {
	for i := range h.ticks {
		if h.ticks[i].host == host {
			h.ticks[i].tick = tick
			return
		}
	}
	if h.ticks == nil {
		h.ticks = h.inline[:0]
	}
	h.ticks = append(h.ticks, heardAt{host, tick})
}

func (h *heard) forget(host uint64) {
	h.ticks = slices.DeleteFunc(h.ticks, func(at heardAt) bool { return at.host == host })
}

func (h *heard) releaseMemory() { h.ticks = unlessEmpty(h.ticks) }

// hears reports whether this member has heard from the given member within the last election
// timeout. Members of a resting group send nothing. During a rest, a member therefore counts as
// heard unless its host is silent.
func (g *Group) hears(id uint64) bool {
	if g.rest.resting {
		n := g.engine.neighbour[id]
		return n != nil && !n.Silent() && !g.rest.absent.Has(id)
	}
	limit := uint64(ElectionTicks)
	if g.engine.cfg.Rests {
		limit += restAfter // the leader may pause its heartbeats for restAfter ticks (rest_ticks.go)
	}
	at, ever := g.heard.get(id)
	return ever && g.engine.now < at+limit
}
