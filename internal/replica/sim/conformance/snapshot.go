package conformance

import "slices"

const restoredCopy = "a state machine that restores a snapshot"

// roundTrip restores a snapshot in a new machine, which must continue like the original.
func (t *Tester) roundTrip(s script) (found []finding) {
	original := t.start(s.commands[:s.cut]...)
	defer original.close()
	before := original.fields()
	taken := original.snapshot()
	after := original.fields()
	restored := t.start()
	defer restored.close()
	trip := journey{blank: restored.fields()}
	restored.restore(taken)
	trip.restored = restored.fields()
	// Snapshot may fill or flush a field of the original. Such a field says nothing.
	trip.differences = slices.DeleteFunc(differences(before, trip.restored), func(d difference) bool {
		return before[d.path].text != after[d.path].text
	})
	example := restored.behavesLike(original, s.commands[s.cut:])
	found = t.losses(trip, s)
	if example != "" {
		t.explain(trip, s, found, example)
	}
	return found
}

// journey holds the fields of a machine before and after Restore, and how these differ from the
// fields of the original.
type journey struct {
	blank, restored state
	differences     []difference
}

// losses returns the differences that are mistakes even if no result shows them.
func (t *Tester) losses(trip journey, s script) (found []finding) {
	const where = "in " + restoredCopy
	lost := map[string]string{} // the result of lostField
	for _, d := range trip.differences {
		if t.isLocal(d.field) || t.looksLocal(d.field) || showsNow(d.want) {
			continue
		}
		if d.changesType() {
			d.path = "the type of " + d.path
			return []finding{d.finding(typeChanges, s.cut, where)}
		}
		field, known := lost[d.field]
		if !known {
			field = trip.lostField(d.field)
			lost[d.field] = field
		}
		if !known && field != "" && !t.isExcused(field, s.commands[:s.cut]) {
			d.name = lastName(field)
			found = append(found, d.finding(fieldMissing, s.cut, where))
		}
	}
	return found
}

// explain stops the experiment with the most likely reason why a restored machine behaves wrongly.
func (t *Tester) explain(trip journey, s script, losses []finding, example string) {
	if len(losses) > 0 {
		stop(losses[0].cause, s.cut, "%s, and it %s", losses[0].example, example)
	}
	for _, reason := range []struct {
		cause cause
		fits  func(difference) bool
	}{
		{typeChanges, difference.changesType},
		{restoreMerges, func(d difference) bool {
			return d.listed && d.want == "" && trip.blank[d.path].text == d.have
		}},
		{fieldMissing, func(d difference) bool { return trip.lostField(d.field) != "" }},
		{stateAltered, func(d difference) bool { return d.listed || d.want == "" || trip.blank[d.path].text == "" }},
	} {
		if i := slices.IndexFunc(trip.differences, reason.fits); i >= 0 {
			stop(reason.cause, s.cut, "in %s, %v, and it %s", restoredCopy, trip.differences[i], example)
		}
	}
	stop(stateAltered, s.cut, "%s %s", restoredCopy, example)
}

// writeLate applies more commands before a snapshot is written. They must not change the snapshot.
func (t *Tester) writeLate(s script) []finding {
	if t.habits.waiting == applyWaits {
		return nil
	}
	c := t.start(s.commands[:s.cut]...)
	defer func() {
		if t.habits.obstacle == nil { // otherwise Apply still runs
			c.close()
		}
	}()
	early := c.snapshot()
	write := c.beginSnapshot()
	var late snapshot
	var proof, failed *finding
	apply := func() { proof = guard(func() { c.applyAll(s.commands[s.cut:]) }) }
	finish := func() { failed = guard(func() { late = write() }) }
	if waited := t.beforeWriter(apply, finish); waited {
		t.habits.waiting = max(t.habits.waiting, othersWait) // only some commands wait, or the computer is busy
	} else {
		finish() // in any case: it may end a transaction for which Close waits
	}
	if proof != nil {
		panic(proof)
	}
	who := restoredCopy + " that was written after later commands"
	var list []difference
	if failed == nil {
		failed = guard(func() { list = t.compare(early, late, sameBytes) })
	}
	if failed != nil {
		stop(snapshotShared, s.cut, "after later commands, %s", failed.example)
	}
	if string(early.data) != string(late.data) {
		want := t.startFrom(early)
		defer want.close()
		have := t.startFrom(late)
		defer have.close()
		if example := have.behavesLike(want, s.commands[s.cut:]); example != "" {
			stop(snapshotShared, s.cut, "%s %s%s", who, example, firstOf(list))
		}
	}
	return findings(list, snapshotShared, s.cut, "in "+who)
}

// restoreOverState restores a snapshot in a new machine, and in one that has another state. That
// must make no difference.
func (t *Tester) restoreOverState(s script) []finding {
	used := t.start(s.commands[:s.cut]...)
	defer used.close()
	taken := used.snapshot()
	used.applyAll(s.commands[s.cut:])
	used.read() // fills the caches that Restore must clear
	used.restore(taken)
	blank := t.startFrom(taken)
	defer blank.close()
	who := restoredCopy + " after it has applied later commands"
	list := t.compare(blank.snapshot(), used.snapshot(), sameMeaning)
	if example := used.behavesLike(blank, s.commands[s.cut:]); example != "" {
		stop(restoreMerges, s.cut, "%s %s%s", who, example, firstOf(list))
	}
	return findings(list, restoreMerges, s.cut, "in "+who)
}

// restoreEarlyState is like restoreOverState, with a snapshot that lacks most of the state, as an old backup does.
func (t *Tester) restoreEarlyState(s script) []finding {
	s.cut = min(s.cut, 1)
	return t.restoreOverState(s)
}

// firstOf returns the first difference as an addition to an example, or "".
func firstOf(list []difference) string {
	if len(list) == 0 {
		return ""
	}
	return " (" + list[0].String() + ")"
}
