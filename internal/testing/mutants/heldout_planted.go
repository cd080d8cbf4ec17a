package mutants

// heldOutPlanted were written without a look at the simulator. It missed H191, H195 and H197 to H199, and then got
// faults and rules of their kinds. So those five no longer show how well it finds unknown bugs.
var heldOutPlanted = []Mutant{
	{
		Number: "H190", Name: "returned-stay-not-recorded", File: "internal/replica/belonging/joining.go",
		Change:   "A host that returns to a group does not store the number of its stay. After a restart it takes the former member's removal for its own, and may stop for good, or vote before it has the entries that the former member acknowledged.",
		Expected: rules(Recovery),
		Old: `		store.Record.Stay = s.stay
		store.Record.Removals = a.trace.Removals`,
		New: `		store.Record.Removals = a.trace.Removals`,
	},
	{
		Number: "H191", Name: "key-does-not-prove-stranger", File: "internal/replica/belonging/trust.go",
		Change:   "A member believes a welcome only from a host that it already knows as a member, even if the welcome has the cluster's key. If all members that it knew were replaced while it was down, it never follows the new leader.",
		Expected: rules(Recovery),
		Old:      `	case s.isMember(f.From) || s.cluster != 0 && w.Key == s.key: // all members that this one knows may have been replaced`,
		New:      `	case s.isMember(f.From):`,
	},
	{
		Number: "H192", Name: "disowned-ends-before-store", File: "internal/replica/belonging/claims.go",
		Change:   "A one-member cluster that another cluster disowns ends before it stores the refusal, so the record is never written. After a restart it serves as a second cluster, and acknowledges writes that the real one lacks.",
		Expected: rules(OneHistory),
		Old: `	s.do(Store{Record: r})
	s.end(r.refusal())`,
		New: `	s.end(r.refusal())
	s.do(Store{Record: r})`,
	},
	{
		Number: "H193", Name: "ordered-proposals-span-terms", File: "internal/replica/engine/calls_order.go",
		Change:   "An ordered command is proposed in a new term while earlier ones of an older term are unsettled. If those were lost and this member now leads, they are applied after the later command.",
		Expected: rules(Linearizability),
		Old:      `	return o.unsettled == 0 || !o.gap && o.term == term`,
		New:      `	return o.unsettled == 0 || !o.gap`,
	},
	{
		Number: "H194", Name: "fence-answers-with-commit", File: "internal/replica/engine/group_receive.go",
		Change:   "A leader answers a fence with its commit index instead of its last index. A follower then takes a proposal that is appended but not committed for lost, and the command may be applied twice.",
		Expected: rules(AppliedOnce),
		Old:      `wire.Numbers{term, fence, s.LastIndex})`,
		New:      `wire.Numbers{term, fence, s.Commit})`,
	},
	{
		Number: "H195", Name: "failed-dir-save-stays-pending", File: "internal/replica/engine/remotes.go",
		Change:   "After a failure to store directory ids, the engine still counts them as being stored, and never tries again. Until it restarts, the host believes no frame of those members, so a bootstrap, an addition or an election may never end.",
		Expected: rules(Recovery),
		Old: `	for id := range dirs {
		e.remotes.storing.Remove(id)`,
		New: `	for id := range dirs {
		if err != nil {
			return
		}
		e.remotes.storing.Remove(id)`,
	},
	{
		Number: "H196", Name: "last-piece-claims-no-effect", File: "internal/replica/kernel/restore.go",
		Change:   "A failure of the last piece of a restore is reported like that of any other piece, as having no effect. The caller may be told that nothing has changed, although the backup has replaced the state.",
		Expected: rules(AppliedOnce),
		Old: `	case r.piece.Last:
		return r.cancel(err)
	case err != nil:`,
		New: `	case err != nil:`,
	},
	{
		Number: "H197", Name: "heard-extent-not-saved", File: "internal/replica/kernel/output.go",
		Change:   "A host notes how far another one has synced, but does not ask for that to be saved. After a crash it has forgotten it, so a member on an older copy of its disk goes unnoticed, and an acknowledged write may be lost.",
		Expected: rules(OneHistory),
		Old: `		k.auditor.Note(e.Host, e.Extent)
		notify.Send(k.noted)`,
		New: `		k.auditor.Note(e.Host, e.Extent)`,
	},
	{
		Number: "H198", Name: "resume-forgets-state-ahead", File: "internal/replica/runner/flaws.go",
		Change:   "A damaged machine that resumes from its own state is taken to be at the last discarded entry, even if its last commit is later. The commands in between are then applied twice.",
		Expected: rules(SingleCopy),
		Old:      `	r.diskIndex = max(index, task.Last)`,
		New:      `	r.diskIndex = task.Last`,
	},
	{
		Number: "H199", Name: "discarded-restore-keeps-gate-shut", File: "internal/replica/runner/corruption.go",
		Change:   "A damaged runner that discards a restore does not tell its gate, which expects that restore for ever. After the repair, the member can take no snapshot or backup, so its log grows, and a member that needs its state never gets it.",
		Expected: rules(Recovery),
		Old: `			r.gate.restored()
			r.skipRestore(t.Restore)`,
		New: `			r.skipRestore(t.Restore)`,
	},
}
