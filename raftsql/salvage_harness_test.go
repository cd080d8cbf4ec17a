package raftsql_test

import (
	"bytes"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replica/disk"
	"github.com/raft/raft/internal/replica/sqlitefile"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftsql"
	"github.com/raft/raft/raftsql/internal/export"
	"github.com/raft/raft/raftsql/sqltest"
	"github.com/raft/raft/replica"
)

// The checkpoints of a ruin hold savedItems. The others are only in the logs. Each fills a block.
const (
	savedItems    = 8
	answeredItems = 14
	rightItems    = "SELECT count(*) FROM items WHERE body = printf('<item %04d>%.3500c', id, 'x')"
)

func itemMark(item int) string { return fmt.Sprintf("<item %04d>", item) }

// ruin is a cluster whose three members were killed together. Their logs no longer begin at 1.
type ruin struct {
	*sqltest.Cluster
	t   *testing.T
	app *raftsql.App
}

func newRuin(t *testing.T) *ruin {
	c := &ruin{t: t, app: raftsql.New("CREATE TABLE items (id INTEGER PRIMARY KEY, body TEXT)")}
	c.Cluster = sqltest.NewCluster(t, 3, c.app, func(cfg *replica.Config) { cfg.Logger = slog.New(slog.DiscardHandler) })
	require.NoError(t, c.DB(1).Member().Lead(soon(t), 1))
	for item := 1; item <= answeredItems; item++ {
		run(t, c.DB(1).SQL(), "INSERT INTO items VALUES (?, ?)", item, itemMark(item)+strings.Repeat("x", 3500))
		time.Sleep(50 * time.Millisecond)
		for id := uint64(1); id <= 3 && (item == savedItems-1 || item == savedItems); id++ {
			require.NoError(t, c.DB(id).Member().Snapshot(soon(t)))
		}
		if item == savedItems+1 {
			c.elect(2)
		}
	}
	time.Sleep(time.Second)
	for _, id := range []uint64{1, 3, 2} {
		crashHard(t, killing{c.Cluster}, id)
	}
	return c
}

// elect slows the disks meanwhile, so that no vote shares its write with the new leader's first entry.
func (c *ruin) elect(leader uint64) {
	for id := uint64(1); id <= 3; id++ {
		c.SlowDisk(id, time.Millisecond)
		defer c.SlowDisk(id, 0)
	}
	require.NoError(c.t, c.DB(1).Member().Lead(soon(c.t), leader))
}

type killing struct{ *sqltest.Cluster }

func (k killing) Crash(id uint64) { k.Kill(id) }

// copyOut returns a real directory with all files of a member.
func (c *ruin) copyOut(id uint64) string {
	to := c.t.TempDir()
	require.NoError(c.t, os.CopyFS(to, os.DirFS(c.Dir(id))))
	for _, dir := range []string{"", "log", "snapshots/0"} {
		require.NoError(c.t, os.MkdirAll(filepath.Join(to, dir), 0o700))
		names, _ := c.Disk(id).List(filepath.Join(c.Dir(id), dir))
		for _, name := range names {
			if data, err := disk.ReadFile(c.Disk(id), filepath.Join(c.Dir(id), dir, name)); err == nil && filepath.Ext(name) != ".spare" {
				require.NoError(c.t, os.WriteFile(filepath.Join(to, dir, name), data, 0o600))
			}
		}
	}
	return to
}

// injury damages the directory of a stopped member.
type injury func(t *testing.T, dir string)

// rewriting changes the files that match a pattern. At least one must change.
func rewriting(pattern string, change func(data []byte)) injury {
	return func(t *testing.T, dir string) {
		files := disk.Of(dir)
		if strings.HasPrefix(pattern, "sqlite") {
			files = raftlog.OS()
		}
		dir = filepath.Join(dir, filepath.Dir(pattern))
		names, err := files.List(dir)
		require.NoError(t, err)
		changed := false
		for _, name := range names {
			if matches, _ := filepath.Match(filepath.Base(pattern), name); !matches {
				continue
			}
			before, err := disk.ReadFile(files, filepath.Join(dir, name))
			require.NoError(t, err)
			data := bytes.Clone(before)
			change(data)
			changed = changed || !bytes.Equal(before, data)
			f, err := files.Open(filepath.Join(dir, name), false)
			require.NoError(t, err)
			_, err = f.WriteAt(data, 0)
			require.NoError(t, err)
			require.NoError(t, f.Close())
		}
		require.True(t, changed, "nothing to damage in %s", pattern)
	}
}

// wrongBits counts a negative offset from the end.
func wrongBits(pattern string, offsets ...int) injury {
	return rewriting(pattern, func(data []byte) {
		for _, at := range offsets {
			data[(at+len(data))%len(data)] ^= 1
		}
	})
}

// wrongBitAfter changes a bit at some distance from each occurrence of a text.
func wrongBitAfter(pattern, text string, distance int) injury {
	return rewriting(pattern, func(data []byte) {
		for _, after := range bytes.Split(data, []byte(text))[1:] {
			after[distance] ^= 1
		}
	})
}

func wrongEntry(item int) injury { return wrongBitAfter("log/*.log", itemMark(item), 0) }
func wrongBlock(item int) injury { return wrongBitAfter("sqlite/blocks-*", itemMark(item), 0) }

// wrongVote damages the first record of the last term.
func wrongVote(t *testing.T, dir string) {
	var dump strings.Builder
	require.NoError(t, raftlog.Dump(&dump, filepath.Join(dir, "log"), raftlog.Options{FS: disk.Of(dir)}))
	var term string
	var at int
	for _, found := range regexp.MustCompile(`(\d+)  group 0: hard state term (\d+)`).FindAllStringSubmatch(dump.String(), -1) {
		if found[2] != term {
			term = found[2]
			at, _ = strconv.Atoi(found[1])
		}
	}
	require.NotZero(t, at)
	const atVote = 4
	wrongBits("log/*.log", at+atVote)(t, dir)
}

func losing(name string) injury {
	return func(t *testing.T, dir string) { require.NoError(t, os.RemoveAll(filepath.Join(dir, name))) }
}

// salvageItems returns the number of right items. It requires that no directory changes, and that no loss is silent.
func salvageItems(t *testing.T, dirs ...string) (file string, items int, _ *export.Report) {
	t.Helper()
	before := map[string][]string{}
	for _, dir := range dirs {
		before[dir] = fingerprints(dir)
	}
	file = filepath.Join(t.TempDir(), "salvaged.db")
	report, err := export.Salvage(dirs, file, export.Options{})
	require.NoError(t, err)
	for _, dir := range dirs {
		require.Equal(t, before[dir], fingerprints(dir))
	}
	require.Len(t, fingerprints(filepath.Dir(file)), 2)
	require.Equal(t, report.Whole(), isSealed(t, file))
	items, err = strconv.Atoi(queryExport(t, file, rightItems))
	require.NoError(t, err)
	require.True(t, items == answeredItems || !report.Whole(), "%d items, without a warning", items)
	if len(report.Damaged) == 0 {
		content, err := os.ReadFile(file)
		require.NoError(t, err)
		origin, err := sqlitefile.CopyOrigin(io.Discard, bytes.NewReader(content))
		require.NoError(t, err)
		require.NotEqual(t, sqlitefile.Unknown, origin, "a restore would take it for another driver's file")
		require.Equal(t, "ok", queryExport(t, file, "PRAGMA integrity_check"))
		require.Equal(t, fmt.Sprint(items), queryExport(t, file, "SELECT max(id) FROM items"))
	}
	return file, items, report
}
