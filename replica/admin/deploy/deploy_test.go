// These tests check the files for Prometheus and Grafana in this directory.
package deploy_test

import (
	"encoding/json"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/replica"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func read(name string) string { return string(must(os.ReadFile(name))) }

func TestFilesNameOnlySeriesThatExist(t *testing.T) {
	var page strings.Builder
	leader := replica.Status{ID: 1, Leader: 1, Members: []replica.MemberStatus{{ID: 1}, {ID: 2}}}
	require.NoError(t, replica.Metrics{Status: leader, CertificateEnd: time.Now()}.WritePrometheus(&page))
	require.NoError(t, replica.HostMetrics{}.WritePrometheus(&page))
	for _, name := range []string{"alerts.yml", "grafana.json", "../../../docs/operate/health.md"} {
		series := regexp.MustCompile(`\breplica_\w+`).FindAllString(read(name), -1)
		require.NotEmpty(t, series, name)
		for _, s := range series {
			assert.True(t, strings.Contains(page.String(), "\n"+s+"{"), "%s names %s, which does not exist", name, s)
		}
	}
}

type panel struct {
	Title   string
	Targets []struct{ Expr string }
}

func panels(t *testing.T) []panel {
	var dashboard struct{ Panels []panel }
	require.NoError(t, json.Unmarshal([]byte(read("grafana.json")), &dashboard))
	require.NotEmpty(t, dashboard.Panels)
	return dashboard.Panels
}
