package machine

import "slices"

// unname lets the groups of some plans begin without an id, as commit 8806283 has left them. The last of three or
// more founders is down at first, so the others work without an id for a while.
//
// Only that founder may leave or move: without the key that comes with the id, a member cannot catch up if all
// that it knows are gone. No disk is lost, because these founders have not stored each other's directory ids.
func (p *machinePlan) unname() {
	const choiceSalt, downSalt = 41, 42
	const mostDownSteps = 200 * stepsPerTick
	p.unnamed = p.earlier && p.noise(choiceSalt)%2 == 0 && !p.has(eventWipe, eventDamage, eventImage)
	if !p.unnamed {
		return
	}
	last := max(p.founders, 3)
	p.events = slices.DeleteFunc(p.events, func(e machineEvent) bool {
		otherLeaves := (e.what == eventRemove || e.what == eventMove) && e.other != last
		otherIsReplaced := e.what == eventReplace && uint64(e.length) != last
		return otherLeaves || otherIsReplaced
	})
	if last == p.founders {
		down := int(p.noise(downSalt) % mostDownSteps)
		p.events = slices.Insert(p.events, 0, machineEvent{what: eventKill, member: last, length: down})
	}
}
