package main

import (
	"bytes"
	"encoding/json"
	"encoding/xml"
	"flag"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/compare/internal/child"
	"github.com/raft/raft/compare/internal/durable"
	"github.com/raft/raft/compare/internal/measure"
)

// With runMainVariable in its environment, the test binary is the program.
const runMainVariable = "COMPARE_RUN_MAIN"

func TestMain(m *testing.M) {
	child.Serve(&durable.Member{}, &Build{})
	if os.Getenv(runMainVariable) != "" {
		main()
		return
	}
	m.Run()
}

// onDisk are the kinds of work whose clusters take seconds to start. Their own packages test them.
var onDisk = []string{"durable", "groups", "overload", "store", "stack"}

// Each kind of work that needs no disk is done once, at a small scale. measure.Run returns an error
// if the libraries do different work.
func TestLibrariesDoTheSameWork(t *testing.T) {
	for _, k := range kinds(t.TempDir()) {
		t.Run(k.name, func(t *testing.T) {
			if slices.Contains(onDisk, k.name) {
				require.NotEmpty(t, k.cases(1))
				return
			}
			results, _, err := measure.Run(k.cases(0.0005), 1, io.Discard)
			require.NoError(t, err)
			require.NotEmpty(t, results)
			for _, r := range results {
				assert.NotZero(t, r.Work.Done, r.Case.Name)
				assert.Greater(t, len(r.Sides), 1, r.Case.Name)
			}
		})
	}
}

func TestRunWritesTablesAndFiles(t *testing.T) {
	dir := t.TempDir()
	jsonFile, plotFile := filepath.Join(dir, "figures.json"), filepath.Join(dir, "plot.svg")
	var out bytes.Buffer
	require.NoError(t, run([]string{
		"-only", "core,idle,durable", "-run", "^Core|^Idle|service-1x1:", "-alone", "-dir", dir, "-rounds", "2", "-scale", "0.001", "-json", jsonFile, "-plot", plotFile,
	}, &out, io.Discard))
	assert.Contains(t, out.String(), "## Core")
	assert.Contains(t, out.String(), "## Idle")
	assert.NotContains(t, out.String(), "## Reads")
	assert.Contains(t, out.String(), "Machine: ")
	assert.Equal(t, 1, strings.Count(out.String(), "In memory: both with pre-vote"), "both kinds of work share this line")
	assert.NotContains(t, out.String(), "Durable: ")

	var figures struct {
		Rounds int
		Rows   []struct {
			Library string
			Values  []float64
		}
	}
	text, err := os.ReadFile(jsonFile)
	require.NoError(t, err)
	require.NoError(t, json.Unmarshal(text, &figures))
	assert.Equal(t, 2, figures.Rounds)
	require.NotEmpty(t, figures.Rows)
	assert.Len(t, figures.Rows[0].Values, 2)

	text, err = os.ReadFile(plotFile)
	require.NoError(t, err)
	assert.Contains(t, string(text), "<polyline")
	decoder := xml.NewDecoder(bytes.NewReader(text))
	for err == nil {
		_, err = decoder.Token()
	}
	assert.ErrorIs(t, err, io.EOF)
}

func TestInvalidFlags(t *testing.T) {
	for args, says := range map[string]string{
		"-only Core":                   "the kinds of work are stack, distance, coldlog, reads, core, idle-node, idle, durable, groups, overload, store",
		"-rounds 0":                    "at least one",
		"-scale 0":                     "positive",
		"-scale NaN":                   "positive",
		"-scale Inf":                   "at most",
		"core":                         "use -only",
		"-unknown":                     "-h lists all flags",
		"-dir /no/such":                "-dir: ",
		"-dir /dev/null":               "no directory",
		"-json /no/such/file":          "/no/such/file",
		"-plot plot.png":               ".svg",
		"-only core,idle -plot /a.svg": "-only stack",
		"-manual /no/such.md":          "-manual: ",
		"-manual main.go":              "it needs the lines",
		"-manual page.md -alone":       "omit -alone",
		"-manual page.md -only core":   "one run",
		"-manual page.md -run stack":   "one run",
		"-beside old -alone":           "only two builds",
		"-beside /no/such":             "-beside: ",
		"-beside main.go -run stack":   "from this clone",
		"-run (":                       "-run: ",
		"-only core -run idle":         "it matches no case",
		"-cpuprofile /no/such/file":    "/no/such/file",
	} {
		var progress bytes.Buffer
		assert.ErrorContains(t, run(strings.Fields(args), io.Discard, &progress), says, args)
		assert.Empty(t, progress.String(), "the flags are checked before the first measurement")
	}
	var usage bytes.Buffer
	assert.ErrorIs(t, run([]string{"-h"}, io.Discard, &usage), flag.ErrHelp)
	assert.Contains(t, usage.String(), "-rounds")
}

func TestAloneMeasuresOnlyThisLibrary(t *testing.T) {
	var out bytes.Buffer
	profile := filepath.Join(t.TempDir(), "cpu")
	require.NoError(t, run([]string{
		"-only", "idle", "-run", "round of heartbeats", "-alone", "-rounds", "1", "-scale", "0.001", "-cpuprofile", profile,
	}, &out, io.Discard))
	assert.Contains(t, out.String(), "| round of heartbeats |")
	assert.NotContains(t, out.String(), "tick of a leader")
	assert.NotContains(t, out.String(), "| etcd raft |")
	info, err := os.Stat(profile)
	require.NoError(t, err)
	assert.NotZero(t, info.Size())
}

func TestBuildsTakeTurns(t *testing.T) {
	self, err := os.Executable()
	require.NoError(t, err)
	for title, turns := range map[string]int{"ordered-0s:": 2 * measure.Turns, "round of heartbeats": 2} {
		dir := t.TempDir()
		var out, progress bytes.Buffer
		require.NoError(t, run([]string{"-beside", self, "-run", title, "-rounds", "2", "-scale", "0.001", "-dir", dir}, &out, &progress))
		assert.Contains(t, out.String(), "| this build | "+filepath.Base(self)+" | ratio |")
		assert.Contains(t, out.String(), "× [")
		assert.Equal(t, turns, strings.Count(progress.String(), title))
		assert.NoError(t, os.Remove(dir), "the run leaves no files")
	}
}

func TestManualIsWrittenBetweenMarkers(t *testing.T) {
	name := filepath.Join(t.TempDir(), "page.md")
	rows := filepath.Join(filepath.Dir(name), "rows")
	for _, page := range []string{name, rows} {
		require.NoError(t, os.WriteFile(page, []byte("before\n"+beginMarker+"old\n"+endMarker+"after\n"), 0o644))
	}
	side := measure.Side{Library: "ours", Run: func() (measure.Sample, error) {
		return measure.Sample{Figures: []measure.Figure{{Name: measure.Throughput, Value: 70}}}, nil
	}}
	o := options{manual: name, scale: 1}
	shown, sides := []measure.Headline{{Figure: measure.Throughput, Text: "shown"}}, []measure.Side{side}
	cases, err := o.choose([]measure.Case{
		{Product: theCore, Group: "first", Sides: sides, Concurrency: 1, Headlines: shown},
		{Product: theStore, Group: "second", Sides: sides, Concurrency: 1, Headlines: shown},
	})
	require.NoError(t, err)
	results, _, err := measure.Run(cases, 1, io.Discard)
	require.NoError(t, err)
	require.NoError(t, o.writeManual(rows, measure.Machine{}, 1, results))

	p, err := readManual(name)
	require.NoError(t, err)
	assert.Equal(t, page{"before\n", "\n" + overview("") + "\n", "after\n"}, p)
	p, err = readManual(rows)
	require.NoError(t, err)
	assert.Equal(t, "before\n", p.before)
	assert.Equal(t, "after\n", p.after)
	assert.NotContains(t, p.generated, "old")
	assert.Equal(t, 2, strings.Count(p.generated, "| shown | 70 |"))
	assert.Contains(t, p.generated, "(page.svg)")
	assert.Equal(t, 2, strings.Count(p.generated, "\n### "))
	assert.Contains(t, p.generated, "Disturbed rounds: ")
	plot, err := os.ReadFile(filepath.Join(filepath.Dir(name), "page.svg"))
	require.NoError(t, err)
	assert.Contains(t, string(plot), ">first<")
	assert.NotContains(t, string(plot), ">second<")
}

func TestManualShowsAFullRun(t *testing.T) {
	const remedy = "run: go -C compare run . -manual ../docs/figures.md -rounds 3"
	p, err := readManual(rowsPage)
	require.NoError(t, err)
	require.Contains(t, p.generated, "Medians of", remedy)
	assert.NotContains(t, p.generated, "of the full one", remedy)
	assert.NotContains(t, p.generated, "has failed", remedy)
	rows := regexp.MustCompile(` \*\[\d+ of \d+ rounds [^]]+\]\*`).ReplaceAllString(p.generated, "") // without the marks of disturbed rounds
	for _, k := range kinds("") {
		for _, c := range k.cases(1) {
			assert.NotEmpty(t, c.Headlines, "publish or delete %s", c.Title())
			for _, h := range c.Headlines {
				assert.Contains(t, rows, "| "+h.Text+" |", remedy)
			}
		}
	}
}
