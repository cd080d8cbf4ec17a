package raftsql_test

import (
	"bytes"
	"database/sql"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/replica/sqlitefile"
	"github.com/raft/raft/internal/testing/released"
	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftsql"
	"github.com/raft/raft/raftsql/internal/export"
	"github.com/raft/raft/replica"
)

// fingerprints describes all that lies in a directory.
func fingerprints(dir string) (all []string) {
	_ = filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
		if err == nil {
			data, _ := os.ReadFile(path)
			all = append(all, fmt.Sprint(path, info.ModTime(), info.Mode(), crc32.ChecksumIEEE(data)))
		}
		return nil
	})
	return all
}

// tryExport requires that dir stays as it is, and that nothing but a sealed, private file is left.
func tryExport(t *testing.T, dir string) (file string, _ error) {
	t.Helper()
	before, out := fingerprints(dir), t.TempDir()
	file = filepath.Join(out, "export.db")
	err := raftsql.Export(dir, file)
	require.Equal(t, before, fingerprints(dir))
	left := fingerprints(out)[1:]
	if err != nil {
		t.Log(err)
		require.Empty(t, left)
		return "", err
	}
	require.Len(t, left, 1)
	if runtime.GOOS != "windows" {
		require.Contains(t, left[0], "-rw-------")
	}
	require.True(t, isSealed(t, file))
	return file, nil
}

func isSealed(t *testing.T, file string) bool {
	data, err := os.ReadFile(file)
	require.NoError(t, err)
	sealed, err := sqlitefile.Copy(io.Discard, bytes.NewReader(data))
	require.NoError(t, err)
	return sealed
}

func mustExport(t *testing.T, dir string) (file string) {
	t.Helper()
	file, err := tryExport(t, dir)
	require.NoError(t, err)
	require.Equal(t, "ok", queryExport(t, file, "PRAGMA integrity_check"))
	require.Equal(t, "delete", queryExport(t, file, "PRAGMA journal_mode"))
	return file
}

func queryExport(t *testing.T, file, text string) string {
	db, err := sql.Open("sqlite3", file)
	require.NoError(t, err)
	defer db.Close()
	return query(t, db, text)
}

func restoreExport(t *testing.T, db *raftsql.DB, file string) {
	f, err := os.Open(file)
	require.NoError(t, err)
	defer f.Close()
	require.NoError(t, db.Restore(soon(t), f))
}

func invertByte(t *testing.T, path string, at int) {
	data, err := os.ReadFile(path)
	require.NoError(t, err)
	data[at] ^= 0xff
	require.NoError(t, os.WriteFile(path, data, 0o600))
}

func TestExportOfStoredData(t *testing.T) {
	tier.LongWithRace(t)
	const lone, all = "7000318481165591109 2026-12-27 04:51:18", "one two three four"
	type sample struct{ archive, dir, lost, want string }
	samples := []sample{
		{"format1", ".", "", lone},
		{"pages1", ".", "", lone},
		{"pages1", ".", "sqlite", lone},
		{"pages1", ".", "log/LOCK", lone},
		{"f059914a", "a", "", all},
		{"f059914a", "c", "", "one two"},
	}
	for _, r := range released.Since("0.5") {
		samples = append(samples, []sample{
			{r.Commit, "a", "", all},
			{r.Commit, "a", "snapshots", all},
			{r.Commit, "b", "", all},
			{r.Commit, "c", "", "one two"},
		}...)
	}
	for _, c := range samples {
		t.Run(c.archive+" "+c.dir+" "+c.lost, func(t *testing.T) {
			dir := filepath.Join(unpack(t, c.archive+".zip"), c.dir)
			if c.lost != "" {
				require.NoError(t, os.RemoveAll(filepath.Join(dir, c.lost)))
			}
			require.Equal(t, c.want, queryExport(t, mustExport(t, dir), allBodies))
		})
	}
}

func TestExportRefusesDirectory(t *testing.T) {
	for name, c := range map[string]struct {
		archive, dir, lost, damaged string
		at                          int
		is                          error
		says                        string
	}{
		"missing":         {archive: "pages1", dir: "none", is: fs.ErrNotExist, says: "cannot be read"},
		"empty":           {archive: "format1", dir: "sqlite", lost: "state-1.db", is: replica.ErrConfig, says: "it is empty"},
		"below":           {archive: "pages1", dir: "sqlite", is: replica.ErrConfig, says: "such as"},
		"above":           {archive: "e2318acb", is: replica.ErrConfig, says: "such as"},
		"no log":          {archive: "pages1", lost: "log", is: replica.ErrConfig, says: "is gone"},
		"another program": {archive: "../../replica/testdata/e2318acb", dir: "members/a", is: replica.ErrConfig, says: "another program"},
		"calls":           {archive: "f059914a", dir: "b", says: "only your program can run them"},
		"block":           {archive: "pages1", damaged: "sqlite/blocks-1", at: 5000, is: raft.ErrDataLoss, says: "block 1, in blocks-1"},
		"no blocks":       {archive: "pages1", lost: "sqlite/blocks-1", is: raft.ErrDataLoss, says: "block 0, in blocks-1"},
		"checkpoint":      {archive: "pages1", damaged: "sqlite/checkpoint", at: 30, is: raft.ErrDataLoss, says: "checkpoint is corrupt"},
		"log":             {archive: "pages1", damaged: "log/0000000001.log", at: 20, is: raft.ErrDataLoss, says: "1.log"},
		"page of 0.4":     {archive: "format1", damaged: "sqlite/state-1.db", at: 8 << 12, is: raft.ErrDataLoss, says: "state-1.db is corrupt"},
	} {
		t.Run(name, func(t *testing.T) {
			dir := filepath.Join(unpack(t, c.archive+".zip"), c.dir)
			if c.lost != "" {
				require.NoError(t, os.RemoveAll(filepath.Join(dir, c.lost)))
			}
			if c.damaged != "" {
				invertByte(t, filepath.Join(dir, c.damaged), c.at)
			}
			_, err := tryExport(t, dir)
			require.ErrorContains(t, err, c.says)
			if c.is != nil {
				require.ErrorIs(t, err, c.is)
			}
		})
	}
}

func TestExportRefusesFile(t *testing.T) {
	t.Chdir(unpack(t, "e2318acb.zip"))
	require.NoError(t, os.WriteFile("old.db-wal", nil, 0o600))
	cases := map[string]error{
		"": replica.ErrConfig, "a/x.db": replica.ErrConfig, "b/../a/log/x.db": replica.ErrConfig,
		"backup.db": fs.ErrExist, "b": fs.ErrExist, "old.db": fs.ErrExist, "none/x.db": fs.ErrNotExist,
	}
	_ = os.Symlink("a/snapshots/0", "link") // Windows needs a privilege, and Wine only pretends
	if _, err := os.Readlink("link"); err == nil {
		cases["link/x.db"] = replica.ErrConfig
	}
	before := fingerprints(".")
	for file, want := range cases {
		require.ErrorIs(t, raftsql.Export("a", file), want, file)
	}
	require.Equal(t, before, fingerprints("."))

	appear := func(int64) { require.NoError(t, os.WriteFile("late.db", nil, 0o600)) }
	require.ErrorIs(t, export.Run("a", "late.db", export.Options{Progress: appear}), fs.ErrExist)
}

func TestExportAndMemberExcludeEachOther(t *testing.T) {
	dir, out := unpack(t, "pages1.zip"), t.TempDir()
	open := func() (*raftsql.DB, error) {
		return raftsql.New(notes).Open(t.Context(), replica.Config{Dir: dir, ID: 1, Members: map[uint64]string{1: "127.0.0.1:0"}})
	}
	var once sync.Once
	var refusal error
	start := func(int64) { once.Do(func() { _, refusal = open() }) }
	require.NoError(t, export.Run(dir, filepath.Join(out, "first.db"), export.Options{Progress: start}))
	require.ErrorIs(t, refusal, raftlog.ErrLocked)
	if runtime.GOOS != "windows" {
		require.ErrorContains(t, refusal, "such as an export")
	}

	db, err := open()
	require.NoError(t, err)
	defer db.Close()
	require.ErrorIs(t, raftsql.Export(dir, filepath.Join(out, "second.db")), raftlog.ErrLocked)
}

func TestExportCanGoPastDamage(t *testing.T) {
	dir, file := unpack(t, "pages1.zip"), filepath.Join(t.TempDir(), "salvaged.db")
	for _, block := range []int{2, 5} {
		invertByte(t, filepath.Join(dir, "sqlite", "blocks-1"), block<<12+1000)
	}
	report, err := export.Salvage([]string{dir}, file, export.Options{})
	require.NoError(t, err)
	require.Len(t, report.Damaged, 2)
	require.ErrorContains(t, report.Damaged[0], "block 2,")
	require.ErrorContains(t, report.Damaged[1], "block 5,")
	require.False(t, isSealed(t, file))
	require.Equal(t, "1", queryExport(t, file, "SELECT count(*) FROM notes"))
}
