package engine

import (
	"fmt"
	"strings"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/sys/oserr"
)

var prospectTexts = map[prospect]string{
	alsoDamaged: "also has a corrupt state",
	behind:      "is missing log entries",
	unable:      "cannot create an intact snapshot (see its status)",
	unheard:     "does not respond (start it)",
	undelivered: "has a snapshot, but the transfer failed (free disk space on this member, or see its logging output)",
}

// salvage comes before the remedies that lose commands.
const salvage = `if you use raftsql, stop all members, run "raftsql export --salvage" with all their data directories, ` +
	"and restore the exported file in a new cluster"

// Remedies says how to go on with the files of this member.
func (d *Corruption) Remedies() string {
	text := "put back an intact copy of the state machine's files (recent enough that the Raft log still has all later entries)"
	if d.Mark != "" {
		text += ", delete " + d.Mark
	}
	return text + ", and restart the member; or, " + salvage
}

// Alone returns the error of a member that has no other one to ask.
func (d *Corruption) Alone() error {
	return fmt.Errorf("%w. The cluster has no other member to copy an intact state from. To repair this member, "+
		"%s. Alternatively, replace the cluster with a new one, and restore a backup", d, d.Remedies())
}

func (f *flaw) explain() string {
	if !f.lasts() {
		return fmt.Sprintf("a part of its state cannot be read (%v), so calls that need it fail: check its disk", f.cause)
	}
	return fmt.Sprintf("a part of its state is corrupt (%v), so calls that need it fail until another member can supply "+
		"an intact snapshot: check this member's disk, and start the other members. If no member is intact, restore a backup "+
		"(in a new cluster, unless a majority of the members is still ready); or, "+
		"to keep the writes made since the backup, %s", f.cause, salvage)
}

// refusal returns the error of a call that does not wait for the repair.
func (m *repairing) refusal() error {
	return fmt.Errorf("%w: use another member, or try again when this one is ready", m.work.corruption)
}

// explain says what a damaged member waits for.
func (m *repairing) explain(n *node, s *snapshots, unsynced int) base.Reason {
	cause, outlook := m.work.outlook(n, s, unsynced)
	return base.Because(cause, fmt.Sprintf("the state of this member is corrupt (%v), and %s", m.work.corruption.Cause, outlook))
}

func (w *repairWork) outlook(n *node, s *snapshots, unsynced int) (base.Cause, string) {
	const wait = ": wait for the repair, and check this member's disk"
	switch {
	case w.file != nil && n.engine.full != nil && !n.engine.own.Obstructed: // the snapshot waits for any entries that the log has refused
		return base.CauseRepairNeedsSpace,
			"it is restoring a snapshot from another member, but its disk is full: if this persists, " + s.adviseRoom(unsynced, 0, w.file.Size)
	case !w.restoring && w.unrestored != nil && oserr.NoRoom(w.corruption.Cause):
		return base.CauseRepairNeedsSpace, "it has an intact snapshot, but lacks the disk space to restore it: " +
			s.adviseRoom(unsynced, 0, w.unrestored.Size) + ". If the state needs more space than its snapshot, free that much more"
	case w.restoring || w.file != nil || w.countsOnUnrestored(n, s) && !w.rejected:
		return base.CauseCorrupt, "it is restoring a snapshot from another member" + wait
	case n.engine.own.Obstructed:
		return base.CauseCorrupt, "it cannot take a snapshot from another member while its log cannot grow"
	case w.tooLarge != nil && s.fetching == nil && w.mayFindDonor(n):
		return base.CauseRepairNeedsSpace,
			"it lacks the disk space for a snapshot from another member: " + s.adviseRoom(unsynced, w.tooLarge.Size, w.tooLarge.Size)
	}
	var reasons []string
	for _, id := range n.others() {
		name := nameOf(n.members)(id)
		if id == w.donor && w.answers[id] == willing {
			return base.CauseCorrupt, "it is receiving a snapshot from member " + name + wait
		} else if why := prospectTexts[w.answers[id]]; why != "" {
			reasons = append(reasons, fmt.Sprintf("member %s %s", name, why))
		}
	}
	if len(reasons) < max(1, len(n.others())) {
		return base.CauseCorrupt, "it is asking the other members for a snapshot" + wait
	}
	if w.unrestored != nil {
		reasons = append(reasons, "this member keeps a snapshot that it could not restore yet, and tries again, also at each start")
	}
	return base.CauseCorrupt, fmt.Sprintf("no member can supply an intact snapshot; %s. If this persists, stop this member, %s; "+
		"or use Recover on an intact member, which loses the log entries that it lacks; or restore a backup in a new cluster",
		strings.Join(reasons, "; "), w.corruption.Remedies())
}

// adviseRoom says how much disk space a repair needs: for the bytes to fetch, for the state if the machine restores it
// to disk, for the entries that the log has refused, and for its next files.
func (s *snapshots) adviseRoom(unsynced int, toFetch, state int64) string {
	const mib = 1 << 20
	bytes := toFetch + int64(unsynced) + littleRoom
	if s.persistent {
		bytes += state
	}
	return fmt.Sprintf("make room until %d MiB are free, and the repair continues by itself", (bytes+mib-1)/mib)
}
