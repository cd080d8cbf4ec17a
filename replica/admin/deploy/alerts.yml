# Alert rules for Prometheus, for members and Hosts of package replica. Give each cluster a job of its own.
# "raftctl status" names the cause of most alerts, and docs/operate/disasters.md says what to do.
groups:
  - name: replica
    rules:
      - alert: ReplicaClusterDown
        # Jobs may have any name. So this covers all that had a member within the last week.
        # Targets that vanish from discovery have no "up" at all. Silence this for a cluster that you retire.
        expr: count by (job) (last_over_time(replica_log_full[1w])) unless on (job) up == 1
        for: 30s
        labels: {severity: page}
        annotations: {summary: "Prometheus cannot scrape any member of {{ $labels.job }}"}
      - alert: ReplicaNoMajority
        expr: max by (job, cluster_id, group) (replica_voters_up - replica_voters / 2) <= 0
        for: 30s
        labels: {severity: page}
        annotations: {summary: "No member of {{ $labels.job }} can reach a majority, so commands cannot be committed: start the missing members"}
      - alert: ReplicaMajorityUnfit
        # A member that has ended or is cut off knows nothing of the others. Hosts have different groups, so each counts.
        expr: >-
          max by (job, cluster_id, group) (replica_voters_spare and replica_voters_up > replica_voters / 2) < 0
          or min by (job) (replica_voters_spare and replica_groups_leaderless == 0) < 0
        for: 30s
        labels: {severity: page}
        annotations: {summary: "A majority of {{ $labels.job }} is running, but cannot store or apply commands: run raftctl status to see why"}
      - alert: ReplicaNoLeader
        expr: max by (job, cluster_id, group) (replica_leader_known) == 0 and max by (job, cluster_id, group) (replica_voters_up - replica_voters / 2) > 0
        for: 30s
        labels: {severity: page}
        annotations: {summary: "A majority of {{ $labels.job }} is running, but has not elected a leader, so commands cannot be committed"}
      - alert: ReplicaGroupsLeaderless
        expr: replica_groups_leaderless > 0
        for: 1m
        labels: {severity: page}
        annotations: {summary: "{{ $value }} groups on {{ $labels.instance }} have no leader, so commands sent to them on this host cannot complete"}
      - alert: ReplicaDiverged
        # Only a comparison with a replica.Digester finds this.
        expr: max by (job, cluster_id, group) (replica_diverged) > 0
        labels: {severity: page}
        annotations: {summary: "The members of {{ $labels.job }} have different states or digests: run raftctl status before you replace a member"}
      - alert: ReplicaAllDiverged
        expr: min by (job, cluster_id, group) (replica_diverged_self) > 0
        labels: {severity: page}
        annotations: {summary: "All running members of {{ $labels.job }} refuse reads and commands, because their states differ: run raftctl status"}
      - alert: ReplicaGroupsDiverged
        expr: max by (job) (replica_groups_diverged) > 0
        labels: {severity: page}
        annotations: {summary: "In at least {{ $value }} groups of {{ $labels.job }}, the members have different states"}
      - alert: ReplicaTwoClusters
        expr: max by (job, cluster_id) (replica_split) > 0
        labels: {severity: page}
        annotations: {summary: "Split brain in {{ $labels.job }}: a member was recovered into a new cluster, but the old cluster is still running. Stop one of the two, and keep its data directories"}
      - alert: ReplicaFilesMissing
        expr: replica_files_missing == 1
        for: 30s
        labels: {severity: page}
        annotations: {summary: "Data files of {{ $labels.instance }} were deleted, so a restart would lose its data: do not stop it, and take a backup now"}
      - alert: ReplicaDiskFull
        expr: replica_log_full == 1 unless replica_files_missing == 1
        for: 30s
        labels: {severity: page}
        annotations: {summary: "The Raft log of {{ $labels.instance }} cannot grow, so the member rejects commands. Its disk may be full: see its status"}
      - alert: ReplicaDiskTooSmall
        expr: raftsql_disk_missing_bytes > 0
        for: 5m
        labels: {severity: warn}
        annotations: {summary: "The disk of {{ $labels.instance }} needs {{ $value | humanize1024 }}B more space, or its database may be unable to catch up after downtime"}
      - alert: ReplicaArchiveBehind
        expr: raftsql_archive_age_seconds > 300
        for: 1m
        labels: {severity: warn}
        annotations: {summary: "{{ $labels.instance }} reports that the backup archive is {{ $value | humanizeDuration }} behind the database: see that member's status for the cause"}
      - alert: ReplicaArchiveHasRival
        expr: raftsql_archive_rival_chains > 0
        for: 5m
        labels: {severity: warn}
        annotations: {summary: "Another cluster or a cloned server has written to the backup archive of {{ $labels.instance }}, so raftsql archive extract needs --chain to select a history: see that member's status for what to do"}
      - alert: ReplicaArchiveStopped
        expr: count by (job) (last_over_time(raftsql_archive_age_seconds[1w])) and on (job) up == 1 unless on (job) raftsql_archive_age_seconds
        for: 5m
        labels: {severity: warn}
        annotations: {summary: "No member of {{ $labels.job }} is writing to the backup archive any more"}
      - alert: ReplicaMemberDown
        expr: up == 0 and on (job, instance) last_over_time(replica_log_full[1w])
        for: 2m
        labels: {severity: warn}
        annotations: {summary: "Prometheus cannot scrape {{ $labels.instance }}"}
      - alert: ReplicaPeerSilent
        expr: count by (job, cluster_id, group, peer) (replica_peer_up == 0)
        for: 1m
        labels: {severity: warn}
        annotations: {summary: "{{ $value }} members of {{ $labels.job }} cannot reach member {{ $labels.peer }}: start it, or replace it"}
      - alert: ReplicaPeerUnfit
        expr: count by (job, cluster_id, group, peer) (replica_peer_unfit == 1 and replica_peer_up == 1)
        for: 1m
        labels: {severity: warn}
        annotations: {summary: "Member {{ $labels.peer }} of {{ $labels.job }} is reachable, but too unhealthy to count towards a majority: run raftctl status to see why"}
      - alert: ReplicaMemberTroubled
        expr: replica_troubled == 1
        for: 5m
        labels: {severity: warn}
        annotations: {summary: "{{ $labels.instance }} has trouble with its disk, its state machine, its snapshots or its network: run raftctl status to see the cause"}
      - alert: ReplicaTwoVoters
        expr: max by (job, cluster_id, group) (replica_voters) == 2
        for: 1h
        labels: {severity: warn}
        annotations: {summary: "{{ $labels.job }} has only two voters, so it cannot tolerate a failure: add a third voter"}
      - alert: ReplicaMemberWithoutLeader
        expr: replica_leader_known == 0 and on (job, cluster_id, group) replica_leader == 1
        for: 2m
        labels: {severity: warn}
        annotations: {summary: "{{ $labels.instance }} sees no leader, although the cluster has one: the member is partitioned, or is waiting to be added"}
      - alert: ReplicaGroupsStopped
        expr: replica_groups_stopped > 0
        for: 5m
        labels: {severity: warn}
        annotations: {summary: "{{ $value }} groups have data on {{ $labels.instance }}, but are not running"}
      - alert: ReplicaSnapshotsDiffer
        # A rolling update may change the bytes for a while.
        expr: max by (job) (replica_differs or replica_groups_differing) > 0
        for: 2h
        labels: {severity: warn}
        annotations: {summary: "The members of {{ $labels.job }} have different snapshot bytes. Their states may still be equal: implement replica.Digester to compare them reliably"}
      - alert: ReplicaLeaderUnstable
        expr: sum by (job, cluster_id, group) (increase(replica_elections_won_total[15m]) and replica_term) > 5
        labels: {severity: warn}
        annotations: {summary: "The leader of {{ $labels.job }} changes often: check the network and the disks, or raise Config.Tick"}
      - alert: ReplicaPeerLags
        expr: replica_peer_lag_entries > 50000 and replica_peer_up == 1
        for: 5m
        labels: {severity: warn}
        annotations: {summary: "Member {{ $labels.peer }} of {{ $labels.job }} is {{ $value }} committed entries behind the leader"}
      - alert: ReplicaSlowToApply
        expr: replica_apply_backlog_entries > 10000
        for: 5m
        labels: {severity: warn}
        annotations: {summary: "The state machine on {{ $labels.instance }} still has to apply {{ $value }} entries"}
      - alert: ReplicaSlowDisk
        expr: histogram_quantile(0.99, rate(replica_log_sync_duration_seconds_bucket[5m])) > 0.25
        for: 10m
        labels: {severity: warn}
        annotations: {summary: "{{ $labels.instance }} takes {{ $value | humanizeDuration }} to sync its Raft log to disk (99th percentile)"}
      - alert: ReplicaOverloaded
        expr: rate(replica_shed_commands_total[5m]) > 1
        for: 5m
        labels: {severity: warn}
        annotations: {summary: "{{ $labels.instance }} is overloaded, and rejects {{ $value | humanize }} commands per second: send fewer, or make Apply faster"}
      - alert: ReplicaWorksInVain
        expr: rate(replica_abandoned_commands_total[5m]) > rate(replica_commands_total[5m]) > 0.1
        for: 5m
        labels: {severity: warn}
        annotations: {summary: "On {{ $labels.instance }}, most commands are applied after their callers have cancelled or timed out: raise client timeouts, send fewer commands, or make Apply faster"}
      - alert: ReplicaCallsFail
        expr: rate(replica_failed_calls_total[5m]) > 1
        for: 5m
        labels: {severity: warn}
        annotations: {summary: "On {{ $labels.instance }}, {{ $value | humanize }} commands and reads per second are failing"}
      - alert: ReplicaChecksumErrors
        expr: increase(replica_checksum_errors_total[1h]) > 0
        labels: {severity: warn}
        annotations: {summary: "{{ $labels.instance }} rejected data that was corrupted in transit: its logging output names the peer; check the network between them"}
      - alert: ReplicaCertificateExpires
        # For certificates that last less than a month, choose a shorter time.
        expr: replica_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        labels: {severity: warn}
        annotations: {summary: "The certificate of {{ $labels.instance }}, or its CA, expires in {{ $value | humanizeDuration }}: renew it"}
