package main

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/raft/raft/internal/sys/logqueue"
	"github.com/raft/raft/raftexample/member"
)

// sameSignal is the time within which several signals count as one.
const sameSignal = 200 * time.Millisecond

// untilInterrupted returns a context that ends at the first interrupt or SIGTERM. A second signal
// ends the process at once.
func untilInterrupted() (context.Context, context.CancelFunc) {
	ctx, stop := context.WithCancel(context.Background())
	signals := make(chan os.Signal, 2)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	go func() {
		<-signals
		stop()
		// Some programs signal both a process and its group. So ignore signals right after the first.
		for first := time.Now(); time.Since(first) < sameSignal; {
			<-signals
		}
		last := logqueue.New(slog.Default(), sameSignal).Writer(os.Stderr) // the reader may have stalled
		_, _ = fmt.Fprintln(last, "raftexample: received a second signal, exiting at once")
		os.Exit(1)
	}()
	return ctx, stop
}

// hangUps receives SIGHUP signals. Their meaning depends on the process:
//   - If the process has a terminal, that terminal was closed. The members shut down.
//   - Without a terminal, the process is a service. The members read their certificates again: see
//     Member.Reload.
type hangUps struct {
	signals  chan os.Signal
	terminal bool
}

// catchHangUps keeps SIGHUP from ending the process. Under nohup, the signal stays ignored.
func catchHangUps() *hangUps {
	h := &hangUps{signals: make(chan os.Signal, 1), terminal: hasTerminal()}
	if !signal.Ignored(syscall.SIGHUP) {
		signal.Notify(h.signals, syscall.SIGHUP)
	}
	return h
}

func hasTerminal() bool {
	tty, err := os.OpenFile("/dev/tty", os.O_RDONLY|syscall.O_NOCTTY, 0)
	if err != nil {
		return false
	}
	_ = tty.Close() // nothing was written
	return true
}

// untilClosed returns a context that ends with ctx, or when the terminal is closed.
func (h *hangUps) untilClosed(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, stop := context.WithCancel(ctx)
	if h.terminal {
		go func() {
			select {
			case <-h.signals:
				stop()
			case <-ctx.Done():
			}
		}()
	}
	return ctx, stop
}

// reload makes the members read their certificates again after each SIGHUP, until ctx ends. It does
// nothing if the process has a terminal.
func (h *hangUps) reload(ctx context.Context, members []*member.Member, log *slog.Logger) {
	if h.terminal {
		return
	}
	for {
		select {
		case <-ctx.Done():
			return
		case <-h.signals:
			log.Info("SIGHUP: reloading certificates; members keep running (use SIGTERM to stop them)")
			for _, m := range members {
				m.Reload()
			}
		}
	}
}
