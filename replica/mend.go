package replica

// ReportDamage says that the state of the machine is damaged, for example because a reader has found a wrong checksum.
// It does not wait, and may be called from anywhere, also from the machine. Reports during the repair have no effect.
//
// The member then gets the state from another one, and its machine gets no further call until that Restore. Meanwhile
// the member votes and stores entries, but is not ready, also after a restart. Reads and new commands wait. Other
// calls fail with raft.ErrDataLoss, and the only member of a cluster ends with that error.
//
// An error of a method of the machine counts as a report if it matches raft.ErrDataLoss.
func (m *Member[M, C, R]) ReportDamage(cause error) { m.member.ReportDamage(cause) }

// ReportFlaw is for a [Resumer] that cannot read a part of its state. The member warns, but goes on serving.
// Report nil once the whole state is good.
//
// If the cause matches raft.ErrDataLoss, it counts as [Member.ReportDamage] as soon as another member offers a good
// state. Reports wait for that during the first 10 ticks, so that a repeated call waits for the repair.
func (m *Member[M, C, R]) ReportFlaw(cause error) { m.member.ReportFlaw(cause) }

// Resumer is a [Persistent] machine that checks all that it reads, as raftsql does: damage makes calls fail, but never
// gives a wrong result. Errors of its Snapshot, Digest and Pin count only as [Member.ReportFlaw].
type Resumer interface {
	// ResumeDamaged is called now and then while no member can mend a damaged state. It undoes all since the last
	// Commit, and returns the index of that. If the later commands then succeed, the member serves again.
	ResumeDamaged() (uint64, error)
}
