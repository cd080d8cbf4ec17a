package conformance

import (
	"fmt"

	"github.com/raft/raft/replica"
)

// The log of an experiment has a new term after each termLength entries.
const termLength = 8

// index returns the index of the last entry that the state includes.
func (c *instance) index() int { return c.skipped + c.applied }

// at tells a Positioned machine about the entry at an index.
func (c *instance) at(blame cause, index int) {
	if m, ok := c.machine.(replica.Positioned); ok {
		position := replica.Position{Index: uint64(index), Term: uint64(1 + index/termLength)}
		c.call(blame, "At", func() error { m.At(position); return nil })
	}
}

// studyPosition finds the fields in which At keeps the position for Apply. They may differ between
// members, unless a snapshot, a read or a result shows them.
func (t *Tester) studyPosition() {
	if !t.habits.positioned {
		return
	}
	c := t.start()
	defer c.close()
	before := c.fields()
	c.at(applyPanics, c.index())
	for _, d := range differences(before, c.fields()) {
		t.habits.setByAt = append(t.habits.setByAt, d.field)
	}
}

// gap is the number of entries without a command that follow the snapshot in restoreElsewhere.
const gap = 100

// restoreAt returns a copy that has restored a snapshot which was taken some entries after its last
// command. Its next command follows the whole gap.
func (t *Tester) restoreAt(taken snapshot, entries int) *instance {
	c := t.start()
	first := c.skipped
	c.skipped = first + entries
	c.orClose(func() { c.restore(taken) })
	c.skipped = first + gap
	return c.orClose(func() { c.commit(c.index()) })
}

// restoreElsewhere restores one snapshot at two positions, before and after some entries without a
// command. That must make no difference.
func (t *Tester) restoreElsewhere(s script) []finding {
	original := t.start(s.commands[:s.cut]...)
	defer original.close()
	taken := original.snapshot()
	early := t.restoreAt(taken, 0)
	defer early.close()
	twin := t.restoreAt(taken, 0)
	defer twin.close()
	late := t.restoreAt(taken, gap)
	defer late.close()
	who := fmt.Sprintf("%s at the index %d instead of %d", restoredCopy, original.index()+gap, original.index())
	want := early.view(sameBytes)
	against := func(c *instance) []finding {
		return findings(t.withoutLocal(differences(want, c.view(sameBytes))), positionKept, s.cut, "in "+who)
	}
	found := except(against(late), against(twin)) // the twin shows what differs anyway
	if example := late.behavesLike(early, s.commands[s.cut:]); example != "" {
		stop(positionKept, s.cut, "%s %s", who, example)
	}
	return found
}
