package replica

import (
	"context"
	"errors"
	"io"
	"reflect"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/snapshot"
)

// Backup writes a checksummed copy of the state to w, while the member keeps applying commands. The backup includes
// every command that any member acknowledged before the call. That of a diverged member is marked: see [AllowDiverged]. After an error, discard the output; Restore would
// reject it. Backup fails if a restore, or a snapshot from the leader, replaces the state while it runs. A blocked
// call of w.Write is never interrupted, not even if ctx is cancelled.
//
// Backup gives up if this member cannot catch up with the leader: it returns [ErrFull] after 2 seconds without disk
// space, and context.DeadlineExceeded after 10 seconds without progress. The same limits apply to Restore,
// Snapshot, Verify, Lead and membership changes, except that a deadline on their ctx overrides the 10 seconds. Both
// limits are longer if Config.Tick is above 50 ms.
func (m *Member[M, C, R]) Backup(ctx context.Context, w io.Writer) error {
	return m.member.Backup(ctx, w)
}

// Restore replaces the state of all members with the backup in r, which may come from any cluster. It rejects
// any other input: see [Member.RestoreRaw]. The membership does not change. Contexts returned by
// [Member.Leading] are cancelled. For what to do before and after a restore, see
// https://github.com/raft/raft/blob/main/docs/operate/restore-checklist.md.
//
// Restore first validates the input by loading all of it into scratch, so invalid input changes nothing. scratch
// must be a new state machine; the caller owns it again after the call. Restore then replicates the state through
// the log, and commands wait until it is done. Even if members crash, either all of them install the state at the
// same index, or none does. Restore returns when this member has installed it.
//
// The errors are like those of [Member.Do]. Cancelling ctx does not interrupt a blocked call of r.Read.
//
// If this member crashes during the restore, the cluster resumes commands after about 2 seconds. If its disk hangs,
// or its link to the leader drops large packets, they resume after 2 to 5 seconds. Restore begins again once that disk
// and link work, and then keeps commands waiting through further stalls. If the transfer stalls for 30 seconds, Restore
// fails without effect.
func (m *Member[M, C, R]) Restore(ctx context.Context, r io.Reader, scratch M) error {
	switch own, other := reflect.ValueOf(m.typed.Machine), reflect.ValueOf(scratch); {
	case !other.IsValid() || isReference(other) && other.IsNil():
		return base.NoEffect(errors.New("scratch is nil: pass a new state machine as Restore's scratch argument"))
	case own.Type() == other.Type() && sharesState(own, other):
		return base.NoEffect(errors.New("the scratch argument is this member's live state machine: give Restore a new one"))
	}
	typed := m.typed.With(scratch, findExtras)
	return m.member.Restore(ctx, r, &typed)
}

// RestoreRaw is like [Member.Restore], but also takes a raw snapshot, as written by Machine.Snapshot. Use it to import
// existing data. A raw snapshot has no header and no checksums, so only scratch's Restore method can tell it from a
// wrong or truncated file. Empty input is rejected.
func (m *Member[M, C, R]) RestoreRaw(ctx context.Context, r io.Reader, scratch M) error {
	return m.Restore(snapshot.AllowRaw(ctx), r, scratch)
}

// sharesState reports whether two machines of one type refer to the same data, and to no other.
func sharesState(a, b reflect.Value) bool {
	if a.Kind() != reflect.Struct {
		return isReference(a) && !a.IsNil() && a.UnsafePointer() == b.UnsafePointer()
	}
	shares := false
	for i := range a.NumField() {
		if x, y := a.Field(i), b.Field(i); sharesState(x, y) {
			shares = true
		} else if holdsOwnData(x, y) {
			return false
		}
	}
	return shares
}

// holdsOwnData reports whether field x, which shares nothing with y, may hold data that y lacks.
func holdsOwnData(x, y reflect.Value) bool {
	if x.IsZero() {
		return false
	}
	return isReference(x) || !x.Comparable() || !x.Equal(y)
}

// isReference reports whether copies of a machine share their state.
func isReference(machine reflect.Value) bool {
	return machine.Kind() == reflect.Map || machine.Kind() == reflect.Pointer && machine.Type().Elem().Size() > 0
}

// Snapshot makes this member store a snapshot that includes every command acknowledged before the call, unless it
// already has one. Members also take snapshots automatically; call Snapshot to speed up the next restart. For a
// [Persistent] state machine, Snapshot normally only calls Sync and records the log index. Use [Member.Backup] to get
// a copy of the state.
//
// Like Read, Snapshot needs a majority. See [Member.Backup] for its timeouts.
func (m *Member[M, C, R]) Snapshot(ctx context.Context) error { return m.member.Snapshot(ctx) }

// Verify compares the states of all members at one index, while they keep applying commands. If they differ, the
// error matches [ErrDiverged] and names the members. Each member also logs that, and shows it in its Status and
// Metrics.
//
// With a [Digester], a member that differs from an agreeing majority of the voters has diverged. It fails all reads and
// commands with ErrDiverged, is not ready, hands over its leadership, and sends no snapshots. It still votes and applies
// commands, and its backups are marked. If no majority agrees and no further voter can decide, all do so. That
// survives restarts, and ends when a later comparison agrees, or a backup is restored: see
// https://github.com/raft/raft/blob/main/docs/operate/backups.md#repair-a-diverged-member.
//
// Without a Digester, Verify compares the bytes of snapshots, which may differ for equal states. A member that differs
// then goes on serving, but neither leads nor sends snapshots as long as another member can do so.
//
// Verify also fails if a member cannot read its state, if only some members have a Digester, or if there is nothing
// to compare. It skips a member that is down, or takes far longer than the fastest. See also Config.VerifyEvery.
func (m *Member[M, C, R]) Verify(ctx context.Context) error { return m.member.Verify(ctx) }
