package tier

import (
	"os"
	"runtime/debug"
	"strings"

	"github.com/raft/raft/internal/testing/race"
)

// The quick tests have small heaps, and would spend a fifth of their time on collecting garbage. Long tests, benchmarks
// and the members that tests start keep the default, because some measure memory.
func init() {
	arguments := strings.Join(os.Args, " ")
	runsTests := strings.Contains(arguments, " -test.") && !strings.Contains(arguments, " -test.bench")
	if runsTests && !long() && !race.Enabled && os.Getenv("GOGC") == "" {
		debug.SetGCPercent(400)
	}
}
