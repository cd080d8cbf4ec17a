package record_test

import (
	"bytes"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/raftpb"
	"github.com/raft/raft/rafttest/record"
)

func TestFetchesAreReplayed(t *testing.T) {
	for _, failure := range []error{nil, raft.ErrUnavailable} {
		disk := raft.NewMemoryStorage()
		require.NoError(t, disk.Save(nil, []*raftpb.Entry{{Term: 1, Index: 1, Data: []byte("x")}}, &raftpb.HardState{Term: 1, Commit: 1}))
		var file bytes.Buffer
		n, err := record.New(&raft.Config{ID: 1, Storage: disk, BackgroundFetch: true}, &file)
		require.NoError(t, err)
		require.False(t, n.HasReady())
		fetches := n.TakeFetches()
		require.Len(t, fetches, 1)
		res := fetches[0].Do(disk)
		res.Err = failure
		require.ErrorIs(t, n.Fetched(res), failure)
		rd, err := n.Ready()
		require.ErrorIs(t, err, failure)
		require.Equal(t, failure == nil, len(rd.CommittedEntries) == 1)
		require.NoError(t, n.Flush())

		result, err := record.Replay(&file, nil)
		require.NoError(t, err)
		require.Equal(t, 5, result.Inputs)
	}
}

// leadsWithHangingRead records a member that starts with uncommitted entries, leads, and never gets the result of a Fetch.
func leadsWithHangingRead(t *testing.T) []byte {
	disk := raft.NewMemoryStorage()
	tail := []*raftpb.Entry{{Term: 1, Index: 6}, {Term: 1, Index: 7}}
	require.NoError(t, disk.Save(snapshotAt(5, voters(1, 2)), tail, &raftpb.HardState{Term: 1, Commit: 5}))
	var file bytes.Buffer
	n, err := record.New(&raft.Config{ID: 1, Storage: disk, BackgroundFetch: true, DisablePreVote: true}, &file)
	require.NoError(t, err)
	receive := func(kind raftpb.MessageType, index uint64) {
		for n.HasReady() {
			rd, err := n.Ready()
			require.NoError(t, err)
			require.NoError(t, disk.Save(rd.Snapshot, rd.Entries, rd.HardState))
			n.Advance()
		}
		n.TakeFetches()
		require.NoError(t, n.Step(&raftpb.Message{Type: kind, From: 2, To: 1, Term: 2, Index: index}))
	}
	require.NoError(t, n.Campaign())
	receive(raftpb.MsgVoteResp, 0)
	for range 70 {
		receive(raftpb.MsgAppResp, 8)
		for range 10 {
			n.Tick()
		}
	}
	require.NoError(t, n.Flush())
	return file.Bytes()
}

// Release 0.10 has recorded the file with leadsWithHangingRead.
func TestReplayOfAHangingRead(t *testing.T) {
	handsOver := func(file []byte) (seen bool) {
		_, err := record.Replay(bytes.NewReader(file), func(s record.Step) {
			seen = seen || s.Node.BasicStatus().LeadTransferee != raft.None
		})
		require.NoError(t, err)
		return seen
	}
	former, err := os.ReadFile("testdata/former/hanging-0.10.raftrec")
	require.NoError(t, err)
	require.False(t, handsOver(former))
	require.True(t, handsOver(leadsWithHangingRead(t)))
}
