package durable

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	boltdb "github.com/hashicorp/raft-boltdb/v2"
	wal "github.com/hashicorp/raft-wal"
	"github.com/hashicorp/raft-wal/metadb"

	"github.com/raft/raft/compare/internal/load"
)

// logStore stores the log and the hard state of one member.
type logStore interface {
	raft.LogStore
	raft.StableStore
	io.Closer
}

func openWAL(dir string) (logStore, error) {
	meta := &metadb.BoltMetaDB{}
	log, err := wal.Open(dir, wal.WithLogger(hclog.NewNullLogger()), wal.WithMetaStore(meta))
	return walStore{WAL: log, meta: meta}, err
}

// walStore is a WAL whose Close also closes the metadata store. WAL.Close alone leaves that store
// locked.
type walStore struct {
	*wal.WAL
	meta *metadb.BoltMetaDB
}

func (s walStore) Close() error { return errors.Join(s.WAL.Close(), s.meta.Close()) }

func openBolt(dir string) (logStore, error) {
	return boltdb.NewBoltStore(filepath.Join(dir, "raft.db"))
}

const (
	// hashicorpBatch is the largest number of entries that are applied or sent together.
	hashicorpBatch = 512
	// hashicorpCache is the number of entries in the cache of the log.
	hashicorpCache = 4096
)

type hashicorp struct {
	dir        string
	open       func(dir string) (logStore, error)
	servers    []raft.Server
	members    []*raft.Raft
	transports []*raft.NetworkTransport
	stores     []logStore
	leader     *raft.Raft
}

// startHashicorp returns a function that starts a cluster of hashicorp/raft. Each member opens its
// log with the function open. Entries are applied in batches, as the library's documentation
// recommends for throughput. A cache holds the recent entries, so replication need not read them
// from the log.
func startHashicorp(open func(dir string) (logStore, error)) func(string, []*load.Counter) (cluster, error) {
	return func(dir string, counters []*load.Counter) (cluster, error) {
		c := &hashicorp{dir: dir, open: open}
		if err := c.start(counters); err != nil {
			return nil, errors.Join(err, c.stop())
		}
		return c, nil
	}
}

// start starts the members, or restarts them, and waits for a leader.
func (c *hashicorp) start(counters []*load.Counter) error {
	isNew := len(c.servers) == 0
	c.members, c.transports, c.stores = nil, nil, nil
	for i := range counters {
		address := "127.0.0.1:0"
		if !isNew {
			address = string(c.servers[i].Address)
		}
		transport, err := raft.NewTCPTransportWithLogger(address, nil, 3, 10*time.Second, hclog.NewNullLogger())
		if err != nil {
			return err
		}
		c.transports = append(c.transports, transport)
		if isNew {
			own := transport.LocalAddr()
			c.servers = append(c.servers, raft.Server{ID: raft.ServerID(own), Address: own})
		}
	}
	for i, counter := range counters {
		if err := c.startMember(i, counter, isNew); err != nil {
			return err
		}
	}
	return c.waitLeader()
}

func (c *hashicorp) restart(counter *load.Counter) error {
	if err := c.stop(); err != nil {
		return err
	}
	return c.start([]*load.Counter{counter})
}

func (c *hashicorp) startMember(i int, counter *load.Counter, isNew bool) error {
	dir := filepath.Join(c.dir, fmt.Sprint(i))
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	store, err := c.open(dir)
	if err != nil {
		return err
	}
	c.stores = append(c.stores, store)
	cache, err := raft.NewLogCache(hashicorpCache, store)
	if err != nil {
		return err
	}
	cfg := raft.DefaultConfig()
	cfg.LocalID = c.servers[i].ID
	cfg.Logger = hclog.NewNullLogger()
	cfg.BatchApplyCh = true
	cfg.MaxAppendEntries = hashicorpBatch
	cfg.NoLegacyTelemetry = true
	snapshots := raft.NewInmemSnapshotStore()
	if isNew {
		err = raft.BootstrapCluster(cfg, cache, store, snapshots, c.transports[i], raft.Configuration{Servers: c.servers})
		if err != nil {
			return err
		}
	}
	// The member takes no snapshots during a measurement.
	cfg.SnapshotThreshold = 1 << 40
	member, err := raft.NewRaft(cfg, countingFSM{counter}, cache, store, snapshots, c.transports[i])
	if err != nil {
		return err
	}
	c.members = append(c.members, member)
	return nil
}

// waitLeader waits until there is a leader and a majority confirms it.
func (c *hashicorp) waitLeader() error {
	deadline := time.Now().Add(load.Patience)
	for ; time.Now().Before(deadline); time.Sleep(10 * time.Millisecond) {
		for _, m := range c.members {
			if m.State() == raft.Leader && m.VerifyLeader().Error() == nil {
				c.leader = m
				return nil
			}
		}
	}
	return errors.New("no leader")
}

func (c *hashicorp) write(ctx context.Context, data []byte) error {
	deadline, _ := ctx.Deadline()
	return c.leader.Apply(data, time.Until(deadline)).Error()
}

func (c *hashicorp) stop() (err error) {
	for _, m := range c.members {
		err = errors.Join(err, m.Shutdown().Error())
	}
	for _, t := range c.transports {
		err = errors.Join(err, t.Close())
	}
	for _, s := range c.stores {
		err = errors.Join(err, s.Close())
	}
	return err
}

// countingFSM is a state machine that counts commands. It accepts them in batches.
type countingFSM struct{ counter *load.Counter }

var _ raft.BatchingFSM = countingFSM{}

func (f countingFSM) Apply(l *raft.Log) any {
	f.counter.Add(l.Data)
	return nil
}

func (f countingFSM) ApplyBatch(logs []*raft.Log) []any {
	for _, l := range logs {
		if l.Type == raft.LogCommand {
			f.counter.Add(l.Data)
		}
	}
	return make([]any, len(logs))
}

func (f countingFSM) Snapshot() (raft.FSMSnapshot, error) { return nil, errors.ErrUnsupported }

func (f countingFSM) Restore(io.ReadCloser) error { return errors.ErrUnsupported }
