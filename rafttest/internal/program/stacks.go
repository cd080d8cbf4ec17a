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
	// place is the innermost call that is no plumbing, if there is one.
	place string
	// caller is the innermost call outside this library and Go's own. It is empty if there is none.
	caller string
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
		`/rafttest/internal/(memnet|watch|program)\.|/raft/internal/sys/notify\.|/raft\.\(\*Node\)\.(wait|call|post)$`)
	// library matches the other functions that the program's author has not written.
	library = regexp.MustCompile(`^(bytes|cmp|compress|container|crypto|encoding|errors|fmt|hash|iter|log|maps|math|reflect|slices|sort|` +
		`strconv|strings|unicode|vendor|google\.golang\.org)[./]|` +
		`^github\.com/raft/raft(/(internal/[\w/]+|raftpb|raftlog|raftlog/memfs|rafthttp|rafttest))?\.`)
)

func parseGoroutine(trace string) (g goroutine) {
	if head := traceHead.FindStringSubmatch(trace); head != nil {
		g.number, g.state, g.bubble = head[1], head[2], head[3]
	}
	g.guarded = strings.Contains(trace, ".runGuarded(")
	placed := false
	for _, call := range traceCall.FindAllStringSubmatch(trace, -1) {
		function := majorVersion.ReplaceAllString(call[1], ".")
		here := fmt.Sprintf("%s (%s)", path.Base(function), path.Base(call[2]))
		if !placed {
			g.place = here
		}
		if plumbing.MatchString(call[1]) {
			continue
		}
		placed = true
		if !library.MatchString(call[1]) {
			g.caller = here
			break
		}
	}
	return g
}

// samples counts how often goroutines were seen busy at each place of the program.
type samples []sample

type sample struct {
	goroutine
	count int
}

func (s *samples) add(all []goroutine) {
	for _, g := range all {
		if !g.isBusy() {
			continue
		}
		i := slices.IndexFunc(*s, func(seen sample) bool { return cmp.Or(seen.caller, seen.place) == cmp.Or(g.caller, g.place) })
		if i < 0 {
			i = len(*s)
			*s = append(*s, sample{goroutine: g})
		}
		(*s)[i].count++
	}
}

// ranked returns the program's own code first, and then the libraries. In both, the busiest place comes first.
func (s samples) ranked() []goroutine {
	var own, others []goroutine
	for _, seen := range slices.SortedStableFunc(slices.Values(s), func(a, b sample) int { return b.count - a.count }) {
		if seen.caller != "" {
			own = append(own, seen.goroutine)
		} else {
			others = append(others, seen.goroutine)
		}
	}
	return append(own, others...)
}

// describeGoroutines returns a line for each of the first few places.
func describeGoroutines(all []goroutine) string {
	const shown = 4
	var lines []string
	for _, g := range all {
		line := fmt.Sprintf("\n    %s in %s", strings.TrimSuffix(g.state, " (durable)"), g.place)
		if g.caller != "" && g.caller != g.place {
			line += ", called by " + g.caller
		}
		if len(lines) < shown && !slices.Contains(lines, line) {
			lines = append(lines, line)
		}
	}
	return strings.Join(lines, "")
}
