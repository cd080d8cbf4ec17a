package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"
)

const (
	// probePause is the time between two measurements.
	probePause = 20 * time.Millisecond
	// Stalls shorter than shortStall are not reported.
	shortStall = 100 * time.Millisecond
)

// stalls measures how long the machine needs to wake a goroutine, and to sync a small file next to
// the members' data. A long stall helps to explain why the cluster exceeded a time limit. The limit
// still applies, because the members themselves may have caused the stall.
type stalls struct{ longest atomic.Int64 } // the longest stall since the last reset

// watchStalls starts the measurements, with a file in dir. They go on until stop is called.
func watchStalls(dir string) (s *stalls, stop func() error, err error) {
	f, err := os.Create(filepath.Join(dir, "probe"))
	if err != nil {
		return nil, nil, err
	}
	s = &stalls{}
	end, result := make(chan struct{}), make(chan error, 1)
	go func() {
		for {
			start := time.Now()
			select {
			case <-end:
				result <- f.Close()
				return
			case <-time.After(probePause):
			}
			_, err := fmt.Fprintln(f, start)
			if err := errors.Join(err, f.Sync()); err != nil {
				result <- err
				return
			}
			s.longest.Store(max(s.longest.Load(), int64(time.Since(start)-probePause)))
		}
	}()
	return s, func() error {
		close(end)
		return <-result
	}, nil
}

func (s *stalls) reset() { s.longest.Store(0) }

// String describes the longest stall since the last reset, or returns "" if that stall was short.
func (s *stalls) String() string {
	if longest := time.Duration(s.longest.Load()); longest >= shortStall {
		return fmt.Sprintf("; the machine was slow: waking up and syncing a file took up to %v", longest.Round(time.Millisecond))
	}
	return ""
}
