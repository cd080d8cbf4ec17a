package durable

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/lni/dragonboat/v4"
	"github.com/lni/dragonboat/v4/client"
	"github.com/lni/dragonboat/v4/config"
	"github.com/lni/dragonboat/v4/logger"
	"github.com/lni/dragonboat/v4/plugin/tan"
	sm "github.com/lni/dragonboat/v4/statemachine"
)

type dragonNode struct {
	cfg      Config
	host     *dragonboat.NodeHost
	sessions []*client.Session
}

var quietDragonboat = sync.OnceFunc(func() {
	for _, name := range []string{"raft", "rsm", "transport", "grpc", "dragonboat", "raftpb", "config", "logdb", "settings", "utils", "tan", "pebblekv", "registry"} {
		logger.GetLogger(name).SetLevel(logger.CRITICAL)
	}
})

const (
	// From manyGroups on, dragonboat gets its soft settings, and dragonLongTick instead of dragonTick.
	// It sends heartbeats for each group in each tick.
	manyGroups                 = 64
	dragonTick, dragonLongTick = 50, 200 // ms
)

// openDragonboat uses the settings with which dragonboat was fastest on two cores. Its log tan syncs
// a file for each group, so several groups use Pebble. With one shard, they share each sync.
func openDragonboat(cfg Config) (node, error) {
	quietDragonboat()
	c := config.NodeHostConfig{
		NodeHostDir: cfg.Dir, RTTMillisecond: dragonTick, RaftAddress: cfg.Members[cfg.ID], ListenAddress: cfg.Listen,
		Expert: config.ExpertConfig{Engine: config.GetDefaultEngineConfig(), LogDB: config.GetSmallMemLogDBConfig()},
	}
	if cfg.TLS {
		c.MutualTLS, c.CAFile, c.CertFile, c.KeyFile = true, tlsFiles.CA, tlsFiles.Cert, tlsFiles.Key
	}
	e := &c.Expert
	e.Engine.ExecShards, e.Engine.CommitShards, e.Engine.ApplyShards, e.LogDB.Shards = 1, 1, 1, 1
	e.LogDB.KVWriteBufferSize, e.LogDB.KVLRUCacheSize = 16<<20, 0
	switch {
	case cfg.Groups == 1:
		e.LogDBFactory = tan.Factory
	case cfg.Groups < manyGroups:
		e.Engine.ApplyShards = uint64(cfg.Groups) // so that a slow machine delays no other group
	default:
		c.RTTMillisecond = dragonLongTick
	}
	host, err := dragonboat.NewNodeHost(c)
	return &dragonNode{cfg: cfg, host: host, sessions: make([]*client.Session, cfg.Groups+1)}, err
}

// writeSoftSettings writes the settings that help with many groups. Dragonboat reads them from its
// working directory at the start of the process.
func writeSoftSettings(dir string) error {
	const settings = `{"InMemEntrySliceSize": 32, "MinEntrySliceFreeSize": 8, "StreamConnections": 1, "PendingProposalShards": 1}`
	return os.WriteFile(filepath.Join(dir, "dragonboat-soft-settings.json"), []byte(settings), 0o644)
}

func (n *dragonNode) start(group int, s *state) error {
	c := config.Config{
		ReplicaID: n.cfg.ID, ShardID: uint64(group), CheckQuorum: true, PreVote: true, ElectionRTT: 10, HeartbeatRTT: 1,
		SnapshotEntries: uint64(n.cfg.SnapshotAfter), CompactionOverhead: n.cfg.keptEntries(),
	}
	if n.cfg.ApplyTime > 0 {
		c.MaxInMemLogSize = dragonLogLimit
	}
	n.sessions[group] = n.host.GetNoOPSession(uint64(group))
	machine := &dragonMachine{state: s}
	if s.file != nil {
		return n.host.StartOnDiskReplica(n.cfg.Members, false, func(uint64, uint64) sm.IOnDiskStateMachine { return dragonOnDisk{machine} }, c)
	}
	// A concurrent machine can apply commands while its snapshot is written.
	return n.host.StartConcurrentReplica(n.cfg.Members, false, func(uint64, uint64) sm.IConcurrentStateMachine { return machine }, c)
}

func dragonError(err error) error {
	if errors.Is(err, dragonboat.ErrShardNotReady) || errors.Is(err, dragonboat.ErrSystemBusy) {
		return errNotTaken
	}
	return err
}

// dragonLostAfter is the time after which a proposal counts as lost. Dragonboat reports a loss only by a timeout.
const dragonLostAfter = 5 * time.Second

// write lets the client repeat a lost proposal, unless its own timeout comes first. The command may then be applied twice.
func (n *dragonNode) write(ctx context.Context, group int, command []byte) error {
	if deadline, _ := ctx.Deadline(); time.Until(deadline) > dragonLostAfter {
		return n.attempt(ctx, group, command)
	}
	_, err := n.host.SyncPropose(ctx, n.sessions[group], command)
	if n.cfg.ApplyTime > 0 && errors.Is(err, dragonboat.ErrSystemBusy) {
		return err
	}
	return dragonError(err)
}

// attempt returns errNotTaken for a lost proposal. SyncPropose would need a new context for each, which would slow dragonboat.
func (n *dragonNode) attempt(ctx context.Context, group int, command []byte) error {
	request, err := n.host.Propose(n.sessions[group], command, dragonLostAfter)
	if err != nil {
		return dragonError(err)
	}
	select {
	case <-ctx.Done():
		return ctx.Err()
	case result := <-request.AppliedC():
		request.Release()
		switch {
		case result.Completed():
			return nil
		case result.Timeout():
			fmt.Fprintln(os.Stderr, "dragonboat has lost a proposal, which is repeated")
			return errNotTaken
		case result.Dropped():
			return errNotTaken
		}
		return fmt.Errorf("not completed: %+v", result)
	}
}

func (n *dragonNode) submit(_ context.Context, command []byte) func() error {
	request, err := n.host.Propose(n.sessions[1], command, 30*time.Second)
	return func() error {
		if err != nil {
			return err
		}
		defer request.Release()
		if result := <-request.AppliedC(); !result.Completed() {
			return fmt.Errorf("not completed: %+v", result)
		}
		return nil
	}
}

func (n *dragonNode) read(ctx context.Context, group int) error {
	_, err := n.host.SyncRead(ctx, uint64(group), nil)
	return dragonError(err)
}

func (n *dragonNode) leader(group int) uint64 {
	if id, _, ok, err := n.host.GetLeaderID(uint64(group)); ok && err == nil {
		return id
	}
	return 0
}

type dragonMachine struct {
	mu sync.RWMutex
	*state
}

func (m *dragonMachine) Update(entries []sm.Entry) ([]sm.Entry, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for i := range entries {
		m.apply(entries[i].Cmd)
	}
	return entries, m.commit(entries[len(entries)-1].Index)
}

func (m *dragonMachine) Lookup(any) (any, error) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return nil, nil
}

func (m *dragonMachine) PrepareSnapshot() (any, error) { return m.snapshot(), nil }

func (m *dragonMachine) SaveSnapshot(write any, w io.Writer, _ sm.ISnapshotFileCollection, _ <-chan struct{}) error {
	return write.(func(io.Writer) error)(w)
}

func (m *dragonMachine) RecoverFromSnapshot(r io.Reader, _ []sm.SnapshotFile, _ <-chan struct{}) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.restore(r)
}

func (m *dragonMachine) Close() error { return nil }

type dragonOnDisk struct{ *dragonMachine }

func (m dragonOnDisk) Open(<-chan struct{}) (uint64, error) { return 0, nil }
func (m dragonOnDisk) Sync() error                          { return nil }

func (m dragonOnDisk) SaveSnapshot(write any, w io.Writer, stop <-chan struct{}) error {
	return m.dragonMachine.SaveSnapshot(write, w, nil, stop)
}

func (m dragonOnDisk) RecoverFromSnapshot(r io.Reader, stop <-chan struct{}) error {
	return m.dragonMachine.RecoverFromSnapshot(r, nil, stop)
}
