package progress_test

import (
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/raft/raft/progress"
)

var wide = progress.Limits{Msgs: 256, Bytes: 1 << 20}

// probing returns a Progress in state Probe, with the given Match and Next.
func probing(match, next uint64) progress.Progress {
	return progress.Progress{ID: 2, Match: match, Next: next, Incoming: true}
}

// replicating returns a Progress in state Replicate. It has one unanswered append for each index in
// sent, which is the index of the append's last entry.
func replicating(match uint64, sent ...uint64) progress.Progress {
	p := progress.Progress{ID: 2, Match: match, Incoming: true}
	p.BecomeReplicate()
	for _, last := range sent {
		p.SentAppend(int(last-p.Next+1), 10, 0)
	}
	return p
}

// waiting returns the Progress of a member to which a snapshot was sent.
func waiting(match, snapshot uint64) progress.Progress {
	p := progress.Progress{ID: 2, Match: match, Next: match + 1, Incoming: true}
	p.BecomeSnapshot(snapshot)
	return p
}

func TestProgressTransitions(t *testing.T) {
	for _, tt := range []struct {
		name  string
		from  progress.Progress
		do    func(p *progress.Progress)
		state progress.State
		match uint64
		next  uint64
		// inflight is the expected number of unanswered appends.
		inflight int
		paused   bool
	}{
		{
			"a probe waits for its answer", probing(0, 10),
			func(p *progress.Progress) { p.SentAppend(3, 30, 0) },
			progress.Probe, 0, 10, 0, true,
		},
		{
			"an empty probe waits for its answer as well", probing(0, 10),
			func(p *progress.Progress) { p.SentAppend(0, 0, 0) },
			progress.Probe, 0, 10, 0, true,
		},
		{
			"after an acknowledged probe, replication begins", probing(0, 10),
			func(p *progress.Progress) { p.SentAppend(0, 0, 0); p.Acked(9); p.BecomeReplicate() },
			progress.Replicate, 9, 10, 0, false,
		},
		{
			"replication sends appends without waiting for answers", replicating(9),
			func(p *progress.Progress) { p.SentAppend(3, 30, 0); p.SentAppend(2, 20, 0) },
			progress.Replicate, 9, 15, 2, false,
		},
		{
			"an empty append does not count as unanswered", replicating(9, 12),
			func(p *progress.Progress) { p.SentAppend(0, 0, 0) },
			progress.Replicate, 9, 13, 1, false,
		},
		{
			"an acknowledgement covers all appends up to its index", replicating(9, 12, 15, 20),
			func(p *progress.Progress) { p.Acked(15) },
			progress.Replicate, 15, 21, 1, false,
		},
		{
			"an acknowledgement inside an append covers only the appends before", replicating(9, 12, 15),
			func(p *progress.Progress) { p.Acked(14) },
			progress.Replicate, 14, 16, 1, false,
		},
		{
			"an acknowledgement beyond Next raises Next", replicating(9, 12),
			func(p *progress.Progress) { p.Acked(30) },
			progress.Replicate, 30, 31, 0, false,
		},
		{
			"a rejection in state Replicate starts a probe at once", replicating(9, 12, 15),
			func(p *progress.Progress) { p.Rejected(12, 11, 1) },
			progress.Probe, 9, 12, 0, false,
		},
		{
			"an unreachable member is probed at Match", replicating(9, 12, 15),
			func(p *progress.Progress) { p.BecomeProbe() },
			progress.Probe, 9, 10, 0, false,
		},
		{
			"no appends are sent while a snapshot is pending", probing(3, 10),
			func(p *progress.Progress) { p.BecomeSnapshot(20) },
			progress.Snapshot, 3, 21, 0, true,
		},
		{
			"a snapshot replaces the unanswered appends", replicating(3, 7),
			func(p *progress.Progress) { p.BecomeSnapshot(20) },
			progress.Snapshot, 3, 21, 0, true,
		},
		{
			"after a received snapshot, the probe is at its index", waiting(3, 20),
			func(p *progress.Progress) { p.BecomeProbe() },
			progress.Probe, 3, 21, 0, false,
		},
		{
			"after a failed snapshot, the probe is at Match", waiting(3, 20),
			func(p *progress.Progress) { p.PendingSnapshot = 0; p.BecomeProbe() },
			progress.Probe, 3, 4, 0, false,
		},
		{
			"after an acknowledgement beyond the snapshot, the probe is at Match", waiting(3, 20),
			func(p *progress.Progress) { p.Acked(25); p.BecomeProbe() },
			progress.Probe, 25, 26, 0, false,
		},
		{
			"an acknowledgement does not end state Snapshot", waiting(3, 20),
			func(p *progress.Progress) { p.Acked(20) },
			progress.Snapshot, 20, 21, 0, true,
		},
		{
			"a rejection in state Snapshot is ignored", waiting(3, 20),
			func(p *progress.Progress) { p.Rejected(9, 5, 1) },
			progress.Snapshot, 3, 21, 0, true,
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			p := tt.from
			tt.do(&p)
			require.Equal(t, tt.state, p.State)
			require.Equal(t, tt.match, p.Match)
			require.Equal(t, tt.next, p.Next)
			require.Equal(t, tt.inflight, p.Inflights.Count())
			require.Equal(t, tt.paused, p.Paused(wide))
			require.True(t, p.Inflights.Sound(p.Match, p.Next))
			require.False(t, p.Due)
		})
	}
}

func TestProgressRejectionMovesProbe(t *testing.T) {
	for _, tt := range []struct {
		name           string
		from           progress.Progress
		rejected, hint uint64
		moved          bool
		next           uint64
	}{
		{"to the hint", probing(0, 10), 9, 5, true, 6},
		{"to the entry before the rejected one, if the hint is higher", probing(0, 10), 9, 50, true, 9},
		{"to Match, if the hint is lower", probing(4, 10), 9, 2, true, 5},
		{"to the beginning of the log", probing(0, 2), 1, 0, true, 1},
		{"not if it answers an earlier probe", probing(0, 10), 8, 5, false, 10},
		{"not if it answers a later probe", probing(0, 10), 10, 5, false, 10},
		{"not if the rejected entry is acknowledged", probing(9, 10), 9, 5, false, 10},
		{"in state Replicate, to the hint", replicating(4, 12), 8, 6, true, 7},
		{"not in state Replicate, if the rejected entry is acknowledged", replicating(4, 12), 4, 2, false, 13},
	} {
		t.Run(tt.name, func(t *testing.T) {
			p := tt.from
			p.ProbeSent = p.State == progress.Probe
			require.Equal(t, tt.moved, p.Rejected(tt.rejected, tt.hint, 1))
			require.Equal(t, tt.next, p.Next)
			require.Equal(t, tt.from.Match, p.Match)
			if tt.moved {
				require.Equal(t, progress.Probe, p.State)
				require.False(t, p.ProbeSent, "the next probe may be sent")
			}
		})
	}
}

func TestProgressPausesWithFullWindow(t *testing.T) {
	p := replicating(9, 12, 15)
	require.True(t, p.Paused(progress.Limits{Msgs: 2, Bytes: 1000}))
	require.True(t, p.Paused(progress.Limits{Msgs: 20, Bytes: 20}))
	require.False(t, p.Paused(progress.Limits{Msgs: 3, Bytes: 21}))
	p.Acked(12)
	require.False(t, p.Paused(progress.Limits{Msgs: 2, Bytes: 1000}))
}

func TestProgressSentCommitIndex(t *testing.T) {
	p := replicating(9)
	p.SentAppend(3, 10, 11)
	require.Equal(t, uint64(11), p.SentCommit)
	p.SentAppend(0, 0, 40)
	require.Equal(t, uint64(12), p.SentCommit, "a follower commits only up to the end of the append")
	p.SentAppend(0, 0, 10)
	require.Equal(t, uint64(12), p.SentCommit, "SentCommit does not decrease")
	p.BecomeProbe()
	require.Zero(t, p.SentCommit, "the appends may be lost")
}

func TestProgressStateIsReset(t *testing.T) {
	for name, enter := range map[string]func(*progress.Progress){
		"probe":     (*progress.Progress).BecomeProbe,
		"replicate": (*progress.Progress).BecomeReplicate,
		"snapshot":  func(p *progress.Progress) { p.BecomeSnapshot(30) },
	} {
		for from, p := range map[string]progress.Progress{
			"probe": probing(3, 10), "replicate": replicating(3, 8, 10), "snapshot": waiting(3, 20),
		} {
			t.Run("from "+from+" to "+name, func(t *testing.T) {
				p.ProbeSent, p.Due, p.SentCommit = true, true, 3
				p.AckedRound, p.RecentActive, p.Epoch = 7, true, 2
				enter(&p)
				require.Equal(t, name, p.State.String())
				require.False(t, p.ProbeSent)
				require.False(t, p.Due)
				require.Zero(t, p.SentCommit)
				require.Zero(t, p.Inflights.Count())
				require.Zero(t, p.Inflights.Bytes())
				require.Equal(t, name == "snapshot", p.PendingSnapshot == 30)
				require.True(t, name == "snapshot" || p.PendingSnapshot == 0)
				require.Equal(t, uint64(3), p.Match)
				require.True(t, p.RecentActive)
				require.Equal(t, uint64(7), p.AckedRound)
				require.Equal(t, uint64(2), p.Epoch)
			})
		}
	}
}

func TestProgressUnknownStateName(t *testing.T) {
	require.Equal(t, "state 7", progress.State(7).String())
}

func TestProgressProbeStepsGrow(t *testing.T) {
	for _, tt := range []struct {
		name  string
		first uint64
		p     progress.Progress
		// The leader must probe these indexes, in this order. The member rejects each probe above
		// Match, with the probe's index minus 1 as the hint.
		probes []uint64
	}{
		{"each makes the searched range four times as long", 1, probing(0, 101), []uint64{100, 99, 91, 59, 0}},
		{"they end at Match", 1, probing(70, 101), []uint64{100, 99, 91, 70}},
		{"they end at the first entry that is not compacted", 81, probing(0, 101), []uint64{100, 99, 91, 80, 79}},
		{"after a rejection in state Replicate", 1, replicating(0, 50, 100), []uint64{100, 99, 91, 59, 0}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			p := tt.p
			for i, at := range tt.probes {
				require.True(t, i == 0 || p.Next-1 == at, "probe %d is at %d", i, p.Next-1)
				if at > p.Match {
					require.True(t, p.Rejected(at, at-1, tt.first))
				}
			}
		})
	}
	t.Run("they begin small in each search", func(t *testing.T) {
		p := probing(0, 101)
		p.Rejected(100, 99, 1)
		p.Acked(99)
		p.BecomeReplicate()
		p.SentAppend(100, 10, 0)
		p.Rejected(199, 198, 1)
		require.True(t, p.Rejected(198, 197, 1))
		require.Equal(t, uint64(191), p.Next)
	})
}

// In whatever order the answers arrive, Match only grows and Next stays above Match. The last index
// of each unanswered append lies between Match and Next.
func TestProgressModel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		p := probing(0, rapid.Uint64Range(1, 20).Draw(t, "next"))
		last := uint64(30)
		match := p.Match
		index := func(t *rapid.T, name string) uint64 { return rapid.Uint64Range(0, last).Draw(t, name) }
		t.Repeat(map[string]func(*rapid.T){
			"": func(t *rapid.T) {
				require.GreaterOrEqual(t, p.Match, match)
				match = p.Match
				require.Less(t, p.Match, p.Next)
				require.True(t, p.Inflights.Sound(p.Match, p.Next), "%+v", p)
				require.True(t, p.State == progress.Replicate || p.Inflights.Count() == 0)
				require.True(t, p.State == progress.Snapshot || p.PendingSnapshot == 0)
			},
			"append": func(t *rapid.T) {
				if p.Paused(wide) || p.Next > last {
					p.SentAppend(0, 0, last)
					return
				}
				n := rapid.Uint64Range(0, last-p.Next+1).Draw(t, "n")
				p.SentAppend(int(n), 10*n, last)
			},
			"acknowledge": func(t *rapid.T) {
				i := index(t, "acked")
				require.Equal(t, i > p.Match, p.Acked(i))
				if p.State == progress.Probe && p.Match == i {
					p.BecomeReplicate()
				}
			},
			"reject":      func(t *rapid.T) { p.Rejected(index(t, "rejected"), index(t, "hint"), index(t, "first")) },
			"unreachable": func(*rapid.T) { p.BecomeProbe() },
			"snapshot": func(t *rapid.T) {
				if s := index(t, "snapshot"); s > p.Match {
					p.BecomeSnapshot(s)
				}
			},
			"grow": func(*rapid.T) { last += 5 },
		})
	})
}
