package cli

import (
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raft/raft/internal/cli/cmdline"
	"github.com/raft/raft/internal/sys/notify"
	"github.com/raft/raft/internal/sys/printable"
)

// Progress counts the bytes that are written to it, and reports them on the standard error: in place on a
// terminal, and otherwise as a line every five seconds.
type Progress struct {
	bytes   atomic.Int64
	stop    chan struct{}
	running sync.WaitGroup
}

// StartProgress begins to report. Another goroutine calls describe.
func (c *Console) StartProgress(describe func(bytes int64) string) *Progress {
	p := &Progress{stop: make(chan struct{})}
	began := time.Now()
	terminal := cmdline.IsTerminal(c.Err)
	every := 5 * time.Second
	if terminal {
		every = 250 * time.Millisecond
	}
	p.running.Go(func() {
		width := 0
		notify.Every(p.stop, every, func() {
			line := printable.Sprintf("%s (%v)", describe(p.bytes.Load()), time.Since(began).Round(time.Second))
			if terminal {
				width = max(width, len(line))
				fmt.Fprintf(c.Err, "\r%-*s", width, line)
			} else {
				fmt.Fprintln(c.Err, line)
			}
		})
		if width > 0 {
			fmt.Fprintf(c.Err, "\r%*s\r", width, "")
		}
	})
	return p
}

// Bytes returns the count.
func (p *Progress) Bytes() int64 { return p.bytes.Load() }

// Set replaces the count.
func (p *Progress) Set(count int64) { p.bytes.Store(count) }

// Write adds to the count.
func (p *Progress) Write(b []byte) (int, error) {
	p.bytes.Add(int64(len(b)))
	return len(b), nil
}

// End stops the reports, and clears their line.
func (p *Progress) End() {
	close(p.stop)
	p.running.Wait()
}
