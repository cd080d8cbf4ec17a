// Package tier decides how much a test does. Plain "go test" is quick. With $RAFTTEST_LONG set, as
// in .ci/long, all tests run, and at their full size.
package tier

import (
	"cmp"
	"os"
	"strconv"
	"testing"

	"github.com/raft/raft/internal/testing/race"
)

// It reads the variable at each call: go test notices that only while tests run, and would otherwise
// take the cached result of the other tier.
func long() bool { return os.Getenv("RAFTTEST_LONG") != "" }

// Long skips a slow test, unless the long tests were asked for.
func Long(t testing.TB) {
	t.Helper()
	if !long() {
		t.Skip("a long test: set RAFTTEST_LONG=1 to run it")
	}
}

// LongWithRace is Long for a test that is slow only under the race detector.
func LongWithRace(t testing.TB) {
	t.Helper()
	if race.Enabled {
		Long(t)
	}
}

// Full reports whether tests have their full size. They never have under the race detector, which
// is many times slower, and finds no more races in more of the same work.
func Full() bool { return long() && !race.Enabled }

// Size returns full if tests have their full size, and otherwise quick.
func Size[T any](quick, full T) T {
	if Full() {
		return full
	}
	return quick
}

// Seeds returns n seeds, or $RAFTTEST_SEEDS, from $FIRST_SEED on.
func Seeds(n int) []uint64 {
	first, _ := strconv.ParseUint(os.Getenv("FIRST_SEED"), 10, 64)
	wanted, _ := strconv.Atoi(os.Getenv("RAFTTEST_SEEDS"))
	seeds := make([]uint64, cmp.Or(wanted, n))
	for i := range seeds {
		seeds[i] = first + uint64(i)
	}
	return seeds
}
