package raftsql_test

import (
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftsql/internal/engine"
	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
)

// A cluster lives on disks of exactly the advised size. Afterwards, each member must serve each answered row.

// lifeChunks is so many that a third copy of the database does not fit.
const lifeChunks = 48

var advisedDisk = engine.Advised(lifeChunks * mib * 101 / 100)

// servers are three members, in memory or as processes.
type servers interface {
	start(...int)
	kill(...int)
	try(i int, order, argument string) (string, error)
	files(i int) (_ raftlog.FS, dir string)
}

type life struct {
	*story
	servers
	ages map[int]int // of the chunks that exist
	age  int
	down int // a member, or -1
	// reader is the member with a long read, or -1. It must see these rows.
	reader int
	seen   string
}

func TestJudgeDisks(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	forSeeds(t, tier.Size(1, 8), func(t *testing.T, seed uint64) {
		var configure []func(*replica.Config)
		if seed%2 == 0 {
			configure = append(configure, rafttest.Peers(3))
		}
		if seed%3 == 2 {
			configure = append(configure, func(cfg *replica.Config) { cfg.SnapshotBytes = 1 << 30 })
		}
		if seed%4 == 3 {
			configure = append(configure, func(cfg *replica.Config) { cfg.SnapshotRate = 8 * mib })
		}
		live(t, seed, newSizedCluster(t, [3]int64{advisedDisk, advisedDisk, advisedDisk}, configure...))
	})
}

func live(t *testing.T, seed uint64, s servers) {
	l := &life{story: newStory(t, seed), servers: s, ages: map[int]int{}, down: -1, reader: -1}
	l.write(chunks)
	l.put(0, lifeChunks)
	events := slices.Repeat([]func(){l.churn, l.touchAll, l.shrink, l.beginRead, l.reboot, l.fallBehind, l.rot}, tier.Size(1, 2))
	for _, i := range l.Perm(len(events)) {
		events[i]()
	}
	l.requireServing()
	l.insist(0, "verify", "")
	l.eventually("the room comes back", func() error {
		for i := range 3 {
			if used := sizeBelow(l.files(i)); used > advisedDisk-lifeChunks*mib {
				return fmt.Errorf("member %d uses %d MiB", i, used/mib)
			}
		}
		return nil
	})
}

func (l *life) eventually(what string, attempt func() error) {
	for began := time.Now(); ; time.Sleep(200 * time.Millisecond) {
		err := attempt()
		if line := fmt.Sprintf("%.300s: %v", what, err); len(l.lines) == 0 || l.lines[len(l.lines)-1] != line {
			l.tell(what, err)
		}
		if err == nil {
			return
		}
		require.Less(l.t, time.Since(began), 90*time.Second, "%s: %v", what, err)
	}
}

// insist repeats an order. The advice does not cover long reads, so a failure ends one.
func (l *life) insist(i int, order, argument string) (answer string) {
	l.eventually(fmt.Sprint(i, " ", order, " ", argument), func() (err error) {
		answer, err = l.try(i, order, argument)
		if err != nil {
			l.endRead()
		}
		return err
	})
	return answer
}

// write takes a statement that may run twice.
func (l *life) write(statement string) {
	i := l.IntN(3)
	if i == l.down {
		i = (i + 1) % 3
	}
	l.insist(i, "exec", statement)
}

func (l *life) rows() string {
	var all []string
	for _, n := range slices.Sorted(maps.Keys(l.ages)) {
		all = append(all, fmt.Sprint(n, ":", l.ages[n]))
	}
	return strings.Join(all, " ")
}

func (l *life) put(first, end int) {
	l.age++
	for first < end {
		count := min(1+l.IntN(6), end-first)
		l.write(putChunks(first, count, l.age))
		for range count {
			l.ages[first] = l.age
			first++
		}
	}
}

func (l *life) churn() { l.put(l.IntN(lifeChunks), lifeChunks) }

// touchAll replaces each block a few times, with very little log.
func (l *life) touchAll() {
	for range 1 + l.IntN(3) {
		l.age++
		l.write(fmt.Sprint("UPDATE chunks SET age = ", l.age))
		for n := range l.ages {
			l.ages[n] = l.age
		}
	}
}

func (l *life) shrink() {
	kept := l.IntN(lifeChunks / 2)
	l.write(fmt.Sprint("DELETE FROM chunks WHERE id / 256 < ", lifeChunks-kept))
	maps.DeleteFunc(l.ages, func(n, _ int) bool { return n < lifeChunks-kept })
	if l.IntN(3) > 0 {
		l.write("VACUUM")
	}
}

func (l *life) beginRead() {
	l.endRead()
	i := l.IntN(3)
	l.insist(i, "begin-read", "")
	l.reader, l.seen = i, l.rows()
	l.churn()
}

func (l *life) endRead() {
	if i := l.reader; i >= 0 {
		l.reader = -1
		rows, err := l.try(i, "end-read", listChunks)
		require.NoError(l.t, err)
		require.Equal(l.t, l.seen, rows, "a long read keeps its version")
	}
}

func (l *life) stop(all ...int) {
	if slices.Contains(all, l.reader) {
		l.endRead()
	}
	l.tell(fmt.Sprint("kill ", all), nil)
	l.kill(all...)
}

func (l *life) reboot() {
	victims := l.Perm(3)[:1+l.IntN(3)]
	l.stop(victims...)
	l.start(victims...)
}

// perhapsCrash may hit a transfer or a restore.
func (l *life) perhapsCrash() {
	for l.IntN(2) == 0 {
		time.Sleep(time.Duration(l.IntN(1200)) * time.Millisecond)
		l.reboot()
	}
}

// fallBehind lets a member miss a change of each row. The others go on writing while it catches up.
func (l *life) fallBehind() {
	l.down = l.IntN(3)
	l.stop(l.down)
	time.Sleep(1500 * time.Millisecond)
	l.put(0, lifeChunks)
	l.start(l.down)
	l.perhapsCrash()
	l.churn()
	l.down = -1
}

// rot flips a bit in the database of one or two members, or removes its checkpoint. Verify finds each wrong block.
func (l *life) rot() {
	l.requireServing()
	victims := l.Perm(3)[:1+l.IntN(2)]
	l.stop(victims...)
	for _, i := range victims {
		files, dir := l.files(i)
		names, err := files.List(filepath.Join(dir, "sqlite"))
		require.NoError(l.t, err)
		if l.IntN(4) == 0 && slices.Contains(names, "checkpoint") {
			l.tell(fmt.Sprint(i, " loses its checkpoint"), files.Remove(filepath.Join(dir, "sqlite", "checkpoint")))
		} else {
			l.flip(files, filepath.Join(dir, "sqlite", l.oneOf(names...)))
		}
	}
	l.start(victims...)
	_, err := l.try(victims[0], "query", listChunks)
	l.tell("a query on a rotten disk", err)
	l.perhapsCrash()
	l.insist(0, "verify", "")
}

func (l *life) flip(files raftlog.FS, path string) {
	f, err := files.Open(path, false)
	require.NoError(l.t, err)
	defer f.Close()
	size, _ := f.Size()
	b, at := []byte{0}, l.Int64N(max(1, size))
	_, _ = f.ReadAt(b, at) // the file may be empty
	b[0] ^= 1 << l.IntN(8)
	_, err = f.WriteAt(b, at)
	require.NoError(l.t, errors.Join(err, f.Sync()))
	l.tell("flip "+path, nil)
}

func (l *life) requireServing() {
	l.endRead()
	for i := range 3 {
		require.Equal(l.t, l.rows(), l.insist(i, "query", listChunks), "member %d", i)
		l.eventually(fmt.Sprint(i, " is well"), func() error {
			trouble, err := l.try(i, "trouble", "")
			if trouble != "" {
				return errors.New(trouble)
			}
			return err
		})
	}
}
