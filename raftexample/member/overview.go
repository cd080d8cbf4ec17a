package member

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/raft/raft/raftexample/api"
	"github.com/raft/raft/raftexample/httpapi"
	"github.com/raft/raft/raftexample/internal/metrics"
)

const (
	// activitySeconds is the number of seconds for which activity is remembered.
	activitySeconds = 180
	maxElections    = 20
	reportPath      = peerPrefix + "/report"
	reportWait      = time.Second
	// keyRoute is the route of requests about keys.
	keyRoute = "/kv/"
)

// activity has the requests and syncs of the last minutes, and the last elections.
type activity struct {
	now func() time.Time

	mu sync.Mutex
	// seconds is a ring buffer: the activity at Unix time s is at index s % len(seconds).
	seconds   [activitySeconds + 1]second
	elections []httpapi.Election // oldest first
}

// second is the activity within one second.
type second struct {
	at             int64
	served, failed int
	total, slowest time.Duration

	syncs                   int
	syncTotal, slowestFsync time.Duration
}

// current returns the record of the current second. The caller holds mu.
func (a *activity) current() *second {
	at := a.now().Unix()
	s := &a.seconds[at%int64(len(a.seconds))]
	if s.at != at {
		*s = second{at: at}
	}
	return s
}

// synced records a sync of the log.
func (a *activity) synced(took time.Duration) {
	a.mu.Lock()
	defer a.mu.Unlock()
	s := a.current()
	s.syncs++
	s.syncTotal += took
	s.slowestFsync = max(s.slowestFsync, took)
}

// fsync returns the mean and the longest duration of recent syncs, in milliseconds.
func (a *activity) fsync() (mean, slowest float64) {
	first := a.now().Unix() - activitySeconds
	a.mu.Lock()
	defer a.mu.Unlock()
	var all second
	for _, s := range a.seconds {
		if s.at >= first {
			all.syncs += s.syncs
			all.syncTotal += s.syncTotal
			all.slowestFsync = max(all.slowestFsync, s.slowestFsync)
		}
	}
	return milliseconds(all.syncTotal) / float64(max(all.syncs, 1)), milliseconds(all.slowestFsync)
}

// observer passes measurements to the metrics and to the web page of the member.
type observer struct {
	*metrics.Timings
	activity *activity
}

func (o observer) Saved(took time.Duration, synced bool) {
	o.Timings.Saved(took, synced)
	if synced {
		o.activity.synced(took)
	}
}

// served records the answer to a request about keys.
func (a *activity) served(route string, status int, took time.Duration) {
	if route != keyRoute {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	s := a.current()
	if status >= http.StatusInternalServerError {
		s.failed++
		return
	}
	s.served++
	s.total += took
	s.slowest = max(s.slowest, took)
}

func (a *activity) elected(leader, term uint64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.elections = append(a.elections, httpapi.Election{At: a.now().UnixMilli(), Leader: leader, Term: term})
	if len(a.elections) > maxElections {
		a.elections = slices.Clone(a.elections[1:])
	}
}

// report returns the recorded activity, newest first.
func (a *activity) report() ([]httpapi.Second, []httpapi.Election) {
	now := a.now().Unix()
	a.mu.Lock()
	defer a.mu.Unlock()
	seconds := make([]httpapi.Second, activitySeconds)
	for i := range seconds {
		at := now - 1 - int64(i)
		s := a.seconds[at%int64(len(a.seconds))]
		if s.at != at {
			continue
		}
		mean := milliseconds(s.total) / float64(max(s.served, 1))
		seconds[i] = httpapi.Second{Served: s.served, Failed: s.failed, Mean: mean, Slowest: milliseconds(s.slowest)}
	}
	elections := slices.Clone(a.elections)
	slices.Reverse(elections)
	return seconds, elections
}

func milliseconds(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }

// watchElections records each new leader, and each loss of a leader, until ctx ends.
func (m *Member) watchElections(ctx context.Context) {
	for {
		leader, changed := m.node.Leader()
		m.activity.elected(leader, m.node.Status().Term)
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}

// report returns this member's report about itself.
func (m *Member) report() *httpapi.Report {
	seconds, elections := m.activity.report()
	return &httpapi.Report{
		Status: m.node.Status(), Activity: seconds, Elections: elections, Clients: m.clientURL(), Disk: m.disk(),
	}
}

// disk returns the state of the disk. Unknown values are 0.
func (m *Member) disk() httpapi.Disk {
	d := httpapi.Disk{Full: m.room.isLow()}
	d.Used, _ = m.storage.DiskUsage()
	d.Free, _ = m.diskFree()
	d.Fsync, d.SlowestFsync = m.activity.fsync()
	return d
}

// clientURL returns the URL for clients, as far as this member knows it. If the member listens at
// all addresses, the URL has the host that peers use.
func (m *Member) clientURL() string {
	host, port, err := net.SplitHostPort(m.ClientAddr())
	if err != nil {
		return ""
	}
	if addr, err := netip.ParseAddr(host); err == nil && addr.IsUnspecified() {
		host = hostOf(m.cfg.self())
	}
	scheme := "http"
	if m.security.clients != nil {
		scheme = "https"
	}
	return scheme + "://" + net.JoinHostPort(host, port)
}

// cluster requests the reports of all members in parallel.
func (m *Member) cluster(ctx context.Context) httpapi.Cluster {
	ctx, cancel := context.WithTimeout(ctx, reportWait)
	defer cancel()
	reached := m.membersAsReached()
	members := askAll(m.node.Members(), func(member api.Member) httpapi.ClusterMember {
		if member.ID == m.cfg.ID {
			return httpapi.ClusterMember{Member: member, Report: m.report()}
		}
		report, err := m.peers.report(ctx, member.ID, cmp.Or(find(reached, member.ID).URL, member.URL))
		if err != nil {
			return httpapi.ClusterMember{Member: member, Error: err.Error()}
		}
		return httpapi.ClusterMember{Member: member, Report: report}
	})
	return httpapi.Cluster{Asked: m.cfg.ID, Now: time.Now().UnixMilli(), Members: members}
}

// report requests the member's report.
func (c *peerClient) report(ctx context.Context, id uint64, peerURL string) (*httpapi.Report, error) {
	report := &httpapi.Report{}
	if _, err := c.askJSON(ctx, http.MethodGet, peerURL+reportPath, report); err != nil {
		return nil, err
	}
	if report.Status.ID != id {
		return nil, fmt.Errorf("peer URL %s is that of member %d, not of the expected member", peerURL, report.Status.ID)
	}
	return report, nil
}
