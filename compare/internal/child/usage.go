package child

import (
	"context"
	"fmt"
	"os"
	"runtime"
	"time"

	"github.com/raft/raft/compare/internal/measure"
)

// Usage holds the resources that processes have used. A value that the system does not report is 0:
// only Linux reports all.
type Usage struct {
	ProcessorTime time.Duration
	// Resident is the memory in bytes, and Peak its maximum since the last call of Self.ResetPeak.
	Resident, Peak float64
	// Written is the number of bytes written to disks, in whole pages.
	Written float64
	// Allocations counts the objects that were allocated on the heap.
	Allocations uint64
}

// Used returns the usage of these processes, added up.
func Used(ctx context.Context, processes ...*Process) (sum Usage, _ error) {
	for _, p := range processes {
		u, err := Call[Usage](ctx, p, "Self.Usage", true)
		if err != nil {
			return sum, err
		}
		sum.ProcessorTime += u.ProcessorTime
		sum.Resident += u.Resident
		sum.Peak += u.Peak
		sum.Written += u.Written
		sum.Allocations += u.Allocations
	}
	return sum, nil
}

// Self is a service of every child.
type Self struct{}

// Usage returns the usage of this process.
func (Self) Usage(_ bool, u *Usage) error {
	var memory runtime.MemStats
	runtime.ReadMemStats(&memory)
	*u = Usage{
		ProcessorTime: measure.ProcessorTime(),
		Resident:      1024 * ofProcess("status", "VmRSS"),
		Peak:          1024 * ofProcess("status", "VmHWM"),
		Written:       ofProcess("io", "write_bytes"),
		Allocations:   memory.Mallocs,
	}
	return nil
}

// ResetPeak sets the peak of the memory to its current size, and reports whether the system can do so.
func (Self) ResetPeak(_ bool, done *bool) error {
	const resetPeakRSS = "5" // see proc(5)
	*done = os.WriteFile("/proc/self/clear_refs", []byte(resetPeakRSS), 0) == nil
	return nil
}

// ofProcess returns the number after a key in a file below /proc/self, or 0.
func ofProcess(file, key string) (n float64) {
	_, _ = fmt.Sscan(measure.LineOf("/proc/self/"+file, key), &n)
	return n
}
