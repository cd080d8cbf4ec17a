package host

import (
	"time"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/datadir"
	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/internal/replica/kernel"
	"github.com/raft/raft/internal/replica/runner"
	"github.com/raft/raft/internal/sys/notify"
)

// driver is the Driver of a Host. It gives slow work to goroutines.
type driver struct{ *Host }

func (d driver) Apply(worker int, tasks []engine.Task) { d.loops[worker].apply(tasks) }

func (d driver) Store(g *engine.Group, store func()) {
	if g != nil {
		runner.Of(g).Go(store)
	} else {
		d.running.Go(store)
	}
}

func (d driver) Tidy(g *engine.Group, removeSnapshots func() error) {
	runner.Of(g).Go(func() {
		if err := removeSnapshots(); err != nil {
			d.logger.Warn("removing old snapshots failed", "err", err)
		}
	})
}

// FetchEntries lets Host.close wait for the read. A member that ends does not wait: its log stays open.
func (d driver) FetchEntries(f *kernel.EntryFetch) {
	d.running.Go(func() {
		f.Read()
		f.Finish()
	})
}

func (d driver) Fetch(w *kernel.Worker, e engine.FetchSnapshot) { d.fetch(w, e) }

func (d driver) StopFetches() { d.fetches.stop(base.ErrFull) }

func (d driver) ViewChanged(e engine.ViewChanged) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if m := d.groups[e.Group.ID()]; m != nil {
		m.setView(e.View)
	}
}

func (d driver) Ended(e engine.GroupEnded) {
	d.mu.Lock()
	m := d.groups[e.Group.ID()]
	delete(d.groups, e.Group.ID())
	d.noteEnd(e.Group, e.Err)
	m.err = e.Err
	m.setView(engine.View{Lead: m.view.Lead, Members: m.view.Members}) // it leads no more
	d.mu.Unlock()
	close(m.ended)
	d.running.Go(m.finish)
}

// roomPause lies between two checks for free space, while the log is full.
const roomPause = 100 * time.Millisecond

// watchRoom calls CheckRoom whenever the log may be full, until the host ends.
func (h *Host) watchRoom() {
	for {
		select {
		case <-h.ctx.Done():
			return
		case <-h.MaybeFull():
		}
		for pauses := 0; ; pauses++ {
			if full := h.CheckRoom(pauses); !full {
				break
			}
			if notify.Sleep(h.ctx, roomPause) != nil {
				return
			}
		}
	}
}

// watchAuditor calls SaveNotes when there is news, until the host has ended.
func (h *Host) watchAuditor() {
	for ended := false; !ended; {
		select {
		case <-h.ctx.Done():
			ended = true
		case <-h.Noted():
		}
		h.SaveNotes(ended)
		_ = notify.Sleep(h.ctx, datadir.AuditorTicks*h.cfg.Tick)
	}
}
