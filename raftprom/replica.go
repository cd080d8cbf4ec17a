package raftprom

import (
	"errors"
	"io"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/raft/raft/internal/replica/series"
	"github.com/raft/raft/internal/sys/metrics"
	"github.com/raft/raft/replica"
)

// Member returns a collector for the series of [replica.Metrics.WritePrometheus]. cluster is the value of the label
// cluster_id: see the package comment. Member calls m.Metrics once, to learn the member's id and group.
//
// m may be a group of a Host, also if the Host has a collector in the same registry. Each such group adds about 95 series.
func Member(cluster string, m replica.AnyMember) prometheus.Collector {
	read := func(p *metrics.Page) error { return p.Capture(m.Metrics().WritePrometheus) }
	return newCollector(identityOf(cluster, m), read, series.Common, series.Member)
}

// Host returns a collector for the series of [replica.HostMetrics.WritePrometheus]. They sum up all groups, so their
// number does not grow with the groups. cluster is the value of the label cluster_id: see the package comment.
func Host(cluster string, h *replica.Host) prometheus.Collector {
	read := func(p *metrics.Page) error { return p.Capture(h.Metrics().WritePrometheus) }
	return newCollector(identity{cluster: cluster, member: h.ID()}, read, series.Common, series.Host)
}

// DB is a *raftsql.DB, or a type that embeds one. The interface keeps SQLite out of programs that do not use it.
type DB interface {
	// Member returns the member that replicates the database.
	Member() replica.AnyMember
	// WritePrometheus must be the method of raftsql.DB. Text from another source fails the scrape.
	WritePrometheus(io.Writer) error
}

// Database returns a collector for a database of package raftsql. It gives the series of the database and those of its
// member, so do not register [Member] for it too. cluster is the value of the label cluster_id: see the package comment.
func Database(cluster string, db DB) prometheus.Collector {
	m := db.Member()
	read := func(p *metrics.Page) error {
		return errors.Join(p.Capture(m.Metrics().WritePrometheus), p.Capture(db.WritePrometheus))
	}
	return newCollector(identityOf(cluster, m), read, series.Common, series.Member, series.Database)
}

func identityOf(cluster string, m replica.AnyMember) identity {
	now := m.Metrics()
	return identity{cluster: cluster, member: now.Status.ID, group: now.Group}
}
