package admission

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// These promises hold however wrong the estimates are.
func TestRoundKeepsItsPromises(t *testing.T) {
	seen := map[Verdict]int{}
	for seed := range uint64(5000) {
		r := rand.New(rand.NewPCG(seed, 0))
		anyTime := func() time.Duration { return time.Duration(r.Int64N(1 << r.IntN(35))) }
		v := View{Waiting: 1 + r.IntN(50), Members: 1 + r.IntN(5), Works: r.IntN(8) > 0, Commit: 100}
		v.Machine = Machine{Now: time.Hour, EndedAt: time.Hour, Index: 100, Taken: 100 * r.Uint64N(2)}
		v.Cost = Cost{Mean: anyTime(), Low: anyTime(), Recent: anyTime(), Last: anyTime(), RecentWork: anyTime(), Pause: anyTime(), LowPause: anyTime()}
		var g Gate
		if r.IntN(2) == 0 {
			g.overload.prove(v.Now, 0)
		}
		entries, waited := r.IntN(2)*r.IntN(1000), time.Duration(0)
		if entries > 0 {
			v.Commit, waited = v.Commit+uint64(entries), anyTime()
			at := v.Now - waited
			g.Handed(Task{At: at, Index: v.Commit, Entries: entries, Own: r.IntN(entries), First: Times{ProposedAt: at - anyTime()}})
		}
		round, idle, holds := g.Begin(v), entries == 0, false
		for range v.Waiting {
			c := Command{Timeout: anyTime(), Kept: r.IntN(8) == 0}
			c.Left = max(0, c.Timeout-anyTime())
			verdict := round.Judge(c)
			seen[verdict]++
			switch verdict {
			case Propose:
				require.False(t, holds, "seed %d: a command overtakes a held one", seed)
				idle = false
			case Hold:
				require.False(t, idle, "seed %d: the machine is left idle", seed)
				holds = true
			case Refuse:
				require.True(t, v.Works && !c.Kept && c.Timeout != 0, "seed %d: %+v is refused", seed, c)
				require.GreaterOrEqual(t, c.held()+waited, min(300*ms, c.Timeout/6), "seed %d: a refusal without a wait", seed)
			}
		}
	}
	require.Len(t, seen, 3)
}

// A longer window would amortize a slow disk. But if the slow Commit was a command's work, hurried callers would time out.
func TestDoubtfulPauseLeavesTimeForHurriedCallers(t *testing.T) {
	const cost, pause, timeout = 100 * ms, 300 * ms, 3000 * ms
	proposed := func(lowPause time.Duration) (work time.Duration) {
		v := View{Waiting: 100, Members: 1, Works: true, Commit: 100}
		v.Machine = Machine{Now: time.Hour, EndedAt: time.Hour, Index: 100, Taken: 100}
		v.Cost = Cost{Mean: cost, Low: cost, Recent: cost, Last: cost, Pause: pause, LowPause: lowPause, Measured: manyCommands}
		var g Gate
		g.Called(timeout, v.Now)
		for round := g.Begin(v); round.Judge(Command{}) == Propose; {
			work += cost
		}
		return work
	}
	require.Less(t, proposed(ms), timeout/2)
	require.Greater(t, proposed(pause), leastPauses*pause)
}

// Another member has filled the log with work for 8 s. The own window is less than a second.
func TestPatientCallersWithADeadlineShareALongLog(t *testing.T) {
	const s, cost, entries = time.Second, 80 * ms, 100
	proposed := func(timeout, hurried time.Duration) (n int) {
		v := View{Waiting: 100, Members: 3, Works: true, Commit: 100 + entries}
		v.Machine = Machine{Now: time.Hour, Index: 100, Taken: 100 + entries, TakenAt: time.Hour - 4*s}
		v.Cost = Cost{Mean: cost, Low: cost, Recent: cost, Last: cost, RecentWork: cost, Batch: entries, Measured: manyCommands}
		var g Gate
		g.Handed(Task{At: v.TakenAt, Index: v.Commit, Entries: entries})
		g.Called(hurried, v.Now)
		for round := g.Begin(v); round.Judge(Command{Timeout: timeout, Left: timeout}) == Propose; {
			n++
		}
		return n
	}
	require.Equal(t, entries/2, proposed(20*s, 20*s), "a third of the log")
	require.Less(t, proposed(0, 0), 5, "without a deadline")
	require.Less(t, proposed(20*s, 2*s), 5, "beside hurried callers")
}

// Another member repeats its timeout only every 2 s. A bulk load must not fill the log in between.
func TestTimeoutOutlastsAShorterOne(t *testing.T) {
	const s = time.Second
	var g Gate
	g.ToldHurry(Hurry{Timeout: 300 * ms}, Machine{})
	g.ToldHurry(Hurry{Timeout: 5 * s}, Machine{Now: 9 * s})
	yieldsTo := func(now time.Duration) time.Duration {
		g.Called(MostTime, now)
		round := g.Begin(View{Machine: Machine{Now: now}})
		return round.hurried(Command{})
	}
	require.Equal(t, 300*ms, yieldsTo(9*s))
	require.Equal(t, 5*s, yieldsTo(10*s))
	require.Zero(t, yieldsTo(19*s), "all hurried callers have gone")
}
