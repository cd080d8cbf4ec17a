package storagetest

import (
	"fmt"
	"math"
	"strings"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftpb"
)

// write is a call of Save.
type write struct {
	name    string
	snap    *raftpb.Snapshot
	entries []*raftpb.Entry
	hs      *raftpb.HardState
}

// Before each of these writes, the store holds three entries of term 1. One of them is committed.
var writes = []write{
	{name: "new entries", entries: run(4, 1, 1), hs: hardState(1, 1)},
	{name: "entries that replace others", entries: run(2, 2), hs: hardState(2, 1)},
	{name: "a vote", hs: &raftpb.HardState{Term: 5, Vote: 3, Commit: 1, Incarnation: 2, CatchUp: 9}},
	{name: "a snapshot", snap: snapshot(9, 2), entries: run(10, 2), hs: hardState(2, 9)},
}

func testPowerFailureAfterSave(t tester, s PowerLoser, w write) {
	t.Helper()
	saveLog(t, s, run(1, 1, 1, 1), 1)
	mustSave(t, s, w.snap, w.entries, w.hs)
	saved := contents(t, s)
	left, err := s.LosePower()
	require.NoError(t, err, "LosePower()")
	defer closeStore(t, left)
	require.Equal(t, saved, contents(t, left), "the power failure changed saved data after %v", w)
}

func testPowerFailureAfterRestart(t tester, s PowerLoser, w write) {
	t.Helper()
	saveLog(t, s, run(1, 1, 1, 1), 1)
	require.NoError(t, s.SaveUnsynced(w.snap, w.entries, w.hs), "SaveUnsynced with the arguments of %v", w)
	restarted, err := s.Restart()
	require.NoError(t, err, "Restart()")
	promised := contents(t, restarted)
	left, err := restarted.(PowerLoser).LosePower()
	require.NoError(t, err, "LosePower()")
	defer closeStore(t, left)
	require.Equal(t, promised, contents(t, left), "the power failure changed data that the restarted store had returned")
}

// contents describes the hard state, the configuration and the log in a store.
func contents(t tester, s Store) string {
	t.Helper()
	var b strings.Builder
	hs, cs, err := s.InitialState()
	require.NoError(t, err, "InitialState()")
	fmt.Fprintf(&b, "term %d, vote %d, commit %d, incarnation %d, catch up to %d, %s\n",
		hs.GetTerm(), hs.GetVote(), hs.GetCommit(), hs.GetIncarnation(), hs.GetCatchUp(), raftpb.DescribeConfState(cs))
	first, err := s.FirstIndex()
	require.NoError(t, err, "FirstIndex()")
	last, err := s.LastIndex()
	require.NoError(t, err, "LastIndex()")
	term, err := s.Term(first - 1)
	require.NoError(t, err, "Term(%d)", first-1)
	fmt.Fprintf(&b, "the log is [%d, %d], behind an entry of term %d\n", first, last, term)
	if first > last {
		return b.String()
	}
	entries, err := s.Entries(first, last+1, math.MaxUint64)
	require.NoError(t, err, "Entries(%d, %d, no limit)", first, last+1)
	for _, e := range entries {
		fmt.Fprintln(&b, brief(e))
	}
	return b.String()
}
