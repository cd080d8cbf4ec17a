package raftprom_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/ci"
	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/raftprom"
	"github.com/raft/raft/replica"
)

// scrapeAll returns a page with all kinds of collectors in one registry.
func scrapeAll(t *testing.T) (page string) {
	ofNode := newServers(t)[0].collector("node")
	var ofLeader replica.Metrics
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		ofLeader = c.Member(c.Leader()).Metrics()
	})
	host := newHost(t, 1)
	ofLeader.CertificateEnd, ofLeader.UncomparedSince = time.Now(), time.Now()
	db := database{member{metrics: func() replica.Metrics { return ofLeader }}}
	return scrape(t, register(t, ofNode, raftprom.Host("host", host), raftprom.Member("host", host.Member(1)), raftprom.Database("db", db)))
}

// alertRules returns the text of each rule by its name.
func alertRules(t *testing.T) map[string]string {
	ci.NeedGo(t)
	dir, err := exec.CommandContext(t.Context(), "go", "list", "-m", "-f", "{{.Dir}}", "github.com/raft/raft").Output()
	require.NoError(t, err)
	text, err := os.ReadFile(filepath.Join(strings.TrimSpace(string(dir)), "replica/admin/deploy/alerts.yml"))
	require.NoError(t, err)
	rules := map[string]string{}
	for _, rule := range strings.Split(string(text), "- alert: ")[1:] {
		rules[strings.Fields(rule)[0]] = rule
	}
	return rules
}

func TestAlertRulesFindTheirMetrics(t *testing.T) {
	page := scrapeAll(t)
	var ofNode []string
	for alert, rule := range alertRules(t) {
		names := regexp.MustCompile(`\b(replica|raftsql)_\w+`).FindAllString(rule, -1)
		require.NotEmpty(t, names, alert)
		applies := true
		for _, name := range names {
			assert.True(t, strings.Contains(page, "\n"+name+"{"), "%s needs %s", alert, name)
			// This one only silences another alert.
			applies = applies && (strings.Contains(page, "\n"+name+`{cluster_id="node"`) || name == "replica_files_missing" && len(names) > 1)
		}
		if applies {
			ofNode = append(ofNode, strings.TrimPrefix(alert, "Replica"))
		}
	}
	assert.ElementsMatch(t, strings.Fields("ClusterDown NoMajority NoLeader DiskFull MemberDown PeerSilent TwoVoters "+
		"MemberWithoutLeader PeerLags SlowToApply SlowDisk"), ofNode)
}

func TestPrometheusAlertsGetMetricsThatPromtoolAccepts(t *testing.T) {
	tier.Long(t)
	if _, err := exec.LookPath("promtool"); err != nil {
		ci.Missing(t, err)
	}
	check := exec.CommandContext(t.Context(), "promtool", "check", "metrics")
	check.Stdin = strings.NewReader(scrapeAll(t))
	out, err := check.CombinedOutput()
	assert.NoError(t, err, "%s", out)
}
