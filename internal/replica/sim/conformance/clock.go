package conformance

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// The two false clocks. A bubble of package synctest begins at the first one. The second one
// differs in every part, and still fits into UnixNano.
var (
	earlyClock = time.Date(2000, time.January, 1, 0, 0, 0, 0, time.UTC)
	lateClock  = time.Date(2201, time.August, 19, 13, 37, 43, 123_456_789, time.UTC)
)

// bubbleTime is the real time after which a bubble is given up.
const bubbleTime = 10 * time.Second

// recording is what a copy has done with a script.
type recording struct {
	results   []state
	snapshots []snapshot
}

// record runs a script, and closes the copy. It does not read: a read may use the clock.
func (t *Tester) record(c *instance, s script) (r recording) {
	defer c.close()
	for n := 0; ; n++ {
		if n == 0 || n == s.cut || n == len(s.commands) {
			r.snapshots = append(r.snapshots, c.snapshot())
		}
		if n == len(s.commands) {
			return r
		}
		r.results = append(r.results, takeApart(resultRoot, c.apply(s.commands[n]), nil))
	}
}

// compareRecordings returns the differences between two recordings of a script.
func (t *Tester) compareRecordings(want, have recording, where string) (found []finding) {
	for i := range want.results {
		for _, d := range differences(want.results[i], have.results[i]) {
			found = append(found, finding{cause: clock, at: i + 1, example: fmt.Sprintf("%s, the last %v", where, d)})
		}
	}
	var noise []finding // from New or Snapshot, such as a time in the header of a snapshot
	for i, taken := range want.snapshots {
		list := findings(t.compare(taken, have.snapshots[i], sameBytes), clock, taken.applied, where)
		if i == 0 {
			noise = list
			continue
		}
		found = append(found, except(list, noise)...)
	}
	return found
}

// checkClocks runs the first seeds under two false clocks. If that is not possible, it uses the real one.
func (t *Tester) checkClocks(tb testing.TB) *Mistake {
	first, v := t.prepare(1)
	if v != nil {
		return v
	}
	// The runtime ends the program if a goroutine outside a bubble uses a channel from inside.
	test, usable := tb.(*testing.T)
	usable = usable && !t.habits.outlivesClose && !t.habits.usesService && (t.closes || !t.habits.background)
	compare := func(second time.Time, blame cause, where string) experiment {
		return experiment{run: func(s script) []finding {
			var under [2]recording
			for i, now := range []time.Time{earlyClock, second} {
				if usable {
					under[i], usable = t.recordAt(test, now, s)
				}
			}
			if !usable {
				return nil
			}
			t.noteBlankSnapshots(under[0].snapshots[0], under[1].snapshots[0], where)
			found := t.compareRecordings(under[0], under[1], where)
			for i := range found {
				found[i].cause = blame
			}
			return found
		}}
	}
	e := compare(lateClock, clock, fmt.Sprintf("with the clock in %d instead of %d", lateClock.Year(), earlyClock.Year()))
	// A difference that recurs under one clock comes from the copies that ran before.
	control := compare(earlyClock, stateShared, "in a copy that runs after another one")
	for seed, start := uint64(1), time.Now(); usable && seed <= firstSeeds && time.Since(start) < firstTime; seed++ {
		s, v := t.prepare(seed)
		if v != nil {
			return v
		}
		if f := e.find(s); f != nil && f.cause == clock {
			if g := control.find(s); g != nil && g.cause == stateShared {
				return control.shrink(s, g)
			}
			return e.shrink(s, f)
		} else if f != nil {
			return nil // the other experiments name this mistake, if it occurs with the real clock
		}
	}
	if !usable {
		return t.checkRealClock(first)
	}
	return nil
}

// recordAt records a script in a bubble whose clock shows now. It returns false if the bubble fails.
//
// The clock advances before the machine runs in the bubble, so no ticker has to run for years. If
// New starts goroutines, they must share the bubble with the calls that they serve. Otherwise New
// runs outside, so that the test may still use the channels that New has made.
func (t *Tester) recordAt(test *testing.T, now time.Time, s script) (recording, bool) {
	var c *instance
	if !t.habits.startsInNew {
		c = t.start()
	}
	var r recording
	var proof *finding
	ended := make(chan bool, 1)
	go func() {
		ok := false
		defer func() {
			_ = recover() // goroutines remain in the bubble, or the test is in a bubble already
			ended <- ok
		}()
		synctest.Test(test, func(*testing.T) {
			time.Sleep(time.Until(now))
			proof = guard(func() {
				if c == nil {
					c = t.start()
				}
				r = t.record(c, s)
			})
		})
		ok = true
	}()
	select {
	case ok := <-ended:
		if !ok {
			return recording{}, false
		}
		if proof != nil {
			panic(proof)
		}
		return r, true
	case <-time.After(bubbleTime):
		return recording{}, false
	}
}

// checkRealClock looks for the present time in the results and snapshots. If it is there, but not in
// the commands, the script is repeated in the next second.
func (t *Tester) checkRealClock(s script) (v *Mistake) {
	for _, cmd := range s.commands {
		if showsNow(takeApart("", cmd.value, nil).text("")) {
			return nil
		}
	}
	guard(func() { // the other experiments name any failure of the machine
		first := t.record(t.start(), s)
		suspects := t.fieldsShowingNow(first)
		if len(suspects) == 0 {
			return
		}
		sleepUntilNextSecond()
		for _, f := range t.compareRecordings(first, t.record(t.start(), s), "a second later") {
			if (f.field == "" || suspects[f.field]) && showsNow(f.example) {
				v = f.violation(s)
				return
			}
		}
	})
	return v
}

// fieldsShowingNow returns the fields of the results and the last snapshot that show the present time.
// It omits local fields, and those that show it in a new machine too.
func (t *Tester) fieldsShowingNow(rec recording) map[string]bool {
	blank := t.view(rec.snapshots[0], sameMeaning)
	final := t.view(rec.snapshots[len(rec.snapshots)-1], sameMeaning)
	fields := map[string]bool{}
	for _, part := range append(slices.Clone(rec.results), final) {
		for path, l := range part {
			if showsNow(l.text) && !showsNow(blank[path].text) && !t.isLocal(l.field) {
				fields[l.field] = true
			}
		}
	}
	return fields
}

func sleepUntilNextSecond() {
	time.Sleep(time.Until(time.Now().Truncate(time.Second).Add(time.Second)))
}

var longNumber = regexp.MustCompile(`\d{10,19}`)

// showsNow reports whether a text holds a time near the present: as a date, or as the seconds,
// milliseconds, microseconds or nanoseconds of Unix time. A day is near, to include deadlines.
func showsNow(text string) bool {
	if len(text) < len(time.DateOnly) {
		return false
	}
	now := time.Now()
	if strings.Contains(text, now.Format(time.DateOnly)) || strings.Contains(text, now.UTC().Format(time.DateOnly)) {
		return true
	}
	return slices.ContainsFunc(longNumber.FindAllString(text, -1), func(number string) bool {
		seconds, _ := strconv.ParseInt(number[:10], 10, 64)
		return len(number)%3 == 1 && now.Unix()-60 <= seconds && seconds <= now.Unix()+24*60*60
	})
}
