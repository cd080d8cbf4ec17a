# Alert rules for Prometheus. raftexample/docs/operating.md says what to do about each alert.
groups:
  - name: raftexample
    rules:
      - alert: RaftNoLeader
        # This also fires if all members are down, or vanish from discovery. Silence it for a cluster that you retire.
        expr: count by (job) (last_over_time(raftexample_has_leader[1w])) unless on (job) raftexample_has_leader == 1
        for: 30s
        labels: {severity: page}
        annotations: {summary: "No member of {{ $labels.job }} reports a leader: the cluster serves no requests, or Prometheus cannot reach it"}
      - alert: RaftMemberWithoutLeader
        expr: raftexample_has_leader == 0
        for: 1m
        labels: {severity: page}
        annotations: {summary: "{{ $labels.instance }} knows no leader: it is cut off, or was removed"}
      - alert: RaftMemberDown
        # Jobs may have any name. So this covers all targets that were members within the last week.
        expr: up == 0 and on (job, instance) last_over_time(raftexample_term[1w])
        for: 2m
        labels: {severity: page}
        annotations: {summary: "{{ $labels.instance }} does not respond: if another member fails, there may be no majority"}
      - alert: RaftLeaderUnstable
        expr: increase(raftexample_leader_changes_seen_total[15m]) > 4
        labels: {severity: warn}
        annotations: {summary: "The leader changes often: check round trips and fsync times"}
      - alert: RaftSlowDisk
        expr: histogram_quantile(0.99, rate(raftexample_disk_fsync_duration_seconds_bucket[5m])) > 0.1
        for: 10m
        labels: {severity: warn}
        annotations: {summary: "{{ $labels.instance }} takes {{ $value }} s to sync its log"}
      - alert: RaftPeerLags
        expr: >-
          raftexample_proposals_committed_total - on (job, instance) group_right ()
          (raftexample_peer_match_index and on (job, instance, peer) raftexample_peer_active == 1) > 50000
        for: 5m
        labels: {severity: warn}
        annotations: {summary: "Member {{ $labels.peer }} lags by {{ $value }} entries and may need a snapshot"}
      - alert: RaftDiskFillsUp
        expr: raftexample_disk_free_bytes < 1073741824 or raftexample_disk_free_bytes < raftexample_disk_usage_bytes
        for: 5m
        labels: {severity: warn}
        annotations: {summary: "The disk of {{ $labels.instance }} has {{ $value }} bytes free: the member refuses writes when little is left, and stops when nothing is left"}
      - alert: RaftPeerSilent
        expr: raftexample_peer_active == 0
        for: 1m
        labels: {severity: warn}
        annotations: {summary: "The leader receives no messages from member {{ $labels.peer }}"}
      - alert: RaftSlowToApply
        expr: raftexample_proposals_committed_total - raftexample_proposals_applied_total > 10000
        for: 2m
        labels: {severity: warn}
        annotations: {summary: "{{ $labels.instance }} still has to apply {{ $value }} committed entries"}
      - alert: RaftRequestsFail
        expr: rate(raftexample_proposals_failed_total[5m]) + rate(raftexample_read_indexes_failed_total[5m]) > 1
        for: 5m
        labels: {severity: warn}
        annotations: {summary: "On {{ $labels.instance }}, {{ $value }} requests per second fail"}
      - alert: RaftMessagesDropped
        expr: rate(raftexample_peer_dropped_messages_total{reason!="not_connected"}[5m]) > 1
        for: 5m
        labels: {severity: warn}
        annotations: {summary: "{{ $labels.instance }} drops messages to member {{ $labels.peer }}: {{ $labels.reason }}"}
      - alert: RaftSnapshotsFail
        expr: increase(raftexample_peer_snapshots_total{result="failed"}[15m]) > 3
        labels: {severity: warn}
        annotations: {summary: "Snapshots between {{ $labels.instance }} and member {{ $labels.peer }} fail"}
      - alert: RaftChecksumErrors
        expr: increase(raftexample_transport_refused_total{reason=~"garbage|snapshot-corrupt"}[1h]) > 0
        labels: {severity: warn}
        annotations: {summary: "{{ $labels.instance }} has rejected data that was corrupted in transit: its logging output names the peer; check the network between them"}
      - alert: RaftCertificateExpires
        expr: raftexample_certificate_expiry_timestamp_seconds - time() < 7 * 86400
        labels: {severity: warn}
        annotations: {summary: "The certificate of {{ $labels.instance }} for {{ $labels.for }}, or its CA, expires in {{ $value | humanizeDuration }}"}
