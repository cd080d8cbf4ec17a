// Package timers shows a bug of Go 1.26 with only the standard library: https://github.com/golang/go/issues/78156.
//
//	go test -race -cpu 2 ./internal/testing/race/testdata/timers   # crashes
//	go test -race -cpu 1 ./internal/testing/race/testdata/timers   # passes
//
// The goroutines share no memory. Each receives from a timer that is already due.
package timers

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestDueTimers(t *testing.T) {
	synctest.Test(t, func(*testing.T) {
		var all sync.WaitGroup
		for range 8 {
			all.Go(func() {
				for range 100_000 {
					<-time.After(0)
				}
			})
		}
		all.Wait()
	})
}
