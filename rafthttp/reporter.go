package rafthttp

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/sys/notify"
)

// unreachableInterval is the shortest time between two reports that the same member is unreachable.
const unreachableInterval = 100 * time.Millisecond

// reporter calls Raft.ReportUnreachable, Raft.ReportSnapshot and Config.OnRemoved from its own
// goroutine. Other goroutines only queue a report, and do not wait for the call. So they cannot
// deadlock, even if they hold a lock that Raft needs.
type reporter struct {
	raft      Raft
	onRemoved func(by uint64) // nil if the user has set none
	wake      wakeup

	mu      sync.Mutex
	waiting []report

	unreachableCalls, snapshotCalls atomic.Uint64
}

// report is a call that the reporter will make.
type report struct {
	kind   reportKind
	id     uint64
	status raft.SnapshotStatus // only for reportSnapshot
}

type reportKind uint8

const (
	reportUnreachable reportKind = iota
	reportSnapshot
	reportRemoved
)

func newReporter(r Raft, onRemoved func(by uint64)) *reporter {
	return &reporter{raft: r, onRemoved: onRemoved, wake: newWakeup()}
}

// removed queues a call of OnRemoved: a peer says that this member was removed from the cluster.
func (r *reporter) removed(by uint64) {
	if r.onRemoved != nil {
		r.add(report{kind: reportRemoved, id: by})
	}
}

// unreachable reports that messages to the member may be lost.
func (r *reporter) unreachable(id uint64) { r.add(report{kind: reportUnreachable, id: id}) }

func (r *reporter) snapshot(id uint64, status raft.SnapshotStatus) {
	r.add(report{kind: reportSnapshot, id: id, status: status})
}

// add queues a report, unless an equal one already waits. Reports of successful snapshots are
// always queued.
func (r *reporter) add(added report) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if added.status != raft.SnapshotFinish && slices.Contains(r.waiting, added) {
		return
	}
	r.waiting = append(r.waiting, added)
	notify.Send(r.wake)
}

// run makes the reports until ctx ends. After calling ReportUnreachable, it holds back new reports
// of unreachable members for unreachableInterval. It makes all other reports at once.
func (r *reporter) run(ctx context.Context) {
	ready := time.NewTimer(0)
	defer ready.Stop()
	mayReport := false
	for {
		select {
		case <-ctx.Done():
			return
		case <-ready.C:
			mayReport = true
		case <-r.wake:
		}
		for _, due := range r.take(mayReport) {
			if ctx.Err() != nil {
				return
			}
			switch due.kind {
			case reportRemoved:
				r.onRemoved(due.id)
			case reportSnapshot:
				r.raft.ReportSnapshot(due.id, due.status)
				r.snapshotCalls.Add(1)
			case reportUnreachable:
				r.raft.ReportUnreachable(due.id)
				r.unreachableCalls.Add(1)
				mayReport = false
				ready.Reset(unreachableInterval)
			}
		}
	}
}

// take removes and returns the waiting reports. If withLost is false, the reports of unreachable
// members stay in the queue.
func (r *reporter) take(withLost bool) (due []report) {
	r.mu.Lock()
	defer r.mu.Unlock()
	var left []report
	for _, w := range r.waiting {
		if w.kind == reportUnreachable && !withLost {
			left = append(left, w)
		} else {
			due = append(due, w)
		}
	}
	r.waiting = left
	return due
}
