package measure

import (
	"runtime"
	"time"
)

// The names of the most common figures.
const (
	Time        = "time"
	CPU         = "CPU"
	Allocated   = "allocated"
	Allocations = "allocations"
	Throughput  = "throughput"
)

// Cost measures work that consists of n equal parts. It returns the cost of one part: real time,
// processor time of the whole process, allocated bytes, and the number of allocations.
func Cost(n int, work func() error) ([]Figure, error) {
	runtime.GC()
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	cpu, start := ProcessorTime(), time.Now()
	err := work()
	elapsed := time.Since(start)
	cpu = ProcessorTime() - cpu
	runtime.ReadMemStats(&after)
	each := func(total float64) float64 { return total / float64(n) }
	return []Figure{
		{Name: Time, Unit: "ns", Value: each(float64(elapsed))},
		{Name: CPU, Unit: "ns", Value: each(float64(cpu))},
		{Name: Allocated, Unit: "B", Value: each(float64(after.TotalAlloc - before.TotalAlloc))},
		{Name: Allocations, Unit: "", Value: each(float64(after.Mallocs - before.Mallocs))},
	}, err
}

// Memory returns the number of bytes in use by the heap and by stacks.
func Memory() uint64 {
	Heap()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return m.HeapAlloc + m.StackInuse
}

// Heap returns the number of bytes in use by the heap.
func Heap() uint64 {
	// The first collection runs finalizers. This lets the second one free more memory.
	runtime.GC()
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return m.HeapAlloc
}
