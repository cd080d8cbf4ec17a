package moving

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lni/dragonboat/v4"
	"github.com/lni/dragonboat/v4/config"
	"github.com/lni/dragonboat/v4/plugin/tan"
	sm "github.com/lni/dragonboat/v4/statemachine"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/ports"
	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
)

func quiet(cfg *replica.Config) { cfg.Logger = slog.New(slog.DiscardHandler) }

func backup(t *testing.T, m interface {
	Backup(context.Context, io.Writer) error
}) io.Reader {
	var b bytes.Buffer
	require.NoError(t, m.Backup(t.Context(), &b))
	return &b
}

// counter is a plain machine. It has the export and the load command of the manual.
type counter struct{ tally }

func (c *counter) Update(e sm.Entry) (_ sm.Result, err error) {
	if state, loads := bytes.CutPrefix(e.Cmd, []byte("load")); loads {
		err = c.RecoverFromSnapshot(bytes.NewReader(state), nil, nil)
		c.Last = e.Index
	}
	c.update(e.Index)
	return sm.Result{Value: c.Count}, err
}

func (c *counter) Lookup(any) (any, error) { return json.Marshal(c.tally) }

func (c *counter) SaveSnapshot(w io.Writer, _ sm.ISnapshotFileCollection, _ <-chan struct{}) error {
	return json.NewEncoder(w).Encode(c.tally)
}

func (c *counter) RecoverFromSnapshot(r io.Reader, _ []sm.SnapshotFile, _ <-chan struct{}) error {
	return json.NewDecoder(r).Decode(&c.tally)
}

func (*counter) Close() error { return nil }

type concurrentCounter struct{ counter }

func (c *concurrentCounter) Update(entries []sm.Entry) ([]sm.Entry, error) {
	return plain{&c.counter}.Update(entries)
}

func (c *concurrentCounter) PrepareSnapshot() (any, error) { return c.tally, nil }

func (*concurrentCounter) SaveSnapshot(state any, w io.Writer, _ sm.ISnapshotFileCollection, _ <-chan struct{}) error {
	return json.NewEncoder(w).Encode(state)
}

var wrappers = map[string]func(string) *machine{
	"plain":      func(string) *machine { return wrapPlain(&counter{}) },
	"concurrent": func(string) *machine { return wrapConcurrent(&concurrentCounter{}) },
}

func TestSnapshotHasNoLaterCommand(t *testing.T) {
	for name, create := range wrappers {
		m, restarted := create(""), create("")
		m.Apply(nil)
		write, err := m.Snapshot()
		require.NoError(t, err)
		m.Apply(nil)
		m.Apply(nil)
		var file bytes.Buffer
		require.NoError(t, write(&file))
		require.NoError(t, restarted.Restore(&file))
		require.EqualValues(t, 2, restarted.Apply(nil).Value, name)
	}
}

func TestMoveAndWayBackApplyEachCommandOnce(t *testing.T) {
	for name, create := range wrappers {
		var state any
		synctest.Test(t, func(t *testing.T) {
			c := rafttest.NewCluster(t, 3, create, quiet, func(cfg *replica.Config) { cfg.SnapshotBytes = 200 })
			require.ErrorContains(t, c.Member(1).RestoreRaw(t.Context(), exported(1000, nil), create("")), "the file is empty")
			require.NoError(t, c.Member(1).RestoreRaw(t.Context(), exported(1000, []byte(`{"Count": 700, "Last": 1000}`)), create("")))
			for i := range 100 {
				result, err := c.Member(2).Do(t.Context(), []byte("count"))
				require.NoError(t, err)
				require.EqualValues(t, 701+i, result.Value, name)
				if i%10 == 0 {
					c.Crash(2)
					c.Start(2)
				}
				state, err = lookup(t.Context(), c.Member(2), nil)
				require.NoError(t, err)
			}
		})
		propose := startDragonboat(t)
		propose(fmt.Appendf(nil, "load%s", state))
		require.EqualValues(t, 801, propose([]byte("count")), name)
	}
}

func startDragonboat(t *testing.T) (propose func([]byte) uint64) {
	var reserved ports.Set
	t.Cleanup(reserved.Close)
	port, err := reserved.Base(0)
	require.NoError(t, err)
	address := fmt.Sprint("127.0.0.1:", port)
	host, err := dragonboat.NewNodeHost(config.NodeHostConfig{
		NodeHostDir: t.TempDir(), RTTMillisecond: 10, RaftAddress: address, Expert: config.ExpertConfig{LogDBFactory: tan.Factory},
	})
	require.NoError(t, err)
	t.Cleanup(host.Close)
	require.NoError(t, host.StartReplica(map[uint64]string{1: address}, false, func(uint64, uint64) sm.IStateMachine { return &counter{} },
		config.Config{ReplicaID: 1, ShardID: 1, ElectionRTT: 10, HeartbeatRTT: 1}))
	require.Eventually(t, func() bool { _, _, known, _ := host.GetLeaderID(1); return known }, time.Minute, time.Millisecond)
	return func(command []byte) uint64 {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		result, err := host.SyncPropose(ctx, host.GetNoOPSession(1), command)
		require.NoError(t, err)
		return result.Value
	}
}
