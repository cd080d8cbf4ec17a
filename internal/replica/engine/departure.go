package engine

import (
	"slices"
	"strings"
	"sync/atomic"

	"github.com/raft/raft/internal/replica/health"
)

// Departure says that this host is about to stop. Until it is over, its signs of life and its answers to surveys say so.
//
// A member sets it before it asks the others whether it may stop. So of two that ask at the same time, at least one
// sees the other. That needs no leader, which may be the one that stops.
type Departure struct{ over atomic.Bool }

// DepartureKey is the key under which a context passes a *Departure to a survey.
type DepartureKey struct{}

// End may be called by any goroutine.
func (d *Departure) End() { d.over.Store(true) }

func (d *Departure) isOver() bool { return d.over.Load() }

// departures are those of a host. All its engines share them, because each sends signs of life for the whole host.
type departures struct{ all atomic.Pointer[[]*Departure] }

func (ds *departures) add(d *Departure) {
	for added := false; !added; {
		former := ds.all.Load()
		next := append(lastingOf(former), d)
		added = ds.all.CompareAndSwap(former, &next)
	}
}

func (ds *departures) anyLasts() bool { return len(lastingOf(ds.all.Load())) > 0 }

func lastingOf(all *[]*Departure) []*Departure {
	if all == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(*all), (*Departure).isOver)
}

// noteDeparture announces a departure ahead of the questions of its survey, on the same lane. So a leader either knows
// of it when it judges a change of the members, or has accepted that change before it answers.
func (e *Engine) noteDeparture(d *Departure) {
	if d != nil && d != e.announced {
		e.announced = d
		e.cfg.Load.departures.add(d)
		e.sayAlive()
	}
}

func (e *Engine) departs() bool { return e.cfg.Load.departures.anyLasts() }

// toldDeparture takes the flag aliveDeparts. The workers of a Host send independently, so an older sign of life may
// arrive just after the announcement. It must not end the departure.
func (e *Engine) toldDeparture(n *neighbour, departs bool) {
	if departs && e.cfg.Many {
		n.departsUntil = e.now + AliveTicks
	}
	n.Reserved = departs || e.now < n.departsUntil
}

// KnowsDeparture reports whether a member has reserved a stop.
func (g *Group) KnowsDeparture() bool {
	return !g.in(modeEnded) && g.describeDepartures(g.facts()) != ""
}

// describeDepartures returns a part of Status.Notice.
func (g *Group) describeDepartures(v *health.View) string {
	var names []string
	for _, m := range v.Members {
		if m.Host.Departs() {
			names = append(names, nameOf(g.members)(m.ID))
		}
	}
	if len(names) == 0 {
		return ""
	}
	return "Permission to stop (ok-to-stop) is reserved for " + strings.Join(names, " and ") +
		"; it expires at the restart, or after a minute"
}
