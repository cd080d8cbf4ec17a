//go:build slow

package replica_test

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"math"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/internal/replica/sim/workload"
	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/raftlog/memfs"
	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
)

// If all members have the same fault, no other leader would do better. So automatic handovers must not harm the callers.
// A seed repeats the faults, but not the order of goroutines.
func TestJudgeHandoversUnderSharedFaults(t *testing.T) {
	tier.LongWithRace(t)
	for _, seed := range tier.Seeds(tier.Size(2, 200)) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			e, score := drawEpidemic(seed), 0.0
			for i := 0; i < 3 && score < 100; i++ { // an election may hit either run by chance
				with, without := e.run(t, true), e.run(t, false)
				t.Logf("%v\nwith handovers: %v\nwithout: %v", e, with, without)
				score = max(score, e.score(with, without))
			}
			workload.Score(t, score, score < 100)
			assert.False(t, score < 100 && e.isPromised(), "the callers are worse off with handovers")
		})
	}
}

// isPromised reports whether docs/operate/health.md covers these faults: those of disks and state machines.
// Slow links can cost a needless handover, as in seed 17985092070031.
func (e epidemic) isPromised() bool {
	return e.faults[slowPackets].most == 0 && e.faults[narrowLinks].most == 0 && e.faults[standstills].most == 0
}

// score compares the longest waits, and the shares of commands that meet a deadline. It is 100 if handovers do no harm.
func (e epidemic) score(with, without experience) float64 {
	// If Commit varies, only the leader may have stalled. The first entry of its successor then costs another Commit.
	slack := time.Second + e.faults[slowCommits].most - e.faults[slowCommits].least
	if without.terms > 0 {
		slack += 4 * e.faults[slowSyncs].most // after an election, a handover may restore the priority or the balance
	}
	deadline := func(percent int) time.Duration { return without.percentile(percent)*5/4 + slack }
	return 100 * min(1, deadline(100).Seconds()/with.percentile(100).Seconds(), with.shareWithin(deadline(90))/0.85)
}

// A command waits for the write that is under way, and then for its own.
func TestCommandsWaitForTwoWritesIfAllSyncsTakeSeconds(t *testing.T) {
	tier.LongWithRace(t)
	for seed := range tier.Size[uint64](1, 4) {
		e := epidemic{
			seed: seed, members: 3 + seed%2*2, groups: 1 + seed/2*3, pace: 7 * time.Second, lasts: 3 * time.Minute,
			faults: map[symptom]spread{slowSyncs: {4 * time.Second, 7 * time.Second}},
		}
		seen := e.run(t, true)
		assert.Less(t, seen.percentile(100), 2*7*time.Second+time.Second, "%v", e)
	}
}

type symptom string

const (
	slowSyncs   symptom = "syncs"
	slowApplies symptom = "Apply"
	slowCommits symptom = "Commit"
	slowPackets symptom = "link delay"
	// This is the time that a link needs for a large command.
	narrowLinks symptom = "narrow links"
	// The remaining ones strike all members at once, every attackEvery.
	diskStalls symptom = "disk stalls"
	longReads  symptom = "long reads"
	// Disks, links and machines stand still. Clocks go on.
	standstills symptom = "pauses"

	attackEvery = 25 * time.Second
)

// spread is a range of times. Each member draws from it, again and again.
type spread struct{ least, most time.Duration }

func (s spread) String() string { return fmt.Sprintf("%v to %v", s.least, s.most) }

// epidemic is a cluster whose members all have the same faults.
type epidemic struct {
	seed, members, groups uint64
	prefers, rests        bool          // member 1 has a priority; Config.Quiesce
	pace, lasts           time.Duration // between two commands of a group; of the faults
	faults                map[symptom]spread
}

func (e epidemic) String() string {
	return fmt.Sprintf("%d members, %d groups, priority %t, Quiesce %t, a command every %v, for %v: %v",
		e.members, e.groups, e.prefers, e.rests, e.pace, e.lasts, e.faults)
}

func drawEpidemic(seed uint64) epidemic {
	r := rand.New(rand.NewPCG(seed, 0))
	millis := func(least, most float64) time.Duration {
		return time.Duration(least*math.Pow(most/least, r.Float64())) * time.Millisecond
	}
	e := epidemic{
		seed: seed, members: 3 + 2*r.Uint64N(2), groups: []uint64{1, 1, 6}[r.IntN(3)], prefers: r.IntN(4) == 0, rests: r.IntN(4) == 0,
		pace: millis(400, 15_000), lasts: min(millis(15_000, 300_000), 90*time.Second), faults: map[symptom]spread{},
	}
	kinds := []struct {
		symptom
		from, to float64 // the range of spread.most, in milliseconds
	}{
		{slowSyncs, 30, 2000}, {slowSyncs, 1000, 10_000}, {slowSyncs, 4000, 10_000}, {diskStalls, 1000, 20_000}, {standstills, 300, 8000},
		{slowApplies, 100, 6000}, {slowCommits, 300, 8000}, {longReads, 2000, 15_000}, {slowPackets, 20, 200}, {narrowLinks, 200, 4000},
	}
	for range 1 + r.IntN(2) {
		kind := kinds[r.IntN(len(kinds))]
		most := millis(kind.from, kind.to)
		e.faults[kind.symptom] = spread{most * []time.Duration{10, 9, 6, 3, 1}[r.IntN(5)] / 10, most}
	}
	// The load stays below the capacity, so admission has no part in the result.
	e.pace = max(e.pace, 2*e.faults[slowApplies].most, 2*time.Duration(e.groups)*e.faults[narrowLinks].most)
	return e
}

// sickServer has the faults of an epidemic, from the time `onset` on.
type sickServer struct {
	epidemic
	id    uint64
	onset time.Time
}

// takes returns the length of a fault that begins at a time. That depends on no earlier draw, so two runs stay alike.
func (s sickServer) takes(kind symptom, at time.Time) time.Duration {
	f, since := s.faults[kind], at.Sub(s.onset)
	if f.most == 0 || since < 0 || since >= s.lasts {
		return 0
	}
	r := rand.New(rand.NewPCG(s.seed<<8|s.id, uint64(since/f.least)))
	return f.least + time.Duration(r.Int64N(int64(f.most-f.least)+1))
}

// left returns for how long the present attack goes on.
func (s sickServer) left(kind symptom) time.Duration {
	if time.Now().Before(s.onset) {
		return 0
	}
	began := s.onset.Add(time.Since(s.onset).Truncate(attackEvery))
	return max(0, s.takes(kind, began)-time.Since(began))
}

func (s sickServer) suffer(kind symptom) { time.Sleep(s.left(standstills) + s.takes(kind, time.Now())) }

type sickMachine struct {
	paddedOnDisk
	on sickServer
}

func (m *sickMachine) Apply(command []byte) uint64 {
	m.on.suffer(slowApplies)
	return m.paddedOnDisk.Apply(command)
}

func (m *sickMachine) Commit(index uint64) error {
	m.on.suffer(slowCommits)
	return m.paddedOnDisk.Commit(index)
}

// largeCommand is the size of the commands on narrow links.
const largeCommand = 16 * kib

type sickConn struct {
	net.Conn
	on sickServer
}

func (s sickServer) infect(conn net.Conn, err error) (net.Conn, error) {
	if err != nil {
		return nil, err
	}
	return sickConn{conn, s}, nil
}

type sickListener struct {
	net.Listener
	on sickServer
}

func (l sickListener) Accept() (net.Conn, error) { return l.on.infect(l.Listener.Accept()) }

func (c sickConn) Read(b []byte) (int, error) {
	if c.on.faults[slowPackets].most > 0 {
		c.Conn.(interface{ Delay(time.Duration) }).Delay(c.on.takes(slowPackets, time.Now()))
	}
	return c.Conn.Read(b)
}

func (c sickConn) Write(b []byte) (written int, err error) {
	for packet := range slices.Chunk(b, 1500) {
		if time.Sleep(c.on.left(standstills)); len(packet) > kib {
			time.Sleep(c.on.takes(narrowLinks, time.Now()) * time.Duration(len(packet)) / largeCommand)
		}
		n, err := c.Conn.Write(packet)
		if written += n; err != nil {
			return written, err
		}
	}
	return written, nil
}

type sickMember = replica.Member[*sickMachine, []byte, uint64]

// start returns the members of this server, one for each group.
func (s sickServer) start(t *testing.T, n *rafttest.Network) (members []*sickMember) {
	// A write to the log sets the time of the sync that follows it.
	n.Disk(s.id).Fault = func(op memfs.Op) error {
		if op.Kind == memfs.Write && strings.HasSuffix(op.Name, ".log") {
			n.SlowDisk(s.id, max(s.left(diskStalls), s.left(standstills))+s.takes(slowSyncs, time.Now()))
		}
		return nil
	}
	configure := func(cfg *replica.Config) {
		cfg.Logger = slog.New(slog.DiscardHandler)
		if cfg.Quiesce = s.rests; s.prefers && s.id == 1 {
			cfg.Priority = 1
		}
		cfg.Listener = sickListener{cfg.Listener, s}
		dial := cfg.Dial
		cfg.Dial = func(ctx context.Context, address string) (net.Conn, error) {
			return s.infect(dial(ctx, address))
		}
	}
	if s.groups == 1 {
		require.NoError(t, n.Run(s.id, func(cfg replica.Config) (io.Closer, error) {
			m, err := replica.Open(t.Context(), cfg, &sickMachine{on: s})
			members = append(members, m)
			return m, err
		}, configure))
		return members
	}
	host := n.StartHost(s.id, configure)
	for id := range s.groups {
		m, err := replica.Start(t.Context(), host, replica.Group{ID: id}, &sickMachine{on: s})
		require.NoError(t, err)
		members = append(members, m)
	}
	return members
}

// run lets the members take turns to send commands, until ten seconds after the faults.
func (e epidemic) run(t *testing.T, handovers bool) (seen experience) {
	defer engine.KeepLeaders.Store(false)
	synctest.Test(t, func(t *testing.T) {
		n, onset := rafttest.NewNetwork(t, int(e.members)), time.Now().Add(10*time.Second)
		var servers [][]*sickMember
		var callers sync.WaitGroup
		for id := range e.members {
			s := sickServer{epidemic: e, id: id + 1, onset: onset}
			servers = append(servers, s.start(t, n))
			for _, m := range servers[id] {
				callers.Go(func() { s.read(t.Context(), m) })
			}
		}
		for group, m := range servers[0] {
			if !e.prefers {
				require.NoError(t, m.Lead(t.Context(), 1+uint64(group)%e.members))
			}
		}
		terms := func() (sum uint64) {
			for _, m := range servers[0] {
				sum += m.Status().Term
			}
			return sum
		}
		time.Sleep(time.Until(onset) - 2*time.Second)
		engine.KeepLeaders.Store(!handovers)
		before, command := terms(), []byte{}
		if _, narrow := e.faults[narrowLinks]; narrow {
			command = make([]byte, largeCommand)
		}
		pause := e.pace / time.Duration(e.groups)
		seen.waits = make([]time.Duration, (e.lasts+12*time.Second)/pause)
		for i := range uint64(len(seen.waits)) {
			callers.Go(func() { seen.waits[i] = timeToAnswer(t, servers[i/e.groups%e.members][i%e.groups], command) })
			time.Sleep(pause)
		}
		callers.Wait()
		seen.terms = terms() - before
	})
	slices.Sort(seen.waits)
	return seen
}

// read makes the long reads of a member, if there are any.
func (s sickServer) read(ctx context.Context, m *sickMember) {
	for at := s.onset; s.takes(longReads, at) > 0; at = at.Add(attackEvery) {
		time.Sleep(time.Until(at))
		_ = m.ReadStale(ctx, time.Hour, func(*sickMachine) { time.Sleep(s.left(longReads)) })
	}
}

// timeToAnswer repeats a command until it succeeds.
func timeToAnswer(t *testing.T, m *sickMember, command []byte) time.Duration {
	began, ctx := time.Now(), within(t, 10*time.Minute)
	for ; assert.NoError(t, ctx.Err()); time.Sleep(100 * time.Millisecond) {
		if _, err := m.Do(ctx, command); err == nil {
			break
		}
	}
	return time.Since(began)
}

// experience is what the callers have seen in one run.
type experience struct {
	waits []time.Duration // sorted
	terms uint64          // the new ones, in all groups
}

func (e experience) percentile(p int) time.Duration { return e.waits[(len(e.waits)*p+99)/100-1] }

func (e experience) shareWithin(deadline time.Duration) float64 {
	answered, _ := slices.BinarySearch(e.waits, deadline+1)
	return float64(answered) / float64(len(e.waits))
}

func (e experience) String() string {
	return fmt.Sprintf("%d new terms, 90%% within %.1f s, all within %.1f s", e.terms, e.percentile(90).Seconds(), e.percentile(100).Seconds())
}
