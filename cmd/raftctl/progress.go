package main

import (
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raft/raft/internal/cmdline"
)

// progress counts the bytes that are written to it, and reports them on the standard error: in place on a
// terminal, and otherwise as a line every five seconds.
type progress struct {
	bytes   atomic.Int64
	stop    chan struct{}
	running sync.WaitGroup
}

func (s *session) startProgress(describe func(bytes int64) string) *progress {
	p, began := &progress{stop: make(chan struct{})}, time.Now()
	terminal, every := cmdline.IsTerminal(s.err), 5*time.Second
	if terminal {
		every = 250 * time.Millisecond
	}
	p.running.Go(func() {
		ticker := time.NewTicker(every)
		defer ticker.Stop()
		for width := 0; ; {
			select {
			case <-ticker.C:
				line := fmt.Sprintf("%s (%v)", describe(p.bytes.Load()), time.Since(began).Round(time.Second))
				if terminal {
					width = max(width, len(line))
					fmt.Fprintf(s.err, "\r%-*s", width, line)
				} else {
					fmt.Fprintln(s.err, line)
				}
			case <-p.stop:
				if width > 0 {
					fmt.Fprintf(s.err, "\r%*s\r", width, "")
				}
				return
			}
		}
	})
	return p
}

func (p *progress) Write(b []byte) (int, error) {
	p.bytes.Add(int64(len(b)))
	return len(b), nil
}

func (p *progress) end() {
	close(p.stop)
	p.running.Wait()
}
