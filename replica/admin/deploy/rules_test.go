package deploy_test

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/ci"
	"github.com/raft/raft/internal/testing/tier"
)

// series maps a metric, without its prefix and with an optional label, to one value a minute in promtool's notation.
type series map[string]string

// incident is a cluster that is well for 130 minutes, and then in trouble for as long. No rule waits longer.
type incident struct {
	alerts string // all that fire at the end
	series series
}

func turns(well, ill int) string { return fmt.Sprintf("%d+0x130 %d+0x130", well, ill) }
func stays(value int) string     { return turns(value, value) }
func grows(by int) string        { return fmt.Sprintf("0+0x130 0+%dx130", by) }
func vanishes(value int) string  { return fmt.Sprintf("%d+0x130 stale", value) }

// slows is a histogram whose observations rise from 10 ms to a second.
func slows(name string) series {
	return series{name + ` le="0.01"`: "0+10x130 1300+0x130", name + ` le="1"`: "0+10x261", name + ` le="+Inf"`: "0+10x261"}
}

var ofReplica = []incident{
	{"ClusterDown", series{"up": vanishes(1), "log_full": vanishes(0)}},
	{"ClusterDown MemberDown", series{"up": turns(1, 0), "log_full": vanishes(0)}},
	{"MemberDown", series{"up": turns(1, 0), "log_full": vanishes(0), `up instance="b"`: stays(1)}},
	{"", series{"up": vanishes(1), "log_full": vanishes(0), `up instance="b"`: stays(1)}}, // a pod gets a new address
	{"", series{"up": turns(1, 0)}}, // the job of another program
	{"NoMajority", series{"voters": stays(3), "voters_up": turns(2, 1), "voters_spare": turns(0, -1), "leader_known": turns(1, 0)}},
	{"NoMajority", series{ // a process is in two clusters
		`voters cluster_id="a"`: stays(3), `voters_up cluster_id="a"`: turns(2, 1), `voters cluster_id="b"`: stays(3), `voters_up cluster_id="b"`: stays(3),
	}},
	{"MajorityUnfit", series{"voters": stays(3), "voters_up": stays(3), "voters_spare": turns(0, -1)}},
	{"MajorityUnfit", series{"groups_leaderless": stays(0), "voters_spare": turns(0, -1)}},
	{"NoLeader", series{"voters": stays(3), "voters_up": stays(2), "leader_known": turns(1, 0)}},
	{"GroupsLeaderless", series{"groups_leaderless": turns(0, 1), "voters_spare": turns(0, -1)}},
	{"Diverged", series{"diverged": turns(0, 1)}},
	{"AllDiverged", series{"diverged_self": turns(0, 1)}},
	{"GroupsDiverged", series{"groups_diverged": turns(0, 1)}},
	{"TwoClusters", series{"split": turns(0, 1)}},
	{"FilesMissing", series{"up": stays(1), "files_missing": turns(0, 1), "log_full": turns(0, 1)}},
	{"DiskFull", series{"up": stays(1), "log_full": turns(0, 1)}},
	{"DiskTooSmall", series{"raftsql_disk_missing_bytes": turns(0, 1e6)}},
	{"ArchiveBehind", series{"up": stays(1), "raftsql_archive_age_seconds": grows(60)}},
	{"ArchiveHasRival", series{"raftsql_archive_rival_chains": turns(0, 1)}},
	{"ArchiveStopped", series{"up": stays(1), "raftsql_archive_age_seconds": vanishes(0)}},
	{"PeerSilent", series{`peer_up peer="2"`: turns(1, 0), `peer_unfit peer="2"`: turns(0, 1), `peer_lag_entries peer="2"`: grows(1000)}},
	{"PeerUnfit", series{`peer_up peer="2"`: stays(1), `peer_unfit peer="2"`: turns(0, 1)}},
	{"PeerLags", series{`peer_up peer="2"`: stays(1), `peer_lag_entries peer="2"`: grows(1000)}},
	{"MemberTroubled", series{"troubled": turns(0, 1)}},
	{"TwoVoters", series{"voters": turns(3, 2)}},
	{"MemberWithoutLeader", series{"leader_known": turns(1, 0), `leader instance="b"`: stays(1)}},
	{"GroupsStopped", series{"groups_stopped": turns(0, 1)}},
	{"SnapshotsDiffer", series{"differs": turns(0, 1)}},
	{"SnapshotsDiffer", series{"groups_differing": turns(0, 1)}},
	{"LeaderUnstable", series{"elections_won_total": grows(1), "term": grows(1)}},
	{"SlowToApply", series{"apply_backlog_entries": turns(100, 20000)}},
	{"SlowDisk", slows("log_sync_duration_seconds_bucket")},
	{"Overloaded", series{"shed_commands_total": grows(120)}},
	{"WorksInVain", series{"abandoned_commands_total": grows(120), "commands_total": grows(60)}},
	{"ChecksumErrors", series{"checksum_errors_total": grows(1)}},
	{"CallsFail", series{"failed_calls_total": grows(120)}},
	{"CertificateExpires", series{"certificate_expiry_timestamp_seconds": stays(14*86400 + 200*60)}},
}

var ofStore = []incident{
	{"NoLeader", series{"up": vanishes(1), "has_leader": vanishes(1), "term": vanishes(1)}},
	{"NoLeader MemberDown", series{"up": turns(1, 0), "has_leader": vanishes(1), "term": vanishes(1)}},
	{"NoLeader MemberWithoutLeader", series{"has_leader": turns(1, 0)}},
	{"MemberWithoutLeader", series{"has_leader": turns(1, 0), `has_leader instance="b"`: stays(1)}},
	{"LeaderUnstable", series{"leader_changes_seen_total": grows(1)}},
	{"SlowDisk", slows("disk_fsync_duration_seconds_bucket")},
	{"PeerLags", series{"proposals_committed_total": grows(1000), `peer_match_index peer="2"`: stays(0), `peer_active peer="2"`: stays(1)}},
	{"ChecksumErrors", series{`transport_refused_total reason="garbage"`: grows(1)}},
	{"DiskFillsUp", series{"disk_free_bytes": turns(2e9, 1e9)}},
	{"DiskFillsUp", series{"disk_free_bytes": stays(15e8), "disk_usage_bytes": turns(1e9, 2e9)}},
	{"PeerSilent", series{`peer_active peer="2"`: turns(1, 0)}},
	{"SlowToApply", series{"proposals_committed_total": grows(1000), "proposals_applied_total": stays(0)}},
	{"RequestsFail", series{"proposals_failed_total": grows(120), "read_indexes_failed_total": stays(0)}},
	{"MessagesDropped", series{`peer_dropped_messages_total reason="queue_full"`: grows(120)}},
	{"SnapshotsFail", series{`peer_snapshots_total result="failed"`: grows(1)}},
	{"CertificateExpires", series{"certificate_expiry_timestamp_seconds": stays(7*86400 + 200*60)}},
}

type object = map[string]any

// render returns the series and the alerts of the incident, for promtool.
func (in incident) render(job, alertPrefix, metricPrefix string) (input, firing []object) {
	for key, values := range in.series {
		name, labels, _ := strings.Cut(key, " ")
		if name != "up" && !strings.HasPrefix(name, "raftsql_") {
			name = metricPrefix + name
		}
		if !strings.HasPrefix(labels, "instance=") {
			labels = `instance="a",` + labels
		}
		input = append(input, object{"series": fmt.Sprintf("%s{job=%q,%s}", name, job, labels), "values": values})
	}
	for alert := range strings.FieldsSeq(in.alerts) {
		firing = append(firing, object{"labels": fmt.Sprintf("{job=%q,alertname=%q}", job, alertPrefix+alert), "value": 1})
	}
	return input, firing
}

// asTest returns one test of promtool, with a job for each incident. So no cluster may hide the trouble of another.
func asTest(incidents []incident, alertPrefix, metricPrefix string) object {
	var input, firing []object
	for i, in := range incidents {
		series, alerts := in.render(fmt.Sprint("incident", i), alertPrefix, metricPrefix)
		input, firing = append(input, series...), append(firing, alerts...)
	}
	return object{"interval": "1m", "input_series": input, "promql_expr_test": []object{
		{"eval_time": "130m", "expr": "ALERTS"},
		{"eval_time": "260m", "expr": `count by (job, alertname) (ALERTS{alertstate="firing"})`, "exp_samples": firing},
	}}
}

func TestEveryAlertFires(t *testing.T) {
	tier.Long(t)
	if _, err := exec.LookPath("promtool"); err != nil {
		ci.Missing(t, err)
	}
	for _, tt := range []struct {
		rules, alertPrefix, metricPrefix string
		incidents                        []incident
	}{
		{"alerts.yml", "Replica", "replica_", ofReplica},
		{"../../../raftexample/deploy/alerts.yml", "Raft", "raftexample_", ofStore},
	} {
		tests := []object{asTest(tt.incidents, tt.alertPrefix, tt.metricPrefix)}
		var covered []string
		for _, in := range tt.incidents {
			covered = append(covered, strings.Fields(in.alerts)...)
		}
		for _, rule := range regexp.MustCompile(`alert: (\w+)`).FindAllStringSubmatch(read(tt.rules), -1) {
			assert.Contains(t, covered, strings.TrimPrefix(rule[1], tt.alertPrefix), "each alert needs an incident")
		}
		file := filepath.Join(t.TempDir(), "tests.yml")
		text := must(json.Marshal(object{"rule_files": []string{must(filepath.Abs(tt.rules))}, "evaluation_interval": "10m", "tests": tests}))
		require.NoError(t, os.WriteFile(file, text, 0o600))
		out, err := exec.Command("promtool", "test", "rules", file).CombinedOutput()
		assert.NoError(t, err, "%s: %s", tt.rules, out)
	}
}
