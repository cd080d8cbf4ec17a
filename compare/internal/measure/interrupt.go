package measure

import (
	"context"
	"errors"
	"os"
	"os/signal"
	"syscall"
)

// ErrInterrupted means that a signal has ended the measurement.
var ErrInterrupted = errors.New("interrupted")

var interrupted = make(chan struct{})

// CatchInterrupt lets the first signal end only the measurement, so that the program can print the finished rounds and
// remove its files. A second signal ends the process. Call it at most once.
func CatchInterrupt() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, func() {
		close(interrupted)
		stop()
	})
}

// Interrupted returns a channel that is closed when CatchInterrupt has caught a signal.
func Interrupted() <-chan struct{} { return interrupted }

// runUnlessInterrupted discards a run during which a signal came, because the signal may have killed its members.
func (s Side) runUnlessInterrupted() (Sample, error) {
	sample, err := s.Run()
	select {
	case <-interrupted:
		return Sample{}, ErrInterrupted
	default:
		return sample, err
	}
}

// excuses reports whether err is a failure after which the measurement goes on.
func (s Side) excuses(err error) bool {
	return s.MayFail && err != nil && !errors.Is(err, ErrInterrupted)
}
