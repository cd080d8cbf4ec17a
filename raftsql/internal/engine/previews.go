package engine

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/raft/raft/internal/sys/notify"
	"github.com/raft/raft/raftsql/internal/pages"
	"github.com/raft/raft/raftsql/internal/turn"
)

// mostPreviews limits the entries that are kept. A member that is further behind gains nothing by them.
const mostPreviews = 64

// previews are the entries that have arrived, but are not applied yet.
type previews struct {
	mu      sync.Mutex
	indexes []uint64 // ascending
	entries [][]byte
	ticket  uint64        // the last turn.Writer.EarlyTicket
	due     chan struct{} // gets a signal when they may give that ticket the turn
}

// Preview implements replica.Previewer.
func (m *Machine) Preview(index uint64, entry []byte) {
	p := &m.previews
	p.mu.Lock()
	defer p.mu.Unlock()
	kept, _ := slices.BinarySearch(p.indexes, index)
	p.remove(kept, len(p.indexes))
	if kept < mostPreviews && len(entry) < pages.PartSize {
		p.indexes = append(p.indexes, index)
		p.entries = append(p.entries, entry)
		p.signal()
	}
}

func (p *previews) remove(first, end int) {
	p.indexes = slices.Delete(p.indexes, first, end)
	p.entries = slices.Delete(p.entries, first, end)
}

func (p *previews) signal() {
	if p.ticket != 0 && len(p.entries) > 0 {
		notify.Send(p.due)
	}
}

func (p *previews) advance(applied, ticket uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	first, _ := slices.BinarySearch(p.indexes, applied+1)
	p.remove(0, first)
	if ticket != p.ticket {
		p.ticket = ticket
		p.signal()
	}
}

// foresee returns the last commit and the entries after it, if they seem to give this member the turn. Release its File.
func (m *Machine) foresee() (_ record, entries [][]byte) {
	p := &m.previews
	m.mu.Lock()
	defer m.mu.Unlock()
	p.mu.Lock()
	defer p.mu.Unlock()
	if m.committed.Format != Pages || !m.committed.WouldPass(p.entries, p.ticket) {
		return record{}, nil
	}
	return m.committed.clone(), slices.Clone(p.entries)
}

// lookAhead lets the writer begin as soon as the last change of its predecessor has arrived.
func (e *Engine) lookAhead(ctx context.Context) {
	for notify.Receive(ctx, e.machine.previews.due) {
		if r, entries := e.machine.foresee(); entries != nil {
			e.beginAfter(&r.State, entries)
		}
	}
}

func (e *Engine) beginAfter(s *turn.State, entries [][]byte) {
	defer s.File.Release()
	committedSchema := s.File.Current.Schema
	for _, entry := range entries {
		if _, err := s.Apply(entry); err != nil { // the machine reports it
			return
		}
	}
	if s.File.Current.Schema != committedSchema {
		return // a restore may lack migrations, and a program looks for those only in the committed state
	}
	e.update(func() { e.writer.BeginEarly(s, time.Now()) })
}
