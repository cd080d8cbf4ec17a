// Package processors lets tests run the whole process on one processor, while hosts keep their number of workers.
package processors

import (
	"runtime"
	"sync"
)

var limit struct {
	sync.Mutex
	holders int
	before  int // GOMAXPROCS before the first holder
}

// Count returns GOMAXPROCS, as it is without UseOne.
func Count() int {
	limit.Lock()
	defer limit.Unlock()
	if limit.holders > 0 {
		return limit.before
	}
	return runtime.GOMAXPROCS(0)
}

// UseOne sets GOMAXPROCS to 1, until each caller has called its release function.
func UseOne() (release func()) {
	limit.Lock()
	defer limit.Unlock()
	if limit.holders++; limit.holders == 1 {
		limit.before = runtime.GOMAXPROCS(1)
	}
	return func() {
		limit.Lock()
		defer limit.Unlock()
		// A test that has set GOMAXPROCS itself may have restored it already.
		if limit.holders--; limit.holders == 0 && runtime.GOMAXPROCS(0) == 1 {
			runtime.GOMAXPROCS(limit.before)
		}
	}
}
