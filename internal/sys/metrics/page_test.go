package metrics

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func textOf(t *testing.T, p *Page) string {
	var b strings.Builder
	require.NoError(t, p.Write(&b))
	return b.String()
}

func TestSeriesOfOneNameStayTogether(t *testing.T) {
	var table Table
	calls, load := table.Counter("app_calls_total", "Calls."), table.Gauge("app_load", "Load.", "peer")
	var p Page
	for i, labels := range []string{`member="1"`, `member="2"`} {
		p.Labels = labels
		p.Add(calls, i)
		p.Add(load, 0.5, "3")
	}
	require.Equal(t, `# HELP app_calls_total Calls.
# TYPE app_calls_total counter
app_calls_total{member="1"} 0
app_calls_total{member="2"} 1
# HELP app_load Load.
# TYPE app_load gauge
app_load{member="1",peer="3"} 0.5
app_load{member="2",peer="3"} 0.5
`, textOf(t, &p))
}

func TestBucketsAreCumulativeAndIncludeTheirBound(t *testing.T) {
	var d Durations
	for _, took := range []time.Duration{time.Second, 2 * time.Second, time.Minute} {
		d.Add(took)
	}
	p := Page{Labels: `a="b"`}
	p.Add(new(Table).Histogram("wait", "Waits."), d.Get())
	require.Contains(t, textOf(t, &p), `
wait_bucket{a="b",le="0.5"} 0
wait_bucket{a="b",le="1"} 1
wait_bucket{a="b",le="2.5"} 2
wait_bucket{a="b",le="5"} 2
wait_bucket{a="b",le="10"} 2
wait_bucket{a="b",le="+Inf"} 3
wait_sum{a="b"} 63
wait_count{a="b"} 3
`)
}
