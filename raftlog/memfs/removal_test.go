package memfs_test

import (
	"io/fs"
	"runtime"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// repeat runs commands n times, with the number of the round in place of each #.
func (s *script) repeat(n int, commands string) {
	for i := range n {
		s.run(strings.ReplaceAll(commands, "#", strconv.Itoa(i)))
	}
}

func memoryStats() (m runtime.MemStats) {
	runtime.GC()
	runtime.GC() // a sync.Pool is empty only after two collections
	runtime.ReadMemStats(&m)
	return m
}

func TestRemovedDirectoriesAreFreed(t *testing.T) {
	const rounds = 4000
	for _, tt := range []struct {
		name, commands string
		guesses        bool
		bytesEach      uint64
	}{
		{"created", "mkdir d/#, put d/#/f a, syncdir d/#, rm d/#/f, rm d/#, syncdir d", false, 8},
		{"renamed", "mkdir d/#, mv d/# d/old#, rm d/old#, syncdir d", false, 8},
		{"only guessed", "syncdir d/#, rm d/#", true, 8},
		{"all but the path, without DirExists", "mkdir d/#, put d/#/f a, rm d/#/f, rm d/#, syncdir d", true, 150},
	} {
		t.Run(tt.name, func(t *testing.T) {
			s := newScript(t)
			if tt.guesses {
				s.DirExists = nil
			}
			before := memoryStats().HeapAlloc
			s.repeat(rounds, tt.commands)
			require.Less(t, memoryStats().HeapAlloc, before+rounds*tt.bytesEach)
			runtime.KeepAlive(s)
		})
	}
}

// Allocated bytes stand for the work, because they do not depend on the load of the computer.
func TestUnsyncedRemovalsDoNotSlowOtherSyncs(t *testing.T) {
	cost := func(removals int) uint64 {
		s := newScript(t)
		s.repeat(removals, "mkdir d/#, rm d/#")
		before := memoryStats().TotalAlloc
		s.repeat(200, "mkdir e/#, syncdir e")
		return memoryStats().TotalAlloc - before
	}
	require.Less(t, cost(1000), 3*cost(0))
}

func TestRemovedDirectoryReturnsUntilItsParentIsSynced(t *testing.T) {
	for _, tt := range []struct {
		name, commands, want string
		dirExists            func(string) bool
	}{
		{"created", "mkdir d, syncdir .", "d/", nil},
		{"created, with DirExists", "mkdir d, syncdir .", "d/", func(string) bool { return false }},
		{"presumed, and then created", "syncdir d, mkdir d", "d/", nil},
		{"presumed for a file", "put d/f a, syncdir d, rm d/f", "d/ d/f=a", nil},
		{"reported by DirExists", "syncdir d", "", func(string) bool { return true }},
	} {
		t.Run(tt.name, func(t *testing.T) {
			s := newScript(t)
			s.DirExists = tt.dirExists
			s.run(tt.commands + ", rm d")
			require.ErrorIs(t, s.SyncDir("d"), fs.ErrNotExist)

			unsynced := s.Clone()
			unsynced.PowerFailure(nil, 0)
			require.NoError(t, unsynced.SyncDir("d"))
			require.Equal(t, tt.want, strings.Join(tree(t, unsynced, "."), " "))

			s.run("syncdir .")
			s.PowerFailure(nil, 0)
			require.ErrorIs(t, s.SyncDir("d"), fs.ErrNotExist)
		})
	}
}
