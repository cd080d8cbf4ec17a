package main

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/cli"
	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/raftlog/memfs"
	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
	"github.com/raft/raft/replica/admin"
)

type simulated = rafttest.Cluster[*sum, int, int]

// eachFile calls f for each file below a path of a simulated disk.
func eachFile(disk *memfs.FS, path string, f func(name string, data []byte)) {
	file, err := disk.Open(path, false)
	if err != nil {
		for _, name := range must(disk.List(path)) {
			eachFile(disk, filepath.Join(path, name), f)
		}
		return
	}
	defer file.Close()
	f(path, must(io.ReadAll(io.NewSectionReader(file, 0, must(file.Size())))))
}

// leaveDirectories lets events happen to three members that 1 leads, and copies their directories to d1, d2 and d3.
// It also writes their reports as d1.json, and in the format of 0.11 as d1.old.
func leaveDirectories(t *testing.T, events func(*testing.T, *simulated)) user {
	t.Chdir(t.TempDir())
	synctest.Test(t, func(t *testing.T) {
		c := rafttest.NewCluster(t, 3, func(string) *sum { return &sum{} }, func(cfg *replica.Config) { cfg.Logger = quiet })
		require.NoError(t, c.Member(1).Lead(t.Context(), 1))
		time.Sleep(time.Second)
		events(t, c)
		for id := uint64(1); id <= 3; id++ {
			c.Kill(id)
			eachFile(c.Disk(id), c.Dir(id), func(name string, data []byte) {
				name = filepath.Join(fmt.Sprint("d", id), strings.TrimPrefix(name, c.Dir(id)))
				require.NoError(t, os.MkdirAll(filepath.Dir(name), 0o700))
				save(t, name, string(data))
			})
		}
	})
	u := user{t: t}
	for _, dir := range []string{"d1", "d2", "d3"} {
		report := u.expect(0, "inspect --json "+dir)
		save(t, dir+".json", report)
		var logs []*stored
		require.NoError(t, json.Unmarshal([]byte(report), &logs))
		logs[0].Format, logs[0].Contradicted, logs[0].CommittedEntry = 0, false, nil
		save(t, dir+".old", string(must(json.Marshal(logs))))
	}
	return u
}

// forgetCommands commits three commands on members 1 and 3. Then 1 goes back to an image, and goes on with 2.
func forgetCommands(t *testing.T, c *simulated) {
	image := c.Disk(1).Clone()
	c.Crash(2)
	for range 3 {
		must(c.Member(3).Do(t.Context(), 1))
	}
	c.Crash(3)
	c.Wipe(1)
	eachFile(image, c.Dir(1), func(name string, data []byte) {
		require.NoError(t, c.Disk(1).MkdirAll(filepath.Dir(name)))
		must(must(c.Disk(1).Open(name, true)).WriteAt(data, 0))
	})
	c.Start(2)
	for range 6 {
		c.Kill(1)
		must(c.Start(1).Do(t.Context(), 0))
	}
	require.NoError(t, c.Member(2).Lead(t.Context(), 2))
	c.Kill(1)
	c.Start(1)
	must(c.Member(2).Do(t.Context(), 0))
}

func TestRecoverChoosesNoHistory(t *testing.T) {
	tier.Slow(t)
	for name, noticed := range map[string]bool{"a member has noticed": true, "no member has noticed": false} {
		t.Run(name, func(t *testing.T) {
			u := leaveDirectories(t, func(t *testing.T, c *simulated) {
				forgetCommands(t, c)
				if noticed {
					m := c.Start(3)
					<-m.Done()
					require.ErrorIs(t, m.Err(), raft.ErrTwoHistories)
				}
			})
			for _, paths := range []string{"d1 d2 d3", "d2 d3.json"} {
				out := u.expect(cli.ExitFailed, "recover --yes "+paths, "two histories exist")
				require.NotContains(t, out, "No acknowledged")
				require.NotContains(t, u.expect(0, "inspect "+paths, "two histories exist"), "best")
			}
			u.expect(cli.ExitFailed, "recover --yes d2.json d3")
			u.expect(cli.ExitFailed, "recover --yes d2 d3.old", "d3.old lacks", "write the report again")
			// A backup of the others has this cluster's id, and a higher index.
			out := u.expect(0, "recover --yes d3", "are lost, even if", "backup.* may be of the (other history|rejected one)")
			require.NotContains(t, out, "detecting data loss")
			require.NotContains(t, out, "restore it")
			require.Equal(t, 3, startAlone(t, 3, true).add(t, 0))
		})
	}
}

// A deposed leader's log differs from the newest too, and is even longer, but only in entries that were never committed.
func TestRecoverComparesUncommittedTails(t *testing.T) {
	u := leaveDirectories(t, func(t *testing.T, c *simulated) {
		must(c.Member(1).Do(t.Context(), 7))
		c.Crash(2)
		c.Crash(3)
		for range 10 {
			go func() { _, _ = c.Member(1).Do(t.Context(), 100) }()
		}
		synctest.Wait()
		c.Crash(1)
		c.Start(2)
		must(c.Start(3).Do(t.Context(), 1))
	})
	deposed, newest := must(readLogs("d1"))[0].Log, must(readLogs("d3"))[0].Log
	require.Greater(t, deposed.LastIndex, newest.LastIndex)

	u.typing("no\n").expect(cli.ExitFailed, "recover d1",
		fmt.Sprintf("includes a backup of that cluster up to index %d. With a higher index up to %d, each may", deposed.Committed, deposed.LastIndex))
	for _, paths := range []string{"d1 d3", "d1.json d3"} {
		u.typing("no\n").expect(cli.ExitFailed, "recover "+paths, "d3 has the newest log", "Type yes",
			"cannot tell whether these directories are older copies", "do not start them")
	}
	u.expect(cli.ExitFailed, "recover --yes d1.old d3", "d1.old lacks", "write the report again")
	u.expect(0, "recover --yes d1.json d3")
	require.Equal(t, 8, startAlone(t, 3, true).add(t, 0))
}

func TestTwoHistoriesAreFoundByFacts(t *testing.T) {
	entry := func(term uint64, sum uint32) *fingerprint { return &fingerprint{term, &sum} }
	// The newest log is compacted up to index 10, and has term 2 at the indexes 10 to 15.
	newest := &stored{
		Log:     admin.Log{FirstIndex: 11, Committed: 20, LastIndex: 20, LastTerm: 9},
		entries: map[uint64]*fingerprint{10: {Term: 2}, 15: entry(2, 1)},
	}
	report := func(committed uint64, at *fingerprint, last, lastTerm uint64, incomplete bool) *stored {
		log := admin.Log{Committed: committed, LastIndex: last, LastTerm: lastTerm}
		return &stored{report: true, Log: log, CommittedEntry: at, Incomplete: incomplete}
	}
	const lacks = "lacks entries"
	for name, tt := range map[string]struct {
		older   *stored
		refusal string
	}{
		"behind":                       {report(15, entry(2, 1), 15, 2, false), ""},
		"uncommitted tail":             {report(15, entry(2, 1), 30, 3, false), ""},
		"other term":                   {report(15, entry(3, 1), 15, 3, false), lacks},
		"other command in one term":    {report(15, entry(2, 2), 15, 2, false), lacks},
		"committed beyond the end":     {report(21, entry(3, 1), 21, 3, false), lacks},
		"compacted":                    {report(5, entry(2, 1), 5, 2, false), ""},
		"compacted, in a later term":   {report(5, entry(3, 1), 5, 3, false), lacks},
		"older copy, uncommitted tail": {report(15, entry(2, 1), 30, 3, true), ""},
	} {
		_, err := rivals{newest, tt.older}.best()
		if tt.refusal == "" {
			require.NoError(t, err, name)
		} else {
			require.ErrorContains(t, err, tt.refusal, name)
		}
	}
}

func TestReportMustShowItsHistory(t *testing.T) {
	whole, behindSnapshot := admin.Log{Committed: 5, LastIndex: 5}, admin.Log{Committed: 9, LastIndex: 5}
	for name, tt := range map[string]struct {
		log     stored
		refused bool
	}{
		"present":                            {stored{Log: whole, CommittedEntry: &fingerprint{Term: 1}}, false},
		"0.11":                               {stored{Log: whole}, true},
		"unusable":                           {stored{Log: whole, Unusable: "corrupt"}, false},
		"behind its snapshot":                {stored{Log: behindSnapshot}, false},
		"behind its snapshot, and a warning": {stored{Log: behindSnapshot, Incomplete: true}, true},
	} {
		tt.log.ID = 1
		path := filepath.Join(t.TempDir(), "report")
		save(t, path, string(must(json.Marshal([]stored{tt.log}))))
		_, err := readLogs(path)
		require.Equal(t, tt.refused, err != nil, "%s: %v", name, err)
	}
}

func TestRecoverPromisesNothingAfterDataLoss(t *testing.T) {
	members := []storedMember{{1, "a", true}, {2, "b", true}, {3, "c", true}}
	logs := rivals{{ID: 1, Members: members}, {ID: 2, Members: members}, {ID: 3, Members: members, Incomplete: true}}
	require.Contains(t, logs.risks()[0], "Acknowledged commands may be lost")
}

// The survivor was down when the backup was taken.
func TestRecoverShowsThatTheBackupIsNewer(t *testing.T) {
	tier.Slow(t)
	u := leaveDirectories(t, func(t *testing.T, c *simulated) {
		must(c.Member(1).Do(t.Context(), 2))
		c.Crash(1)
		require.NoError(t, c.Member(2).Read(t.Context(), func(*sum) {})) // waits for a leader
		must(c.Member(2).Do(t.Context(), 20))
		var backup strings.Builder
		require.NoError(t, c.Member(2).Backup(t.Context(), &backup))
		save(t, "backup", backup.String())
	})
	survivor := must(readLogs("d1"))[0]
	var index uint64
	_, about, _ := strings.Cut(u.expect(0, "backup --check backup", "of cluster "+survivor.Cluster), "index ")
	must(fmt.Sscan(about, &index))
	require.Greater(t, index, survivor.Log.LastIndex)
	u.expect(0, "recover --yes d1", "is of cluster "+survivor.Cluster, fmt.Sprintf("an index above %d is newer", survivor.Log.LastIndex))

	n := startAlone(t, 1, true)
	operator(t, []string{n.url}).expect(0, "restore --yes backup")
	require.Equal(t, 22, n.add(t, 0))
}

// The member has stopped after detecting data loss, and its snapshot is ahead of its log. So it has no committed entry.
func TestReportThatIsWrittenAgainIsAccepted(t *testing.T) {
	g := replica.GroupStatus{Status: replica.Status{
		ID: 1, LastIndex: 5, Committed: 9, Members: []replica.MemberStatus{{ID: 1}},
		Warnings: []string{"data loss"}, WarningCauses: []replica.Cause{"data-loss"},
	}}
	l := newStored("server", "data", g)
	require.False(t, l.mayHideHistory())
	l.Format = 0
	require.True(t, l.mayHideHistory())
}
