package main

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"net"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"github.com/prometheus/common/model"
	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"

	"github.com/raft/raft/raftexample/api"
	"github.com/raft/raft/raftexample/httpapi"
	"github.com/raft/raft/raftexample/internal/metrics"
	"github.com/raft/raft/raftexample/internal/must"
	"github.com/raft/raft/raftexample/raftnode"
	"github.com/raft/raft/rafthttp"
)

func deployed(name string) string {
	return string(must.Do(os.ReadFile(filepath.Join("deploy", name))))
}

func TestDeploySystemdUnitStartsMember(t *testing.T) {
	env := map[string]string{}
	for line := range strings.Lines(deployed("member.env")) {
		if name, value, ok := strings.Cut(strings.TrimSpace(line), "="); ok && !strings.HasPrefix(line, "#") {
			env[name] = value
		}
	}
	unit := strings.ReplaceAll(deployed("raftexample@.service"), "\\\n", " ")
	line := regexp.MustCompile(`(?m)^ExecStart=\S+ (.*)$`).FindStringSubmatch(unit)
	require.NotNil(t, line)
	require.Contains(t, unit, fmt.Sprintf("\nRestartPreventExitStatus=%d\n", statusMisused), "systemd does not restart a member that is used wrongly")
	for _, setting := range []string{"Restart=on-failure", "StartLimitIntervalSec=0", "RestartForceExitStatus=SIGHUP SIGPIPE"} {
		require.Contains(t, unit, "\n"+setting+"\n")
	}
	args := os.Expand(strings.ReplaceAll(line[1], "%i", "2"), func(name string) string {
		value, known := env[name]
		require.True(t, known, name)
		return value
	})
	o := must.Do(parse(strings.Fields(args)))
	require.EqualValues(t, 2, o.member.ID)
	require.Len(t, o.member.Cluster, 3)
	require.False(t, o.member.Insecure)
	require.Equal(t, "/etc/raftexample/certs/member-2.key", o.member.TLS.Key)
}

func TestDeployGuideInstallsUnitFiles(t *testing.T) {
	unit, guide := deployed("raftexample@.service"), readGuide()
	for _, file := range regexp.MustCompile(`\$\{CERTS\}/(\S+)`).FindAllStringSubmatch(unit, -1) {
		require.Regexp(t, `(certs/| )`+regexp.QuoteMeta(strings.ReplaceAll(file[1], "%i", "$ID"))+` `, guide)
	}
	user := regexp.MustCompile(`(?m)^User=(.*)$`).FindStringSubmatch(unit)[1]
	require.Regexp(t, `useradd .* `+user+`\n`, guide)
	require.Contains(t, guide, "install -m 400 -o "+user)
	data := regexp.MustCompile(`--data (\S+)`).FindStringSubmatch(unit)
	require.Regexp(t, `raftexample restore .* `+data[0]+`\n +chown -R `+user+`: `+data[1]+`\n`, guide)
	environment := regexp.MustCompile(`(?m)^EnvironmentFile=(.*)$`).FindStringSubmatch(unit)[1]
	require.Contains(t, guide, " "+strings.ReplaceAll(environment, "%i", "$ID")+"\n")
}

func TestDeployGuideTokenLength(t *testing.T) {
	file := filepath.Join(t.TempDir(), "token")
	require.NoError(t, os.WriteFile(file, []byte("short"), 0o600))
	_, err := httpapi.OpenToken(file, slog.New(slog.DiscardHandler))
	least := regexp.MustCompile(`at least (\d+)`).FindStringSubmatch(err.Error())
	require.NotNil(t, least)
	require.Contains(t, asked(t, "help", "flags"), least[1]+" bytes or more")
	require.Contains(t, readGuide(), "must be at least "+least[1]+" bytes")
}

// A cluster may have written data into the source tree. These data must not slow the build or get
// into the image.
func TestDeployImageLeavesOutData(t *testing.T) {
	text := must.Do(os.ReadFile(filepath.Join("..", ".dockerignore")))
	for _, name := range []string{".git", "certs", "**/raftexample-data"} {
		require.Contains(t, strings.Fields(string(text)), name)
	}
}

// parsed decodes a YAML file in the folder deploy. Unknown keys are errors.
func parsed(t *testing.T, name string, into any) {
	t.Helper()
	d := yaml.NewDecoder(strings.NewReader(deployed(name)))
	d.KnownFields(true)
	require.NoError(t, d.Decode(into), name)
}

// composeFile has the parts of a Compose file that the tests need.
type composeFile struct {
	Name     string
	Services map[string]struct {
		Build           struct{ Context, Dockerfile string }
		Image, Restart  string
		StopGracePeriod model.Duration `yaml:"stop_grace_period"`
		Healthcheck     struct {
			Test              []string
			Interval, Timeout model.Duration
			StartPeriod       model.Duration `yaml:"start_period"`
		}
		Command, Ports, Volumes []string
		Environment             map[string]string
		DependsOn               map[string]struct{ Condition string } `yaml:"depends_on"`
	}
	Volumes map[string]any
	Image   any `yaml:"x-image"`
	Member  any `yaml:"x-member"`
	Cluster any `yaml:"x-cluster"`
}

func TestDeployComposeStartsMembers(t *testing.T) {
	var file composeFile
	parsed(t, "compose.yml", &file)
	require.Len(t, file.Services, 4)
	for id := uint64(1); id <= 3; id++ {
		name := fmt.Sprint("member", id)
		service := file.Services[name]
		o := must.Do(parse(service.Command))
		require.Equal(t, id, o.member.ID)
		require.Len(t, o.member.Cluster, 3)
		require.Equal(t, fmt.Sprintf("https://%s:12379", name), o.member.Cluster[id-1].URL, "members find each other by name")
		require.Equal(t, []string{name + ":/data", "certs:/certs:ro"}, service.Volumes)
		require.Equal(t, "service_completed_successfully", service.DependsOn["certs"].Condition)
		require.False(t, o.member.Insecure)
		require.Contains(t, service.Command, "/data")
		require.Contains(t, file.Volumes, name)
		require.Regexp(t, `^127\.0\.0\.1:\d+:12380$`, service.Ports[0], "the port is open only to this machine")
		require.FileExists(t, filepath.Join("deploy", service.Build.Context, service.Build.Dockerfile))
		check := service.Healthcheck.Test
		require.Equal(t, []string{"CMD", "/raftexample", "health"}, check[:3], "the check is for this member, not for the cluster")
		require.NotContains(t, check, "--endpoints")
		_, port, err := net.SplitHostPort(o.member.ClientAddr)
		require.NoError(t, err)
		require.Contains(t, asked(t, "help", "health"), "--endpoints 127.0.0.1:"+port, "the check uses the default endpoint")
		require.Contains(t, deployed("Dockerfile"), `ENTRYPOINT ["/raftexample"]`)
	}
}

// told returns the text of /metrics for a fake leader.
func told(t *testing.T) string {
	t.Helper()
	reg := prometheus.NewRegistry()
	must.Do(metrics.NewTimings(reg)).Served("/kv/", "GET", 200, 1)
	require.NoError(t, metrics.Register(reg, metrics.Source{
		Status:    func() api.Status { return api.Status{Peers: make([]api.PeerProgress, 1)} },
		Stats:     func() raftnode.Stats { return raftnode.Stats{} },
		DiskUsage: func() (uint64, error) { return 1, nil },
		DiskFree:  func() (uint64, error) { return 1, nil },
		Transport: func() rafthttp.Stats { return rafthttp.Stats{Peers: make([]rafthttp.PeerStats, 1)} },
	}))
	require.NoError(t, metrics.Surroundings{
		Expiry:     func() map[string]time.Time { return map[string]time.Time{"peers": time.Now()} },
		LogDropped: func() uint64 { return 1 },
	}.Register(reg))
	w := httptest.NewRecorder()
	promhttp.HandlerFor(reg, promhttp.HandlerOpts{}).ServeHTTP(w, httptest.NewRequest("GET", "/metrics", nil))
	return w.Body.String()
}

// alertRules is a file of Prometheus rules.
type alertRules struct {
	Groups []struct {
		Name  string
		Rules []struct {
			Alert, Expr         string
			For                 model.Duration
			Labels, Annotations map[string]string
		}
	}
}

// requireTold checks that the exported metrics have every metric and label that the query expr
// uses, and every label that its legend or summary uses.
func requireTold(t *testing.T, all, expr, text string) {
	t.Helper()
	for _, name := range regexp.MustCompile(`raftexample_\w+`).FindAllString(expr, -1) {
		require.Regexp(t, regexp.MustCompile(`(?m)^`+name+`[{ ]`), all)
	}
	label := regexp.MustCompile(`(\w+)!?="(\w+)"|\$labels\.(\w+)|{{(\w+)}}`)
	for _, found := range label.FindAllStringSubmatch(expr+text, -1) {
		switch name := found[1] + found[3] + found[4]; name {
		case "job", "instance": // Prometheus adds these labels
		default:
			require.Regexp(t, `[{,]`+name+`="`+found[2], all)
		}
	}
}

func TestDeployDashboardMetrics(t *testing.T) {
	var dashboard struct {
		Panels []struct {
			Title   string
			Targets []struct{ Expr, LegendFormat string }
		}
	}
	require.NoError(t, json.Unmarshal([]byte(deployed("grafana.json")), &dashboard))
	require.NotEmpty(t, dashboard.Panels)
	all := told(t)
	for _, panel := range dashboard.Panels {
		require.NotEmpty(t, panel.Targets, panel.Title)
		for _, target := range panel.Targets {
			require.Contains(t, target.Expr, `job=~"$job"`, panel.Title)
			requireTold(t, all, target.Expr, target.LegendFormat)
		}
	}
}

func TestDeployAlertMetrics(t *testing.T) {
	var file alertRules
	parsed(t, "alerts.yml", &file)
	require.Len(t, file.Groups, 1)
	all, guide := told(t), readGuide()
	for _, rule := range file.Groups[0].Rules {
		require.Contains(t, guide, rule.Alert, "the guide describes each alert")
		require.Equal(t, strings.Count(rule.Expr, "("), strings.Count(rule.Expr, ")"), rule.Expr)
		require.Contains(t, []string{"page", "warn"}, rule.Labels["severity"])
		require.NotRegexp(t, `job=`, rule.Expr, "the name of the job is up to the user")
		requireTold(t, all, rule.Expr, rule.Annotations["summary"])
	}
	for _, name := range regexp.MustCompile(`raftexample_\w+`).FindAllString(guide, -1) {
		require.Regexp(t, regexp.MustCompile(`(?m)^`+name+`(_count)?[{ ]`), all)
	}
}

func readGuide() string {
	text := must.Do(os.ReadFile(filepath.Join("docs", "operating.md")))
	return strings.ReplaceAll(string(text), "`raftexample_`", "")
}

func TestDeployGuideFlags(t *testing.T) {
	known := asked(t, "help", "flags")
	for name := range commands() {
		known += asked(t, "help", name)
	}
	guide := regexp.MustCompile(`(?m)^ +prometheus .*$`).ReplaceAllString(readGuide(), "") // prometheus has its own flags
	for _, name := range regexp.MustCompile(`--[a-z][a-z-]+`).FindAllString(guide, -1) {
		require.Contains(t, known, name)
	}
}
