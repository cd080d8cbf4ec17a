package raftsql_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/raftsql/sqltest"
	"github.com/raft/raft/replica"
)

// wayOut is how a cluster gets its data back.
type wayOut int

const (
	byItself wayOut = iota
	byRecovery
	bySalvage
	withStatedLoss
	waysOut
)

// Each of three killed members gets nothing, or a wrong bit in one kind of file. Entries and blocks differ between the
// members. The test then acts as an operator, who does only what a status or an error advises.
func TestTargetedCorruption(t *testing.T) {
	tier.Long(t)
	kinds := []string{"nothing", "entry", "vote", "block", "snapshots"}
	const cases = 5*5*5 - 1
	var table [4][waysOut]int // by the number of damaged logs
	ran := 0
	for n := 1; n <= cases; n++ {
		chosen := []string{kinds[n/25], kinds[n/5%5], kinds[n%5]}
		t.Run(strings.Join(chosen, ","), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newRuin(t)
				logs := c.corrupt(chosen)
				way := c.followAdvice()
				if logs < 3 {
					require.NotEqual(t, withStatedLoss, way, "a whole log is left")
				}
				if logs < 2 && slices.Contains(chosen, "nothing") {
					require.Equal(t, byItself, way)
				}
				table[logs][way]++
				ran++
			})
		})
	}
	if ran < cases {
		return
	}
	require.Equal(t, [4][waysOut]int{
		0: {byItself: 25, bySalvage: 1},
		1: {byItself: 48, bySalvage: 6},
		2: {byRecovery: 24, bySalvage: 12},
		3: {bySalvage: 7, withStatedLoss: 1},
	}, table)
}

func (c *ruin) corrupt(kinds []string) (logs int) {
	for i, kind := range kinds {
		dir := c.Dir(uint64(i + 1))
		switch kind {
		case "entry":
			wrongEntry(savedItems+3+i)(c.t, dir)
			logs++
		case "vote":
			wrongVote(c.t, dir)
			logs++
		case "block":
			wrongBlock(2+i)(c.t, dir)
		case "snapshots":
			wrongBits("snapshots/0/*.snap", 30)(c.t, dir)
		}
	}
	return logs
}

func (c *ruin) followAdvice() wayOut {
	advice, running, served := c.operate(1, 2, 3)
	if served {
		return byItself
	}
	if len(running) == 1 {
		require.Contains(c.t, advice, "If no majority is left, keep all data directories, and use Recover")
		if _, err := replica.Recover(c.Dir(running[0])); err != nil {
			advice = err.Error()
		} else if advice, _, served = c.operate(running[0]); served {
			return byRecovery
		}
	}
	require.Contains(c.t, advice, "raftsql export --salvage")
	return c.salvage(c.Dir(1), c.Dir(2), c.Dir(3))
}

// operate starts members, tries to use them, and stops them. It returns all that they have said, and which ones had started.
func (c *ruin) operate(ids ...uint64) (said string, started []uint64, served bool) {
	for _, id := range ids {
		if _, err := c.Open(id, c.app); err != nil {
			said += fmt.Sprintln(err)
		} else {
			started = append(started, id)
		}
	}
	for attempt := 0; attempt < 4 && !served; attempt++ {
		time.Sleep(3 * time.Second)
		served = len(started) > 0
		for _, id := range started {
			served = c.use(id) == nil && served
		}
	}
	for _, id := range started {
		status := c.DB(id).Member().Status()
		said += fmt.Sprintln(status.Unready, status.Warnings, c.DB(id).Member().Err())
	}
	for _, id := range started {
		_ = c.Stop(id) // its error is among the advice
	}
	c.t.Log(said)
	return said, started, served
}

// use reads all items, and writes. A wrong answer fails the test.
func (c *ruin) use(id uint64) error {
	ctx := within(c.t, 2*time.Second)
	var items int
	if err := c.DB(id).SQL().QueryRowContext(ctx, rightItems).Scan(&items); err != nil {
		return err
	}
	require.Equal(c.t, answeredItems, items, "member %d", id)
	return try(ctx, c.DB(id).SQL(), fmt.Sprint("PRAGMA user_version = ", id))
}

// salvage exports the directories, and restores the file in a new cluster.
func (c *ruin) salvage(dirs ...string) wayOut {
	file, items, report := salvageItems(c.t, dirs...)
	c.t.Log(report)
	doubts := strings.Join(report.Doubts, "\n")
	for i, dir := range dirs {
		if strings.Contains(doubts, dir+" has later transactions") {
			dirs[0], dirs[i] = dir, dirs[0]
			return c.salvage(dirs...)
		}
	}
	require.Empty(c.t, report.Damaged)
	db := sqltest.NewCluster(c.t, 1, c.app).DB(1)
	restoreExport(c.t, db, file)
	require.Equal(c.t, fmt.Sprint(items), query(c.t, db.SQL(), rightItems))
	if items == answeredItems {
		return bySalvage
	}
	require.Contains(c.t, doubts, "lacks the entries")
	return withStatedLoss
}
