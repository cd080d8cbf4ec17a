package measure

import (
	"bytes"
	"errors"
	"io"
	"math"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// fixed returns a side whose figure has these values, one for each round.
func fixed(library string, figure Figure, values ...float64) Side {
	round := 0
	return Side{Library: library, Run: func() (Sample, error) {
		figure.Value = values[round]
		round++
		return Sample{Work: Work{Done: 1}, Figures: []Figure{figure}}, nil
	}}
}

func TestRatio(t *testing.T) {
	for _, tt := range []struct {
		name         string
		more         bool
		ours, theirs []float64
		want         float64
	}{
		{"less is better", false, []float64{10, 30, 20}, []float64{60, 40, 50}, 2.5},
		{"more is better", true, []float64{10, 30, 20}, []float64{60, 40, 50}, 0.4},
		{"the median of an even number is between two", false, []float64{1, 3}, []float64{8, 8}, 4},
		{"one that needs nothing has no ratio", false, []float64{0}, []float64{0}, math.NaN()},
	} {
		t.Run(tt.name, func(t *testing.T) {
			got := Ratio(&Series{More: tt.more, Values: tt.ours}, &Series{More: tt.more, Values: tt.theirs})
			if math.IsNaN(tt.want) {
				assert.True(t, math.IsNaN(got))
				return
			}
			assert.InDelta(t, tt.want, got, 1e-9)
		})
	}
	assert.True(t, math.IsNaN(Ratio(nil, &Series{Values: []float64{1}})))
}

func TestTable(t *testing.T) {
	time := Figure{Name: Time, Unit: "ns"}
	results, _, err := Run([]Case{{
		Group: "Core", Name: "one", Sides: []Side{fixed("ours", time, 10, 20, 30), fixed("other", time, 9000, 12000, 7)},
	}}, 3, io.Discard)
	require.NoError(t, err)
	var b bytes.Buffer
	require.NoError(t, WriteTables(&b, results))
	assert.Equal(t, `
## Core

| | | ours | other | ratio |
|---|---|---:|---:|---:|
| one | time | 20 ns (10–30) | 9,000 ns (7–12,000) | 450× (0.23–900) |
`, b.String())
}

func TestKindsOfCells(t *testing.T) {
	for _, tt := range []struct {
		name       string
		figure     Figure
		otherBuild bool
		want       string
	}{
		{"ratio of medians", Figure{}, false, "3 (1–5) | 8 (3–36) | 2.67× (1–9)"},
		{"paired ratios", Figure{}, true, "3 (1–5) | 8 (3–36) | 4× [2–5]"},
		{"each round", Figure{EachRound: true}, false, "3 (2; 1; 3; 4; 5) | 8 (8; 5; 3; 36; 10) | 2.67× (4; 5; 1; 9; 2)"},
		{"control", Figure{Control: true}, false, "3 (1–5) | 8 (3–36) | "},
	} {
		other := fixed("other", tt.figure, 8, 5, 3, 36, 10)
		other.OtherBuild = tt.otherBuild
		results, _, err := Run([]Case{{Sides: []Side{fixed("ours", tt.figure, 2, 1, 3, 4, 5), other}}}, 5, io.Discard)
		require.NoError(t, err)
		var b bytes.Buffer
		require.NoError(t, WriteTables(&b, results))
		assert.Contains(t, b.String(), "| "+tt.want+" |", tt.name)
	}
}

func TestTableShowsFailedLibrary(t *testing.T) {
	speed := Figure{Name: Throughput, Unit: "/s", More: true}
	failing := Side{Library: "other", MayFail: true, Run: func() (Sample, error) { return Sample{}, errors.New("too | many") }}
	results, complete, err := Run([]Case{{
		Group: "Groups", Name: "many", Sides: []Side{fixed("ours", speed, 10, 20), failing},
	}}, 2, io.Discard)
	require.NoError(t, err)
	require.Equal(t, 2, complete)
	var b bytes.Buffer
	require.NoError(t, WriteTables(&b, results))
	assert.Contains(t, b.String(), "| many | throughput | 15 /s (10–20) | failed: too / many |  |\n")
	b.Reset()
	require.NoError(t, WriteJSON(&b, Machine{}, 2, results))
	assert.Contains(t, b.String(), `"error": "too | many"`)
}

func TestSummaryComparesWithBestOther(t *testing.T) {
	speed, time := Figure{Name: Throughput, More: true}, Figure{Name: Time}
	variant := fixed("variant", speed, 99, 99)
	variant.Variant = true
	failing := Side{Library: "c", MayFail: true, Run: func() (Sample, error) { return Sample{}, errors.New("broken") }}
	for _, tt := range []struct {
		name, figure string
		sides        []Side
		want         string
	}{
		{"more is better", Throughput, []Side{fixed("ours", speed, 20, 40), fixed("a", speed, 5, 5), fixed("b", speed, 10, 10), variant},
			"30 (20–40) | 10 | b | 3× (2–4)"},
		{"a loss is bold", Time, []Side{fixed("ours", time, 10, 10), fixed("a", time, 5, 5), fixed("b", time, 30, 30)},
			"10 | 5 | a | **0.50×**"},
		{"a failure is named", Time, []Side{fixed("ours", time, 1, 1), fixed("a", time, 5, 5), failing}, "1 | 5 | a (c has failed) | 5×"},
		{"ours is 0", Time, []Side{fixed("ours", time, 0, 0), fixed("a", time, 5, 5)}, "0 | 5 | a | better"},
		{"theirs is 0", Time, []Side{fixed("ours", time, 5, 5), fixed("a", time, 0, 0)}, "5 | 0 | a | **worse**"},
		{"both are 0", Time, []Side{fixed("ours", time, 0, 0), fixed("a", time, 0, 0)}, "0 | 0 | a | "},
		{"one round is 0", Time, []Side{fixed("ours", time, 0, 2), fixed("a", time, 5, 5)}, "1 (0–2) | 5 | a | 5×"},
		{"a tiny ratio", Time, []Side{fixed("ours", time, 500, 500), fixed("a", time, 1, 1)}, "500 | 1 | a | **under 0.01×**"},
		{"alone", Time, []Side{fixed("ours", time, 1, 1)}, "1 |  |  | "},
	} {
		t.Run(tt.name, func(t *testing.T) {
			results, _, err := Run([]Case{{Sides: tt.sides, Headlines: []Headline{{Figure: tt.figure, Text: "row"}}}}, 2, io.Discard)
			require.NoError(t, err)
			assert.Contains(t, Summary(results), "\n| row | "+tt.want+" |\n")
		})
	}
}

func TestRunRepeatsFailedRunOfOtherLibrary(t *testing.T) {
	calls := 0
	flaky := Side{Library: "other", MayFail: true, Run: func() (Sample, error) {
		if calls++; calls == 1 {
			return Sample{}, errors.New("lost")
		}
		return Sample{Figures: []Figure{{Name: Time, Value: 7}}}, nil
	}}
	var progress bytes.Buffer
	results, _, err := Run([]Case{{Sides: []Side{flaky}}}, 1, &progress)
	require.NoError(t, err)
	assert.Equal(t, 7.0, results[0].Sides[0].Series(Time).Median())
	assert.Contains(t, progress.String(), "other has failed, and runs again: lost")
	assert.Contains(t, Incidents(results), "were repeated: other in")
}

func TestRunRefusesDifferentWork(t *testing.T) {
	side := func(library string, data string) Side {
		return Side{Library: library, Run: func() (Sample, error) {
			var w Work
			w.Add([]byte(data))
			return Sample{Work: w}, nil
		}}
	}
	_, _, err := Run([]Case{{Sides: []Side{side("a", "1"), side("b", "1")}}}, 2, io.Discard)
	require.NoError(t, err)
	_, _, err = Run([]Case{{Sides: []Side{side("a", "1"), side("b", "2")}}}, 1, io.Discard)
	require.ErrorContains(t, err, "b has done")
	_, _, err = Run([]Case{{Sides: []Side{side("a", "1"), side("b", "11")}}}, 1, io.Discard)
	require.Error(t, err)
}

func TestRunKeepsRoundsBeforeFailure(t *testing.T) {
	broken, rounds := errors.New("broken"), 0
	failing := Side{Library: "b", Run: func() (Sample, error) {
		if rounds++; rounds == 3 {
			return Sample{}, broken
		}
		return Sample{Work: Work{Done: 1}, Figures: []Figure{{Name: Time}}}, nil
	}}
	fine := fixed("a", Figure{Name: Time}, 1, 2, 3)
	results, complete, err := Run([]Case{{Group: "g", Name: "n", Sides: []Side{fine, failing}}}, 5, io.Discard)
	require.ErrorIs(t, err, broken)
	require.EqualError(t, err, "g: n: b: broken")
	require.Equal(t, 2, complete)
	for _, side := range results[0].Sides {
		require.Len(t, side.Series(Time).Values, 2, side.Library)
	}
}

func TestRunRotatesFirstSide(t *testing.T) {
	var order string
	side := func(library string) Side {
		return Side{Library: library, Run: func() (Sample, error) {
			order += library
			return Sample{}, nil
		}}
	}
	_, _, err := Run([]Case{{Sides: []Side{side("a"), side("b"), side("c")}}}, 3, io.Discard)
	require.NoError(t, err)
	assert.Equal(t, "abcbaccab", order)
}

func TestWorkDigest(t *testing.T) {
	work := func(data ...string) (w Work) {
		for _, d := range data {
			w.Add([]byte(d))
		}
		return w
	}
	assert.NotEqual(t, work("00000001", "00000002"), work("00000002", "00000001"))
	for _, other := range []string{"10000000 some data", "00000000 some date", "00000000 some dat"} {
		assert.NotEqual(t, work("00000000 some data"), work(other))
	}
	assert.NotEqual(t, work("a"), work("b"))
}

func TestHeadlineShowsVariantOnlyIfNamed(t *testing.T) {
	limit := fixed("limit", Figure{Name: Throughput, More: true}, 8)
	limit.Variant = true
	results, _, err := Run([]Case{{
		Sides:     []Side{fixed("ours", Figure{Name: Throughput, More: true}, 4), limit, fixed("other", Figure{Name: Throughput, More: true}, 2)},
		Headlines: []Headline{{Figure: Throughput, Text: "usual"}, {Figure: Throughput, Text: "named", Against: []string{"limit"}}},
	}}, 1, io.Discard)
	require.NoError(t, err)
	assert.Regexp(t, `usual .* other `, Summary(results))
	assert.Regexp(t, `named .* limit `, Summary(results))
}
