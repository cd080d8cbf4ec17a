package replica

// ReportDamage tells the member that its state machine's data is corrupt, for example because a read found a
// checksum mismatch. It does not block, and may be called from any goroutine, including from the state machine. It
// has no effect while a repair is in progress.
//
// The member then repairs the state by fetching a snapshot from another member. The next call to the state machine
// is the Restore of that snapshot. Until then, even across restarts, the member votes and stores entries, but
// reports that it is not ready. Reads and new commands wait, and other calls fail with raft.ErrDataLoss. In a
// single-member cluster, the member stops with that error.
//
// Returning an error that matches raft.ErrDataLoss from a state machine method has the same effect as calling
// ReportDamage.
func (m *Member[M, C, R]) ReportDamage(cause error) { m.member.ReportDamage(cause) }

// ReportFlaw tells the member that its state machine, a [Resumer], cannot read part of its state. The member shows
// a warning, but keeps serving. Call ReportFlaw(nil) once the whole state is readable again. The text of
// cause is treated like that of any error of the state machine: see Status.MachineError.
//
// If cause matches raft.ErrDataLoss, the member starts a repair, as after [Member.ReportDamage], as soon as another
// member offers an intact state. For such a cause, ReportFlaw blocks until the repair starts, or until 10 ticks
// have passed since the corruption was first reported. This lets the caller retry the failed operation: once the
// repair has started, the retry waits for the repaired state instead of failing again.
func (m *Member[M, C, R]) ReportFlaw(cause error) { m.member.ReportFlaw(cause) }

// Resumer is implemented by a [Persistent] state machine that can keep serving while part of its state is corrupt.
// It must verify all data that it reads, as raftsql does, so that corruption causes errors but never wrong results.
// If its Snapshot, Digest or Pin reports corruption, the member treats that like [Member.ReportFlaw], and keeps
// serving.
type Resumer interface {
	// ResumeDamaged is called periodically while the state is corrupt and no other member can supply an intact
	// copy. It must roll back to the last Commit, and return that commit's log index. The member then reapplies the
	// later commands, and resumes serving if they succeed.
	ResumeDamaged() (uint64, error)
}
