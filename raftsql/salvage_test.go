package raftsql_test

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftsql/internal/export"
	"github.com/raft/raft/raftsql/sqltest"
)

func TestSalvage(t *testing.T) {
	tier.LongWithRace(t)
	t.Parallel()
	members := []string{t.TempDir(), t.TempDir()}
	synctest.Test(t, func(t *testing.T) {
		c := newRuin(t)
		for i, dir := range members {
			require.NoError(t, os.CopyFS(dir, os.DirFS(c.copyOut(uint64(i+1)))))
		}
	})
	const checkpoint, all = "sqlite/checkpoint", answeredItems
	type harm = []injury
	olderLog := rewriting("log/*.log", func(data []byte) { clear(data[bytes.Index(data, []byte(itemMark(all))):]) })
	lostRows := rewriting(checkpoint, func(data []byte) { clear(data[len(data)-30:]) })
	// With a database of 1 GiB, one in nine damaged checkpoints has the checksum of one with a single wrong byte.
	seeminglyOneByte := rewriting(checkpoint, func(data []byte) {
		const row = 8
		end := len(data) - crc32.Size
		clear(data[end-3*row : end-row])
		data[end-4*row] ^= 1
		binary.LittleEndian.PutUint32(data[end:], crc32.Checksum(data[:end], crc32.MakeTable(crc32.Castagnoli)))
		data[end-4*row] ^= 1
	})
	lagging := harm{olderLog, losing("sqlite/committed")}
	olderMark := rewriting("sqlite/committed", func(data []byte) { data[0], data[8] = 1, ^byte(1) })
	firstBlock := wrongBitAfter("sqlite/blocks-*", "SQLite format 3", 200) // later changes touch it
	for name, c := range map[string]struct {
		first, second harm
		items         int
		whole         bool
		exports       bool // without salvage
		says          string
	}{
		"nothing":         {items: all, whole: true, exports: true},
		"compacted entry": {first: harm{wrongEntry(2)}, items: all, whole: true, exports: true},
		"saved entry":     {first: harm{wrongEntry(savedItems), losing("snapshots")}, items: all, whole: true, exports: true},
		"identity":        {first: harm{wrongBits("identity.json", 0)}, items: all, whole: true, exports: true},
		"id of the log":   {first: harm{wrongBitAfter("identity.json", `"Log": `, 9)}, items: all, whole: true, exports: true},
		"no identity":     {first: harm{losing("identity.json")}, items: all, whole: true, exports: true},
		"snapshots":       {first: harm{wrongBits("snapshots/0/*.snap", 30)}, items: all, whole: true, exports: true},

		"needed entry":      {first: harm{wrongEntry(12)}, items: 11, says: "is lost"},
		"last entry":        {first: harm{wrongEntry(all), losing("sqlite/committed")}, items: all - 1, says: "may be missing"},
		"header of the log": {first: harm{wrongBits("log/*.log", 20)}, items: all, says: "may be missing"},
		"no log":            {first: harm{losing("log")}, items: savedItems, says: "lacks the entries"},
		"only a database":   {first: harm{losing("log"), losing("identity.json"), losing("snapshots")}, items: savedItems, says: "may be missing"},
		"seemingly torn":    {first: harm{olderLog}, items: all - 1, says: "lacks the entries"},
		"open outcome":      {first: harm{olderMark}, items: all, exports: true, says: "never have been committed"},

		"bit in the note":   {first: harm{wrongBitAfter(checkpoint, `"Index":`, 0)}, items: all, whole: true, says: "corrected"},
		"bit in the table":  {first: harm{wrongBits(checkpoint, -12)}, items: all, whole: true, says: "corrected"},
		"bits in the head":  {first: harm{wrongBits(checkpoint, 3, 40, 74)}, items: all, says: "older than stated"},
		"bits in the note":  {first: harm{wrongBits(checkpoint, 77, 78)}, items: savedItems, says: "log index is unreadable"},
		"bits in the table": {first: harm{wrongBits(checkpoint, -12, -20)}, items: all, says: "checksum alone"},
		"lost rows":         {first: harm{lostRows}, second: harm{}, items: all, says: "replaced from"},
		"false correction":  {first: harm{seeminglyOneByte}, second: harm{}, items: all, says: "replaced from"},
		"no checkpoint":     {first: harm{losing(checkpoint)}, second: harm{wrongBlock(3)}, items: all, says: "The file is from"},

		"block":             {first: harm{wrongBlock(2)}, items: all - 1, says: "wrong checksum"},
		"same block":        {first: harm{wrongBlock(2)}, second: harm{wrongBlock(2)}, items: all - 1, says: "wrong checksum"},
		"different blocks":  {first: harm{wrongBlock(2)}, second: harm{wrongBlock(3)}, items: all, whole: true},
		"no blocks":         {first: harm{losing("sqlite/blocks-1")}, second: harm{}, items: all, whole: true},
		"donor without log": {first: harm{firstBlock}, second: harm{losing("log")}, items: all, whole: true},
		"donor ahead":       {first: harm{firstBlock, wrongEntry(12)}, second: harm{}, items: 11, says: "name it first"},

		"donor was ahead":      {first: lagging, second: harm{wrongEntry(12)}, items: all - 1, exports: true, says: "had applied"},
		"lost donor was ahead": {first: lagging, second: harm{losing(checkpoint)}, items: all - 1, exports: true, says: "had applied"},
	} {
		t.Run(name, func(t *testing.T) {
			dirs := []string{t.TempDir()}
			if c.second != nil {
				dirs = append(dirs, t.TempDir())
			}
			for i, dir := range dirs {
				require.NoError(t, os.CopyFS(dir, os.DirFS(members[i])))
				for _, injure := range []harm{c.first, c.second}[i] {
					injure(t, dir)
				}
			}
			_, items, report := salvageItems(t, dirs...)
			require.Equal(t, c.items, items, report)
			require.Equal(t, c.whole, report.Whole(), report)
			require.Contains(t, fmt.Sprint(report), c.says)
			file, err := tryExport(t, dirs[0])
			if !c.exports {
				require.ErrorContains(t, err, "--salvage")
				return
			}
			require.NoError(t, err)
			if c.whole {
				require.Equal(t, fmt.Sprint(all), queryExport(t, file, rightItems))
			}
		})
	}
	losing(checkpoint)(t, members[0])
	_, err := export.Salvage(members[:1], filepath.Join(t.TempDir(), "x.db"), export.Options{})
	require.ErrorIs(t, err, raft.ErrDataLoss)
}

func TestSalvageOfStoredData(t *testing.T) {
	for says, c := range map[string]struct {
		archive, dir string
		injure       injury
	}{
		"made from the log":     {"pages1", "", rewriting("sqlite/checkpoint", func(data []byte) { clear(data) })},
		"is gone":               {"format1", "", losing("log")},
		"state-1.db is corrupt": {"format1", "", wrongBits("sqlite/state-1.db", 8<<12)},
		"calls of version 0.4":  {"f059914a", "b", losing("identity.json")},
	} {
		dir := filepath.Join(unpack(t, c.archive+".zip"), c.dir)
		c.injure(t, dir)
		file := filepath.Join(t.TempDir(), "x.db")
		report, err := export.Salvage([]string{dir}, file, export.Options{})
		require.NoError(t, err, says)
		require.Contains(t, fmt.Sprint(report), says)
		require.Contains(t, queryExport(t, file, "SELECT name FROM sqlite_schema"), "notes")
	}
}

func TestSalvageRefusesRunningMembers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := sqltest.NewCluster(t, 2, newProgram(notes).App)
		require.NoError(t, c.Stop(1))
		for _, dirs := range [][]string{{c.Dir(1), c.Dir(2)}, {c.Dir(2), c.Dir(1)}} {
			_, err := export.Salvage(dirs, filepath.Join(t.TempDir(), "x.db"), export.Options{})
			require.ErrorIs(t, err, raftlog.ErrLocked)
		}
	})
}
