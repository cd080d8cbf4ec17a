package engine

import (
	"fmt"
	"strings"

	"github.com/raft/raft/internal/phrase"
)

var prospectTexts = map[prospect]string{
	alsoDamaged: "is damaged too",
	behind:      "lacks entries",
	unable:      "cannot make a good snapshot (see its status)",
	unheard:     "does not answer (start it)",
	outdated:    "runs version 0.5 or earlier (upgrade it)",
	undelivered: "has one, but the transfer has failed (make room here, or see the log)",
}

// salvage comes before the remedies that lose commands.
const salvage = `with raftsql, stop all members, run "raftsql export --salvage" with all their directories, and restore that file in a new cluster`

// Remedies says how to go on with the files of this member.
func (d *Damage) Remedies() string {
	text := "put good files back (a copy that the log reaches back to)"
	if d.Mark != "" {
		text += ", delete " + d.Mark
	}
	return text + ", and start it again; or, " + salvage
}

// Alone returns the error of a member that has no other one to ask.
func (d *Damage) Alone() error {
	return fmt.Errorf("%w. It is the only member: %s; or replace it by a new cluster, and restore a backup", d, d.Remedies())
}

func (f *flaw) explain() string {
	if !f.lasts() {
		return fmt.Sprintf("%s cannot be read (%v), so calls that need it fail: check its disk", phrase.Flawed, f.cause)
	}
	return fmt.Sprintf("%s is damaged (%v), so calls that need it fail until another member can give a good state: "+
		"check its disk, and start the other members; if none is whole, restore a backup; to keep the later writes, %s", phrase.Flawed, f.cause, salvage)
}

// refusal returns the error of a call that does not wait for the repair.
func (m *mending) refusal() error {
	return fmt.Errorf("%w: use another member, or try again when this one is ready", m.work.damage)
}

// explain says what a damaged member waits for.
func (m *mending) explain(n *node) string {
	return fmt.Sprintf("the state of this member is damaged (%v), and %s", m.work.damage.Cause, m.work.outlook(n))
}

func (w *mendWork) outlook(n *node) string {
	const wait = ": wait, and check its disk"
	switch {
	case w.restoring || w.file != nil:
		return "it restores that of another member" + wait
	case n.engine.full != nil:
		return "its disk is too full for that of another member: make room"
	}
	var reasons []string
	for _, id := range n.others() {
		name := nameOf(n.members)(id)
		if id == w.donor && w.answers[id] == willing {
			return "it gets that of member " + name + wait
		} else if why := prospectTexts[w.answers[id]]; why != "" {
			reasons = append(reasons, fmt.Sprintf("member %s %s", name, why))
		}
	}
	if len(reasons) < max(1, len(n.others())) {
		return "it asks the other members for theirs" + wait
	}
	return fmt.Sprintf("no member can give it a good one; %s: if that lasts, stop this member, %s; "+
		"or use Recover on an undamaged member, which loses the entries that it lacks; or restore a backup in a new cluster",
		strings.Join(reasons, "; "), w.damage.Remedies())
}
