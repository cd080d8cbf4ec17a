package race

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/raft/raft/internal/processors"
)

// In Go 1.26, all timers of a synctest bubble fire in one context of the race detector, which only one thread may use
// at a time. The bubble's own goroutine fires the timers that are waited for. But any goroutine fires a timer itself
// if that is already due: when it receives from its channel, or calls AfterFunc without a delay. If two threads fire
// timers at once, the process crashes. testdata/timers shows that.
//
// Any ticker can be due while its loop is busy, also in code that is not ours. So the remedy is to use one processor:
// a goroutine is never preempted while it fires a timer. The detector still finds races, because it tracks
// synchronization, and needs no overlap in time.

// Bubble is synctest.Test, on one processor if the race detector is on.
func Bubble(t *testing.T, f func(*testing.T)) {
	t.Helper()
	defer GuardTimers()()
	synctest.Test(t, f)
}

// GuardTimers makes the timers of all bubbles safe, until release is called.
func GuardTimers() (release func()) {
	if !Enabled {
		return func() {}
	}
	return processors.UseOne()
}

// GuardBubble calls GuardTimers for the rest of a test, if that runs in a bubble.
func GuardBubble(t testing.TB) {
	if now := time.Now(); now == now.Round(0) { // only the clock of a bubble has no monotonic reading
		t.Cleanup(GuardTimers())
	}
}
