package main

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestReportEndsWithVerdict(t *testing.T) {
	r := runReport{
		Runs:     2,
		Parallel: 1,
		Marks:    map[string]uint64{"a member crashed": 3, "only grows was checked": 5},
		Missing:  []string{"limits were checked"},
	}
	var out strings.Builder
	require.NoError(t, r.writeText(&out))
	require.Contains(t, out.String(), "each situation occurred:\n      3  a member crashed\n")
	require.Contains(t, out.String(), "each rule was checked:\n      5  only grows\n")
	require.Contains(t, out.String(), `not reached: a check of the rule "limits"`)
	require.Regexp(t, `\n2 runs: no rule was broken\n$`, out.String())
}
