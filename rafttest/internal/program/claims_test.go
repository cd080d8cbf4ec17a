package program_test

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/rafttest/internal/rule"
	"github.com/raft/raft/rafttest/internal/simtest"
)

func TestContractClaims(t *testing.T) {
	tier.LongWithRace(t)
	var bugs []simtest.PlantedBug
	for _, tt := range []struct {
		rule   rule.Rule
		quirks string
		// detail matches the report.
		detail string
	}{
		{rule.WriteOrder, "HardState first", ""},
		{rule.KeepAcknowledged, "no vote", ""},
		{rule.SyncAtStart, "no sync at start", ""},
		{rule.SnapshotMatchesIndex, "a snapshot has a later state", ""},
		{rule.CompactBehindSnapshot, "compacts beyond the snapshot, own storage", ""},
		{rule.SamePeers, "a joiner bootstraps", ""},
		{rule.ResumeAtApplied, "no Applied, own storage", ""},
		{rule.SyncBeforeAck, "syncs only entries", ""},
		{rule.AckEveryReady, "no Advance", ""},
		{rule.ApplyInOrder, "ignores Ready.Snapshot", ""},
		{rule.KeepRunning, "waits for a full queue", ""},
		{rule.FinishFetches, "RawNode, no TakeFetches", "TakeFetches was not called"},
		{rule.FinishFetches, "RawNode, drops some results", "Fetched has not got its result"},
		{rule.FinishFetches, "RawNode, drops failed results", `Fetch for member \d, but Fetched has not`},
		{rule.FinishFetches, "RawNode, drops results of earlier terms", "Fetch of entries to apply, but Fetched has not"},
		{rule.ProposeOnce, "proposes again", ""},
		{rule.ProposeOnce, "calls a timeout a drop", ""},
		{rule.AnswerAfterApply, "answers at once", ""},
		{rule.AnswerAfterApply, "numbers its requests", ""},
		{rule.ReadAfterIndex, "no WaitApplied", ""},
		{rule.ReadAfterIndex, "no ReadIndex, only the leader serves", ""},
		{rule.DeliverEventually, "expects whole messages", ""},
		{rule.DeliverEventually, "never reconnects", ""},
		{rule.DeliverEventually, "sends only to known members", "has missed the addition of member 4"},
		{rule.ReportSnapshots, "no ReportSnapshot", ""},
	} {
		bugs = append(bugs, simtest.PlantedBug{Rule: tt.rule, Name: tt.quirks, Find: func(t *testing.T, named rule.Rule) string {
			report := requireFound(t, callerWith(nil, quirks(tt.quirks)...), named).String()
			assert.Regexp(t, tt.detail, report)
			return report
		}})
	}
	simtest.CheckClaims(t, simtest.Program, bugs)
}
