package program

import (
	"cmp"
	"fmt"
	"path"
	"regexp"
	"runtime"
	"slices"
	"strings"
)

// goroutine is a summary of one stack trace.
type goroutine struct {
	number string
	state  string
	bubble string // empty outside a bubble
	// place is the innermost call that belongs to the program, if there is one.
	place string
	// guarded is set if it runs under run.guard.
	guarded bool
}

func (g goroutine) letsTimePass() bool { return strings.Contains(g.state, "durable") }

func (g goroutine) isBusy() bool {
	return slices.Contains([]string{"running", "runnable", "syscall"}, g.state) || strings.HasPrefix(g.state, "GC")
}

func stacks(all bool) string {
	for size := 64 << 10; ; size *= 4 {
		text := make([]byte, size)
		if n := runtime.Stack(text, all); n < size {
			return string(text[:n])
		}
	}
}

func currentGoroutine() goroutine { return parseGoroutine(stacks(false)) }

// goroutinesOf returns the goroutines of a bubble, the oldest first.
func goroutinesOf(bubble string) (found []goroutine) {
	for trace := range strings.SplitSeq(stacks(true), "\n\n") {
		if g := parseGoroutine(trace); g.bubble == bubble {
			found = append(found, g)
		}
	}
	slices.SortFunc(found, func(a, b goroutine) int { return cmp.Or(len(a.number)-len(b.number), cmp.Compare(a.number, b.number)) })
	return found
}

var (
	traceHead = regexp.MustCompile(`^goroutine (\d+) [^\[]*\[([^,\]]*)(?:.*synctest bubble (\d+))?`)
	traceCall = regexp.MustCompile(`(?m)^(\S+)\(.*\)\n\t(.+:\d+)`)
	// majorVersion matches the end of an import path such as pebble/v2.
	majorVersion = regexp.MustCompile(`/v\d+\.`)
	// plumbing matches the functions that only wait on behalf of their callers.
	plumbing = regexp.MustCompile(`^(panic$|(runtime|sync|time|internal|context|io|bufio|net|os|syscall|testing)[./])|` +
		`/rafttest/internal/(memnet|watch|program)\.|/raft\.\(\*Node\)\.(wait|call|post)$`)
)

func parseGoroutine(trace string) (g goroutine) {
	if head := traceHead.FindStringSubmatch(trace); head != nil {
		g.number, g.state, g.bubble = head[1], head[2], head[3]
	}
	g.guarded = strings.Contains(trace, ".runGuarded(")
	for _, call := range traceCall.FindAllStringSubmatch(trace, -1) {
		function := majorVersion.ReplaceAllString(call[1], ".")
		g.place = fmt.Sprintf("%s (%s)", path.Base(function), path.Base(call[2]))
		if !plumbing.MatchString(call[1]) {
			break
		}
	}
	return g
}

// describeGoroutines returns a line for each of the first few places.
func describeGoroutines(all []goroutine) string {
	const shown = 4
	var lines []string
	for _, g := range all {
		line := fmt.Sprintf("\n    %s in %s", strings.TrimSuffix(g.state, " (durable)"), g.place)
		if len(lines) < shown && !slices.Contains(lines, line) {
			lines = append(lines, line)
		}
	}
	return strings.Join(lines, "")
}
