package main

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/replica"
)

func TestRecoverAvoidsADamagedState(t *testing.T) {
	survivor := func(id, last uint64, causes ...base.Cause) *stored {
		s := replica.Status{ID: id, LastIndex: last, Members: []replica.MemberStatus{{ID: id}}}
		s.Warnings, s.WarningCauses = slices.Repeat([]string{"a text"}, len(causes)), causes
		return newStored("", "dir", replica.GroupStatus{Status: s})
	}
	for name, tt := range map[string]struct {
		logs rivals
		best int // 0 for a refusal
	}{
		"damaged":            {rivals{survivor(1, 9, base.CauseCorrupt), survivor(2, 9)}, 2},
		"flawed":             {rivals{survivor(1, 9, base.CauseFlawed), survivor(2, 9)}, 2},
		"one of each":        {rivals{survivor(1, 9, base.CauseCorrupt), survivor(2, 9, base.CauseFlawed)}, 2},
		"flawed, but newer":  {rivals{survivor(1, 9, base.CauseFlawed), survivor(2, 8)}, 1},
		"damaged, but newer": {rivals{survivor(1, 9, base.CauseCorrupt), survivor(2, 8)}, 0},
	} {
		require.False(t, tt.logs[0].Incomplete, name)
		slices.SortFunc(tt.logs, compareLogs)
		best, err := tt.logs.best()
		if tt.best == 0 {
			require.ErrorContains(t, err, "damaged", name)
		} else {
			require.NoError(t, err, name)
			require.EqualValues(t, tt.best, best.ID, name)
		}
	}
}
