package engine

import (
	"cmp"
	"context"
	"encoding/json"
	"io"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/raft/raft/internal/sys/notify"
	"github.com/raft/raft/replica"
)

// checkStore ends the member if its disk has failed.
func (e *Engine) checkStore() {
	failure := e.machine.store.Failure()
	e.update(func() { e.failure = failure })
	if failure != nil {
		e.log.Error("this member stops, because its database storage has failed", "err", failure)
		_ = e.Close() // Err returns the failure
	}
}

// acceptFiles lets the store change its files, once the member serves with them.
func (e *Engine) acceptFiles(ctx context.Context) {
	for ; ctx.Err() == nil; _ = notify.Sleep(ctx, e.tick) {
		if err := e.ReadLocal(replica.AllowDiverged(ctx), func(*Machine) { e.machine.store.Accept() }); err == nil {
			return
		}
	}
}

// makeWayForRepair gives up blocks without a checkpoint, if a snapshot may not fit beside them. They are of use only
// to an operator who has no other copy.
func (e *Engine) makeWayForRepair(ctx context.Context, blocks int64) {
	m := e.machine
	if blocks == 0 || m.disk.Free() > blocks {
		return
	}
	if all := e.Survey(ctx); slices.ContainsFunc(all, seemsWhole) {
		m.saving <- struct{}{}
		defer func() { <-m.saving }()
		m.store.DropUnlisted()
	}
}

func seemsWhole(s replica.Status) bool {
	return s.Unready == "" && s.Leader != 0 && !s.Flawed
}

// IntactPeer returns another member that serves, and knows of no corrupt block, or 0.
func (e *Engine) IntactPeer(ctx context.Context) uint64 {
	own := e.Status().ID
	for _, s := range e.Survey(ctx) {
		if s.ID != own && seemsWhole(s) {
			return s.ID
		}
	}
	return 0
}

// ResumeDamaged implements replica.Resumer.
func (m *Machine) ResumeDamaged() (uint64, error) {
	m.saving <- struct{}{}
	defer func() { <-m.saving }()
	if err := cmp.Or(m.store.Failure(), m.working.refusal, m.committed.refusal); err != nil {
		return 0, err
	}
	last, err := m.lastCommit()
	if err != nil {
		return 0, err
	}
	m.working.File.Release()
	m.working = last
	m.failure = nil
	m.publish()
	m.changes.addAnything()
	return last.Index, nil
}

// lastCommit is like hold, but loads the checkpoint if Applied has failed to.
func (m *Machine) lastCommit() (r record, err error) {
	if m.store.Err() == nil {
		return m.hold(), nil
	}
	var note []byte
	if r.File, note, err = m.store.Reload(); err == nil {
		err = json.Unmarshal(note, &r)
	}
	return r, err
}

const (
	// A pass reads its first quickScrub MiB at 8 MiB a second, and the rest at 1 MiB a second.
	quickScrub = 64
	// The pause after it is scrubRests times as long, and at least leastRest.
	scrubRests = 4
	leastRest  = 10 * time.Second
)

// scrub reads all blocks again and again, so that damage is found while other members have good copies.
func (e *Engine) scrub(ctx context.Context) {
	for rest := time.Second; ctx.Err() == nil; {
		_ = notify.Sleep(ctx, rest)
		began := time.Now()
		if err := e.readAll(ctx); err == nil && !e.machine.flaws.known() {
			e.ReportFlaw(nil) // an earlier run may have reported one
		}
		rest = max(leastRest, scrubRests*time.Since(began))
	}
}

// readAll begins anywhere, so that frequent restarts leave no part out. It holds no version while it pauses.
func (e *Engine) readAll(ctx context.Context) error {
	pieces := e.Outline().Size/mib + 1
	first := rand.N(pieces)
	for i := int64(0); i < pieces && ctx.Err() == nil; i++ {
		r := e.machine.hold()
		_, err := io.Copy(io.Discard, io.NewSectionReader(r.File.Current, (first+i)%pieces*mib, mib))
		r.File.Release()
		switch {
		case err != nil: // the store has reported it
			return err
		case i < quickScrub:
			_ = notify.Sleep(ctx, time.Second/8)
		default:
			_ = notify.Sleep(ctx, time.Second)
		}
	}
	return ctx.Err()
}
