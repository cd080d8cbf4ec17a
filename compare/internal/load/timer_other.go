//go:build !linux

package load

import "time"

// Timer is only as exact as time.Sleep on this system.
type Timer struct{}

// NewTimer returns a timer for one goroutine.
func NewTimer() Timer { return Timer{} }

// SleepUntil returns at once if due has passed.
func (Timer) SleepUntil(due time.Time) { time.Sleep(time.Until(due)) }

// Close releases the timer.
func (Timer) Close() {}
