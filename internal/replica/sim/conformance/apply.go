package conformance

import (
	"bytes"
	"fmt"
	"maps"
)

// twins treats two copies alike. They must have the same results, reads and states.
func (t *Tester) twins(s script) []finding {
	a := t.start()
	defer a.close()
	b := t.start()
	defer b.close()
	const where = "in one of two copies of the state machine"
	var noise []finding // from New, such as a time or an id in the header of a snapshot
	var kept borrowed
	for n := 0; ; n++ {
		if n == 0 {
			noise = findings(t.compare(a.snapshot(), b.snapshot(), sameBytes), chance, n, where)
		} else if t.comparesAt(n, s) {
			// A mistake by chance does not recur in other copies, so only the snapshots are repeated.
			l := likeness(!t.persistent || n == len(s.commands))
			list := steady(func() []difference { return t.compare(a.snapshot(), b.snapshot(), l) })
			if found := except(findings(list, chance, n, where), noise); len(found) > 0 {
				found[0].cause = clockOrChance(found[0].example)
				panic(&found[0])
			}
		}
		if n == len(s.commands) {
			kept.check(s)
			return nil
		}
		cmd := s.commands[n]
		data := bytes.Clone(s.commands[n].data)
		first := a.execute(cmd, data)
		kept.add(data, first)
		what, second := "answers", b.apply(cmd)
		if Equal(first, second) && t.readsAt(n+1, s) {
			what = "reads"
			first = a.read()
			second = b.read()
		}
		if !Equal(first, second) {
			values := show(first) + " and " + show(second) + Where(second, first)
			c := clockOrChance(fmt.Sprint(differences(takeApart(resultRoot, first, nil), takeApart(resultRoot, second, nil))))
			stop(c, n, "the command %s leads to different %s in two copies of the state machine: %s", show(cmd.value), what, values)
		}
	}
}

func clockOrChance(difference string) cause {
	if showsNow(difference) {
		return clock
	}
	return chance
}

// borrowed holds the memory that a machine shares with others: its commands and results.
type borrowed struct {
	commands [][]byte
	results  []any
	returned []state // the results as Apply returned them
}

func (b *borrowed) add(data []byte, result any) {
	b.commands = append(b.commands, data)
	b.results = append(b.results, result)
	b.returned = append(b.returned, takeApart(resultRoot, result, nil))
}

// check stops the experiment if the machine has changed a command or result.
func (b *borrowed) check(s script) {
	for i, data := range b.commands {
		if !bytes.Equal(data, s.commands[i].data) {
			stop(commandWritten, len(s.commands), "the command's bytes in the log are now %s", contrast(s.commands[i].data, data))
		}
	}
	for i, result := range b.results {
		if now := takeApart(resultRoot, result, nil); !maps.Equal(now, b.returned[i]) {
			if list := differences(b.returned[i], now); len(list) > 0 {
				stop(resultShared, len(s.commands), "in the result of command %d, %v", i+1, list[0])
			}
		}
	}
}

// readOne reads from one of two copies between the commands. That must make no difference.
func (t *Tester) readOne(s script) []finding {
	return t.disturbOne(s, readWrites, "a copy that was read from", func(c *instance) { c.read() })
}

// disturbOne calls disturb with one of two copies between the commands, and compares the copies.
func (t *Tester) disturbOne(s script, blame cause, who string, disturb func(*instance)) (found []finding) {
	quiet := t.start()
	defer quiet.close()
	disturbed := t.start()
	defer disturbed.close()
	for n := 0; ; n++ {
		if t.readsAt(n, s) {
			quiet.flush()
			disturb(disturbed)
		}
		if t.comparesAt(n, s) {
			found = append(found, findings(t.compare(quiet.snapshot(), disturbed.snapshot(), sameMeaning), blame, n, "in "+who)...)
		}
		if n == len(s.commands) {
			break
		}
		if want, have := quiet.apply(s.commands[n]), disturbed.apply(s.commands[n]); !Equal(want, have) {
			stop(blame, n, "%s responds to %s with %s", who, show(s.commands[n].value), contrast(want, have))
		}
	}
	if example := disturbed.behavesLike(quiet, nil); example != "" {
		stop(blame, len(s.commands), "%s %s", who, example)
	}
	return found
}
