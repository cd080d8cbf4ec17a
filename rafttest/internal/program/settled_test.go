//go:build slow

package program

import (
	"errors"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftlog/memfs"
)

// perform runs steps such as "a@4=xy", which writes to a file, "a!", which also syncs it, and "a>b", which renames it.
// After "idle", no Ready waits for a sync. After "crash", the ledger misses the steps.
func perform(t *testing.T, steps string) (settled string) {
	var l ledger
	var idle, crashed bool
	s, files := &server{dir: "."}, memfs.New()
	disk := l.record(files, s, func() bool { return crashed }, func() bool { return !idle })
	for step := range strings.FieldsSeq(steps) {
		if from, to, renames := strings.Cut(step, ">"); renames {
			require.NoError(t, disk.Rename(from, to))
			continue
		}
		idle, crashed = idle || step == "idle", crashed || step == "crash"
		step, syncs := strings.CutSuffix(step, "!")
		place, data, _ := strings.Cut(step, "=")
		name, at, _ := strings.Cut(place, "@")
		offset, _ := strconv.ParseInt(at, 10, 64) // 0 if it is missing
		f, err := disk.Open(name, true)
		require.NoError(t, err)
		_, err = f.WriteAt([]byte(data), offset)
		if syncs {
			err = errors.Join(err, f.Sync())
		}
		require.NoError(t, err)
	}
	l.disks[s].reconcile(files)
	var all []string
	for _, kind := range l.kindsOn(s) {
		for _, target := range l.targets(s, kind) {
			for _, span := range target.settled {
				all = append(all, string(span.data))
			}
		}
	}
	slices.Sort(all)
	return strings.Join(all, " ")
}

func TestSettledSpans(t *testing.T) {
	for _, tt := range []struct{ name, steps, settled string }{
		{"a log", "log=a! log@1=b! log@2=c! log@3=d!", "a b"},
		{"writes that share a sync", "log=a! log@1=b log@2=c log@3=d!", ""},
		{"an unsynced end", "log=a! log@1=b! log@2=c", ""},
		{"a rewrite at start", "log=a! log@1=b log@2=c! log@1=b! log@2=c!", ""},
		{"a header that changes", "log@1=a! log@2=b! log=x! log=y! log=z!", ""},
		{"a last block that is written again", "log=a! log=ab! log=abc!", ""},
		{"a log that was renamed", "next=a! next>log log@1=b! next=cd! next>log", ""},
		{"a file that was renamed", "next=a next@1=b! next>snapshot", "a b"},
		{"a rename before the sync", "next=a next>snapshot snapshot!", ""},
		{"a rename that the ledger has missed", "next=a! next>snapshot crash next=b! next>snapshot", ""},
		{"a snapshot without a rename", "idle snapshot=a! log=b!", "a"},
		{"a file for each vote", "vote-1=a! vote-2=b! log=c!", "a"},
		{"one slot", "state=a! state=b!", "b"},
		{"two slots", "state=a! state@512=b! state=c!", "b"},
		{"two slots without a promise", "state=a! state@512=b! idle state=c!", "b c"},
		{"two files that take turns", "left=a! right=b! left=c! right=d! left=e!", ""},
	} {
		assert.Equal(t, tt.settled, perform(t, tt.steps), tt.name)
	}
}
