//go:build slow

package replica_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replica/disk"
	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
	"github.com/raft/raft/replica/layer"
)

// audited is a machine with a Digest.
type audited struct {
	Counters
	form    string // another one stands for a release that has changed Digest
	erratic bool   // Digest ranges over the map
	digests *atomic.Int64
	// restoring is how long Restore takes.
	restoring time.Duration
}

func (a audited) Restore(r io.Reader) error {
	time.Sleep(a.restoring)
	return a.Counters.Restore(r)
}

// Apply takes a minute for the counter "slow".
func (a audited) Apply(c Add) int {
	if c == (Add{"slow", 1}) {
		time.Sleep(time.Minute)
	}
	return a.Counters.Apply(c)
}

func (a audited) Digest() (func(replica.DigestWriter) error, error) {
	a.digests.Add(1)
	text := fmt.Sprint(a.form, a.Counters)
	for key := range a.Counters {
		if a.erratic {
			text += key
		}
	}
	return func(w replica.DigestWriter) error { _, err := io.WriteString(w, text); return err }, nil
}

// audit is a cluster whose commands have made 1 visit.
type audit struct {
	*rafttest.Cluster[audited, Add, int]
	t       *testing.T
	next    audited // what the next member starts with
	initial int
	digests atomic.Int64
}

func newAudit(t *testing.T, n int, configure ...func(*replica.Config)) *audit {
	c := &audit{t: t}
	c.Cluster = rafttest.NewCluster(t, n, c.create, configure...)
	c.do(1, Add{"visits", 1})
	return c
}

func (c *audit) create(string) audited {
	a := c.next
	a.Counters, a.digests = Counters{}, &c.digests
	if c.initial != 0 {
		a.Counters["visits"] = c.initial
	}
	return a
}

func (c *audit) ctx() context.Context { return within(c.t, 10*time.Minute) }

func (c *audit) do(id uint64, command Add) {
	c.t.Helper()
	_, err := c.Member(id).Do(c.ctx(), command)
	require.NoError(c.t, err)
}

// spoil adds its id to the visits of each member, and makes that survive a restart.
func (c *audit) spoil(ids ...uint64) {
	for _, id := range ids {
		require.NoError(c.t, c.Member(id).Read(c.ctx(), func(a audited) { a.Counters["visits"] += int(id) }))
		require.NoError(c.t, c.Member(id).Snapshot(c.ctx()))
	}
}

func (c *audit) findDifference(by uint64) {
	c.t.Helper()
	require.ErrorIs(c.t, c.Member(by).Verify(c.ctx()), replica.ErrDiverged)
	synctest.Wait()
}

// expect lets the cluster settle. want has a sign for each member: its visits, X if it refuses, or - if it is down.
func (c *audit) expect(want string) {
	c.t.Helper()
	time.Sleep(10 * time.Second)
	got := ""
	for _, id := range servers(len(want)) {
		if !c.Running(id) {
			got += "-"
		} else if err := c.Member(id).Read(c.ctx(), func(a audited) { got += fmt.Sprint(a.Counters["visits"]) }); err != nil {
			require.ErrorIs(c.t, err, replica.ErrDiverged)
			assert.Contains(c.t, statusOf(c.Member(id)).Unready, "diverged")
			got += "X"
		} else {
			assert.Empty(c.t, statusOf(c.Member(id)).Unready)
		}
	}
	require.Equal(c.t, want, got)
}

func (c *audit) restart(ids ...uint64) {
	for _, id := range ids {
		c.Crash(id)
	}
	for _, id := range ids {
		c.Start(id)
	}
}

func (c *audit) backup(id uint64) []byte {
	var b bytes.Buffer
	require.NoError(c.t, c.Member(id).Backup(c.ctx(), &b))
	return b.Bytes()
}

// outgrow makes the running members drop the log that a stopped one needs.
func (c *audit) outgrow(through uint64) {
	time.Sleep(time.Minute)
	for range 200 {
		_, err := c.Member(through).Do(replica.AllowDiverged(c.ctx()), Add{"other", 1})
		require.NoError(c.t, err)
		synctest.Wait()
	}
}

func smallLog(cfg *replica.Config) { cfg.SnapshotBytes = 1000 }

type auditedMember = *replica.Member[audited, Add, int]

func TestDivergedMemberGivesNoAnswers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newAudit(t, 3)
		c.spoil(3)
		token := c.Member(3).Seen()
		c.findDifference(1)
		see := func(audited) {}
		for name, call := range map[string]func(context.Context, auditedMember) error{
			"Read":      func(ctx context.Context, m auditedMember) error { return m.Read(ctx, see) },
			"ReadLocal": func(ctx context.Context, m auditedMember) error { return m.ReadLocal(ctx, see) },
			"ReadStale": func(ctx context.Context, m auditedMember) error { return m.ReadStale(ctx, time.Hour, see) },
			"ReadAfter": func(ctx context.Context, m auditedMember) error { return m.ReadAfter(ctx, token, see) },
			"Refusal":   func(ctx context.Context, m auditedMember) error { return layer.Of(m).Refusal(ctx) },
			"Wait": func(ctx context.Context, m auditedMember) error {
				return m.Wait(ctx, func(audited) bool { return true })
			},
			"Do": func(ctx context.Context, m auditedMember) error {
				_, err := m.Do(ctx, Add{"other", 1})
				assert.True(t, err == nil || assert.ErrorIs(t, err, replica.ErrNoEffect))
				return err
			},
			"Submit": func(ctx context.Context, m auditedMember) error {
				_, err := m.Submit(ctx, Add{"other", 1}).Result()
				return err
			},
			"Commands": func(ctx context.Context, m auditedMember) (err error) {
				for _, err = range m.Commands(ctx, replica.Token{}) {
					break
				}
				return err
			},
		} {
			assert.ErrorIs(t, call(c.ctx(), c.Member(3)), replica.ErrDiverged, name)
			assert.NoError(t, call(replica.AllowDiverged(c.ctx()), c.Member(3)), name)
			assert.NoError(t, call(c.ctx(), c.Member(2)), name)
		}
		require.NoError(t, c.Member(3).Snapshot(c.ctx()))
		require.NoError(t, c.Stop(2))
		c.do(1, Add{"visits", 1}) // member 3 still votes
		c.findDifference(3)
		c.expect("2-X")
	})
}

func TestDivergenceEndsTheCallsThatWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newAudit(t, 3)
		m := c.Member(3)
		require.NoError(t, m.Lead(c.ctx(), 3))
		leading, err := m.Leading(c.ctx())
		require.NoError(t, err)
		c.spoil(3)
		waited := make(chan error, 1)
		go func() { waited <- m.Wait(c.ctx(), func(audited) bool { return false }) }()
		synctest.Wait()
		c.findDifference(1)
		require.Len(t, waited, 1)
		assert.ErrorIs(t, <-waited, replica.ErrDiverged)
		assert.ErrorIs(t, context.Cause(leading), replica.ErrDeposed)
		_, err = m.Leading(within(t, time.Minute))
		assert.ErrorIs(t, err, replica.ErrDiverged)
		assert.NotEqualValues(t, 3, c.Leader())
	})
}

// The verdict waits for member 4, which is down. Meanwhile a slow command begins.
func TestDivergedMemberWithholdsAResultInFlight(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newAudit(t, 5)
		c.spoil(3)
		require.NoError(t, c.Stop(4))
		require.NoError(t, c.Member(1).Lead(c.ctx(), 1))
		go func() { _ = c.Member(1).Verify(t.Context()) }()
		time.Sleep(time.Second)
		result, err := c.Member(3).Do(c.ctx(), Add{"slow", 1})
		assert.ErrorIs(t, err, replica.ErrDiverged)
		assert.ErrorIs(t, err, replica.ErrUnknownOutcome)
		assert.Zero(t, result)
		time.Sleep(time.Minute)
	})
}

func TestDivergenceSurvivesRestarts(t *testing.T) {
	findings := func(c *audit) string { return filepath.Join(c.Dir(3), "replica.findings-0") }
	put := func(c *audit, content []byte) {
		require.NoError(c.t, c.Disk(3).Remove(findings(c)))
		f, err := c.Disk(3).Open(findings(c), true)
		require.NoError(c.t, err)
		_, err = f.WriteAt(content, 0)
		require.NoError(c.t, err)
		require.NoError(c.t, f.Close())
	}
	sample, err := os.ReadFile("testdata/findings-1")
	require.NoError(t, err)
	for name, tamper := range map[string]func(*audit){
		"as it was stored": func(*audit) {},
		"in format 1":      func(c *audit) { put(c, sample) },
		"in a corrupt file": func(c *audit) {
			data, err := disk.ReadFile(c.Disk(3), findings(c))
			require.NoError(c.t, err)
			put(c, bytes.Replace(data, []byte(`"3"`), []byte(`"2"`), 1))
		},
	} {
		runInBubble(t, name, func(t *testing.T) {
			c := newAudit(t, 3)
			c.spoil(3)
			c.findDifference(1)
			for _, id := range servers(3) {
				c.Crash(id)
			}
			tamper(c)
			stored, err := replica.Inspect(c.Dir(3))
			require.NoError(t, err)
			assert.True(t, stored[0].Members[2].Diverged)
			require.ErrorIs(t, c.Start(3).ReadLocal(c.ctx(), func(audited) {}), replica.ErrDiverged)
			c.Start(1)
			c.expect("1-X")
		})
	}
	runInBubble(t, "the others remember a mark that was not stored", func(t *testing.T) {
		c := newAudit(t, 3, func(cfg *replica.Config) { cfg.Priority = -int(cfg.ID) })
		c.spoil(3)
		c.findDifference(1)
		time.Sleep(10 * time.Second)
		c.Crash(3)
		require.NoError(t, c.Disk(3).Remove(findings(c)))
		require.ErrorIs(t, c.Start(3).Read(c.ctx(), func(audited) {}), replica.ErrDiverged)
	})
	runInBubble(t, "a restart that rebuilds the right state ends it", func(t *testing.T) {
		c := newAudit(t, 3, func(cfg *replica.Config) { cfg.Quiesce = true })
		require.NoError(t, c.Member(3).Read(c.ctx(), func(a audited) { a.Counters["visits"]++ }))
		c.findDifference(1)
		c.expect("11X")
		c.restart(3)
		c.expect("111")
		before := c.digests.Load()
		c.restart(1, 2, 3)
		c.expect("111")
		assert.Equal(t, before, c.digests.Load())
	})
}

func TestDivergedLeaderSendsNoSnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newAudit(t, 3, smallLog)
		c.spoil(1)
		c.findDifference(2)
		require.NoError(t, c.Stop(3))
		c.outgrow(2)
		require.NoError(t, c.Stop(2))
		c.Start(3)
		require.ErrorIs(t, c.Member(3).Read(within(t, time.Minute), func(audited) {}), context.DeadlineExceeded)
		c.Start(2)
		c.expect("X11")
	})
}

func TestRestoreEndsTheRefusalOfAllMembers(t *testing.T) {
	for _, want := range []string{"X", "XX", "XXX"} {
		runInBubble(t, want, func(t *testing.T) {
			n := max(2, len(want))
			c := newAudit(t, n)
			c.spoil(servers(n)[1:]...)
			c.findDifference(1)
			if len(want) == 1 { // a member alone agrees with no other
				require.NoError(t, c.Member(1).Remove(c.ctx(), 2, replica.Force))
			}
			c.restart(servers(len(want))...)
			c.expect(want)
			backup := c.backup(1)
			err := c.Member(1).Restore(c.ctx(), bytes.NewReader(backup), c.create(""))
			require.ErrorIs(t, err, replica.ErrDiverged)
			require.ErrorIs(t, err, replica.ErrNoEffect)
			c.expect(want)
			require.NoError(t, c.Member(1).Restore(replica.AllowDiverged(c.ctx()), bytes.NewReader(backup), c.create("")))
			c.expect("111"[:len(want)])
			c.restart(servers(len(want))...)
			c.expect("111"[:len(want)])
			require.NoError(t, c.Member(1).Restore(c.ctx(), bytes.NewReader(c.backup(1)), c.create("")))
		})
	}
}

// The mark ends when the restore is committed, but the state is wrong until the state machine has got there.
func TestDivergedMemberRefusesUntilItHasRestored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newAudit(t, 3)
		c.spoil(3)
		c.findDifference(1)
		release := make(chan struct{})
		go func() { _ = c.Member(3).ReadLocal(replica.AllowDiverged(t.Context()), func(audited) { <-release }) }()
		synctest.Wait()
		require.NoError(t, c.Member(1).Restore(c.ctx(), bytes.NewReader(c.backup(1)), c.create("")))
		time.Sleep(time.Second)
		assert.False(t, statusOf(c.Member(3)).Members[2].Diverged)
		assert.ErrorIs(t, layer.Of(c.Member(3)).Refusal(c.ctx()), replica.ErrDiverged)
		close(release)
		c.expect("111")
	})
}

func TestMarkedBackupOfFormat1(t *testing.T) {
	sample, err := os.ReadFile("testdata/diverged-backup-1")
	require.NoError(t, err)
	synctest.Test(t, func(t *testing.T) {
		c := newAudit(t, 1)
		m := c.Member(1)
		require.True(t, bytes.HasPrefix(c.backup(1), []byte("rbackup1")), "release 0.14 must read a backup without a mark")
		require.ErrorIs(t, m.Restore(c.ctx(), bytes.NewReader(sample), c.create("")), replica.ErrDiverged)
		require.ErrorIs(t, m.RestoreRaw(c.ctx(), bytes.NewReader(sample), c.create("")), replica.ErrDiverged)
		require.ErrorContains(t, m.Restore(c.ctx(), bytes.NewReader(append([]byte("rbackup1"), sample[8:]...)), c.create("")), "corrupt")
		require.NoError(t, m.Restore(replica.AllowDiverged(c.ctx()), bytes.NewReader(sample), c.create("")))
		c.expect("4")
	})
}

func TestNewcomerThatDiffersFailsAdd(t *testing.T) {
	for name, tt := range map[string]struct {
		repair func(*audit)
		option replica.ChangeOption
	}{
		"a restore":           {repair: func(c *audit) { _ = c.Member(1).Restore(c.ctx(), bytes.NewReader(c.backup(1)), c.create("")) }},
		"a corrected restart": {repair: func(c *audit) { c.restart(2) }},
		"a non-voter":         {repair: func(c *audit) { c.restart(2) }, option: replica.NonVoter},
	} {
		runInBubble(t, name, func(t *testing.T) {
			c := newAudit(t, 1)
			c.initial = 5
			c.Start(2)
			c.initial = 0
			for range 2 {
				require.ErrorIs(t, c.Member(1).Add(c.ctx(), 2, c.Address(2), tt.option), replica.ErrDiverged)
				c.expect("1X")
				assert.False(t, statusOf(c.Member(1)).Members[1].Voter)
			}
			tt.repair(c)
			require.NoError(t, c.Member(1).Add(c.ctx(), 2, c.Address(2), tt.option))
			c.expect("11")
		})
	}
	runInBubble(t, "one that agrees replaces a diverged member", func(t *testing.T) {
		c := newAudit(t, 3)
		c.spoil(3)
		c.findDifference(1)
		c.Start(4)
		require.NoError(t, c.Member(1).Replace(c.ctx(), 3, 4, c.Address(4)))
		_ = c.Stop(3) // it was removed
		c.expect("11-1")
	})
}

func TestReleaseThatChangesDigestKeepsAMajority(t *testing.T) {
	type step struct {
		id         uint64
		form, want string
	}
	for name, steps := range map[string][]step{
		"a rollback":      {{1, "", "111"}},
		"on by force":     {{2, "new", "11X"}, {3, "new", "111"}},
		"a late rollback": {{2, "new", "11X"}, {2, "", "X11"}, {1, "", "111"}},
	} {
		runInBubble(t, name, func(t *testing.T) {
			c := newAudit(t, 3)
			c.next.form = "new"
			c.restart(1)
			c.expect("111")
			c.findDifference(2)
			c.expect("X11")
			for _, s := range steps {
				c.next.form = s.form
				require.NoError(t, c.Stop(s.id))
				c.Start(s.id)
				c.expect(s.want)
			}
			for _, id := range servers(3) {
				diverged, _ := marked(statusOf(c.Member(id)))
				assert.Empty(t, diverged)
			}
		})
	}
}

func TestErraticDigestIsNoDivergence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newAudit(t, 3)
		c.do(1, Add{"other", 1}) // most walks through so small a map take the same order
		c.next.erratic = true
		c.restart(1, 2, 3)
		c.expect("111")
		var err error
		for err == nil {
			err = c.Member(1).Verify(c.ctx())
		}
		require.ErrorContains(t, err, "Digest gives different results for the same state")
		require.NotErrorIs(t, err, replica.ErrDiverged)
		c.Start(4)
		require.NoError(t, c.Member(1).Add(c.ctx(), 4, c.Address(4)))
		c.expect("1111")
	})
}

func TestMembersCompareDailyByDefault(t *testing.T) {
	tier.LongWithRace(t)
	t.Parallel()
	rarely := func(cfg *replica.Config) { cfg.Tick, cfg.Quiesce = 10*time.Second, true }
	for every, want := range map[time.Duration]string{0: "11X", -1: "114"} {
		runInBubble(t, fmt.Sprint(every), func(t *testing.T) {
			c := newAudit(t, 3, rarely, func(cfg *replica.Config) { cfg.VerifyEvery = every })
			c.spoil(3)
			time.Sleep(25 * time.Hour)
			c.expect(want)
		})
	}
	runInBubble(t, "not without a Digester", func(t *testing.T) {
		c := newCluster(t, 1, rarely)
		time.Sleep(25 * time.Hour)
		assert.Zero(t, c.Member(1).Metrics().UncomparedSince)
	})
}

func TestMembersCompareAfterAnOlderCopy(t *testing.T) {
	for name, tt := range map[string]struct {
		spoiled []uint64 // stands for the history that a member has got through the copy
		want    string
		late    bool // the others start their groups only after they have met the copy
	}{
		"one history":    {want: "-11"},
		"two histories":  {spoiled: []uint64{2}, want: "-XX"},
		"during a start": {spoiled: []uint64{2}, want: "-XX", late: true},
	} {
		runInBubble(t, name, func(t *testing.T) {
			c := newAudit(t, 3)
			time.Sleep(time.Second)
			revert := imageOf(t, c.Network, 1)
			c.do(1, Add{"other", 1})
			time.Sleep(time.Second)
			c.spoil(tt.spoiled...)
			require.NoError(t, c.Member(3).Snapshot(c.ctx()))
			revert()
			if tt.late {
				c.Crash(2)
				c.Crash(3)
			}
			copied := c.Start(1)
			if tt.late {
				c.next.restoring = 5 * time.Second
				c.Start(2)
				c.Start(3)
			}
			<-copied.Done()
			_ = c.Stop(1) // it has failed
			c.expect(tt.want)
			assert.Positive(t, c.digests.Load())
			c.restart(2, 3)
			c.expect(tt.want)
		})
	}
}

// A minority has diverged. Whatever happens next, no member gives a wrong answer, and no good member refuses.
func TestDivergenceUnderRandomFaults(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	for seed := range uint64(tier.Size(4, 60)) {
		runInBubble(t, fmt.Sprint(seed), func(t *testing.T) {
			random, bad := rand.New(rand.NewPCG(seed, 1)), 1+seed%2
			all := servers(int(2*bad + 1))
			c := newAudit(t, len(all), smallLog, func(cfg *replica.Config) { cfg.Quiesce = seed%4 > 1 })
			time.Sleep(5 * time.Second)
			c.spoil(all[:bad]...)
			c.findDifference(1)
			for range 40 {
				c.disturb(random, all[random.IntN(len(all))])
				for _, id := range slices.DeleteFunc(slices.Clone(all), func(id uint64) bool { return !c.Running(id) }) {
					err := c.Member(id).Read(within(t, 200*time.Millisecond), func(a audited) { assert.Equal(t, 1, a.Counters["visits"], id) })
					require.False(t, id > bad && errors.Is(err, replica.ErrDiverged), "member %d: %v", id, err)
				}
			}
			c.Heal()
			c.restart(all...)
			good := c.Member(bad + 1)
			require.NoError(t, good.Read(c.ctx(), func(audited) {}))
			require.NoError(t, good.Restore(c.ctx(), bytes.NewReader(c.backup(bad+1)), c.create("")))
			c.expect("11111"[:len(all)])
		})
	}
}

// disturb does one thing with a member. The calls may fail.
func (c *audit) disturb(random *rand.Rand, id uint64) {
	ctx := within(c.t, 3*time.Second)
	switch action := random.IntN(7); {
	case !c.Running(id):
		c.Start(id)
	case action == 0:
		c.Crash(id)
	case action == 1:
		c.CutOff(id)
	case action == 2:
		c.Heal()
	case action == 3:
		_ = c.Member(id).Lead(ctx, id)
	case action == 4:
		_ = c.Member(id).Verify(ctx)
	default:
		for range 50 {
			_, _ = c.Member(id).Do(ctx, Add{"other", 1})
		}
	}
}

func TestDivergenceConcernsOneGroupOfAHost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := rafttest.NewNetwork(t, 3)
		var host *replica.Host
		var members [2]auditedMember // those of the last host
		for _, id := range servers(3) {
			host = n.StartHost(id)
			for i := range members {
				m, err := replica.Start(t.Context(), host, replica.Group{ID: uint64(i + 1)}, audited{Counters: Counters{}, digests: new(atomic.Int64)})
				require.NoError(t, err)
				members[i] = m
			}
		}
		ctx, file := within(t, time.Minute), filepath.Join(n.Dir(3), "replica.findings-1")
		require.NoError(t, members[0].Read(ctx, func(a audited) { a.Counters["visits"]++ }))
		require.ErrorIs(t, members[0].Verify(ctx), replica.ErrDiverged)
		synctest.Wait()
		assert.ErrorIs(t, members[0].Read(ctx, func(audited) {}), replica.ErrDiverged)
		assert.NoError(t, members[1].Read(ctx, func(audited) {}))

		require.NoError(t, members[0].Close())
		_, err := disk.ReadFile(n.Disk(3), file)
		require.NoError(t, err)
		require.NoError(t, host.Remove(1))
		_, err = disk.ReadFile(n.Disk(3), file)
		assert.ErrorIs(t, err, os.ErrNotExist)
	})
}
