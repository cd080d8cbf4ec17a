package main

import (
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/raft/raft/internal/cli/cmdline"
)

// plainInterval is the time between two lines of progress if the output is not a terminal.
const plainInterval = 10 * time.Second

// progress shows one changing line on a terminal. Elsewhere it prints a line at regular intervals.
type progress struct {
	out      io.Writer
	terminal bool
	last     time.Duration
	width    int
}

func newProgress(w io.Writer) *progress {
	return &progress{out: w, terminal: cmdline.IsTerminal(w) && os.Getenv("TERM") != "dumb"}
}

// show prints a line. If the output is not a terminal, it skips lines that follow too soon.
func (p *progress) show(passed time.Duration, line string) {
	if p.terminal {
		_, _ = fmt.Fprintf(p.out, "\r%-*s", p.width, line)
		p.width = len(line)
		return
	}
	if passed-p.last >= plainInterval {
		p.last = passed
		_, _ = fmt.Fprintln(p.out, line)
	}
}

// clear removes the line from a terminal, so that something else can be written.
func (p *progress) clear() {
	if p.width > 0 {
		_, _ = fmt.Fprintf(p.out, "\r%s\r", strings.Repeat(" ", p.width))
		p.width = 0
	}
}

// count formats a number: 950, 12.3k, 4.56M.
func count[N uint64 | int | float64](n N) string {
	switch f := float64(n); {
	case f < 1000:
		return fmt.Sprintf("%.0f", f)
	case f < 1e6:
		return fmt.Sprintf("%.1fk", f/1e3)
	case f < 1e9:
		return fmt.Sprintf("%.2fM", f/1e6)
	default:
		return fmt.Sprintf("%.2fG", f/1e9)
	}
}

// clock formats a duration: 0:07, 12:30, 2:03:04.
func clock(d time.Duration) string {
	s := int(d.Round(time.Second).Seconds())
	if s >= 3600 {
		return fmt.Sprintf("%d:%02d:%02d", s/3600, s/60%60, s%60)
	}
	return fmt.Sprintf("%d:%02d", s/60, s%60)
}

func rate(n uint64, seconds float64) float64 {
	if seconds <= 0 {
		return 0
	}
	return float64(n) / seconds
}
