package durable

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/raft/raft/compare/internal/child"
	"github.com/raft/raft/compare/internal/measure"
	"github.com/raft/raft/internal/testing/race"
)

func TestMain(m *testing.M) {
	child.Serve(&Member{})
	os.Exit(m.Run())
}

// Each kind of scenario runs once with this library. The others run in those that use another part
// of their interfaces. Under the race detector they would take very long, and their races do not matter.
func TestScenariosYieldTheirHeadlines(t *testing.T) {
	const scale = 0.001
	dir := t.TempDir()
	cases := slices.Concat(OneGroup(dir)(scale), Groups(dir)(scale), Overload(dir)(scale), Stacks(dir)(scale))
	var running errgroup.Group
	running.SetLimit(4) // more than t.Parallel allows on two cores: they mostly wait for elections
	for name, libraries := range map[string][]string{
		"service-2ms": all, "overload-2x": all, "freeze-equal": alone, "protobuf-1x512": all, "tail-15k": all,
		"ordered-0s": all, "persistent-2ms": all, "latency-40ms": all, "apart-64x512": withGroups,
		"state-1k": all, "size-1024k": {Ours, bareLimit}, "kill-equal": alone, "catchup-log": alone, "rest-10000": alone,
		"stack-1x64": {ourCore, ourReplica, etcdPlain, etcdAsyncBatched}, "grpctls-1x64": {coreOnGRPC, coreOnHTTP},
	} {
		if name == "freeze-equal" && !child.CanFreeze {
			continue
		}
		c := cases[slices.IndexFunc(cases, func(c measure.Case) bool { return strings.HasPrefix(c.Name, name+":") })]
		for _, side := range c.Sides {
			if !slices.Contains(libraries, side.Library) || race.Enabled && side.MayFail {
				continue
			}
			running.Go(func() error {
				t.Run(name+" "+side.Library, func(t *testing.T) { expectHeadlines(t, c, side) })
				return nil
			})
		}
	}
	require.NoError(t, running.Wait())
	left, err := os.ReadDir(dir)
	require.NoError(t, err)
	assert.Empty(t, left)
}

func expectHeadlines(t *testing.T, c measure.Case, side measure.Side) {
	sample, err := side.Run()
	require.NoError(t, err)
	var names []string
	for _, f := range sample.Figures {
		names = append(names, f.Name)
	}
	require.NotEmpty(t, names)
	for _, h := range c.Headlines {
		if side.Library != Ours && strings.HasSuffix(h.Figure, withTokens) {
			continue
		}
		// Only Linux reports the growth, and hashicorp/raft takes no requests on a follower.
		if h.Figure != leaderGrowth && (side.Library != Hashicorp || !strings.HasSuffix(h.Figure, "on a follower")) {
			assert.Contains(t, names, h.Figure)
		}
	}
}

// The follower forwards the proposal to a frozen leader, unless this server is so slow that an election comes first.
func TestDragonboatRepeatsLostProposal(t *testing.T) {
	if !child.CanFreeze || race.Enabled {
		t.Skip("needs to freeze a process, and is too slow for the race detector")
	}
	_, err := runScenario(func(c *cluster) {
		c.start(setup{})
		c.warmUp()
		c.freeze(c.leader)
		defer c.kill(c.leader)
		assert.EqualValues(t, 1, c.load(c.follower, Load{Clients: 1, Count: 1}).Done)
	}, Dragonboat, t.TempDir(), 1, nil)
	require.NoError(t, err)
}

func TestFailureEndsScenario(t *testing.T) {
	_, err := runScenario(failover, Ours, filepath.Join(t.TempDir(), "missing"), 1, nil)
	assert.ErrorIs(t, err, os.ErrNotExist)
}

func TestSnapshotHasItsFilling(t *testing.T) {
	cfg := &Config{StateBytes: 1000}
	saved, restored := &state{cfg: cfg}, &state{cfg: cfg}
	saved.count()
	var b bytes.Buffer
	require.NoError(t, saved.snapshot()(&b))
	assert.Greater(t, b.Len(), cfg.StateBytes)
	assert.EqualValues(t, 1, saved.snapshots.Load())
	require.NoError(t, restored.restore(&b))
	assert.Zero(t, b.Len())
	assert.EqualValues(t, 1, restored.applied.Load())
}

// stalledNode answers no write before a time.
type stalledNode struct {
	node
	until time.Time
}

func (n stalledNode) write(context.Context, int, []byte) error {
	time.Sleep(time.Until(n.until))
	return nil
}

func TestStallDelaysAllCallsThatAreDue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := &member{node: stalledNode{until: time.Now().Add(100 * ms)}, cfg: Config{Groups: 1}}
		o, err := Load{Member: 1, Rate: 1000, For: time.Second}.run(m)
		require.NoError(t, err)
		assert.Equal(t, []time.Duration{0, 90 * ms, 99 * ms}, []time.Duration{o.P50, o.P99, o.P999})
	})
}

func TestStateCountsDisorder(t *testing.T) {
	s := &state{cfg: &Config{}}
	for _, position := range []uint64{0, 1, 2, 0, 4, 5, 5} {
		s.apply(binary.BigEndian.AppendUint64(nil, position))
	}
	assert.EqualValues(t, 7, s.applied.Load())
	assert.EqualValues(t, 2, s.disorder.Load())
}

func TestStateCountsOnlyCompleteBookings(t *testing.T) {
	command, err := json.Marshal(theBooking)
	require.NoError(t, err)
	assert.Len(t, command, valueSize)
	assert.Equal(t, theBooking, decodeBooking(command))
	s := &state{cfg: &Config{Commands: structs}}
	s.apply(command)
	s.apply([]byte("{}"))
	assert.EqualValues(t, 1, s.applied.Load())
}
