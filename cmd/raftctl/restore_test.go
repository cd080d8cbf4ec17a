package main

import (
	"context"
	"errors"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/cli"
)

func TestRestoreConfirmations(t *testing.T) {
	full := errors.New("the disk is full")
	for _, tt := range []struct {
		name, typed     string
		failure         error
		saves, restores bool
		questions       int
		says            string
	}{
		{"no", "no\nyes\n", nil, false, false, 1, ""},
		{"yes", "yes\n", nil, true, true, 1, "is saved in present"},
		{"not saved, and no", "yes\nno\n", full, true, false, 2, "could not be saved: the disk is full"},
		{"not saved, and no answer", "yes\n", full, true, false, 2, "cannot be undone"},
		{"not saved, and a yes that may be typed ahead", "yes\nyes\n", full, true, false, 2, "cannot be undone"},
		{"not saved, and discard", "yes\ndiscard\n", full, true, true, 2, "Type discard"},
		{"saved, but clients may go on", "yes\n", nil, true, true, 1, "lacks any later command"},
		{"interrupted", "yes\nyes\n", context.Canceled, true, false, 1, ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			ctx, interrupt := context.WithCancel(t.Context())
			defer interrupt()
			var said strings.Builder
			s := &session{Console: cli.Console{In: user{}.typing(tt.typed).in, Err: &said}}
			saves := false
			err := s.confirmRestore(ctx, func() (string, error) {
				saves = true
				if tt.failure == context.Canceled {
					interrupt()
				}
				return "present", tt.failure
			})
			require.Equal(t, tt.saves, saves)
			require.Equal(t, tt.restores, err == nil, "%v", err)
			require.Equal(t, tt.questions, strings.Count(said.String(), " to continue: "))
			require.Contains(t, said.String(), tt.says)
		})
	}
}

func TestConfirmedRestoreCanBeUndone(t *testing.T) {
	n, u := startCluster(t, 1)
	n[1].add(t, 7)
	u.expect(0, "backup seven")
	n[1].add(t, 1)
	u.expect(0, "restore seven --yes")
	require.Empty(t, must(filepath.Glob("before-restore*")), "a script writes no files")

	n[1].add(t, 2)
	u.typing("yes\n").expect(0, "restore seven", "saved in .*before-restore-")
	nine := only(t, "before-restore-*.backup")
	u.typing("yes\n").expect(0, "restore seven") // a second run overwrites nothing
	require.Equal(t, 7, n[1].add(t, 0))
	u.expect(0, "restore --yes "+nine)
	require.Equal(t, 9, n[1].add(t, 0))
}
