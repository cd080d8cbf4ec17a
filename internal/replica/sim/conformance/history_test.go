//go:build slow

package conformance

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/saved"
	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/replica"
)

func testerOf[M replica.Machine[order, string]](tb testing.TB, create func(string) M, read func(M) any) *Tester {
	tester, err := Subject[M, order, string]{New: create, Command: randomOrder, Read: read}.Tester(tb.TempDir())
	require.NoError(tb, err)
	require.Nil(tb, tester.Seed(1), "each release is correct by itself")
	return tester
}

// shopRelease returns the tester of a shop whose reads show all goods.
func shopRelease(tb testing.TB, h plain, format fileFormat) *Tester {
	return testerOf(tb, func(string) *plainShop { return h.open(format) }, func(s *plainShop) any { return s.clone() })
}

func recorded(tb testing.TB, tester *Tester, releases ...string) (dir string) {
	dir = tb.TempDir()
	for _, release := range releases {
		_, err := tester.Record(tb, dir, release)
		require.NoError(tb, err)
	}
	return dir
}

func TestHistoryJudgesReleases(t *testing.T) {
	json, gob := encodings["json"], encodings["gob"]
	either := fileFormat{write: gob.write, read: func(r io.Reader, g *goods) error {
		data, _ := io.ReadAll(r)
		if strings.HasPrefix(string(data), `{"Stock"`) {
			return json.read(strings.NewReader(string(data)), g)
		}
		return gob.read(strings.NewReader(string(data)), g)
	}}
	capped := func(s *plainShop, o order) {
		if s.Stock[o.Item] > 12 {
			s.Stock[o.Item] = 12
		}
	}
	dir := recorded(t, shopRelease(t, plain{}, json), "v1")
	for _, tt := range []struct {
		name        string
		hooks       plain
		format      fileFormat
		fails, logs string
	}{
		{name: "no change", format: json},
		{name: "a new format, and the old reader", format: either},
		{name: "a new format", format: gob, fails: "Restore fails"},
		{name: "a new limit", hooks: quietly(capped), format: json, fails: keepMeaning},
		{name: "new state from old commands", hooks: quietly(func(s *plainShop, _ order) { s.Marks["orders"]++ }), format: json, fails: `Marks["orders"]`},
		{name: "other initial data", hooks: plain{onNew: func(s *plainShop) { s.Stock["z"] = 1 }}, format: json, fails: keepInitial},
		{name: "a reworded result", hooks: plain{onApply: func(*plainShop, order) string { return " left" }}, format: json, logs: ` left"`},
	} {
		t.Run(tt.name, func(t *testing.T) {
			log := &logged{TB: t}
			_, err := shopRelease(t, tt.hooks, tt.format).Replay(log, dir)
			if tt.fails == "" {
				require.NoError(t, err)
			} else {
				require.ErrorContains(t, err, tt.fails)
			}
			assert.Contains(t, log.text, tt.logs)
			assert.Equal(t, tt.logs == "", log.text == "", log.text)
		})
	}
}

func TestHistoryLogsLossBeyondTheShownText(t *testing.T) {
	release := func(read func(*plainShop) int) *Tester {
		return testerOf(t, func(string) *plainShop { return plain{}.open(encodings["json"]) },
			func(s *plainShop) any { return []any{strings.Repeat("x", 500), read(s)} })
	}
	dir := recorded(t, release(func(s *plainShop) int { return len(s.Stock) }), "v1")
	log := &logged{TB: t}
	_, err := release(func(*plainShop) int { return 0 }).Replay(log, dir)
	require.NoError(t, err)
	assert.Contains(t, log.text, "no longer shows what release v1 recorded")
}

func TestHistoryComparesDigests(t *testing.T) {
	release := func(mark int64) *Tester {
		h := quietly(func(s *plainShop, _ order) { s.Marks["orders"] += mark })
		digest := func(s *plainShop) digestFunc { return printed(s.clone()) }
		return testerOf(t, func(string) digesting { return digesting{h.open(encodings["json"]), digest} }, nil)
	}
	_, err := release(2).Replay(t, recorded(t, release(1), "v1"))
	assert.ErrorContains(t, err, "the digest is")
}

func TestHistoryLeavesOutFilesThatKnowTheirPath(t *testing.T) {
	tier.Slow(t)
	tester := testerOf(t, func(dir string) *depot {
		pointer := filepath.Join(dir, "path")
		if stored, err := os.ReadFile(pointer); err == nil {
			dir = string(stored)
		} else {
			must(os.WriteFile(pointer, []byte(dir), 0o600))
		}
		return plan{goodsIn: "Sync", indexIn: "Sync"}.open(dir)
	}, nil)
	log := &logged{TB: t}
	dir := recorded(log, tester, "v1")
	assert.Contains(t, log.text, "files are not recorded")
	_, err := tester.Replay(t, dir)
	assert.NoError(t, err)
}

func TestHistoryInAnyEncoding(t *testing.T) {
	tester := shopRelease(t, plain{}, encodings["json"])
	dir := recorded(t, tester, "v1")
	path := filepath.Join(dir, "v1.history")
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	for form, data := range saved.Forms(string(text)) {
		require.NoError(t, os.WriteFile(path, []byte(data), 0o600))
		found, err := tester.Replay(t, dir)
		require.NoError(t, err, form)
		assert.Equal(t, 1, found, form)
	}
}

func TestHistoryRefusesLargeFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "v1.history")
	require.NoError(t, os.WriteFile(path, nil, 0o600))
	require.NoError(t, os.Truncate(path, 3*maxHistoryBytes))
	_, err := shopRelease(t, plain{}, encodings["json"]).Replay(t, filepath.Dir(path))
	assert.ErrorContains(t, err, path+": the input is larger than the limit of 256 MiB")
}

// BenchmarkHistory measures what files add to the test of a state machine in memory.
func BenchmarkHistory(b *testing.B) {
	tester := shopRelease(b, plain{}, encodings["json"])
	for _, files := range []int{1, 10} {
		b.Run(fmt.Sprint("files=", files), func(b *testing.B) {
			dir := recorded(b, tester, strings.Fields("a b c d e f g h i j")[:files]...)
			for b.Loop() {
				found, err := tester.Replay(b, dir)
				require.NoError(b, err)
				require.Equal(b, files, found)
			}
		})
	}
}
