package durable

import (
	"context"
	"errors"
	"io"
	"sync"
	"time"

	"github.com/lni/dragonboat/v4"
	"github.com/lni/dragonboat/v4/config"
	"github.com/lni/dragonboat/v4/logger"
	"github.com/lni/dragonboat/v4/statemachine"
)

// quiet turns off dragonboat's logs, which are global.
var quiet = sync.OnceFunc(func() {
	for _, name := range []string{"raft", "rsm", "transport", "grpc", "dragonboat", "raftpb", "config", "logdb", "settings", "utils", "tan"} {
		logger.GetLogger(name).SetLevel(logger.CRITICAL)
	}
})

type dragonHost struct {
	host *dragonboat.NodeHost
	cfg  hostConfig
}

// dragonExpert returns the settings with which dragonboat was fastest on two cores. If there are
// several groups, the log has one shard instead of 16, so that the writes of all groups share a
// sync. That shard gets the memory of all 16.
//
// Dragonboat's other log, plugin/tan, is not used: it syncs a file for each group, and is slower.
func dragonExpert(groups int) config.ExpertConfig {
	engine, log := config.GetDefaultEngineConfig(), config.GetSmallMemLogDBConfig()
	if groups == 1 {
		return config.ExpertConfig{Engine: engine, LogDB: log}
	}
	engine.ExecShards, engine.CommitShards, engine.ApplyShards = 1, 1, 1
	log.KVWriteBufferSize *= log.Shards
	log.Shards = 1
	return config.ExpertConfig{Engine: engine, LogDB: log}
}

func openDragonHost(cfg hostConfig) (host, error) {
	quiet()
	h, err := dragonboat.NewNodeHost(config.NodeHostConfig{
		NodeHostDir: cfg.Dir, RTTMillisecond: 50, RaftAddress: cfg.Addresses[cfg.ID], Expert: dragonExpert(cfg.Groups),
	})
	if err != nil {
		return nil, err
	}
	return &dragonHost{host: h, cfg: cfg}, nil
}

func (h *dragonHost) start(group uint64, c counter) error {
	create := func(uint64, uint64) statemachine.IStateMachine { return countingMachine{c} }
	return h.host.StartReplica(h.cfg.Addresses, false, create, config.Config{
		ReplicaID: h.cfg.ID, ShardID: group, ElectionRTT: 10, HeartbeatRTT: 1, CheckQuorum: true, PreVote: true, Quiesce: h.cfg.Quiesce,
	})
}

func (h *dragonHost) write(ctx context.Context, group uint64, data []byte) error {
	_, err := h.host.SyncPropose(ctx, h.host.GetNoOPSession(group), data)
	if errors.Is(err, dragonboat.ErrShardNotReady) {
		return errors.Join(errDropped, err)
	}
	return err
}

// pause waits before a request is repeated. It returns an error if ctx has ended.
func pause(ctx context.Context) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(5 * time.Millisecond):
		return nil
	}
}

// readAttempt is the timeout of one attempt to read. A group without a leader does not answer.
const readAttempt = 200 * time.Millisecond

// read does a linearizable read. It retries, because reads fail just after a group has started.
func (h *dragonHost) read(ctx context.Context, group uint64) error {
	for {
		attempt, cancel := context.WithTimeout(ctx, readAttempt)
		_, err := h.host.SyncRead(attempt, group, nil)
		cancel()
		if !dragonboat.IsTempError(err) && !errors.Is(err, context.DeadlineExceeded) {
			return err
		}
		if ended := pause(ctx); ended != nil {
			return errors.Join(err, ended)
		}
	}
}

func (h *dragonHost) leader(group uint64) uint64 {
	if id, _, ok, err := h.host.GetLeaderID(group); err == nil && ok {
		return id
	}
	return 0
}

func (h *dragonHost) stop() error {
	h.host.Close()
	return nil
}

type countingMachine struct{ counter counter }

func (m countingMachine) Update(e statemachine.Entry) (statemachine.Result, error) {
	m.counter.Add(e.Cmd)
	return statemachine.Result{}, nil
}

func (m countingMachine) Lookup(any) (any, error) { return nil, nil }

func (m countingMachine) SaveSnapshot(io.Writer, statemachine.ISnapshotFileCollection, <-chan struct{}) error {
	return errors.ErrUnsupported
}

func (m countingMachine) RecoverFromSnapshot(io.Reader, []statemachine.SnapshotFile, <-chan struct{}) error {
	return errors.ErrUnsupported
}

func (m countingMachine) Close() error { return nil }
