package simhost

import (
	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/internal/replica/kernel"
	"github.com/raft/raft/internal/replica/private"
)

// driver is the kernel.Driver of a Host. It keeps slow work until the simulator asks for it.
type driver struct{ *Host }

func (d driver) Apply(_ int, tasks []engine.Task) {
	for _, t := range tasks {
		d.members[t.Group].submit(t)
	}
}

func (d driver) Store(_ *engine.Group, store func()) { d.clock.later(store) }

func (d driver) Tidy(g *engine.Group, removeSnapshots func() error) {
	m := d.members[g]
	m.tidy = append(m.tidy, tidyJob{drop: removeSnapshots})
}

func (d driver) FetchEntries(f *kernel.EntryFetch) { d.fetches = append(d.fetches, f) }

func (d driver) Fetch(_ *kernel.Worker, e engine.FetchSnapshot) {
	m := d.members[e.Group]
	m.wanted, m.fetchStopped = &e, false
}

func (d driver) StopFetches() {
	for _, m := range d.members {
		m.fetchStopped = true
	}
}

func (d driver) ViewChanged(e engine.ViewChanged) { d.members[e.Group].view = e.View }

func (d driver) Ended(e engine.GroupEnded) {
	m := d.members[e.Group]
	m.err, m.lastWrite, m.view.Leads = private.Reveal(e.Err), d.writer.submitted, Leadership{}
}
