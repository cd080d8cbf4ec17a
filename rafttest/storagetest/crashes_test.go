//go:build slow

package storagetest

import (
	"errors"
	"fmt"
	"io/fs"
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftpb"
	"github.com/raft/raft/rafttest/internal/rule"
	"github.com/raft/raft/rafttest/internal/simtest"
)

// skipRecorder collects the reasons for skips.
type skipRecorder struct {
	testing.TB
	reasons *[]string
}

func (r skipRecorder) Skipf(format string, args ...any) { r.Skip(fmt.Sprintf(format, args...)) }

func (r skipRecorder) Skip(args ...any) {
	*r.reasons = append(*r.reasons, fmt.Sprint(args...))
	runtime.Goexit()
}

// runCrashTests returns the first failure, and the skips before it.
func runCrashTests(t *testing.T, open func() Store) (failure string, skips []string) {
	sub := testSubject(t, open)
	for _, c := range crashTests {
		failure = simtest.FailureOf(t, func(t testing.TB) { sub.run(skipRecorder{t, &skips}, c) })
		if failure != "" {
			break
		}
	}
	return failure, skips
}

func TestContractClaims(t *testing.T) {
	var bugs []simtest.PlantedBug
	for bug, want := range map[quirk]rule.Rule{
		ignoresLoneVote:      rule.ReadBack,
		keepsOldSuffix:       rule.ReadBack,
		keepsOffset:          rule.KeepAcknowledged,
		cutsBeforeRemoval:    rule.Recovery,
		hardStateFirst:       rule.WriteOrder,
		wipesFirst:           rule.WriteOrder,
		ignoresErrors:        rule.KeepAcknowledged,
		losesData:            rule.KeepAcknowledged,
		losesCreatedData:     rule.KeepAcknowledged,
		unsyncedRewrite:      rule.KeepAcknowledged,
		keepsTornTail:        rule.SyncAtStart,
		unsyncedRepair:       rule.SyncAtStart,
		losesLearners:        rule.SnapshotMatchesIndex,
		losesCreatedSnapshot: rule.CompactBehindSnapshot,
		refusesTornTail:      rule.Recovery,
	} {
		bugs = append(bugs, simtest.PlantedBug{Rule: want, Name: string(bug), Find: func(t *testing.T, _ rule.Rule) string {
			failure, _ := runCrashTests(t, func() Store { return newJournal(bug) })
			require.Contains(t, failure, "Fix: ")
			return failure
		}})
	}
	simtest.CheckClaims(t, simtest.Storagetest, append(bugs, ignoredErrors()...))
}

func TestCorrectTwinPasses(t *testing.T) {
	for twin, skipped := range map[quirk]int{
		usual: 0, threeWrites: 0, voteFirst: 0, lazyCompaction: 0, panics: 0, dataElsewhere: 1, parsesData: 1,
	} {
		t.Run(string(twin), func(t *testing.T) {
			failure, skips := runCrashTests(t, func() Store { return newJournal(twin) })
			require.Empty(t, failure)
			require.Len(t, skips, skipped)
		})
	}
}

func TestMissingInterfacesAreNamed(t *testing.T) {
	_, skips := runCrashTests(t, func() Store { return newSound() })
	require.Equal(t, []string{noPowerLoser, noPowerLoser, noInterrupter, noPowerLoser}, skips)
	_, skips = runCrashTests(t, func() Store { return struct{ Store }{newSound()} })
	require.Contains(t, skips, noReopener)
}

func TestFailedSyncIsRuledOutOnlyByTheError(t *testing.T) {
	write := &fs.PathError{Op: "write", Path: "data/log", Err: fs.ErrClosed}
	syncFile := &fs.PathError{Op: "sync", Path: "data/log", Err: fs.ErrClosed}
	syncDir := &fs.PathError{Op: "sync", Path: "data", Err: fs.ErrClosed}
	sub := &subject{dirs: map[string]bool{}}
	sub.noteDirectory(write)
	for _, c := range []struct {
		err           error
		changed, want bool
	}{
		{fmt.Errorf("saving: %w", write), false, false},
		{syncDir, true, false},
		{write, true, true},
		{syncFile, false, true},
		{errors.Join(write, syncFile), false, true},
		{fs.ErrClosed, false, true},
	} {
		require.Equal(t, c.want, sub.mayHaveFailedSync(c.err, c.changed), "%+v", c)
	}
}

func TestTornReplacement(t *testing.T) {
	old := hardState(1, 1)
	before := saved{}.with(write{entries: run(1, 1, 1, 1, 1, 1), hs: old})
	w := write{entries: run(3, 2, 2), hs: hardState(2, 3)}
	for _, c := range []struct {
		name  string
		terms []uint64
		hard  *raftpb.HardState
		safe  bool
	}{
		{"nothing", []uint64{1, 1, 1, 1, 1}, old, true},
		{"truncated in part", []uint64{1, 1, 1}, old, true},
		{"truncated", []uint64{1, 1}, old, true},
		{"one new entry", []uint64{1, 1, 2}, old, true},
		{"everything", []uint64{1, 1, 2, 2}, w.hs, true},
		{"truncated too far", []uint64{1}, old, false},
		{"old entries behind new ones", []uint64{1, 1, 2, 2, 1}, old, false},
		{"old entries committed", []uint64{1, 1, 1, 1, 1}, w.hs, false},
		{"no hard state", []uint64{1, 1, 2, 2}, nil, false},
		{"vote cleared in the old term", []uint64{1, 1, 2, 2}, &raftpb.HardState{Term: 1, Commit: 1}, false},
	} {
		_, finding := before.afterTorn(w, state{entryLog: entryLog{log: run(1, c.terms...)}, hard: c.hard})
		require.Equal(t, c.safe, finding == nil, "%s: %v", c.name, finding)
	}
}
