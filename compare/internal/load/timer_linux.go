package load

import (
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// Timer is more exact than time.Sleep, which may be a millisecond late. Unlike nanosleep, it blocks
// no thread, so a system with many connections has no disadvantage.
type Timer struct {
	fd   int
	file *os.File // nil if the process has no descriptor left
}

// NewTimer returns a timer for one goroutine.
func NewTimer() Timer {
	fd, err := unix.TimerfdCreate(unix.CLOCK_MONOTONIC, unix.TFD_NONBLOCK|unix.TFD_CLOEXEC)
	if err != nil {
		return Timer{}
	}
	return Timer{fd, os.NewFile(uintptr(fd), "timer")}
}

// SleepUntil returns at once if due has passed.
func (t Timer) SleepUntil(due time.Time) {
	if d := time.Until(due); d > 0 && t.file != nil {
		err := unix.TimerfdSettime(t.fd, 0, &unix.ItimerSpec{Value: unix.NsecToTimespec(int64(d))}, nil)
		if err == nil {
			_, _ = t.file.Read(make([]byte, 8))
		}
	}
	time.Sleep(time.Until(due)) // time is left only after a failure
}

// Close releases the timer.
func (t Timer) Close() { _ = t.file.Close() }
