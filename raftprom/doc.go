// Package raftprom exports the metrics of this library through Prometheus' Go client.
//
//	prometheus.MustRegister(raftprom.Member("ledger", member))
//
// [Member], [Host] and [Database] give the series of the methods WritePrometheus. [Node] is for programs on the core,
// and uses the same names where the meaning is the same. So the alert rules in replica/admin/deploy/alerts.yml work
// with all of them, though [Node] lists some that never fire for it. A program without Prometheus' client needs none of
// this: package admin serves the same text.
//
// # Labels
//
// Each series has the labels cluster_id, member and group. The group is empty unless the collector is that of one group
// of a Host. Prometheus treats an empty label as an absent one.
//
// cluster_id is the name that you give to the constructor. Use the same name on all members of a cluster, because the
// alert rules judge each cluster_id by itself. It may be empty if the registry has only one cluster. Unlike the id that
// a cluster chooses for itself, the name is known before a member has joined and after it has stopped, so the labels
// of a collector never change.
//
// Two collectors with the same three labels would collide, so Register refuses the second. If you open a member
// again, unregister its former collector first.
//
// # Stuck and stopped members
//
// A collector reads its numbers at each scrape, and waits at most 3 s for them. If the member takes longer, the
// collector gives only replica_troubled 1, and the rest of the scrape succeeds. Further scrapes then neither wait nor
// pile up, until the member responds.
//
// A member that has stopped reports no leader and no voters, until you unregister its collector.
package raftprom
