package main

import (
	"archive/zip"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/cli"
	"github.com/raft/raft/raftsql"
	"github.com/raft/raft/raftsql/archive"
	"github.com/raft/raft/raftsql/internal/export"
	"github.com/raft/raft/raftsql/internal/history"
	"github.com/raft/raft/raftsql/sqltest"
	"github.com/raft/raft/replica"
)

// withArchive runs a test beside the archive "store", which has a piece for each of three rows.
func withArchive(t *testing.T, test func(t *testing.T, u user)) {
	t.Chdir(t.TempDir())
	synctest.Test(t, func(t *testing.T) {
		c := sqltest.NewCluster(t, 1, raftsql.New("CREATE TABLE notes (body)"))
		user{t: t}.expect(0, "archive init store", "can now archive")
		go archive.Run(t.Context(), c.DB(1), archive.Dir("store"), archive.Options{})
		for i := range 3 {
			time.Sleep(5 * time.Second)
			_, err := c.DB(1).SQL().Exec("INSERT INTO notes VALUES (?)", fmt.Sprint("row-", i))
			require.NoError(t, err)
		}
		time.Sleep(5 * time.Second)
		require.NoError(t, c.Stop(1))
		time.Sleep(5 * time.Second)
		test(t, user{t: t})
	})
}

func TestArchiveTimesCanBePastedBack(t *testing.T) {
	withArchive(t, func(t *testing.T, u user) {
		rowsAt := func(at string) int {
			u.expect(0, "archive extract store x.db --at "+at, "Understood the time as .*zone")
			data, err := os.ReadFile("x.db")
			require.NoError(t, err)
			require.NoError(t, os.Remove("x.db"))
			return len(regexp.MustCompile(`row-\d`).FindAll(data, -1))
		}
		listing := u.expect(0, "archive list store --at now --table NOTES")
		changes := regexp.MustCompile(`(\S+) +(\S+) +notes: 1`).FindAllStringSubmatch(listing, -1)
		require.Len(t, changes, 3)
		for i, m := range changes {
			require.Equal(t, []int{i + 1, i}, []int{rowsAt(m[1]), rowsAt(m[2])})
		}
		span := regexp.MustCompile(`span +(\S+) +(\S+)`).FindStringSubmatch(listing)
		require.Equal(t, []int{0, 3}, []int{rowsAt(span[1]), rowsAt(span[2])})
	})
}

func TestArchiveMistakes(t *testing.T) {
	withArchive(t, func(t *testing.T, u user) {
		u.expect(2, "archive extract store x.db --at 2100-01-01", "in the future")
		u.expect(2, "archive extract store x.db --at 2026030114", "in the future")
		u.expect(2, "archive extract store x.db --at=", "write the time like") // a variable that was not set
		u.expect(1, "archive extract store x.db --at 1990-01-01", "nearest recoverable time")
		u.expect(1, "archive extract typo x.db", "name the directory")
		u.expect(1, "archive extract store store", "already exists")
		u.expect(1, "archive list .", "there is no archive")
		u.expect(2, "archive ls store", "list, check or extract")
		u.expect(2, "archive list store --table notes", "need a time")
		u.expect(0, "archive list store --at now --within 1s", "longer --within")
		u.expect(0, "archive list store --at now --within 48h", "within 48h0m0s")
		u.expect(2, "archive list store --at now --within 0s", "positive number")
		u.expect(2, "archive list store --at now --within 1M", "a unit")
		requireOnly(t, "store")
	})
}

func TestArchiveChainCanBeNamed(t *testing.T) {
	withArchive(t, func(t *testing.T, u user) {
		db := sqltest.NewCluster(t, 1, raftsql.New("CREATE TABLE notes (body)")).DB(1)
		_, err := db.SQL().Exec("INSERT INTO notes VALUES ('stranger')")
		require.NoError(t, err)
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		require.ErrorIs(t, archive.Run(ctx, db, archive.Dir("store"), archive.Options{}), context.DeadlineExceeded)

		u.expect(1, "archive extract store x.db", "--chain.*000001-.*000002-")
		u.expect(1, "archive extract store x.db --chain typo", "no chain.*000001-")
		u.expect(1, "archive check store", "several clusters")
		listing := u.expect(0, "archive list store", "Warning: several clusters")
		for i, row := range []string{"row-2", "stranger"} {
			name := regexp.MustCompile(fmt.Sprintf(`%06d-\w+`, i+1)).FindString(listing)
			u.expect(0, "archive check store --chain "+name, "intact")
			u.expect(0, "archive extract store "+row+" --chain "+name)
			data, err := os.ReadFile(row)
			require.NoError(t, err)
			require.Contains(t, string(data), row)
		}
	})
}

// Member 3 lacks a write, and becomes the new cluster.
func TestRecipesExtractWritesLostInARecovery(t *testing.T) {
	t.Chdir(t.TempDir())
	synctest.Test(t, func(t *testing.T) {
		c, u := sqltest.NewCluster(t, 3, raftsql.New("CREATE TABLE notes (body)")), user{t: t}
		u.expect(0, "archive init store")
		archiveAndWrite := func(db *raftsql.DB, row string) {
			go archive.Run(t.Context(), db, archive.Dir("store"), archive.Options{})
			time.Sleep(5 * time.Second)
			_, err := db.SQL().Exec("INSERT INTO notes VALUES (?)", row)
			require.NoError(t, err)
			time.Sleep(5 * time.Second)
		}
		extracted := func(file, flags string) []string {
			u.expect(0, "archive extract store "+file+flags)
			data, err := os.ReadFile(file)
			require.NoError(t, err)
			return regexp.MustCompile(`row-\d`).FindAllString(string(data), -1)
		}
		time.Sleep(time.Second)
		require.NoError(t, c.Stop(3))
		archiveAndWrite(c.DB(1), "row-1")
		c.Crash(1)
		c.Crash(2)
		_, err := replica.Recover(c.Dir(3))
		require.NoError(t, err)
		archiveAndWrite(c.Start(3), "row-2")
		require.NoError(t, c.Stop(3))
		time.Sleep(5 * time.Second)

		require.Equal(t, []string{"row-2"}, extracted("newest.db", ""))
		span := regexp.MustCompile(`span +\S+ +(\S+) .*000001-`).FindStringSubmatch(u.expect(0, "archive list store"))
		require.Equal(t, []string{"row-1"}, extracted("lost.db", " --at "+span[1]))
	})
}

func requireOnly(t *testing.T, name string) {
	names, err := filepath.Glob("*")
	require.NoError(t, err)
	require.Equal(t, []string{name}, names)
}

func TestArchiveCheck(t *testing.T) {
	cut := func(file string) error { return os.Truncate(file, 40) }
	for _, tt := range []struct {
		kind string
		harm func(string) error
		want string
	}{
		{"piece", cut, `(?s)piece is corrupt.*span.*hole`},
		{"piece", os.Remove, `(?s)span.*hole.*newest state`},
		{"base", os.Remove, `DIRECTORY\nhole`},
		{"start", cut, "can still be extracted"},
	} {
		withArchive(t, func(t *testing.T, u user) {
			u.expect(0, "archive check store", "intact")
			files, err := filepath.Glob("store/*/*/*/*." + tt.kind)
			require.NoError(t, err)
			require.NoError(t, tt.harm(files[0]))
			u.expect(1, "archive check store", tt.want)
		})
	}
}

func TestDigestFindsMistakesInBusyMinutes(t *testing.T) {
	begin := time.Unix(1e9, 0)
	odd := map[int]map[string]int{7: {"jobs": -1}, 1001: {"users": 1}, 20_000: {"jobs": 40}, 90_000: nil}
	d := newDigest(begin.Add(25*time.Second), "")
	for i := range 100_000 {
		rows, isOdd := odd[i]
		if !isOdd {
			rows = map[string]int{"jobs": 1, fmt.Sprint("log", i%40): 50}
		}
		d.add(history.Event{Time: begin.Add(time.Duration(i/2) * time.Millisecond), Rows: rows})
	}
	chosen := d.finish()
	require.Equal(t, 50_000, d.count, "events with one time are one change")
	require.LessOrEqual(t, len(chosen), 35)
	require.Regexp(t, `\(3 more\).*jobs: many.*users: 1.*jobs: 41.*any table`, fmt.Sprint(changeRows(chosen, d.count)))
}

// unpackMember makes the directory "data" of a stopped member, in a new working directory.
func unpackMember(t *testing.T) {
	sample, err := zip.OpenReader("../../../testdata/pages1.zip")
	require.NoError(t, err)
	defer sample.Close()
	t.Chdir(t.TempDir())
	require.NoError(t, os.CopyFS("data", sample))
}

func TestExportSalvages(t *testing.T) {
	unpackMember(t)
	u := user{t: t}
	u.expect(0, "export data whole.db --salvage", "Wrote whole.db")
	u.expect(0, "export data plain.db", "^Wrote plain.db.\n", "is from 2026-")
	blocks, err := os.ReadFile("data/sqlite/blocks-1")
	require.NoError(t, err)
	require.NoError(t, os.CopyFS("other", os.DirFS("data")))
	blocks[2<<12+1000]++
	blocks[5<<12+1000]++
	require.NoError(t, os.WriteFile("data/sqlite/blocks-1", blocks, 0o600))
	u.expect(1, "export data x.db", "^raftsql: exporting data: block 2", "--salvage")
	u.expect(4, "export data x.db --salvage", "block 2,.*\nblock 5,", "may be wrong", "archive extract")
	require.FileExists(t, "x.db")
	u.expect(2, "export data y.db other", "need --salvage")
	u.expect(2, "export data other y.db --salvage", "other is a directory: the second argument")
	u.expect(1, "export data y.db typo --salvage", "typo")
	u.expect(1, "export data other/y.db other --salvage", "must not change")
	u.expect(0, "export data y.db other --salvage", "replaced from other: 2", "Wrote y.db")
	require.NoError(t, os.RemoveAll("other/log"))
	u.expect(1, "export other z.db", "is gone", "--salvage")
	u.expect(4, "export other z.db --salvage", `up to entry \d+`, "is from 2026-", "may be missing", "archive extract")
}

func TestInterruptionLeavesNoFile(t *testing.T) {
	unpackMember(t)
	interruptible := func(t *testing.T) (context.Context, func(int64)) {
		ctx, cancel := context.WithCancel(t.Context())
		return ctx, func(int64) {
			cancel()
			synctest.Wait()
		}
	}
	synctest.Test(t, func(t *testing.T) {
		ctx, interrupt := interruptible(t)
		require.ErrorIs(t, export.Run("data", "x.db", export.Options{Context: ctx, Progress: interrupt}), context.Canceled)
		s := &session{Console: cli.Console{Out: io.Discard, Err: io.Discard}}
		require.Equal(t, errNoFile, s.export(ctx, []string{"data", "x.db"}))
		requireOnly(t, "data")
	})
	withArchive(t, func(t *testing.T, _ user) {
		ctx, interrupt := interruptible(t)
		a, err := history.Open(ctx, archive.Dir("store"))
		require.NoError(t, err)
		a.Progress = interrupt
		_, err = a.Extract(ctx, time.Time{}, "x.db")
		require.ErrorIs(t, err, context.Canceled)
		requireOnly(t, "store")
	})
}
