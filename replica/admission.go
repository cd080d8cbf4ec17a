package replica

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// A new member introduces itself to the other members before it takes part in its group. It is
// admitted as soon as a majority of them has answered, if none has refused it.
//
// Admission keeps out a host that comes back without its data, and so without its votes. Each
// member stores the directory id of every host that introduces itself, and refuses that host if the
// id changes (identity.go). A majority stored the old id at the first admission. After the loss,
// the host needs answers from a majority again. Any two majorities share a member, so at least one
// of these members knows the old id and refuses the host.

// welcome is the answer to an introduction.
type welcome struct {
	Begun bool // the answering member takes part in the group
	// Founders are the group's first members if Begun is set, or else those in the sender's Config.
	Founders map[uint64]string
	// Members are the current members, as far as the answering member knows.
	Members map[uint64]string
	// DirID is the directory id that the introduction named. Earlier versions leave it out.
	DirID string `json:"Life,omitempty"`
}

// admission holds the answers that a new member has received to its introduction.
type admission struct {
	id      uint64
	members map[uint64]string // as configured
	// others are the members to ask. At first they come from the Config, later from the answers.
	others map[uint64]string
	// founders are the members that the group begins with, or began with.
	founders map[uint64]string
	answers  map[uint64]*welcome
	// why says what the new member waits for. It is empty until the others have had time to answer.
	why string
}

func newAdmission(id uint64, members map[uint64]string) *admission {
	a := &admission{id: id, members: members, others: maps.Clone(members), answers: map[uint64]*welcome{}}
	delete(a.others, id)
	return a
}

// evaluate updates a.others and a.founders from the answers. It returns whether the member is
// admitted, and if not, the reason.
func (a *admission) evaluate() (done bool, why string) {
	a.founders = a.members
	begun := false
	now := map[uint64]string{} // the current members, as named by those that already take part
	for _, w := range a.answers {
		if w.Begun {
			a.founders, begun = w.Founders, true
			maps.Copy(now, w.Members)
		}
	}
	if len(now) > 0 {
		a.others = now
		delete(a.others, a.id)
	}
	noted := 0
	for id := range a.others {
		w := a.answers[id]
		switch {
		case w == nil:
		case begun || maps.Equal(w.Founders, a.founders): // the Configs must agree only if the group has not begun yet
			noted++
		default:
			why = fmt.Sprintf("member %d has other Members in its Config: %v instead of %v", id, w.Founders, a.founders)
		}
	}
	if 2*noted > len(a.others) || len(a.others) == 0 {
		return true, ""
	}
	if why == "" {
		var missing []string
		for _, id := range slices.Sorted(maps.Keys(a.others)) {
			if a.answers[id] == nil {
				missing = append(missing, fmt.Sprintf("member %d at %s", id, a.others[id]))
			}
		}
		why = "no answer from " + strings.Join(missing, ", ")
		if len(a.answers) == 0 {
			why += fmt.Sprintf(". Start them, too. If they run, this member may have been added with another address than %s: correct it with Move", a.members[a.id])
		}
	}
	return false, why
}

// logPauseTicks is the least number of ticks between two log lines about members that cannot take part.
const logPauseTicks = 100

// groupRecord is stored in the log when a member begins to take part in its group.
type groupRecord struct {
	Founders map[uint64]string
	// Expelled are the members that Recover has removed. Their logs may contradict this log.
	Expelled []uint64 `json:",omitempty"`
}

// admit starts a group. A new member first introduces itself to the others. `former` is usually nil.
// It lists the founders if an earlier version of this package stored them in the identity file.
func (e *engine) admit(g *group, members, former map[uint64]string) {
	e.add(g)
	g.configured = members
	record, err := g.record()
	switch {
	case err != nil:
		e.remove(g, err)
	case record != nil:
		g.expelled = record.Expelled
		e.begin(g, record.Founders)
	case former != nil:
		g.takePart(former)
	default:
		g.joining = newAdmission(e.self, members)
		g.introduce()
	}
}

// record returns the stored groupRecord, or nil if this member has never taken part in the group.
func (g *group) record() (*groupRecord, error) {
	note := g.log.Note()
	if note == nil {
		return nil, nil
	}
	r := &groupRecord{}
	if err := json.Unmarshal(note, r); err != nil {
		return nil, fmt.Errorf("replica: the record of group %d: %w", g.id, err)
	}
	return r, nil
}

// introduce lets this new member take part if enough members have answered its introduction. If not,
// it sends the introduction to those that have not answered.
func (g *group) introduce() {
	a := g.joining
	if done, _ := a.evaluate(); done {
		g.joining = nil
		g.takePart(a.founders)
		return
	}
	g.engine.out.effects = append(g.engine.out.effects, hostsNamed{addresses: a.others})
	for id := range a.others {
		if a.answers[id] == nil {
			g.introduceTo(id)
		}
	}
}

// takePart starts this member, and stores a groupRecord so that a restart needs no new admission.
func (g *group) takePart(founders map[uint64]string) {
	note, err := json.Marshal(groupRecord{Founders: founders})
	if err == nil {
		err = g.engine.batch().SetNote(g.log, note)
	}
	if err != nil {
		g.engine.remove(g, fmt.Errorf("replica: storing the record of group %d: %w", g.id, err))
		return
	}
	g.engine.begin(g, founders)
}

// introduceAgain is called from time to time while this member waits for admission. It repeats the
// introduction, because messages may be lost, and members may change.
func (g *group) introduceAgain() {
	a := g.joining
	_, a.why = a.evaluate()
	if e := g.engine; e.now >= e.nextLogAt {
		e.nextLogAt = e.now + logPauseTicks
		g.logger.Info("this new member waits for answers of a majority of the others", "why", a.why)
	}
	clear(a.answers)
	g.introduce()
}

// reachable is called when another host has connected. That host may have been down and missed
// earlier introductions. So each new member here that still needs its answer asks it again.
func (e *engine) reachable(host uint64) {
	for _, g := range e.order {
		if a := g.joining; a != nil && a.others[host] != "" && a.answers[host] == nil {
			g.introduceTo(host)
		}
	}
}

// introduced answers the introduction of another member.
func (g *group) introduced(f *frame) {
	if _, spent := g.members.removed[f.from]; spent {
		g.sendNumbers(f.from, frameRemoved, numbers{})
		return
	}
	w := welcome{Founders: g.configured}
	// The other members rely on Begun, so a crash must not undo it. g.record returns a record only
	// when it is durable, so Begun is not set too early.
	if record, err := g.record(); err == nil && record != nil {
		w = welcome{Begun: true, Founders: record.Founders, Members: g.members.addresses}
	}
	w.DirID = string(f.data)
	data, err := json.Marshal(w)
	if err != nil {
		panic(fmt.Sprintf("replica: encoding %v: %v", w, err))
	}
	g.sendData(f.from, frameWelcome, data)
	if a := g.joining; a != nil && a.answers[f.from] == nil {
		g.introduceTo(f.from) // ask again: the sender may have missed this member's introduction while it was down
	}
}

// introduceTo sends an introduction with this host's directory id. The answer repeats that id.
func (g *group) introduceTo(id uint64) { g.sendData(id, frameIntroduction, []byte(g.engine.dirID)) }

// welcomed handles the answer to an introduction. An answer that names another directory id is
// ignored. It was meant for a directory that this host has lost since, and the answering member may
// refuse the new directory.
func (g *group) welcomed(f *frame) {
	w := &welcome{}
	if err := json.Unmarshal(f.data, w); err != nil {
		g.logger.Warn("the answer to an introduction is malformed", "from", f.from, "err", err)
		return
	}
	if w.DirID != "" && w.DirID != g.engine.dirID {
		return
	}
	g.joining.answers[f.from] = w
	g.introduce()
}

// refused ends the new members that wait for admission by another host. It is called when the other
// host refuses connections, because it remembers a different directory id for this one.
func (e *engine) refused(by uint64, err error) {
	for _, g := range slices.Clone(e.order) {
		if g.joining != nil && g.joining.others[by] != "" {
			e.remove(g, fmt.Errorf("%w: %w", ErrIdentity, err))
		}
	}
}
