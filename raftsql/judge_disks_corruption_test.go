package raftsql_test

import (
	"bytes"
	"errors"
	"fmt"
	"hash/crc32"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/replica/disk"
	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/replica"
)

// This part of the judge of disks harms any number of members. It has three more rules:
//   - A refused start changes no file.
//   - The cluster serves again once a passing error has passed.
//   - Without a whole member, only the calls fail that need a bad block.

type badLife struct {
	*life
	c *sizedCluster
}

func newBadLife(t *testing.T, seed uint64, configure ...func(*replica.Config)) badLife {
	c := newSizedCluster(t, [3]int64{advisedDisk, advisedDisk, advisedDisk}, configure...)
	l := badLife{c: c, life: &life{story: newStory(t, seed), servers: c, ages: map[int]int{}, down: -1, reader: -1}}
	l.write("CREATE TABLE IF NOT EXISTS beside (a)")
	l.put(0, 1)
	return l
}

func TestJudgeDisksWithDamage(t *testing.T) {
	tier.LongWithRace(t)
	t.Parallel()
	forSeeds(t, tier.Size(1, 30), func(t *testing.T, seed uint64) {
		rests := func(cfg *replica.Config) { cfg.Quiesce = seed%3 == 0 }
		l := newBadLife(t, seed, rests)
		events := []func(){l.failReads, l.failReads, l.misplaceFiles, l.loseSnapshots, l.rotEverywhere}
		for _, i := range l.Perm(len(events)) {
			l.cutLogs(0, 1, 2)
			events[i]()
			l.requireServing()
			l.insist(0, "verify", "")
		}
		l.refuseLoneStart()
	})
}

const writeBeside = "INSERT INTO beside VALUES (1)"

// victims are all members in half of the cases.
func (l badLife) victims() []int { return l.Perm(3)[:min(3, 1+l.IntN(4))] }

func (l badLife) cutLogs(members ...int) {
	for range 3 {
		for _, i := range members {
			l.insist(i, "exec", writeBeside)
			l.eventually("snapshot", func() error { return l.c.members[i].Member().Snapshot(soon(l.t)) })
		}
	}
	time.Sleep(time.Second)
}

// failReads may last so long that it counts as damage. Members may write and restart meanwhile.
func (l badLife) failReads() {
	victims := l.victims()
	l.tell(fmt.Sprint("reads fail on ", victims), nil)
	for _, i := range victims {
		l.c.unreadable[i].Store(true)
	}
	for range 1 + l.IntN(3) {
		switch l.IntN(4) {
		case 0:
			l.reboot()
		case 1, 2:
			_, err := l.try(l.IntN(3), "exec", writeBeside)
			l.tell("a write meanwhile", err)
		}
		time.Sleep(time.Duration(l.IntN(25)) * time.Second)
	}
	for _, i := range victims {
		l.c.unreadable[i].Store(false)
	}
}

// paths lists a directory of a member.
func (l badLife) paths(i int, below string) (paths []string) {
	files, dir := l.files(i)
	names, err := files.List(filepath.Join(dir, below))
	require.NoError(l.t, err)
	for _, name := range names {
		paths = append(paths, filepath.Join(dir, below, name))
	}
	return paths
}

// sums has a checksum for each file in some directories of a member.
func (l badLife) sums(i int, dirs ...string) map[string]uint32 {
	sums := map[string]uint32{}
	for _, dir := range dirs {
		for _, path := range l.paths(i, dir) {
			data, _ := disk.ReadFile(l.c.disks[i].FS, path) // it may be a directory
			sums[path] = crc32.ChecksumIEEE(data)
		}
	}
	return sums
}

// keep returns a function that gives a file of the database its present content.
func (l badLife) keep(i int, name string) (path string, putBack func()) {
	files, dir := l.files(i)
	path = filepath.Join(dir, "sqlite", name)
	data, err := disk.ReadFile(files, path)
	require.NoError(l.t, err)
	return path, func() {
		_ = files.Remove(path) // it may be missing
		f, err := files.Open(path, true)
		require.NoError(l.t, err)
		_, err = f.WriteAt(data, 0)
		require.NoError(l.t, errors.Join(err, f.Sync(), f.Close(), files.SyncDir(filepath.Dir(path))))
	}
}

// misplace makes the database of a stopped member useless, until the result is called.
func (l badLife) misplace(i int, useOlderCheckpoint func()) (putBack func()) {
	files, _ := l.files(i)
	harm := l.oneOf("no checkpoint", "an older checkpoint", "a wrong checkpoint", "no blocks")
	l.tell(fmt.Sprint(i, " has ", harm), nil)
	path, putBack := l.keep(i, "checkpoint")
	switch harm {
	case "no checkpoint":
		require.NoError(l.t, files.Remove(path))
	case "an older checkpoint":
		useOlderCheckpoint()
	case "a wrong checkpoint":
		l.flip(files, path)
	case "no blocks":
		path, putBack = l.keep(i, filepath.Base(l.paths(i, "sqlite")[0]))
		require.NoError(l.t, files.Remove(path))
	}
	return putBack
}

func (l badLife) shutDown(members ...int) {
	for _, i := range members {
		require.NoError(l.t, l.c.Stop(uint64(i+1)))
	}
}

// misplaceFiles needs the operator only if it hits all members.
func (l badLife) misplaceFiles() {
	var older, putBack [3]func()
	var before [3]map[string]uint32
	for i := range older {
		_, older[i] = l.keep(i, "checkpoint")
	}
	l.put(0, 2)
	l.cutLogs(0, 1, 2)
	victims := l.victims()
	l.shutDown(victims...)
	for _, i := range victims {
		putBack[i] = l.misplace(i, older[i])
		before[i] = l.sums(i, "sqlite", "snapshots/0")
	}
	l.start(victims...)
	if len(victims) < 3 {
		return
	}
	time.Sleep(15 * time.Second)
	l.shutDown(victims...)
	for _, i := range victims {
		require.Equal(l.t, before[i], l.sums(i, "sqlite", "snapshots/0"), "member %d has changed the files that it refused", i)
	}
	putBack[victims[0]]()
	l.start(victims...)
}

func (l badLife) loseSnapshots() {
	victims := l.victims()
	l.stop(victims...)
	for _, i := range victims {
		for _, path := range l.paths(i, "snapshots/0") {
			require.NoError(l.t, l.c.disks[i].Remove(path))
		}
	}
	l.start(victims...)
}

// rotEverywhere spoils another table on each member. At last, one of them gets its bytes back.
func (l badLife) rotEverywhere() {
	for i := range 3 {
		l.write(fmt.Sprintf("CREATE TABLE IF NOT EXISTS t%d AS SELECT 'the row of ' || %[1]d || '.' AS a", i))
	}
	l.cutLogs(0, 1, 2)
	for i := range 3 {
		l.flipAfter(i, fmt.Sprint("the row of ", i))
	}
	for range 5 {
		time.Sleep(time.Duration(l.IntN(6)) * time.Second)
		i := l.IntN(3)
		_, err := l.try(i, l.oneOf("query", "verify"), fmt.Sprint("SELECT a FROM t", i))
		l.tell("a call that may need the block", err)
		require.Empty(l.t, l.c.members[i].Member().Status().Unready)
		require.NoError(l.t, try(within(l.t, 3*time.Second), l.c.members[i].SQL(), writeBeside))
	}
	i := l.IntN(3)
	l.flipAfter(i, fmt.Sprint("the row of ", i))
	time.Sleep(12 * time.Second)
}

// flipAfter changes the byte that follows a text in the database.
func (l badLife) flipAfter(i int, text string) {
	files, found := l.c.disks[i].FS, false
	for _, path := range l.paths(i, "sqlite") {
		data, _ := disk.ReadFile(files, path) // the member may have removed it
		at := 0
		for piece := range bytes.SplitAfterSeq(data, []byte(text)) {
			at += len(piece)
			if at < len(data) {
				files.Flip(path, int64(at), 1)
				found = true
			}
		}
	}
	require.True(l.t, found, text)
}

// refuseLoneStart ends the cluster. Only a lone member is refused by Open itself.
func (l badLife) refuseLoneStart() {
	l.shutDown(0, 1, 2)
	_, err := replica.Recover(l.c.Dir(1))
	require.NoError(l.t, err)
	_, older := l.keep(0, "checkpoint")
	l.start(0)
	l.cutLogs(0)
	l.shutDown(0)
	refuse := func() error {
		before := l.sums(0, "", "log", "sqlite", "snapshots/0")
		err := l.c.open(0)
		require.Error(l.t, err)
		require.Equal(l.t, before, l.sums(0, "", "log", "sqlite", "snapshots/0"), "a refused start has changed files")
		return err
	}
	l.c.unreadable[0].Store(true)
	require.NotErrorIs(l.t, refuse(), raft.ErrDataLoss)
	l.c.unreadable[0].Store(false)
	putBack := l.misplace(0, older)
	require.ErrorIs(l.t, refuse(), raft.ErrDataLoss)
	putBack()
	l.start(0)
	require.Equal(l.t, l.rows(), l.insist(0, "query", listChunks))
}
