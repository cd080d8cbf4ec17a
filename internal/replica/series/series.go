// Package series is the table of all metrics of replica and raftsql. Their methods WritePrometheus and module raftprom
// take each name, type and help text from here.
package series

import "github.com/raft/raft/internal/sys/metrics"

// Common has the metrics of both a member and a host. Member and Host have their other ones, and Database those that
// raftsql adds to a member's.
var Common, Member, Host, Database metrics.Table

// The metrics of a member and of a host.
var (
	Troubled = Common.Gauge("replica_troubled",
		"1 if this member is too unhealthy to count towards a majority or to be the leader. On a multi-group host, 1 "+
			"if that is true in any group.")
	FilesMissing = Common.Gauge("replica_files_missing",
		"1 if files that this member needs for a restart were deleted, moved or replaced.")
	VotersSpare = Common.Gauge("replica_voters_spare",
		"How many more voter failures the cluster can tolerate; at most 0 without a leader, and negative without a "+
			"working majority. On a multi-group host, the minimum over all groups.")
	Split = Common.Gauge("replica_split",
		"1 on split brain: a member was recovered into a new cluster, but its old cluster is still running.")
	Commands = Common.Counter("replica_commands_total",
		"Commands completed successfully on this member.")
	Reads = Common.Counter("replica_reads_total",
		"Reads completed successfully on this member.")
	FailedCalls = Common.Counter("replica_failed_calls_total",
		"Commands and reads that returned an error.")
	ShedCommands = Common.Counter("replica_shed_commands_total",
		"Commands rejected because the state machine was overloaded.")
	AbandonedCommands = Common.Counter("replica_abandoned_commands_total",
		"Proposed commands whose callers cancelled or timed out before the result.")
	ElectionsWon = Common.Counter("replica_elections_won_total",
		"How often this member became the leader.")
	SnapshotsSaved = Common.Counter("replica_snapshots_saved_total",
		"Snapshots written by this member.")
	SnapshotsSent = Common.Counter("replica_snapshots_sent_total",
		"Snapshots offered to members that lag.")
	SnapshotsReceived = Common.Counter("replica_snapshots_received_total",
		"Snapshots received and installed.")
	LogWrites = Common.Counter("replica_log_writes_total",
		"Synced writes to the Raft log.")
	LogWrittenBytes = Common.Counter("replica_log_written_bytes_total",
		"Bytes written to the Raft log.")
	LogWriteSeconds = Common.Counter("replica_log_write_seconds_total",
		"Time spent writing and syncing the Raft log.")
	ChecksumErrors = Common.Counter("replica_checksum_errors_total",
		"Peer connections closed because data was corrupted in transit.")
	LogFull = Common.Gauge("replica_log_full",
		"1 if the Raft log cannot grow, usually because the disk is full.")
	LogSizeBytes = Common.Gauge("replica_log_size_bytes",
		"Total size of the Raft log files.")
	LogSpareSizeBytes = Common.Gauge("replica_log_spare_size_bytes",
		"Total size of the unused Raft log files that are kept for reuse.")
	SnapshotSizeBytes = Common.Gauge("replica_snapshot_size_bytes",
		"Size of the newest snapshot, summed over all groups.")
	ApplyBacklogEntries = Common.Gauge("replica_apply_backlog_entries",
		"Committed entries that the state machine has not applied yet.")
	CommandDurationSeconds = Common.Histogram("replica_command_duration_seconds",
		"Latency of successful commands on this host.")
	ReadDurationSeconds = Common.Histogram("replica_read_duration_seconds",
		"Latency of successful reads on this host.")
	LogSyncDurationSeconds = Common.Histogram("replica_log_sync_duration_seconds",
		"Latency of Raft log writes, including the sync to disk.")
	ComparisonAgeSeconds = Common.Gauge("replica_comparison_age_seconds",
		"Seconds since the members' states were last checked for divergence. On a multi-group host, the maximum over "+
			"all groups.")
	CertificateExpiryTimestampSeconds = Common.Gauge("replica_certificate_expiry_timestamp_seconds",
		"Unix time at which this member's certificate or its CA expires, whichever is earlier.")
	PeerUp = Common.Gauge("replica_peer_up",
		"1 if the peer is reachable.", "peer")
	PeerUnfit = Common.Gauge("replica_peer_unfit",
		"1 if the peer is down or too unhealthy to count towards a majority.", "peer")
	PeerLagEntries = Common.Gauge("replica_peer_lag_entries",
		"Committed entries that the peer has not stored yet. Only the leader reports this.", "peer")
)

// The metrics of a member only.
var (
	Leader = Member.Gauge("replica_leader",
		"1 if this member is the leader.")
	LeaderKnown = Member.Gauge("replica_leader_known",
		"The id of the leader, 0 if none is known.")
	Term = Member.Gauge("replica_term",
		"The current term.")
	CommittedIndex = Member.Gauge("replica_committed_index",
		"Index of the last log entry known to be committed.")
	AppliedIndex = Member.Gauge("replica_applied_index",
		"Index of the last log entry applied to the state machine.")
	LastIndex = Member.Gauge("replica_last_index",
		"Index of the last entry in the Raft log.")
	SnapshotIndex = Member.Gauge("replica_snapshot_index",
		"Index of the last log entry included in the newest snapshot.")
	Voters = Member.Gauge("replica_voters",
		"Number of voting members.")
	VotersUp = Member.Gauge("replica_voters_up",
		"Number of reachable voters, including this member.")
	Ready = Member.Gauge("replica_ready",
		"1 if this member is ready.")
	Diverged = Member.Gauge("replica_diverged",
		"1 if the states of the members differ.")
	DivergedSelf = Member.Gauge("replica_diverged_self",
		"1 if this member refuses reads and commands, because its state has diverged.")
	Unsynced = Member.Gauge("replica_unsynced",
		"1 if the state machine's files may lack commits, so that snapshots hold the whole state until a restart.")
	Differs = Member.Gauge("replica_differs",
		"1 if the snapshots of the members have different bytes. Their states may be equal.")
)

// The metrics of a host only.
var (
	GroupsRunning = Host.Gauge("replica_groups_running",
		"Groups that run on this host.")
	GroupsStopped = Host.Gauge("replica_groups_stopped",
		"Groups that have data on this host, but do not run.")
	GroupsLeading = Host.Gauge("replica_groups_leading",
		"Groups that this host leads.")
	GroupsLeaderless = Host.Gauge("replica_groups_leaderless",
		"Groups on this host without a known leader.")
	GroupsDegraded = Host.Gauge("replica_groups_degraded",
		"Groups on this host that have a member on an unresponsive host.")
	GroupsResting = Host.Gauge("replica_groups_resting",
		"Idle groups on this host that have paused their heartbeats (Config.Quiesce).")
	GroupsDiverged = Host.Gauge("replica_groups_diverged",
		"Groups on this host whose members have different states.")
	GroupsDiffering = Host.Gauge("replica_groups_differing",
		"Groups on this host whose members have snapshots with different bytes. Their states may be equal.")
	GroupsUnsynced = Host.Gauge("replica_groups_unsynced",
		"Groups on this host whose state machine's files may lack commits, so that snapshots hold the whole state until a restart.")
	GroupsUnready = Host.Gauge("replica_groups_unready",
		"Groups whose member on this host is not ready.")
)

// The metrics of a database.
var (
	SQLDatabaseBytes = Database.Gauge("raftsql_database_bytes",
		"Size of the database.")
	SQLDiskBytes = Database.Gauge("raftsql_disk_bytes",
		"Size of the database files on disk, including old page versions kept for open reads and crash recovery.")
	SQLDiskMissingBytes = Database.Gauge("raftsql_disk_missing_bytes",
		"Additional disk space needed to reach the recommended size for this database.")
	SQLArchiveAgeSeconds = Database.Gauge("raftsql_archive_age_seconds",
		"Age of the oldest database change that is not yet known to be archived.")
	SQLArchiveRivalChains = Database.Gauge("raftsql_archive_rival_chains",
		"Number of competing histories (chains) that other clusters or clones wrote to the archive store. If above 0, "+
			"extracting the newest state needs --chain.")
	SQLStagedBytes = Database.Gauge("raftsql_staged_bytes",
		"Bytes received so far of a large transaction or restore that is replicated in parts.")
	SQLChangeBytes = Database.Counter("raftsql_change_bytes_total",
		"Bytes of database changes that this member has proposed to the Raft log.")
	SQLWaitingTransactions = Database.Gauge("raftsql_waiting_transactions",
		"Transactions on this member that are waiting for the cluster-wide write lock.")
	SQLOpenTransactionSeconds = Database.Gauge("raftsql_open_transaction_seconds",
		"Age of the transaction that holds the cluster-wide write lock, on any member.")
	SQLLostTransactions = Database.Counter("raftsql_lost_transactions_total",
		"Transactions that were rolled back because this member lost the cluster-wide write lock.")
	SQLTooLongTransactions = Database.Counter("raftsql_too_long_transactions_total",
		"Transactions that were rolled back because they held the write lock too long while other writers waited.")
	SQLTransactions = Database.Counter("raftsql_transactions_total",
		"Write transactions that were started on this member and committed.")
	SQLUnsuccessfulTransactions = Database.Counter("raftsql_unsuccessful_transactions_total",
		"Write transactions that have ended with a rollback, an error or an unknown outcome.")
	SQLTransactionDurationSeconds = Database.Histogram("raftsql_transaction_duration_seconds",
		"How long committed transactions took, from their first call until the commit was acknowledged.")
	SQLTurnWaitSeconds = Database.Histogram("raftsql_turn_wait_seconds",
		"How long transactions waited for the cluster-wide write lock.")
)
