package replica

import (
	"cmp"
	"errors"
	"io"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/raft/raft"
)

// GroupStatus describes one group on a host.
type GroupStatus struct {
	// Group is the number of the group.
	Group uint64
	// Stopped says why the group does not run on this host, although it has data here. It is empty
	// if the group runs. If the group is stopped, its Status holds only the ID.
	Stopped string
	Status
}

// Status returns the status of all groups that run or have data on this host, by ascending number.
func (h *Host) Status() []GroupStatus {
	all, _ := ask(h.host, func(e *engine, g *group) GroupStatus {
		if g.err != nil {
			return GroupStatus{Group: g.id, Stopped: whyStopped(g.err), Status: Status{ID: e.self}}
		}
		return GroupStatus{Group: g.id, Status: e.status(g)}
	})
	asked := map[uint64]bool{}
	for _, s := range all {
		asked[s.Group] = true
	}
	groups := h.Groups()
	h.host.mu.Lock()
	for _, id := range groups {
		if !asked[id] {
			all = append(all, GroupStatus{Group: id, Stopped: whyStopped(h.host.endings[id]), Status: Status{ID: h.host.cfg.ID}})
		}
	}
	h.host.mu.Unlock()
	slices.SortFunc(all, func(a, b GroupStatus) int { return cmp.Compare(a.Group, b.Group) })
	return all
}

// whyStopped describes why a group does not run, given the error that has ended it or kept it from
// starting. If there is no such error, the group was not started.
func whyStopped(err error) string {
	switch {
	case err == nil:
		return "not started"
	case errors.Is(err, ErrClosed):
		return "closed"
	default:
		return err.Error()
	}
}

// noteFailure stores why a group could not be started.
func (h *host) noteFailure(group uint64, err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.endings[group] = err
}

// noteEnd adds the counts of an ended group to the host's sums. It also stores and logs why the
// group has ended. The mutex of the host must be held.
func (h *host) noteEnd(g *group, err error) {
	h.ended.add(g.counts)
	h.endings[g.id] = err
	level := slog.LevelError
	switch {
	case errors.Is(err, ErrClosed):
		return
	case errors.Is(err, ErrRemoved):
		level = slog.LevelInfo
	}
	g.logger.Log(h.ctx, level, "the member has ended", "err", err)
}

// askedTogether limits the groups that the function ask visits in one event, so that the worker can
// do its other work in between.
const askedTogether = 100

// ask calls f for each group that runs on the host, on the goroutine of the group's worker. It
// returns the answers, and the counts of groups that have ended.
func ask[T any](h *host, f func(*engine, *group) T) (answers []T, ended groupCounts) {
	h.mu.Lock()
	members := slices.Collect(maps.Values(h.groups))
	ended = h.ended
	h.mu.Unlock()
	byWorker := map[*worker][]*group{}
	for _, m := range members {
		byWorker[m.worker] = append(byWorker[m.worker], m.group)
	}
	for w, groups := range byWorker {
		for some := range slices.Chunk(groups, askedTogether) {
			answer := make(chan []T, 1)
			w.event(func(e *engine) {
				var piece []T
				for _, g := range some {
					piece = append(piece, f(e, g))
				}
				answer <- piece
			})
			select {
			case piece := <-answer:
				answers = append(answers, piece...)
			case <-h.ctx.Done():
				return answers, ended
			}
		}
	}
	return answers, ended
}

// HostMetrics are numbers for monitoring a host. The set of metrics is fixed, however many groups
// the host has. All counters are 0 when the host is opened, and include groups that have ended
// since.
type HostMetrics struct {
	// ID is this host.
	ID uint64
	// Running is the number of groups that run on this host. Stopped is the number of groups that
	// have data on this host, but do not run.
	Running, Stopped int
	// Leading is the number of groups that this host leads. Leaderless is the number of groups
	// that run here and have no leader, as far as this host knows.
	Leading, Leaderless int
	// Degraded is the number of running groups that have a member on a silent host: one from which
	// nothing has arrived for 20 ticks. Resting is the number of groups that rest (Config.Quiesce).
	Degraded, Resting int
	// The fields from Commands to SnapshotsReceived are the sums of the same fields in the Metrics
	// of all groups.
	Commands, Reads, Failed                          uint64
	Elections                                        uint64
	SnapshotsSaved, SnapshotsSent, SnapshotsReceived uint64
	// LogWrites counts how often the log, which all groups share, was written and synced.
	// LogBytes is the number of bytes written, and LogTime the time that it took.
	LogWrites, LogBytes uint64
	LogTime             time.Duration
	// LogFull says that the disk has no room for the log, so commands are refused with ErrFull.
	LogFull bool
}

// Metrics returns the current metrics. To see which groups have no leader or do not run, call
// Host.Status.
func (h *Host) Metrics() HostMetrics {
	type answer struct {
		runs, degraded, resting bool
		lead                    uint64
		counts                  groupCounts
	}
	groups, counts := ask(h.host, func(_ *engine, g *group) answer {
		return answer{runs: g.err == nil, degraded: g.degraded(), resting: g.resting, lead: g.lead, counts: g.counts}
	})
	log, calls := h.host.log.Stats(), &h.host.counts
	m := HostMetrics{
		ID:       h.host.cfg.ID,
		Commands: calls.commands.Load(), Reads: calls.reads.Load(), Failed: calls.failed.Load(),
		LogWrites: log.Writes, LogBytes: log.Bytes, LogTime: log.Time, LogFull: h.host.log.Full() != nil,
	}
	for _, g := range groups {
		counts.add(g.counts)
		if !g.runs {
			continue
		}
		m.Running++
		m.Degraded += int(oneIf(g.degraded))
		m.Resting += int(oneIf(g.resting))
		switch g.lead {
		case m.ID:
			m.Leading++
		case raft.None:
			m.Leaderless++
		}
	}
	m.Stopped = max(0, len(h.Groups())-m.Running)
	m.Elections, m.SnapshotsSaved, m.SnapshotsSent, m.SnapshotsReceived = counts.elections, counts.saved, counts.sent, counts.received
	return m
}

// degraded reports whether a member of the group is on a silent host.
func (g *group) degraded() bool {
	for id := range g.members.addresses {
		if n := g.engine.neighbour[id]; n != nil && n.silent {
			return true
		}
	}
	return false
}

func (c *groupCounts) add(other groupCounts) {
	c.elections += other.elections
	c.saved += other.saved
	c.sent += other.sent
	c.received += other.received
}

// WritePrometheus writes the metrics in the text format of Prometheus. They have the same names as
// the metrics of a Member.
func (m HostMetrics) WritePrometheus(w io.Writer) error {
	shared := Metrics{
		Commands: m.Commands, Reads: m.Reads, Failed: m.Failed, Elections: m.Elections,
		SnapshotsSaved: m.SnapshotsSaved, SnapshotsSent: m.SnapshotsSent, SnapshotsReceived: m.SnapshotsReceived,
		LogWrites: m.LogWrites, LogBytes: m.LogBytes, LogTime: m.LogTime, LogFull: m.LogFull,
	}
	return writePrometheus(w, m.ID, append(shared.common(),
		metric{"groups_running", "gauge", "Groups that run on this host.", m.Running},
		metric{"groups_stopped", "gauge", "Groups that have data on this host, but do not run.", m.Stopped},
		metric{"groups_leading", "gauge", "Groups that this host leads.", m.Leading},
		metric{"groups_leaderless", "gauge", "Groups on this host without a known leader.", m.Leaderless},
		metric{"groups_degraded", "gauge", "Groups on this host that have a member on a silent host.", m.Degraded},
		metric{"groups_resting", "gauge", "Groups on this host that rest.", m.Resting},
	))
}
