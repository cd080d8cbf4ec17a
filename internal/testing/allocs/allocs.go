// Package allocs judges the cost of a job by its allocations, which do not depend on the load of the computer.
package allocs

import (
	"runtime"
	"testing"
)

// RequireLinear runs a job of size n, and one of ten times that size. It fails the test if the larger one allocates over
// twenty times as many bytes. prepare returns the job, and its own allocations do not count. The test must not be parallel.
func RequireLinear(t testing.TB, n int, prepare func(n int) (job func())) {
	t.Helper()
	small := bytesOf(prepare(n))
	large := bytesOf(prepare(10 * n))
	if large > 20*small {
		t.Fatalf("a job of size %d allocates %d bytes, but one of size %d allocates %d", n, small, 10*n, large)
	}
}

func bytesOf(job func()) uint64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	job()
	runtime.ReadMemStats(&after)
	return after.TotalAlloc - before.TotalAlloc
}
