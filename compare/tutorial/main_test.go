package main

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// The test judges no times.
func TestScenariosRun(t *testing.T) {
	for scenario, want := range map[string]string{
		"failover":  `after a kill: 2 times`,
		"snapshots": `second after it: \d+ times`,
	} {
		t.Run(scenario, func(t *testing.T) {
			o := options{dir: t.TempDir(), kills: 2, roundTrip: 2 * time.Millisecond, state: 1 << 20, value: 256 << 10, clients: 2}
			var out strings.Builder
			require.NoError(t, run(t.Context(), []string{scenario}, o, &out))
			require.Regexp(t, want, out.String())
		})
	}
}
