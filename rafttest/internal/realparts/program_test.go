package realparts

import (
	"context"
	"path/filepath"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/dgraph-io/badger/v4"
	"github.com/stretchr/testify/require"
	"go.etcd.io/bbolt"

	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/rafttest/internal/program"
)

// parts makes the Transport and the Database of a member.
type parts struct {
	transport func(Dialer) Transport
	database  func(rafttest.Server) (Database, error)
}

// quietLogger drops Pebble's routine messages, and those about the faults of a test.
type quietLogger struct{ pebble.Logger }

func (quietLogger) Infof(string, ...any)  {}
func (quietLogger) Errorf(string, ...any) {}

// pebbleOnFS has small memtables, so that crashes also hit flushes and compactions.
func pebbleOnFS(s rafttest.Server) (Database, error) {
	return OpenPebble(s.Dir, &pebble.Options{FS: pebbleFS{s.FS}, MemTableSize: 64 << 10, Logger: quietLogger{pebble.DefaultLogger}})
}

// boltInDir saves the time of real syncs, which Program cannot test.
func boltInDir(s rafttest.Server) (Database, error) {
	return OpenBolt(s.Dir, &bbolt.Options{NoSync: true, NoGrowSync: true})
}

// badgerInDir has small tables and caches, because each restart allocates them. Its value log is a sparse file of 2 GiB.
func badgerInDir(s rafttest.Server) (Database, error) {
	return OpenBadger(badger.DefaultOptions(s.Dir).WithLogger(nil).
		WithMemTableSize(1 << 20).WithValueThreshold(1 << 10).WithBlockCacheSize(1 << 20))
}

func (p parts) start(s rafttest.Server) (rafttest.Process, error) {
	db, err := p.database(s)
	if err != nil {
		return rafttest.Process{}, err
	}
	m, err := Start(Config{
		ID: s.ID, Members: s.Members, Join: s.Join,
		Listener: s.Listener, Transport: p.transport(s.Dial), Database: db,
		SnapshotEvery: 20, Fail: s.Fail, Watch: s.Watch,
	})
	if err != nil {
		return rafttest.Process{}, err
	}
	return rafttest.Process{
		Do: func(ctx context.Context, command []byte) ([]byte, error) {
			key, value, _ := strings.Cut(string(command), "=")
			return nil, m.Put(ctx, key, value)
		},
		Query: func(ctx context.Context, key []byte) ([]byte, error) {
			value, err := m.Get(ctx, string(key))
			return []byte(value), err
		},
		Add:    m.Add,
		Remove: m.Remove,
		Closer: m,
	}, nil
}

func TestProgram(t *testing.T) {
	for _, tt := range []struct {
		name  string
		parts parts
	}{
		{"HTTP and bbolt", parts{NewHTTP, boltInDir}},
		{"HTTP and Pebble", parts{NewHTTP, pebbleOnFS}},
		{"HTTP and Badger", parts{NewHTTP, badgerInDir}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			seeds := tier.Seeds(tier.Size(2, 20))
			rafttest.Program{Start: tt.parts.start, Seed: seeds[0]}.Check(t, len(seeds))
		})
	}
}

// Pebble ends the process at a disk error, so it gets no DiskErrors. No fault of the disk reaches the real files of
// the other databases.
func TestPebbleWithExtraFaults(t *testing.T) {
	const faults = rafttest.FatalSyncs | rafttest.SilentConnections | rafttest.FlippedBits
	seeds := tier.Seeds(tier.Size(1, 20))
	rafttest.Program{Start: parts{NewHTTP, pebbleOnFS}.start, Seed: seeds[0], ExtraFaults: faults}.Check(t, len(seeds))
}

func TestPebbleLosesEntriesWithoutItsMark(t *testing.T) {
	defer program.EmptyPools()
	withoutMark := func(s rafttest.Server) (Database, error) {
		_ = s.FS.Remove(filepath.Join(s.Dir, markName)) // the first start has none
		return pebbleOnFS(s)
	}
	start := func(s program.Server) (program.Process, error) {
		process, err := parts{NewHTTP, withoutMark}.start(rafttest.Server(s))
		return program.Process(process), err
	}
	failure := program.Run(t, program.Config{Start: start, ExtraFaults: program.FlippedBits, Only: "flipBits"}).Failure
	require.Regexp(t, `rule DetectCorruption: member \d restarts with .*\s+Before that, a bit had flipped in byte \d+ of the file \d+\.log`, failure)
}
