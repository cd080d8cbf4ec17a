package measure

import (
	"fmt"
	"os"
	"runtime"
	"strings"
	"time"
)

// A round of a case is disturbed if, during the run of any library, the host of a virtual server withheld more than
// this share of the processor time. Slow syncs or late timers are no such sign, because a library can cause them.
const harmlessSteal = 0.05

// stolenTime returns the processor time that the host has withheld so far. Only Linux reports it. Tests replace it.
var stolenTime = func() time.Duration {
	text, _ := os.ReadFile("/proc/stat")
	return parseSteal(string(text))
}

func parseSteal(stat string) time.Duration {
	const tick = 10 * time.Millisecond // see proc_stat(5)
	var other, stolen time.Duration
	_, _ = fmt.Sscanf(stat, "cpu %d %d %d %d %d %d %d %d", &other, &other, &other, &other, &other, &other, &other, &stolen)
	return stolen * tick
}

// watchHost returns a function that reports whether the time since the call was disturbed.
func watchHost() (disturbed func() bool) {
	began, before := time.Now(), stolenTime()
	return func() bool {
		elapsed := max(time.Since(began), time.Second) // the counter is too coarse for less
		return (stolenTime() - before).Seconds() > harmlessSteal*elapsed.Seconds()*float64(runtime.NumCPU())
	}
}

func (r *Result) disturbedRounds() (n int) {
	for _, disturbed := range r.disturbed {
		if disturbed {
			n++
		}
	}
	return n
}

func (r *Result) mostlyCalm() bool { return 2*r.disturbedRounds() < len(r.disturbed) }

// dropDisturbed leaves out the disturbed rounds for all libraries, if most rounds remain.
func (r *Result) dropDisturbed() {
	if !r.mostlyCalm() {
		return
	}
	for _, side := range r.Sides {
		for i, series := range side.Figures {
			var calm []float64
			for round, value := range series.Values {
				if !r.disturbed[round] {
					calm = append(calm, value)
				}
			}
			side.Figures[i].Values = calm
		}
	}
}

// disturbance returns the mark for the first row of a case with disturbed rounds, or "".
func (r *Result) disturbance() string {
	n := r.disturbedRounds()
	switch {
	case n == 0:
		return ""
	case r.mostlyCalm():
		return fmt.Sprintf(" *[%d of %d rounds left out]*", n, len(r.disturbed))
	}
	return fmt.Sprintf(" *[%d of %d rounds disturbed, but kept]*", n, len(r.disturbed))
}

// Incidents returns a note on the disturbed rounds, and on the runs that were repeated.
func Incidents(results []Result) string {
	var rounds, disturbed int
	var repeated []string
	for _, r := range results {
		name, _, _ := strings.Cut(r.Case.Name, ":")
		rounds += len(r.disturbed)
		disturbed += r.disturbedRounds()
		for _, library := range r.repeated {
			repeated = append(repeated, fmt.Sprintf("%s in `%s`", library, name))
		}
	}
	text := fmt.Sprintf("Disturbed rounds: %d of %d.", disturbed, rounds)
	if len(repeated) > 0 {
		text += " Runs that failed and were repeated: " + strings.Join(repeated, "; ") + "."
	}
	return text
}
