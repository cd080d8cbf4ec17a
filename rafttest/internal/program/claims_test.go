package program_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/rafttest/internal/rule"
	"github.com/raft/raft/rafttest/internal/simtest"
)

type plantedBug struct {
	rule   rule.Rule
	quirks string
	// detail matches the report.
	detail string
}

func (b plantedBug) find(t *testing.T, named rule.Rule) string {
	cfg := callerWith(nil, quirks(b.quirks)...)
	if strings.Contains(b.quirks, "slow syncs") {
		cfg.SyncTime = 2 * time.Millisecond
	}
	report := requireFound(t, cfg, named).String()
	assert.Regexp(t, b.detail, report)
	return report
}

func TestContractClaims(t *testing.T) {
	tier.LongWithRace(t)
	bugs := []plantedBug{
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
		{rule.FinishFetches, "RawNode, drops some results", "the result was never passed to Fetched"},
		{rule.FinishFetches, "RawNode, drops failed results", `Fetch for member \d, but the result was never passed to Fetched`},
		{rule.FinishFetches, "RawNode, drops results of earlier terms", "Fetch of entries to apply, but the result was never passed to Fetched"},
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
	}
	if tier.Full() { // further clauses of the same rules
		bugs = append(bugs, []plantedBug{
			{rule.ResumeAtApplied, "no Applied", "restarted with a snapshot at index"},
			{rule.SyncBeforeAck, "RawNode, sends acks before the write, slow syncs", ""},
			{rule.AckEveryReady, "no AckApply", "was asked to apply"},
			{rule.KeepRunning, "no ticks after a restart", "gets no calls of Tick"},
			{rule.DeliverEventually, "one sender for all peers", ""},
		}...)
	}
	planted := append(diskErrorBugs(), flipBugs()...)
	for _, bug := range bugs {
		planted = append(planted, simtest.PlantedBug{Rule: bug.rule, Name: bug.quirks, Find: bug.find})
	}
	planted = append(planted, silenceBugs()...)
	simtest.CheckClaims(t, simtest.Program, planted)
}
