package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/cli"
	"github.com/raft/raft/internal/replica/sqlitefile"
	"github.com/raft/raft/replica/admin"
)

func kept() []string { return must(filepath.Glob("hourly/*")) }

func TestKeepDeletesOnlyItsOwnFiles(t *testing.T) {
	n, u := startCluster(t, 1)
	for range 3 {
		n[1].add(t, 1)
		u.expect(0, "backup --keep 3 hourly/", n[1].Status().Cluster)
	}
	first := kept()
	save(t, first[0], "edited")
	require.NoError(t, os.Rename(first[1], first[1]+".good"))
	u.expect(0, "backup hourly/by-hand.backup")
	save(t, "hourly/"+n[1].Status().Cluster+"-000001.77.partial", "a killed run")

	u.expect(0, "backup --keep 1 hourly", "edited or is corrupt", "deleted .*-000003-", "deleted .*partial")
	newest := only(t, "hourly/*-000004-*")
	require.ElementsMatch(t, []string{first[0], first[1] + ".good", "hourly" + string(filepath.Separator) + "by-hand.backup", newest}, kept())
	u.expect(0, "backup --check "+newest)
}

// The timer goes on after each event, and must not delete the last backups from before it.
func TestKeepSparesTheBackupsFromBefore(t *testing.T) {
	for _, tt := range []struct {
		name   string
		event  func(*testing.T)
		spared bool
	}{
		{"a restart", func(*testing.T) {}, false},
		{"a new cluster", func(t *testing.T) { require.NoError(t, os.Rename("d1", "lost")) }, true},
		{"a recovery", func(t *testing.T) { user{t: t}.expect(0, "recover --yes d1") }, true},
		{"a disk image", func(t *testing.T) {
			require.NoError(t, os.Rename("d1", "lost"))
			require.NoError(t, os.Rename("image", "d1"))
		}, true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			nodes, _ := startCluster(t, 1)
			require.NoError(t, nodes[1].Close())
			require.NoError(t, os.CopyFS("image", os.DirFS("d1")))
			runFor := func(hours int) {
				_, err := os.Stat("d1")
				n := startAlone(t, 1, err == nil)
				for range hours {
					for range 5 {
						n.add(t, 1)
					}
					user{t: t}.expect(0, "backup --keep 2 hourly --token "+token+" --url "+n.url)
				}
				require.NoError(t, n.Close())
			}
			runFor(3)
			before := kept()
			require.Len(t, before, 2)
			tt.event(t)
			runFor(6)
			if tt.spared {
				require.Subset(t, kept(), before)
				require.Len(t, kept(), 4)
			} else {
				require.NotContains(t, kept(), before[1])
				require.Len(t, kept(), 2)
			}
		})
	}
}

func TestKeepDeletesNothingWithoutAGoodBackup(t *testing.T) {
	n, u := startCluster(t, 1)
	whole := u.expect(0, "backup -")
	cluster := n[1].Status().Cluster
	member := func(cluster string, state admin.State, backup string) string {
		return serve(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if strings.HasSuffix(r.URL.Path, "status") {
				_ = json.NewEncoder(w).Encode(admin.Status{Level: admin.OK, Cluster: cluster, Members: []admin.Member{{State: state}}})
			} else {
				fmt.Fprint(w, backup)
			}
		}))
	}
	u.expect(0, "backup --keep 1 hourly")
	good := kept()
	for says, url := range map[string]string{
		"corrupt":       member(cluster, admin.StateUp, whole[:len(whole)-1]),
		"not a backup":  member(cluster, admin.StateUp, "<html>"),
		"one cluster":   member(someCluster, admin.StateUp, whole),
		"does not know": member("../"+cluster, admin.StateUp, whole),
	} {
		u.expect(cli.ExitFailed, "backup --keep 1 hourly --url "+url, says)
		require.Equal(t, good, kept(), says)
	}
	u.expect(cli.ExitWarning, "backup --keep 1 hourly --url "+member(cluster, admin.StateDiverged, whole), "diverged")
	require.FileExists(t, good[0])
	u.expect(0, "backup --keep 1 hourly --url "+member(cluster, admin.StateUp, whole))
	require.NoFileExists(t, good[0])

	u.expect(cli.ExitFailed, "backup --keep 1 unmounted/hourly", "unmounted")
	u.expect(cli.ExitUsage, "backup --keep 1 "+kept()[0], "not a directory")
}

// memberIn returns the URL of a member in this state, which sends this backup.
func memberIn(t *testing.T, id admin.ID, state admin.State, backup []byte) string {
	return serve(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.URL.Path, "status") {
			members := []admin.Member{{ID: id, State: state}}
			_ = json.NewEncoder(w).Encode(admin.Status{Level: admin.OK, Cluster: someCluster, Asked: id, Leader: 1, Members: members})
		} else {
			_, _ = w.Write(backup)
		}
	}))
}

// Restarting a cluster clears the status diverged.
func TestKeepDoesNotCountDivergedBackups(t *testing.T) {
	t.Chdir(t.TempDir())
	u, line := user{t: t}, "backup --keep 2 hourly --url "
	up, diverged := memberIn(t, 1, admin.StateUp, someBackup(t)), memberIn(t, 1, admin.StateDiverged, someBackup(t))
	for range 2 {
		u.expect(0, line+up)
	}
	good := kept()
	u.expect(cli.ExitWarning, line+diverged, `\.backup\.diverged: `)
	u.expect(0, line+up)
	require.NoFileExists(t, good[0])
	require.FileExists(t, good[1])
	u.expect(0, "backup --check "+only(t, "hourly/*.diverged"))
}

// Diverged backups under ordinary names, as version 0.13 wrote them, look the same.
func TestLowerKeepDeletesTheSurplusAtOnce(t *testing.T) {
	t.Chdir(t.TempDir())
	u, url := user{t: t}, memberIn(t, 1, admin.StateUp, someBackup(t))
	for range 7 {
		u.expect(0, "backup --keep 99 hourly --url "+url)
	}
	before := kept()
	u.expect(0, "backup --keep 4 hourly --url "+url)
	require.Len(t, kept(), 4)
	require.Subset(t, kept(), before[4:])
}

func TestDivergedBackupReplacesNoFile(t *testing.T) {
	t.Chdir(t.TempDir())
	u, diverged := user{t: t}, memberIn(t, 1, admin.StateDiverged, someBackup(t))
	save(t, "latest", "good")
	u.expect(cli.ExitFailed, "backup --force latest --url "+diverged, "choose another name")
	require.Equal(t, "good", string(must(os.ReadFile("latest"))))
	u.expect(0, "backup --force another --url "+diverged)
	u.expect(0, "backup --force latest --url "+diverged+","+memberIn(t, 2, admin.StateUp, someBackup(t)))
	u.expect(0, "backup --check latest")
}

// A database names no index, so the status must. Restarted members report an outdated one until they have a leader.
func TestKeepTakesTheIndexOfADatabaseAfterTheBackup(t *testing.T) {
	database := make([]byte, 512)
	copy(database, sqlitefile.Magic+"\x02\x00") // the size of a page
	database[31] = 1                            // the number of pages
	for _, tt := range []struct {
		name          string
		before, after uint64
		files         int
	}{
		{"a restart", 8, 11, 1},
		{"disk images", 8, 9, 2},
	} {
		t.Chdir(t.TempDir())
		backUp := func(before, after uint64) {
			var committed atomic.Uint64
			committed.Store(before)
			user{t: t}.expect(0, "backup --keep 1 hourly --url "+serve(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if strings.HasSuffix(r.URL.Path, "status") {
					members := []admin.Member{{Log: &admin.Log{Committed: committed.Load()}}}
					_ = json.NewEncoder(w).Encode(admin.Status{Level: admin.OK, Cluster: someCluster, Members: members})
					return
				}
				committed.Store(after)
				_, _ = w.Write(database)
			})))
		}
		backUp(10, 10)
		backUp(tt.before, tt.after)
		require.Len(t, kept(), tt.files, tt.name)
	}
}

func TestKeepRunsAtTheSameTime(t *testing.T) {
	n, u := startCluster(t, 1)
	for range 3 {
		var runs sync.WaitGroup
		for range 4 {
			runs.Go(func() {
				_, err := n[1].Do(t.Context(), 1)
				assert.NoError(t, err)
				u.run("backup --keep 1 hourly") // a run that two others overtake may fail
			})
		}
		runs.Wait()
		require.NotEmpty(t, kept())
		for _, name := range kept() {
			u.expect(0, "backup --check "+name)
		}
	}
	u.expect(0, "backup --keep 1 hourly")
	require.Len(t, kept(), 1)
}
